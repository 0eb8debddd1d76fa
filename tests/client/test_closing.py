"""Closing a client closes its producers and consumers, also those that the program forgot."""

from __future__ import annotations

import pytest

from dev.support.fake_broker import FakeCluster
from pegel import AsyncClient, BrokerError, Client
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from tests.client.consumer.group_members import fill, member
from tests.client.sync.served import served


async def test_records_of_open_producers_are_written() -> None:
    async with FakeCluster() as cluster:
        log = cluster.add_topic("t").partitions[0]
        async with AsyncClient(cluster.bootstrap) as client:
            producer = client.producer(linger_ms=60_000)
            for _ in range(5):
                await producer.send_soon("t", b"1")
            assert log.log_end_offset == 0
        assert log.log_end_offset == 5


async def test_a_failure_in_an_open_producer_is_raised() -> None:
    async with FakeCluster() as cluster:
        cluster.add_topic("t")
        client = AsyncClient(cluster.bootstrap)
        producer = client.producer(linger_ms=60_000)
        cluster.script(ApiKey.PRODUCE, ErrorCode.INVALID_RECORD)
        await producer.send_soon("t", b"1")
        with pytest.raises(BrokerError, match="INVALID_RECORD"):
            await client.close()


async def test_open_consumers_commit_and_leave_their_groups() -> None:
    """Otherwise the next member waits until their sessions end, and gets records again."""
    async with FakeCluster() as cluster:
        cluster.add_topic("t")
        fill(cluster, 20)
        async with AsyncClient(cluster.bootstrap) as client:
            consumer = member(client, max_records=10)
            for _ in range(2):  # the second call means that the first batch has been processed
                assert await consumer.next_batch(timeout=60) is not None
            assert cluster.group("g").members
        assert not cluster.group("g").members
        assert [offset for offset, *_ in cluster.group("g").offsets.values()] == [10]


def test_a_client_may_be_closed_before_its_block_ends() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        client.close()
