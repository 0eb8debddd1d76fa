"""Requests to the replica manager and their results. Pure."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Buffer, Stored
from pegel_broker.log.errors import LogError, RejectedRecordsError
from pegel_broker.log.results import AppendResult, FindAborted, ReadResult

CONSUMER_ID: Final = -1
ACKS_NONE: Final = 0
ACKS_LEADER: Final = 1
ACKS_ALL: Final = -1
NOT_YET: Final = math.inf
LONG_AGO: Final = -math.inf


class PartitionProduceResult:
    """The result of an append to one partition.

    ``leader_id`` and ``leader_epoch`` tell a client with stale metadata who leads now (KIP-951).

    ``record_errors`` has, for each rejected record, its index in the batch and an error message
    (KIP-467).

    ``stored_at`` is the monotonic time from which the batch no longer waited for the leader's disk,
    but only for followers. The metrics of requests use it.
    """

    __slots__ = (
        "base_offset",
        "error",
        "leader_epoch",
        "leader_id",
        "log_append_time",
        "log_start_offset",
        "message",
        "record_errors",
        "stored_at",
    )

    def __init__(
        self,
        error: ErrorCode = ErrorCode.NONE,
        base_offset: int = -1,
        log_append_time: int = -1,
        log_start_offset: int = -1,
        message: str | None = None,
        leader_id: int = -1,
        leader_epoch: int = -1,
        record_errors: Sequence[tuple[int, str]] = (),
    ) -> None:
        self.error = error
        self.base_offset = base_offset
        self.log_append_time = log_append_time
        self.log_start_offset = log_start_offset
        self.message = message
        self.leader_id = leader_id
        self.leader_epoch = leader_epoch
        self.record_errors = record_errors
        self.stored_at = LONG_AGO if error else NOT_YET


def acknowledged(appended: AppendResult) -> PartitionProduceResult:
    """The successful response for a batch, sent once its acks are satisfied."""
    return PartitionProduceResult(
        ErrorCode.NONE,
        appended.first_offset,
        appended.log_append_time,
        appended.log_start_offset,
    )


def refused(error: LogError, log_start_offset: int) -> PartitionProduceResult:
    """The error response for a batch that was not appended."""
    rejected = error.records if isinstance(error, RejectedRecordsError) else ()
    return PartitionProduceResult(
        error.code,
        log_start_offset=log_start_offset,
        message=error.message,
        record_errors=rejected,
    )


class FetchItem:
    """One partition of a fetch; epochs are -1 if the client does not send them.

    The topic is identified by its name (``topic``) or, if the name is empty, by ``topic_id``. The
    broker does not fill in the missing field, because a topic can be deleted and recreated under
    the same name during a fetch session.
    """

    __slots__ = (
        "current_leader_epoch",
        "fetch_offset",
        "last_fetched_epoch",
        "log_start_offset",
        "max_bytes",
        "partition",
        "stored_offset",
        "told",
        "topic",
        "topic_id",
        "written_offset",
    )

    def __init__(
        self,
        topic: str,
        topic_id: UUID,
        partition: int,
        fetch_offset: int,
        max_bytes: int,
        current_leader_epoch: int = -1,
        last_fetched_epoch: int = -1,
        log_start_offset: int = -1,
    ) -> None:
        self.topic = topic
        self.topic_id = topic_id
        self.partition = partition
        self.fetch_offset = fetch_offset
        # How far a follower has written and stored the records. It may fetch on while it syncs, and
        # a push moves only ``fetch_offset``.
        self.written_offset = self.stored_offset = fetch_offset
        self.max_bytes = max_bytes
        self.current_leader_epoch = current_leader_epoch
        self.last_fetched_epoch = last_fetched_epoch
        self.log_start_offset = log_start_offset
        # In a fetch session: the latest result, if sending it again would tell the client nothing.
        self.told: PartitionFetchResult | None = None


# Sends the pieces of a frame ahead of a response. Returns False if the connection is busy.
Push = Callable[[list[Buffer]], bool]


class FetchPlan:
    """The parameters of one fetch, after its fetch session has been looked up.

    ``replica_id`` is -1 for a consumer.
    """

    __slots__ = (
        "allow_follower",
        "items",
        "max_bytes",
        "max_wait_ms",
        "may_stay_on_former_leader",
        "min_bytes",
        "push",
        "rack",
        "read_committed",
        "reader",
        "replica_epoch",
        "replica_id",
        "takes_unchecked",
    )

    def __init__(
        self,
        items: Sequence[FetchItem],
        max_wait_ms: int,
        min_bytes: int,
        max_bytes: int,
        replica_id: int = CONSUMER_ID,
        replica_epoch: int = -1,
        read_committed: bool = False,
        rack: str = "",
        allow_follower: bool = False,
        may_stay_on_former_leader: bool = True,
        takes_unchecked: bool = False,
        push: Push | None = None,
        reader: str = "",
    ) -> None:
        self.items = items
        self.max_wait_ms = max_wait_ms
        self.min_bytes = min_bytes
        self.max_bytes = max_bytes
        self.replica_id = replica_id
        self.replica_epoch = replica_epoch
        self.read_committed = read_committed
        self.rack = rack
        # The consumer's address. Client ids cannot tell readers apart, as many keep the default.
        self.reader = reader
        # Clients that report their rack can be redirected to a follower (Fetch v11, KIP-392).
        self.allow_follower = allow_follower
        # Whether a follower that has led keeps a consumer that has read all of its records.
        self.may_stay_on_former_leader = may_stay_on_former_leader
        # Whether the follower checks batches itself, so that the leader may send them unchecked.
        self.takes_unchecked = takes_unchecked
        self.push = push  # set if the follower takes pushes while this fetch waits


class PartitionFetchResult:
    """What a fetch gets from one partition.

    ``diverging`` is set if the fetcher's log has diverged from this replica's log. It holds the
    largest epoch common to both logs, and the offset at which that epoch ends here (KIP-595).

    ``aborted`` lists the producer id and first offset of each aborted transaction in these records,
    for ``read_committed`` consumers. The function ``find_aborted`` supplies this list.

    Below ``predictable_end``, a follower knows each batch's base offset and leader epoch, which no
    checksum covers. So it can find any damage there, and a file is sent as it is
    (``is_unchecked``).
    """

    __slots__ = (
        "aborted",
        "diverging",
        "encoded",
        "error",
        "find_aborted",
        "high_watermark",
        "is_unawaited",
        "is_unchecked",
        "last_stable_offset",
        "layout",
        "leader_epoch",
        "leader_id",
        "log_start_offset",
        "next_offset",
        "predictable_end",
        "preferred_read_replica",
        "records",
        "size",
    )

    def __init__(
        self,
        error: ErrorCode = ErrorCode.NONE,
        high_watermark: int = -1,
        last_stable_offset: int = -1,
        log_start_offset: int = -1,
        records: Sequence[Buffer | Stored] = (),
        size: int = 0,
        next_offset: int = -1,
        aborted: Sequence[tuple[int, int]] = (),
        find_aborted: FindAborted | None = None,
        diverging: tuple[int, int] | None = None,
        preferred_read_replica: int = -1,
        leader_id: int = -1,
        leader_epoch: int = -1,
    ) -> None:
        self.error = error
        self.high_watermark = high_watermark
        self.last_stable_offset = last_stable_offset
        self.log_start_offset = log_start_offset
        self.records = records
        self.size = size
        self.next_offset = next_offset
        self.aborted = aborted
        self.find_aborted = find_aborted
        self.diverging = diverging
        self.preferred_read_replica = preferred_read_replica
        self.leader_id = leader_id
        self.leader_epoch = leader_epoch
        # A result without records may be sent many times, so ``FetchedTopics`` keeps its bytes.
        self.encoded = b""
        self.layout = -1
        self.predictable_end = -1
        self.is_unchecked = False
        self.is_unawaited = False  # see ``PartitionData``

    def take(self, found: ReadResult) -> None:
        """Fill in the records that were read."""
        self.records = found.records if found.stored is None else (found.stored,)
        self.size = found.size
        self.next_offset = found.next_offset
        if found.stored is not None and found.next_offset <= self.predictable_end:
            found.stored.leave_unchecked()
            self.is_unchecked = True
        if self.find_aborted is not None and found.size:
            self.aborted = self.find_aborted(found.next_offset)


# The partitions of a Fetch response.
Found = list[tuple[FetchItem, PartitionFetchResult]]


class OffsetResult(NamedTuple):
    """The result of ListOffsets for one partition. ``offset`` is -1 if nothing was found."""

    error: ErrorCode
    offset: int = -1
    timestamp: int = -1
    leader_epoch: int = -1


class EpochEndResult(NamedTuple):
    """Where a leader epoch ends in the log."""

    error: ErrorCode
    leader_epoch: int = -1
    end_offset: int = -1


class DeleteRecordsResult(NamedTuple):
    """The result of DeleteRecords for one partition.

    ``low_watermark`` is the smallest log start offset of the live replicas.
    """

    error: ErrorCode
    low_watermark: int = -1
