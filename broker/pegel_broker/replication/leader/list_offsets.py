"""ListOffsets and OffsetForLeaderEpoch: offsets by timestamp and by leader epoch."""

from __future__ import annotations

import asyncio

from pegel.protocol.errors import ErrorCode
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import TimestampOffset
from pegel_broker.replication.leader.authority import Authority
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.standing import REFUSE, WAIT
from pegel_broker.replication.results import EpochEndResult, OffsetResult

LATEST = -1
EARLIEST = -2
MAX_TIMESTAMP = -3
EARLIEST_LOCAL = -4
LATEST_TIERED = -5
EARLIEST_PENDING_UPLOAD = -6
DEBUGGING_CONSUMER = -2


def list_offset(
    partitions: LocalReplicas,
    authority: Authority,
    now: float,
    topic: str,
    partition: int,
    timestamp: int,
    current_leader_epoch: int,
    *,
    debugging: bool,
    read_committed: bool,
) -> OffsetResult | asyncio.Future[OffsetResult]:
    """Return the offset for ``timestamp``, among the records that the client may read.

    If ``debugging`` is true, a follower may respond too, and the search extends to the log end.
    Otherwise the search ends at the high watermark, or at the last stable offset if
    ``read_committed`` is true.
    """
    replica = partitions.get(topic, partition)
    if replica is None:
        return OffsetResult(partitions.why_not(topic, partition))
    core, log = replica.core, replica.log
    error = (
        core.check_leader(current_leader_epoch, or_follower=True)
        if debugging
        else core.check_leader(current_leader_epoch)
    )
    if error:
        return OffsetResult(error)
    if log.offline is not None:
        return OffsetResult(ErrorCode.KAFKA_STORAGE_ERROR)
    rule = authority.standing(replica, now).offsets
    if not debugging and rule is REFUSE:
        return OffsetResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    # A leader that was replaced during a pause, or that has handed over, lacks the newest records.
    needs_newest = timestamp in {LATEST, MAX_TIMESTAMP} or timestamp >= 0
    if not debugging and needs_newest and rule is WAIT:
        return OffsetResult(ErrorCode.OFFSET_NOT_AVAILABLE)
    limit = core.high_watermark
    if debugging:
        limit = log.log_end_offset
    elif read_committed:
        limit = log.last_stable_offset(limit)
    # A new leader does not know yet how far the previous leader's high watermark had advanced. The
    # new leader's high watermark may therefore be below offsets that consumers have already read
    # (KIP-207).
    settled = debugging or core.has_current_high_watermark
    if timestamp == LATEST:
        if not settled:
            return OffsetResult(ErrorCode.OFFSET_NOT_AVAILABLE)
        return OffsetResult(ErrorCode.NONE, limit, -1, core.state.epoch)
    if timestamp in {EARLIEST, EARLIEST_LOCAL}:
        start = log.log_start_offset
        return OffsetResult(ErrorCode.NONE, start, -1, log.epoch_for_offset(start))
    if timestamp in {LATEST_TIERED, EARLIEST_PENDING_UPLOAD}:
        return OffsetResult(ErrorCode.NONE, -1, -1, -1)
    if timestamp == MAX_TIMESTAMP:
        return _below(log.max_timestamp(), limit, settled=settled)
    if timestamp < 0:
        return OffsetResult(ErrorCode.UNSUPPORTED_VERSION)
    return _below(log.offset_for_timestamp(timestamp), limit, settled=settled)


def _below(
    search: asyncio.Future[TimestampOffset | None],
    limit: int,
    *,
    settled: bool,
) -> asyncio.Future[OffsetResult]:
    """Return the offset that was found, unless consumers cannot read it yet."""

    async def wait() -> OffsetResult:
        try:
            found = await search
        except LogError as error:
            return OffsetResult(error.code)
        if found is None:
            return OffsetResult(ErrorCode.NONE)
        if found.offset >= limit:
            return OffsetResult(ErrorCode.NONE if settled else ErrorCode.OFFSET_NOT_AVAILABLE)
        return OffsetResult(ErrorCode.NONE, found.offset, found.timestamp, found.leader_epoch)

    return asyncio.ensure_future(wait())


def end_offset_for_epoch(
    partitions: LocalReplicas,
    authority: Authority,
    now: float,
    topic: str,
    partition: int,
    current_leader_epoch: int,
    leader_epoch: int,
) -> EpochEndResult:
    replica = partitions.get(topic, partition)
    if replica is None:
        return EpochEndResult(partitions.why_not(topic, partition))
    error = replica.core.check_leader(current_leader_epoch)
    if error:
        return EpochEndResult(error)
    if replica.log.offline is not None:
        return EpochEndResult(ErrorCode.KAFKA_STORAGE_ERROR)
    if (
        leader_epoch > replica.core.state.epoch
        and authority.standing(replica, now).beyond is REFUSE
    ):
        return EpochEndResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    epoch, end = replica.log.end_offset_for_epoch(leader_epoch)
    return EpochEndResult(ErrorCode.NONE, epoch, end)
