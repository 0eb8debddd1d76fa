"""Reads records page by page: newest first, or forwards from some position.

A *cursor* has the position of each partition at which the next page starts. So nothing is stored
between pages, and no record is shown twice, whatever is written in the meantime.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import NamedTuple

from pegel.client import AsyncClient
from pegel.types import ConsumerRecord, TopicPartition

# Limits for one request: a person is waiting, and the cluster has other work.
SECONDS_MAX = 5.0
_FETCH_BYTES = 256 * 1024

Cursor = Mapping[int, int]
Window = Mapping[TopicPartition, tuple[int, int]]


class Found(NamedTuple):
    """``at_end``: there are no further records in this direction at the moment.

    ``left``: offsets that are still to be read, which is at least the number of records.
    """

    records: list[ConsumerRecord]
    cursor: dict[int, int]
    scanned: int
    at_end: bool
    left: int


def age(record: ConsumerRecord) -> tuple[int, int, int]:
    return record.timestamp, record.offset, record.partition


def _each(limit: int, partitions: int) -> int:
    """Records to read from each partition, so that the total stays small."""
    return limit if partitions <= 20 else max(5, 20 * limit // partitions)


async def read_window(client: AsyncClient, window: Window) -> list[ConsumerRecord]:
    """The records of each partition from the first offset up to, but excluding, the second."""
    wanted = {tp: span for tp, span in window.items() if span[0] < span[1]}
    if not wanted:
        return []
    found: list[ConsumerRecord] = []
    loop = asyncio.get_running_loop()
    ends = loop.time() + SECONDS_MAX
    async with client.consumer(
        partitions=list(wanted),
        offset_reset="earliest",
        partition_fetch_bytes=_FETCH_BYTES,
        prefetch_bytes=4 * _FETCH_BYTES,
        max_wait=0.1,
    ) as consumer:
        for tp, (begin, _) in wanted.items():
            consumer.seek(tp, begin)
        left = set(wanted)
        while left and loop.time() < ends:
            batch = await consumer.next_batch(timeout=0.2)
            if batch is None:  # missing records may have been removed by compaction
                for tp in list(left):
                    if await consumer.position(tp) >= wanted[tp][1]:
                        left.discard(tp)
                continue
            tp = TopicPartition(batch.topic, batch.partition)
            if tp not in left:
                continue
            end = wanted[tp][1]
            found += [record for record in batch if record.offset < end]
            if batch.offsets[-1] >= end - 1:
                left.discard(tp)
                consumer.pause(tp)
    return found


async def ask_to_read(client: AsyncClient, partition: TopicPartition) -> None:
    """Fetch once, as brokers check authorization on a fetch, which an empty range never makes.

    Raises:
        PegelError: why the partition cannot be read.
    """
    async with client.consumer(partitions=[partition], max_wait=0.0) as consumer:
        ends = asyncio.get_running_loop().time() + SECONDS_MAX
        while consumer.lag(partition) is None and asyncio.get_running_loop().time() < ends:
            await consumer.next_batch(timeout=0.02)


async def newest_first(
    client: AsyncClient, topic: str, starts: Cursor, before: Cursor, limit: int
) -> Found:
    """Records before ``before``, but not before ``starts``."""
    cursor, scanned = dict(before), 0
    loop = asyncio.get_running_loop()
    ends = loop.time() + SECONDS_MAX
    step = _each(limit, len(cursor))
    while True:
        window = {
            TopicPartition(topic, p): (max(starts[p], end - step), end) for p, end in cursor.items()
        }
        read = await read_window(client, window)
        scanned += len(read)
        found = sorted(read, key=age, reverse=True)[:limit]
        for record in found:
            cursor[record.partition] = min(cursor[record.partition], record.offset)
        if not found:  # only gaps
            cursor = {tp.partition: begin for tp, (begin, _) in window.items()}
        left = sum(max(0, end - starts[p]) for p, end in cursor.items())
        if not left or found or loop.time() >= ends:
            return Found(found, cursor, scanned, not left, left)


async def onwards(
    client: AsyncClient, topic: str, ends_at: Cursor, after: Cursor, limit: int
) -> Found:
    """Records from ``after`` on, oldest first, up to the ends of the partitions."""
    cursor, scanned = dict(after), 0
    loop = asyncio.get_running_loop()
    until = loop.time() + SECONDS_MAX
    step = _each(limit, len(cursor))
    while True:
        window = {
            TopicPartition(topic, p): (begin, min(ends_at[p], begin + step))
            for p, begin in cursor.items()
        }
        read = await read_window(client, window)
        scanned += len(read)
        found = sorted(read, key=age)[:limit]
        for record in found:
            cursor[record.partition] = max(cursor[record.partition], record.offset + 1)
        if not found:
            cursor = {tp.partition: max(span) for tp, span in window.items()}
        left = sum(max(0, ends_at[p] - begin) for p, begin in cursor.items())
        if not left or found or loop.time() >= until:
            return Found(found, cursor, scanned, not left, left)
