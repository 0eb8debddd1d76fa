"""A broker that is cut off from the others keeps old metadata; the client asks another one."""

from __future__ import annotations

import random

import pytest

from dev.support.fake_broker import FakeBroker, FakeCluster
from pegel.client import AsyncClient
from pegel.cluster import metadata
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.metadata import MetadataResponse
from pegel.protocol.schema import Message


@pytest.mark.parametrize("seed", range(4))  # the broker it asks first
async def test_a_producer_finds_the_new_leader(monkeypatch: pytest.MonkeyPatch, seed: int) -> None:
    monkeypatch.setattr(metadata, "_DOUBT", 0.05)

    def answer(broker: FakeBroker, request: Message, version: int) -> Message:
        found = broker.answer(request, version)
        assert isinstance(found, MetadataResponse)
        if broker.node_id == 1:
            for partition in (p for topic in found.topics for p in topic.partitions):
                partition.leader_id, partition.leader_epoch = 1, 0
        return found

    async with FakeCluster(2) as cluster:
        cluster.add_topic("orders")
        cluster.versions[ApiKey.PRODUCE] = 9  # errors do not name the leader
        async with AsyncClient(cluster.bootstrap, rng=random.Random(seed)) as client:
            await client.send("orders", b"1")
            cluster.script(ApiKey.METADATA, *[answer] * 10_000)
            cluster.move("orders", 0, leader=2)
            assert (await client.send("orders", b"2", timeout=60)).offset == 1
