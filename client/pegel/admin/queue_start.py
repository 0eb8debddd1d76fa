"""Where a new share group begins, and what its workers say about the jobs that it skips."""

from __future__ import annotations

import asyncio
import logging
import shlex
from collections.abc import Collection

from pegel.admin.admin import Admin
from pegel.admin.types import PartitionLag
from pegel.errors import PegelError
from pegel.runtime.plurals import counted
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds before each look at a new group. The first of a cluster waits for a topic to be created.
_LOOKS = (0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0)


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
            _log.info("it is not known where share group %r has begun: %s", group, error)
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
