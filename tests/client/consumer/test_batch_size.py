"""Consumers get batches of the size they want, whatever size the producer wrote."""

from __future__ import annotations

import asyncio
import time

import pytest

from dev.support.fake_broker import FakeCluster
from pegel import AsyncClient
from pegel.protocol.record_batch import encode_batch
from pegel.types import TopicPartition

T0 = TopicPartition("t", 0)


def _cluster(records: int, batch: int) -> FakeCluster:
    cluster = FakeCluster()
    [log] = cluster.add_topic("t").partitions
    for start in range(0, records, batch):
        values = [b"x" * (i % 7) for i in range(start, start + batch)]
        log.append(encode_batch(values, timestamps=0))
    return cluster


async def test_a_large_batch_is_split_into_parts_that_are_committed_separately() -> None:
    async with _cluster(250, 250) as cluster, AsyncClient(cluster.bootstrap) as client:
        async with client.consumer(
            "t", group="g", offset_reset="earliest", max_records=100
        ) as consumer:
            sizes = []
            async for batch in consumer.batches():
                sizes.append(len(batch))
                assert await consumer.position(T0) == sum(sizes)
                if len(sizes) == 2:
                    break
            assert sizes == [100, 100]
        # The second part was not completed: the loop did not request more.
        assert (await client.admin.group_offsets("g"))[T0].offset == 100
        async with client.consumer("t", group="g", max_records=120) as consumer:
            offsets: list[int] = []
            while len(offsets) < 150:
                batch = await consumer.next_batch()
                assert batch is not None
                offsets += batch.offsets
            assert offsets == list(range(100, 250))
            consumer.seek(T0, 249)  # within a part of a batch
            last = await consumer.next_batch()
            assert last is not None
            assert list(last.offsets) == [249]


async def test_a_busy_consumer_does_not_block_the_event_loop() -> None:
    """Each batch is available at once: without a pause no other task would run."""
    turns = 0

    async def other() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    async with (
        _cluster(100, 100) as cluster,
        AsyncClient(cluster.bootstrap) as client,
        client.consumer("t", offset_reset="earliest", max_records=10) as consumer,
    ):
        await consumer.next_batch()
        task = asyncio.create_task(other())
        for _ in range(9):
            before = turns
            time.sleep(0.006)  # processing the batch
            assert await consumer.next_batch() is not None
            assert turns > before
        task.cancel()


@pytest.mark.parametrize("wrong", [0, -1, 1.5, True])
async def test_at_least_one_record(wrong: int) -> None:
    async with AsyncClient() as client:
        with pytest.raises(ValueError, match="max_records must be 1 or more"):
            client.consumer("t", max_records=wrong)
