"""When a record counts as processed, in each way to read and to stop: no other one is skipped."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from functools import partial

import pytest

from pegel.consumer.consumer import Consumer
from pegel.sync.client import Client
from pegel.types import ConsumerBatch, ConsumerRecord
from tests.client.consumer import group_members
from tests.client.consumer.group_members import T, connected, drain, fill
from tests.client.sync.served import served

member = partial(group_members.member, max_records=10)


class Broken(Exception):
    """The error that the loop body raises."""


Read = Callable[[Consumer], AsyncIterator[ConsumerRecord | ConsumerBatch]]


def by_batch(consumer: Consumer) -> AsyncIterator[ConsumerBatch]:
    return consumer.batches()


def by_record(consumer: Consumer) -> AsyncIterator[ConsumerRecord]:
    return aiter(consumer)


def first(item: ConsumerRecord | ConsumerBatch) -> int:
    return item.offset if isinstance(item, ConsumerRecord) else item.offsets[0]


async def leave(consumer: Consumer, read: Read, after: int) -> int:
    """Leaves a loop with an error in iteration ``after``; returns the offset of its current
    record."""
    offsets: list[int] = []
    try:
        async for item in read(consumer):
            offsets.append(first(item))
            if len(offsets) == after:
                raise Broken
    except Broken:
        pass
    return offsets[-1]


@pytest.mark.parametrize(("read", "turns", "in_hand"), [(by_batch, 3, 20), (by_record, 15, 14)])
async def test_a_record_whose_processing_failed_is_neither_committed_nor_skipped(
    read: Read, turns: int, in_hand: int
) -> None:
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 50)
        async with member(client) as consumer:
            assert await leave(consumer, read, turns) == in_hand
            assert await consumer.position(T[0]) > in_hand  # a commit now would include everything
        # The error was handled inside the loop: the consumer does not know it.
        assert cluster.group("g").offsets[T[0]][0] == in_hand
        async with member(client) as consumer:
            for _ in range(3):  # each new loop, and the next owner
                assert await leave(consumer, read, 1) == in_hand
        assert cluster.group("g").offsets[T[0]][0] == in_hand
        async with member(client) as consumer:
            assert await leave(consumer, read, 1) == in_hand
            batch = await consumer.next_batch()
            assert batch is not None
            assert batch.offsets[0] == in_hand
            seen = list(batch.values)
            await drain(consumer, seen, 50 - in_hand)
            assert seen == [b"0:%d" % i for i in range(in_hand, 50)]
            await consumer.next_batch(timeout=0.01)
        assert cluster.group("g").offsets[T[0]][0] == 50


@pytest.mark.parametrize("read", [by_batch, by_record])
async def test_without_a_group_a_new_loop_also_starts_with_it(read: Read) -> None:
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 20)
        async with client.consumer("t", offset_reset="earliest") as consumer:
            assert await leave(consumer, read, 2) == await leave(consumer, read, 1)
            consumer.seek(T[0], 15)  # after a seek it starts there
            assert await leave(consumer, read, 1) == 15


@pytest.mark.parametrize("mode", ["batch", "manual"])
@pytest.mark.parametrize(("read", "turns", "done"), [(by_batch, 2, 20), (by_record, 5, 5)])
async def test_commit_completes_the_current_record(
    mode: str, read: Read, turns: int, done: int
) -> None:
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 50)
        left = turns
        async with member(client, commit=mode) as consumer:
            async for _ in read(consumer):
                left -= 1
                if not left:
                    await consumer.commit()
                    break
            assert cluster.group("g").offsets[T[0]][0] == done
            assert await leave(consumer, read, 1) == done
        assert cluster.group("g").offsets[T[0]][0] == done


async def test_a_manual_commit_is_not_followed_by_an_older_one() -> None:
    """The automatic commit of the previous batch, in flight or retried, must not undo it."""
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 30)
        async with member(client) as consumer:
            for batch in range(3):
                await consumer.next_batch()
                await consumer.commit({T[0]: 10 * batch + 5})
                assert cluster.group("g").offsets[T[0]][0] == 10 * batch + 5
                await asyncio.sleep(0.02)
                assert cluster.group("g").offsets[T[0]][0] == 10 * batch + 5


async def test_with_explicit_calls_each_one_completes_the_last_result() -> None:
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 30)
        async with member(client) as consumer:
            assert [(await anext(consumer)).offset for _ in range(3)] == [0, 1, 2]
            batch = await consumer.next_batch()  # the rest of the batch, not the next one
            assert batch is not None
            assert list(batch.offsets) == list(range(3, 10))
            assert await leave(consumer, by_record, 1) == 10
        assert cluster.group("g").offsets[T[0]][0] == 10


async def test_a_repeated_record_is_not_lost_by_a_cancelled_call() -> None:
    """A cancelled call loses nothing."""
    async with connected(partitions=1) as (cluster, client):
        fill(cluster, 10)
        async with member(client) as consumer:
            await leave(consumer, by_record, 4)
            task = asyncio.create_task(consumer.next_batch())
            task.cancel()
            await asyncio.wait([task])
            assert await consumer.position(T[0]) in {3, 4}
            assert await leave(consumer, by_record, 1) == 3


def test_synchronous_loops_behave_the_same() -> None:
    with served() as cluster, Client(cluster.bootstrap) as client:
        client.create_topic("t")
        for start in range(0, 30, 10):
            client.send_many("t", [b"%d" % i for i in range(start, start + 10)])
        settings = {"group": "g", "offset_reset": "earliest"}
        begin = 0
        with client.consumer("t", **settings) as consumer:  # type: ignore[arg-type]
            for _ in range(2):
                offsets: list[int] = []
                for record in consumer:
                    offsets.append(record.offset)
                    if len(offsets) == 15:
                        break
                assert offsets == list(range(begin, begin + 15))
                begin = offsets[-1]
        assert client.admin.group_offsets("g")[T[0]].offset == begin == 28
        with client.consumer("t", **settings) as consumer:  # type: ignore[arg-type]
            for _ in range(2):
                for batch in consumer.batches():
                    assert batch.offsets[0] == 28
                    break
            batch_again = consumer.next_batch(timeout=60)
            assert batch_again is not None
            assert list(batch_again.offsets) == [28, 29]
            assert consumer.next_batch(timeout=0.05) is None
        assert client.admin.group_offsets("g")[T[0]].offset == 30
