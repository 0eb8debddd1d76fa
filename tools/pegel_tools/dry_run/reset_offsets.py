"""Calculates the new offsets for a group, before anything is changed."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pegel.client import AsyncClient
from pegel.types import CommittedOffset, TopicPartition


async def plan_reset(
    client: AsyncClient,
    partitions: Sequence[TopicPartition],
    before: Mapping[TopicPartition, CommittedOffset],
    *,
    earliest: bool = False,
    time: int | None = None,
    offset: int | None = None,
    shift: int | None = None,
    saved: Mapping[TopicPartition, int] | None = None,
) -> dict[TopicPartition, int]:
    """The earliest offsets, those for a time, given ones, or a shift; by default, the latest.

    All results are limited to the offsets that exist in the partition.
    """
    async with client.consumer(partitions=partitions, isolation="read_uncommitted") as consumer:
        starts, ends = await consumer.beginning_offsets(), await consumer.end_offsets()
        if earliest:
            found = starts
        elif saved is not None:
            found = dict(saved)
        elif time is not None:
            found = await consumer.offsets_at(time)
        else:
            found = dict(ends)
            for tp in partitions:
                if offset is not None:
                    found[tp] = offset
                elif shift is not None:
                    found[tp] = (before[tp].offset if tp in before else ends[tp]) + shift
    return {tp: min(max(found[tp], starts[tp]), ends[tp]) for tp in partitions}


async def at_end(
    client: AsyncClient, offsets: Mapping[TopicPartition, int]
) -> list[TopicPartition]:
    """The partitions in which these offsets leave nothing to read."""
    async with client.consumer(partitions=list(offsets), isolation="read_uncommitted") as consumer:
        ends = await consumer.end_offsets()
    return [tp for tp, offset in offsets.items() if offset >= ends[tp]]
