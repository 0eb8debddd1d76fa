"""DescribeLevels: log end offsets and high watermarks of the partitions that this broker leads."""

from __future__ import annotations

import asyncio
from itertools import groupby
from operator import attrgetter

from pegel.protocol.messages.describe_levels import DescribeLevelsRequest, DescribeLevelsResponse
from pegel_broker.handlers.context import Request
from pegel_broker.handlers.registry import handles
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica

# Other tasks get a turn after this many partitions: less than half a millisecond.
_SLICE = 250


@handles(DescribeLevelsRequest)
async def describe_levels(request: Request[DescribeLevelsRequest]) -> DescribeLevelsResponse:
    found = DescribeLevelsResponse()
    replicas = request.broker.replicas
    local_replicas = replicas.unsorted()
    for begin in range(0, len(local_replicas), _SLICE):
        if begin:
            await asyncio.sleep(0)
        for topic, some in groupby(
            local_replicas[begin : begin + _SLICE], attrgetter("core.topic")
        ):
            led = [one for one in some if _add(found, one)]
            if led:
                found.topics.append(topic)
                found.partition_counts.append(len(led))
            if request.message.with_writable:
                found.writable += [int(replicas.accepts_writes(one)) for one in led]
    return found


def _add(found: DescribeLevelsResponse, replica: LocalReplica) -> bool:
    """Add a partition; returns whether this broker leads it."""
    core, log = replica.core, replica.log
    state = core.state
    if not isinstance(state, Leader):
        return False
    found.partitions.append(core.partition)
    found.leader_epochs.append(state.epoch)
    found.log_starts.append(log.log_start_offset)
    found.high_watermarks.append(core.high_watermark)
    found.log_ends.append(log.log_end_offset)
    found.sizes.append(log.size_bytes)
    found.follower_counts.append(len(state.followers))
    found.followers += state.followers
    found.follower_ends += [progress.log_end_offset for progress in state.followers.values()]
    return True
