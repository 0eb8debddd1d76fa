"""A consumer group's lag in all partitions of its topics, also where it has committed nothing."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from pegel.admin.types import PartitionLag
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.errors import TopicNotFoundError
from pegel.types import TopicPartition


async def all_partitions(
    client: AsyncClient, topics: Iterable[str], *, timeout: float
) -> list[TopicPartition]:
    """Of those topics that still exist."""

    async def of_topic(name: str) -> list[TopicPartition]:
        try:
            found = await client.admin.describe_topic(name, timeout=timeout)
        except TopicNotFoundError:
            return []
        return [TopicPartition(name, p.partition) for p in found.partitions if p.leader >= 0]

    return [tp for each in await asyncio.gather(*map(of_topic, topics)) for tp in each]


async def whole_lag(
    client: AsyncClient, group: str, *, seconds: bool = False, timeout: float
) -> list[PartitionLag]:
    """Like ``Admin.group_lag``, with the partitions that no member has read yet."""
    known = await client.admin.group_lag(group, seconds=seconds, timeout=timeout)
    told = {TopicPartition(lag.topic, lag.partition) for lag in known}
    topics = sorted({lag.topic for lag in known})
    unread = [tp for tp in await all_partitions(client, topics, timeout=timeout) if tp not in told]
    if not unread:
        return known
    starts, ends = await asyncio.gather(
        *(
            client.admin.list_offsets(dict.fromkeys(unread, time), timeout=timeout)
            for time in (EARLIEST, LATEST)
        )
    )
    known += [
        PartitionLag(
            topic=tp.topic,
            partition=tp.partition,
            committed=None,
            start_offset=starts[tp].offset,
            end_offset=ends[tp].offset,
            records=ends[tp].offset - starts[tp].offset,
            seconds=None,
        )
        for tp in unread
    ]
    return sorted(known, key=lambda lag: (lag.topic, lag.partition))
