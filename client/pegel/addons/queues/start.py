"""Where a new share group begins, and what its workers say about the jobs that it skips."""

from __future__ import annotations

import asyncio
import logging
import shlex
from collections.abc import Collection, Sequence
from contextlib import suppress

from pegel.addons.queues.configs import group_config
from pegel.addons.queues.offsets import set_start_offsets, share_positions
from pegel.admin.admin import Admin
from pegel.admin.types import ConfigResourceType, ConfigSource, PartitionLag
from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST
from pegel.cluster.network.pool import Endpoint
from pegel.errors import BrokerError, GroupError, PegelError
from pegel.runtime.plurals import counted
from pegel.runtime.timeouts import time_limit
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds before each look at a new group. The first of a cluster waits for a topic to be created.
_LOOKS = (0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0)
_RESET, _EARLIEST = "share.auto.offset.reset", "earliest"
# Seconds for each broker to learn of a changed config, and between two questions to it.
_SPREADS, _ASK_AGAIN = 10.0, 0.02


async def begin_with_oldest(
    admin: Admin, cluster: Cluster, group: str, topics: Sequence[str]
) -> None:
    """Let the group begin with the oldest jobs, unless its config says where. Raises PegelError.

    The config also holds for topics and partitions that come later. A user who may not change it
    may still set the offsets, as long as the group has no members.
    """
    partitions = [
        TopicPartition(topic, number)
        for topic in topics
        for number in range(len((await cluster.metadata.topic(topic, needs="read")).partitions))
    ]
    try:
        entries = await admin.describe_config(ConfigResourceType.GROUP, group)
        chosen = [
            e.value for e in entries if e.name == _RESET and e.source is not ConfigSource.DEFAULT
        ]
        if not chosen:
            await admin.alter_config(ConfigResourceType.GROUP, group, {_RESET: _EARLIEST})
    except BrokerError as error:
        if error.retriable:
            raise
        _log.info("%s of share group %r was not changed: %s", _RESET, group, error)
        await _set_missing_offsets(admin, cluster, group, partitions)
        return
    if chosen in ([], [_EARLIEST]):  # another worker may have set it a moment ago
        brokers = cluster.metadata.view.brokers.values()
        await asyncio.gather(*(_until_known(cluster, group, broker) for broker in brokers))


async def _until_known(cluster: Cluster, group: str, broker: Endpoint) -> None:
    """A leader that is asked for jobs before it knows the config begins at the end, for good."""
    with suppress(PegelError, TimeoutError):  # a broker that is down learns it before it leads
        async with time_limit(_SPREADS):
            while True:
                if await group_config(cluster, group, _RESET, _SPREADS, broker) == _EARLIEST:
                    return
                await asyncio.sleep(_ASK_AGAIN)


async def _set_missing_offsets(
    admin: Admin, cluster: Cluster, group: str, partitions: Sequence[TopicPartition]
) -> None:
    timeout = cluster.options.request_timeout
    begun = await share_positions(cluster, group, timeout, partitions)
    if missing := [tp for tp in partitions if tp not in begun]:
        oldest = await admin.list_offsets(dict.fromkeys(missing, EARLIEST))
        starts = {tp: found.offset for tp, found in oldest.items()}
        with suppress(GroupError):  # it has members; if that skips jobs, the worker warns
            await set_start_offsets(cluster, group, starts, timeout)


def describe_skipped(group: str, count: int) -> str:
    return (
        f"it has skipped {counted(count, 'job')} written before its first worker started "
        "(share.auto.offset.reset=latest). With its workers stopped, "
        f"`pegel groups reset-offsets {shlex.quote(group)} --to-earliest --execute` lets it do all "
        "jobs, also those that it has done since"
    )


async def warn_of_skipped_jobs(
    admin: Admin, group: str, partitions: Collection[TopicPartition]
) -> None:
    """Wait until the group has begun at the end of these partitions, and log what was there."""
    for pause in _LOOKS:
        await asyncio.sleep(pause)
        try:
            lags = await admin.group_lag(group)
        except PegelError as error:
            _log.info("cannot determine where share group %r started: %s", group, error)
            continue
        begun = [lag for lag in lags if (lag.topic, lag.partition) in partitions and lag.committed]
        if len(begun) == len(partitions):
            if count := sum(map(_skipped, begun)):
                _log.warning("share group %r: %s", group, describe_skipped(group, count))
            return


def _skipped(lag: PartitionLag) -> int:
    """Where brokers do not count them, the first jobs that were done since are included."""
    if lag.progress is not None and lag.progress.skipped is not None:
        return lag.progress.skipped
    if lag.committed is None or lag.start_offset is None:
        return 0
    return max(lag.committed.offset - lag.start_offset, 0)
