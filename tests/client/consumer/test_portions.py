"""A client with very many partitions splits its requests; a broker rejects those that are too
large."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.node import running_node
from pegel import AsyncClient, TopicPartition
from pegel.cluster import request_splitting
from pegel.cluster.request_splitting import AT_ONCE, in_portions
from pegel.consumer.fetching import fetch_session
from pegel.producer import plan
from pegel.protocol import codec

PARTITIONS = 10


def test_every_api_accepts_a_part_with_one_partition_per_topic() -> None:
    assert 2 * AT_ONCE < codec.MAX_REQUEST_ELEMENTS
    assert 2 * (AT_ONCE + fetch_session._FORGOTTEN_AT_ONCE) < codec.MAX_REQUEST_ELEMENTS
    assert list(in_portions(range(5), 2)) == [[0, 1], [2, 3], [4]]
    assert list(in_portions([])) == []


@pytest.mark.ci
async def test_a_client_with_more_partitions_than_fit_into_a_request(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Otherwise the broker closes the connection, again and again."""
    for module in (request_splitting, fetch_session, plan):
        monkeypatch.setattr(module, "AT_ONCE", 3)
    monkeypatch.setattr(fetch_session, "_FORGOTTEN_AT_ONCE", 1)
    for key in codec.MORE_REQUEST_ELEMENTS:
        monkeypatch.setitem(codec.MORE_REQUEST_ELEMENTS, key, 8)

    async with running_node() as node:
        host, port = node.node.addresses.client or ("", 0)
        async with AsyncClient(f"{host}:{port}") as client:
            topics = [f"t{n}" for n in range(PARTITIONS)]
            for topic in topics:
                await client.create_topic(topic)
            async with client.producer() as producer:
                await asyncio.gather(*(producer.send(topic, b"one") for topic in topics))
            read = set()
            async with client.consumer(*topics, group="g", offset_reset="earliest") as consumer:
                while len(read) < PARTITIONS:
                    batch = await consumer.next_batch(timeout=20)
                    assert batch is not None
                    read.add(batch.topic)
                await consumer.next_batch(timeout=0.01)  # came back: the last batch is finished
            offsets = await client.admin.group_offsets(
                "g", [TopicPartition(t, 0) for t in topics], missing_ok=True
            )
            assert {tp: at.offset for tp, at in offsets.items()} == {
                TopicPartition(topic, 0): 1 for topic in topics
            }
