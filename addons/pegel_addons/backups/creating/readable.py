"""Finds out how far committed records can be read, and waits for open transactions."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress

from pegel.client import AsyncClient
from pegel.cluster.list_offsets import LATEST, list_offsets
from pegel.cluster.stored_batches import deleted_topics
from pegel.errors import AuthorizationError, TopicNotFoundError, UnsupportedVersionError
from pegel.types import TopicPartition

# Brokers allow transactions of 15 minutes by default, and Flink asks for an hour.
TRANSACTION_WAIT = 3600.0
_LOOK_SECONDS = 10.0


async def ends_of(
    client: AsyncClient,
    partitions: Collection[TopicPartition],
    ids: Mapping[str, str],
    timeout: float,
    *,
    committed: bool = True,
) -> dict[TopicPartition, int]:
    """The last stable offsets, or else the high watermarks. Deleted topics are left out."""
    cluster = client._cluster
    while True:
        try:
            wanted = dict.fromkeys(partitions, LATEST)
            found = await list_offsets(
                cluster, wanted, timeout=timeout, isolation_level=int(committed)
            )
            return {tp: answer.offset for tp, answer in found.items()}
        except TopicNotFoundError:
            gone = await deleted_topics(cluster, {tp.topic for tp in partitions}, ids, timeout)
            if not gone:
                raise
            partitions = [tp for tp in partitions if tp.topic not in gone]


async def readable_ends(
    client: AsyncClient,
    wanted: Mapping[TopicPartition, int],
    ids: Mapping[str, str],
    timeout: float,
) -> dict[TopicPartition, int]:
    """These ends, or the earlier offsets of open transactions. Deleted topics are left out."""
    stable = await ends_of(client, wanted, ids, timeout)
    short = [tp for tp, end in stable.items() if end < wanted[tp]]
    # A log that has lost its end is not waiting for a transaction, and reading it reports the loss.
    ends = await ends_of(client, short, ids, timeout, committed=False)
    return {tp: stable[tp] if ends.get(tp, -1) >= wanted[tp] else wanted[tp] for tp in stable}


async def wait_for_transactions(
    client: AsyncClient,
    positions: Mapping[TopicPartition, int],
    ids: Mapping[str, str],
    *,
    timeout: float,
    deadline: float,
    on_wait: Callable[[list[TopicPartition]], None],
) -> bool:
    """Wait until an open transaction no longer holds back one of the partitions at its position.

    Returns False at the deadline, and if all the transactions hang. ``on_wait`` is called if the
    wait is long.
    """
    cluster, attempts = client._cluster, 0
    look_at = cluster.clock.monotonic() + _LOOK_SECONDS
    while True:
        stable = await ends_of(client, positions, ids, timeout)
        if any(tp not in stable or stable[tp] > offset for tp, offset in positions.items()):
            return True
        if (now := cluster.clock.monotonic()) >= deadline:
            return False
        if now >= look_at:
            with suppress(AuthorizationError, TopicNotFoundError, UnsupportedVersionError):
                held = await client.admin.held_back(positions, timeout=timeout)
                if held.keys() != positions.keys():
                    return True
                if all(one.hangs for one in held.values()):
                    return False
            on_wait(sorted(positions))
            look_at = now + _LOOK_SECONDS
        await asyncio.sleep(cluster.retry_pause(attempts))
        attempts += 1
