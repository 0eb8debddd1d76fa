"""Asks the leaders whether records are being committed, which the metadata does not show.

A replica that cannot write, or a broker that hangs, stays in the ISR for a while. Until it is
removed, the metadata looks healthy, and writes with acks=all wait.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence

from pegel.admin.levels import PartitionLevel
from pegel.admin.types import TopicDescription
from pegel.client import AsyncClient
from pegel.errors import ConnectionFailedError, PegelError, RequestTimeoutError
from pegel.monitoring.accepted import Accepted, accepted
from pegel_tools.health.writes import awaited_replica

# A high watermark that stays behind its log for this many seconds stands still.
STANDSTILL_SECONDS = 2.0
_INTERVAL = 0.1

Key = tuple[str, int]
Levels = dict[Key, PartitionLevel]


async def read_levels(
    client: AsyncClient, brokers: Collection[int], timeout: float
) -> tuple[Levels, set[int]]:
    """The partitions that these brokers lead, and the brokers that do not respond."""
    levels: Levels = {}
    silent: set[int] = set()

    async def read(broker: int) -> None:
        try:
            found = await client.admin.levels(broker, timeout=timeout)
        except (ConnectionFailedError, RequestTimeoutError):
            silent.add(broker)
            return
        except PegelError:  # not Pegel, or access denied
            return
        for level in found:
            other = levels.get((level.topic, level.partition))
            if other is None or other.leader_epoch < level.leader_epoch:
                levels[level.topic, level.partition] = level

    await asyncio.gather(*map(read, sorted(brokers)))
    return levels, silent


async def read_writable(client: AsyncClient, brokers: Collection[int], timeout: float) -> set[Key]:
    """The partitions for which these brokers say that they accept writes."""

    async def read(broker: int) -> Collection[Key]:
        try:
            return await client.admin.writable_partitions(broker, timeout=timeout)
        except PegelError:
            return ()

    return {key for found in await asyncio.gather(*map(read, sorted(brokers))) for key in found}


async def find_waiting(
    client: AsyncClient,
    levels: Levels,
    topics: Sequence[TopicDescription],
    min_insync_replicas: Mapping[str, int],
    timeout: float,
) -> dict[Key, int]:
    """By partition, the in-sync replica that does not confirm its newest records.

    Returns as soon as every high watermark of ``levels`` has moved or is at the end of its log.
    """
    isrs = {
        (topic.name, p.partition): p.isr
        for topic in topics
        for p in topic.partitions
        if accepted(len(p.isr), min_insync_replicas.get(topic.name, 1), len(p.replicas))
        is Accepted.EVERYTHING  # other high watermarks are meant to stand still
    }
    behind = {k: one for k, one in levels.items() if k in isrs and one.high_watermark < one.log_end}
    loop = asyncio.get_running_loop()
    end = loop.time() + STANDSTILL_SECONDS
    while behind and loop.time() < end:
        await asyncio.sleep(_INTERVAL)
        now, _ = await read_levels(client, {one.leader for one in behind.values()}, timeout)
        behind = {k: now[k] for k, one in behind.items() if k in now and _stands(one, now[k])}
    return {
        key: awaited_replica(
            one.leader, isrs[key], {one.leader: one.log_end, **dict(one.followers)}
        )
        for key, one in behind.items()
    }


def _stands(before: PartitionLevel, now: PartitionLevel) -> bool:
    return (before.leader_epoch, before.high_watermark) == (now.leader_epoch, now.high_watermark)
