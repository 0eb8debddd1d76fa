"""A paused partition returns no records, even prefetched ones; none are missing afterwards."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import permutations

import pytest

from dev.support.fake_broker import FakeCluster
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.consumer.consumer import Consumer
from pegel.protocol.record_batch import encode_batch
from pegel.types import TopicPartition

OPTIONS = ClientOptions(request_timeout=2.0, topic_grace=0.05, stall=0.05)
T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


@asynccontextmanager
async def connected() -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    """The topic ``t`` has two partitions of 100 records each, in batches of ten."""
    async with FakeCluster() as cluster:
        for log in cluster.add_topic("t", partitions=2).partitions:
            for start in range(0, 100, 10):
                log.append(
                    encode_batch([b"%d" % i for i in range(start, start + 10)], timestamps=0)
                )
        async with AsyncClient(cluster.bootstrap, options=OPTIONS, rng=random.Random(3)) as client:
            async with asyncio.timeout(120):
                yield cluster, client


async def _read_all(consumer: Consumer, tp: TopicPartition) -> dict[TopicPartition, list[int]]:
    """Reads until ``tp`` has no more records, and then all that come at once; by partition."""
    found: dict[TopicPartition, list[int]] = {T0: [], T1: []}
    ends = {tp: (await consumer.end_offsets())[tp]}
    batch = None
    while batch is not None or not consumer.reached(ends):
        batch = await consumer.next_batch(timeout=0.05)
        if batch is not None:
            found[TopicPartition(batch.topic, batch.partition)] += batch.offsets
    return found


def _all(start: int = 0) -> list[int]:
    return list(range(start, 100))


async def test_prefetched_records_wait_until_the_partition_is_resumed() -> None:
    async with (
        connected() as (_, client),
        client.consumer("t", offset_reset="earliest") as consumer,
    ):
        first = await consumer.next_batch()
        assert first is not None
        paused = TopicPartition(first.topic, first.partition)
        other = T1 if paused == T0 else T0
        consumer.pause(paused)
        assert await _read_all(consumer, other) == {paused: [], other: _all()}
        assert await consumer.position(paused) == 10
        consumer.resume(paused)
        assert await _read_all(consumer, paused) == {paused: _all(10), other: []}


@pytest.mark.parametrize("steps", list(permutations(["pause", "seek"])), ids="-".join)
async def test_a_seek_does_not_resume(steps: tuple[str, ...]) -> None:
    async with (
        connected() as (_, client),
        client.consumer(partitions=[T0], offset_reset="earliest") as consumer,
    ):
        assert await consumer.next_batch() is not None
        for step in steps:
            if step == "pause":
                consumer.pause(T0)
            else:
                consumer.seek(T0, 55)
        assert await consumer.next_batch(timeout=0.03) is None
        await consumer.seek_to_beginning()
        assert await consumer.next_batch(timeout=0.03) is None
        consumer.seek(T0, 55)
        consumer.resume(T0)
        assert (await _read_all(consumer, T0))[T0] == _all(55)


async def test_the_rest_of_a_partly_read_batch_waits_too() -> None:
    async with (
        connected() as (_, client),
        client.consumer("t", offset_reset="earliest") as consumer,
    ):
        seen: dict[TopicPartition, list[int]] = {T0: [], T1: []}
        paused: TopicPartition | None = None
        async for record in consumer:
            tp = TopicPartition(record.topic, record.partition)
            assert tp != paused
            seen[tp].append(record.offset)
            if record.offset == 4 and paused is None:
                paused = tp
                consumer.pause(tp)
            if record.offset == 99:
                break
        assert paused is not None
        assert seen[paused] == [0, 1, 2, 3, 4]
        assert await consumer.position(paused) == 5
        consumer.resume(paused)
        assert (await _read_all(consumer, paused))[paused] == _all(5)


@pytest.mark.parametrize("reads_records", [False, True])
async def test_a_waiting_call_gets_records_of_a_resumed_partition(reads_records: bool) -> None:
    async with (
        connected() as (_, client),
        client.consumer(partitions=[T0], offset_reset="earliest") as consumer,
    ):
        if reads_records:  # then the rest of a partly read batch comes first
            await anext(consumer)
        else:
            await consumer.next_batch()
        consumer.pause(T0)
        assert await consumer.next_batch(timeout=0.05) is None
        waiting = asyncio.create_task(consumer.next_batch())
        await asyncio.sleep(0.05)
        consumer.resume(T0)
        async with asyncio.timeout(120):
            batch = await waiting
        assert batch is not None
        assert batch.offsets[0] == (1 if reads_records else 10)


async def test_prefetched_data_of_paused_partitions_leaves_memory_for_others() -> None:
    async with connected() as (cluster, client):
        size = len(encode_batch([b"%d" % i for i in range(10, 20)], timestamps=0))
        async with client.consumer(
            "t",
            offset_reset="earliest",
            partition_fetch_bytes=2 * size,
            prefetch_bytes=3 * size,
            max_records=10,
        ) as consumer:
            consumer.pause(T0)
            assert (await _read_all(consumer, T1))[T1] == _all()
            consumer.resume(T0)
            for _ in range(3):  # prefetched, partly returned, and dropped again
                assert await consumer.next_batch() is not None
                consumer.pause(T0)
                assert await consumer.next_batch(timeout=0.03) is None
                cluster.topics["t"].partitions[1].append(encode_batch([b"new"], timestamps=0))
                assert (await _read_all(consumer, T1))[T1] != []
                consumer.resume(T0)
            assert (await _read_all(consumer, T0))[T0] == _all(30)


async def test_seeking_to_a_failed_record_commits_those_before_it() -> None:
    async with connected() as (_, client):
        async with client.consumer("t", group="g", offset_reset="earliest") as consumer:
            batch = await consumer.next_batch()
            assert batch is not None
            tp = TopicPartition(batch.topic, batch.partition)
            consumer.pause(tp)
            consumer.seek(tp, 7)
        offsets = await client.admin.group_offsets("g")
        assert {name: committed.offset for name, committed in offsets.items()} == {tp: 7}


async def test_only_assigned_partitions_can_be_paused() -> None:
    async with (
        connected() as (_, client),
        client.consumer(partitions=[T0], offset_reset="earliest") as consumer,
    ):
        with pytest.raises(KeyError, match="t-1 is not assigned"):
            consumer.pause(T0, T1)
        assert await consumer.next_batch() is not None  # the call had no effect
