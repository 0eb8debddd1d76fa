"""A topic with many partitions: once CreateTopics responds, every broker serves its replicas."""

from __future__ import annotations

import asyncio

import pytest

import pegel
from dev.support.processes import PATIENT, WAIT
from pegel.testing import LocalCluster
from pegel_bench.load.blocking_client import BlockingClient

PARTITIONS = 600


@pytest.mark.nightly
def test_a_new_topic_can_be_used_as_soon_as_it_is_confirmed() -> None:
    async def create(bootstrap: str) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            await client.create_topic("many", partitions=PARTITIONS, replication=3, timeout=WAIT)

    with LocalCluster(brokers=3, settings=PATIENT) as cluster:
        client = BlockingClient(cluster.bootstrap)
        client.addresses()  # already connected: the first request is sent at once
        asyncio.run(create(cluster.bootstrap))
        client.leaders("many", PARTITIONS, wait=0.0)
        for partition in reversed(range(PARTITIONS)):  # the last ones are hosted last
            assert client.end_offset("many", partition) == 0  # raises what the leader answers
        client.close()
