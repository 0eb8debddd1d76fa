"""DescribeLevels: log end offsets and high watermarks of the partitions that this broker leads."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from operator import attrgetter

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_levels import (
    POSITIONS_MAX,
    DescribeLevelsRequest,
    DescribeLevelsResponse,
    LogPosition,
)
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.turns import stepwise
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.log_bytes import measure_log
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica


@handles(DescribeLevelsRequest)
@stepwise
def describe_levels(request: Request[DescribeLevelsRequest]) -> Steps[Answer]:
    found = DescribeLevelsResponse()
    replicas = request.broker.replicas
    if positions := request.message.positions:
        if len(positions) > POSITIONS_MAX:
            return DescribeLevelsResponse(error_code=ErrorCode.INVALID_REQUEST)
        return _sizes(replicas, positions)
    for topic, of_topic in groupby(replicas.unsorted(), attrgetter("core.topic")):
        before = len(found.partitions)
        for replica in of_topic:
            if _add(found, replica) and request.message.with_writable:
                found.writable.append(int(replicas.accepts_writes(replica)))
            yield 4  # The live page polls this, so its turns are kept below a millisecond.
        if led := len(found.partitions) - before:
            found.topics.append(topic)
            found.partition_counts.append(led)
    return found


async def _sizes(
    replicas: ReplicaManager, positions: Sequence[LogPosition]
) -> DescribeLevelsResponse:
    found = DescribeLevelsResponse()
    for at in positions:
        total, unread = await measure_log(replicas.replica(at.topic, at.partition), at.offset) or (
            -1,
            -1,
        )
        found.log_bytes.append(total)
        found.unread_bytes.append(unread)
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
