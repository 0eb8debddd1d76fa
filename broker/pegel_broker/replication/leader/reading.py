"""Reads partitions for consumers and followers, up to the offset that each may see."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from functools import partial
from typing import Final, TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.protocol.mypyc_support import Forwarded
from pegel.runtime import Clock
from pegel_broker.log.errors import LogError
from pegel_broker.log.partition_log import AT_ONCE_BYTES, PartitionLog
from pegel_broker.log.read.empty_batches import skip_empty_batches
from pegel_broker.log.read.file_reader import Reading
from pegel_broker.log.results import ReadResult
from pegel_broker.log.state import LogState
from pegel_broker.replication.leader.authority import Authority
from pegel_broker.replication.leader.delete_records import RecordDeletion
from pegel_broker.replication.leader.read_replica import choose_read_replica
from pegel_broker.replication.partition.alter_partition import AlterPartitionManager
from pegel_broker.replication.partition.follower_links import NO_ROOM_BYTES
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.standing import REFUSE
from pegel_broker.replication.partition.throttle import RateLimit
from pegel_broker.replication.results import FetchItem, FetchPlan, PartitionFetchResult
from pegel_broker.replication.send_memory import SendMemory
from pegel_controller.metadata import MetadataImage

_SMALL_READ_BYTES: Final = 8 << 10
_UNLIMITED_BYTES: Final = 2**31
# While a consumer waits at the log end, the leader sends each record to the followers at once. A
# consumer's fetch counts as waiting for at most this many seconds, even if it asks to wait longer.
EXPEDITE_SECONDS_MAX: Final = 60.0
# As in Kafka, only these errors name the partition's leader (KIP-951).
_LEADER_ERRORS = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)
# The reads from disk that are still in progress, keyed by the index of their result.
Pending = dict[int, asyncio.Future[ReadResult]]
Numbered = TypeVar("Numbered", list[PartitionFetchResult], dict[int, PartitionFetchResult])


@dataclass(frozen=True, slots=True)
class ReadContext:
    """What every ``FetchReader`` on this broker needs.

    ``limit`` enforces the setting leader.replication.throttled.rate (KIP-73).
    """

    clock: Clock
    metadata: MetadataCache
    partitions: LocalReplicas
    isr: AlterPartitionManager
    record_deletion: RecordDeletion
    limit: RateLimit
    sending: SendMemory
    authority: Authority


class AccumulatedBytes:
    """The bytes that a fetch has found so far, while it waits for ``min_bytes``.

    Only sizes are kept. The records are read again, once, for the response.

    Attributes:
        ends: maps an item's index to the offset after its records, and their size.
    """

    __slots__ = ("ends", "size")

    def __init__(self) -> None:
        self.ends: dict[int, tuple[int, int]] = {}
        self.size = 0

    def add(self, number: int, result: PartitionFetchResult) -> None:
        _, size = self.ends.get(number, (0, 0))
        self.ends[number] = result.next_offset, size + result.size
        self.size += result.size


class FetchReader:
    """Reads the items of a fetch plan in order, without exceeding the plan's ``max_bytes``."""

    __slots__ = (
        "_accumulated",
        "_context",
        "_in_memory",
        "catching_up",
        "now",
        "pending",
        "plan",
        "regressed",
        "size",
        "urgent",
    )

    def __init__(
        self, context: ReadContext, plan: FetchPlan, accumulated: AccumulatedBytes | None = None
    ) -> None:
        """With ``accumulated``, the reader skips those records, but counts their size."""
        self._accumulated = accumulated
        self._context = context
        self.now = context.clock.monotonic()  # as of this turn of the event loop
        self.plan = plan
        self.size = 0 if accumulated is None else accumulated.size
        self._in_memory = 0  # bytes of records that the response holds in memory
        # An error or a divergence sets this flag, so that the response is sent without waiting.
        self.urgent = False
        # The replicas for which a consumer's fetch should wait briefly. On these replicas the
        # consumer has reached the high watermark, but the leader has newer, acknowledged records
        # that it had not yet sent to the followers.
        self.catching_up: list[LocalReplica] = []
        # The replicas on which the follower is now fetching from a lower offset than it has
        # previously acknowledged.
        self.regressed: list[LocalReplica] = []
        self.pending: Pending = {}

    def read(
        self, number: int, item: FetchItem, replica: LocalReplica | None
    ) -> PartitionFetchResult:
        """Read one item from ``replica``, which is None if this broker lacks the partition."""
        raise NotImplementedError

    def _refuse(
        self, item: FetchItem, replica: LocalReplica | None, error: ErrorCode = ErrorCode.NONE
    ) -> PartitionFetchResult:
        """Return the error that prevents reading here, and the partition's leader (KIP-951)."""
        self.urgent = True
        if replica is None:
            return _not_found(self._context.metadata.image, item)
        if error not in _LEADER_ERRORS:
            return PartitionFetchResult(error)
        leader_id, leader_epoch = replica.leader_hint
        return PartitionFetchResult(error, leader_id=leader_id, leader_epoch=leader_epoch)

    def _diverges(self, item: FetchItem, log: LogState, result: PartitionFetchResult) -> bool:
        """Return whether the fetcher's log diverges from this log (KIP-595).

        If the logs diverge, ``result`` gets the point of divergence or an error. Otherwise it may
        get its ``predictable_end``.
        """
        if item.last_fetched_epoch < 0:
            return False
        epoch, end_offset = log.epochs.end_offset_for(item.last_fetched_epoch, log.log_end_offset)
        if epoch < 0 or end_offset < 0:  # no common epoch is known
            result.error = ErrorCode.OFFSET_OUT_OF_RANGE
        elif epoch < item.last_fetched_epoch or end_offset < item.fetch_offset:
            result.diverging = epoch, end_offset
        else:
            if self.plan.takes_unchecked and not log.has_gaps:
                result.predictable_end = end_offset
            return False
        self.urgent = True
        return True

    def _add_records(
        self,
        number: int,
        item: FetchItem,
        log: PartitionLog,
        result: PartitionFetchResult,
        *,
        limit: int,
        all_in_memory: bool = False,
        response_bytes: int = _UNLIMITED_BYTES,
    ) -> None:
        """Add the records below offset ``limit`` to ``result``, or an error if the read fails."""
        offset, max_bytes = item.fetch_offset, item.max_bytes
        if self._accumulated is not None and number in self._accumulated.ends:
            offset, size = self._accumulated.ends[number]
            max_bytes -= size
        room = min(max_bytes, min(self.plan.max_bytes, response_bytes) - self.size)
        if room <= 0 and self.size:
            result.next_offset = offset
            return
        try:
            read, room, is_held = self._read_log(log, offset, max(room, 0), limit, all_in_memory)
        except LogError as refused:
            result.error, self.urgent = refused.code, True
            return
        if self.plan.read_committed:
            result.find_aborted = log.aborted_from(offset)
        if isinstance(read, asyncio.Future):
            self.pending[number] = read
            # Reserve space in the response for the maximum number of bytes that this read may
            # return.
            self.size += max(room, 1)
            if is_held or room <= AT_ONCE_BYTES:  # larger reads stay in their files
                self._in_memory += room
            return
        result.take(read)
        self.size += read.size
        if read.stored is None:
            self._in_memory += read.size
        if read.size and read.next_offset < limit and room < max_bytes:
            # More records are available than fit into this response, so do not wait for min_bytes.
            self.urgent = True

    def _read_log(
        self, log: PartitionLog, offset: int, room: int, limit: int, all_in_memory: bool
    ) -> tuple[Reading, int, bool]:
        """Begin to read up to ``room`` bytes. Raises LogError.

        Returns the read, its limit in bytes, and whether it goes into memory whatever its size.
        """
        allowed = self._context.sending.answer_bytes()
        memory = _UNLIMITED_BYTES if all_in_memory else max(allowed - self._in_memory, 0)
        min_one = self.size == 0
        read = log.read(offset, room, limit_offset=limit, min_one=min_one, memory_bytes=memory)
        return read, room, False


class ConsumerReader(FetchReader):
    """Reads committed records, from the leader or a follower."""

    __slots__ = ()

    def _read_log(
        self, log: PartitionLog, offset: int, room: int, limit: int, all_in_memory: bool
    ) -> tuple[Reading, int, bool]:
        """Leave out the batches that compaction has emptied, which is only possible in memory.

        If the response may hold no more, the read is so small that only a single large batch stays
        in its file.
        """
        if not log.state.has_gaps:
            return super()._read_log(log, offset, room, limit, all_in_memory)
        memory = max(self._context.sending.filtered_bytes() - self._in_memory, 0)
        is_held, room = memory >= _SMALL_READ_BYTES, min(room, max(memory, _SMALL_READ_BYTES))
        read_from = partial(
            log.read,
            max_bytes=room,
            limit_offset=limit,
            min_one=self.size == 0,
            memory_bytes=None if is_held else memory,
        )
        return skip_empty_batches(read_from(offset), read_from), room, is_held

    def read(
        self, number: int, item: FetchItem, replica: LocalReplica | None
    ) -> PartitionFetchResult:
        if replica is None:
            return self._refuse(item, None)
        plan, core, log = self.plan, replica.core, replica.log
        leads = isinstance(core.state, Leader)
        # A follower that is out of service sends the consumer to the leader. After a storage error,
        # some clients would ask this broker again.
        or_follower = not leads and plan.allow_follower and replica.may_fetch
        error = core.check_leader(item.current_leader_epoch, or_follower=or_follower)
        if error or log.state.offline is not None:
            return self._refuse(item, replica, error or ErrorCode.KAFKA_STORAGE_ERROR)
        committed = core.high_watermark
        stable = log.last_stable_offset(committed)
        limit = stable if plan.read_committed else committed
        standing = self._context.authority.standing(replica, self.now)
        if item.fetch_offset >= limit and standing.at_end is REFUSE:
            # Committed records stay valid, but "nothing new" would keep the consumer here while
            # another broker leads. This broker cannot name that leader.
            self.urgent = True
            return PartitionFetchResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if (
            not leads
            and item.fetch_offset >= limit
            and not (replica.keeps_up and (plan.may_stay_on_former_leader or not core.has_led))
        ):
            # This follower would learn of new records late. If it is out of sync, the leader even
            # commits records without it, and it may never get them.
            return self._refuse(item, replica, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        result = PartitionFetchResult(ErrorCode.NONE, committed, stable, log.state.log_start_offset)
        if not leads and item.fetch_offset > committed:
            # The consumer's offset is beyond this follower's high watermark. The consumer got that
            # offset from another replica or from its own writes. This follower cannot tell whether
            # the offset exists until its high watermark gets there (KIP-392), so the fetch waits.
            result.error = ErrorCode.OFFSET_NOT_AVAILABLE
            return result
        is_ahead = (
            item.fetch_offset > log.state.log_end_offset
            or item.last_fetched_epoch > core.state.epoch
        )
        if leads and is_ahead and standing.beyond is REFUSE:
            # The consumer may have read from a newer leader. "Out of range" would reset its offset.
            self.urgent = True
            return PartitionFetchResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        wait_seconds = min(plan.max_wait_ms / 1000, EXPEDITE_SECONDS_MAX)
        were_held_back = replica.expedite_followers(self.now, wait_seconds)
        if self._diverges(item, log.state, result):
            return result
        if plan.rack and leads:
            result.preferred_read_replica = choose_read_replica(
                core,
                self._context.metadata.image.brokers,
                plan.rack,
                plan.reader,
                item.fetch_offset,
            )
            if result.preferred_read_replica >= 0:
                replica.on_consumer_redirected()
                self.urgent = True
                return result
        if item.fetch_offset == limit == log.state.log_end_offset:
            return result
        self._add_records(number, item, log, result, limit=limit)
        if were_held_back and result.next_offset >= limit:
            self.catching_up.append(replica)
        return result


class FollowerReader(FetchReader):
    """Reads up to the log end, and takes each stored offset as the follower's acknowledgement."""

    __slots__ = ()

    def read(
        self, number: int, item: FetchItem, replica: LocalReplica | None
    ) -> PartitionFetchResult:
        follower = self.plan.replica_id
        if replica is None:
            return self._refuse(item, None)
        if error := replica.check_follower(follower, item.current_leader_epoch):
            return self._refuse(item, replica, error)
        core, log = replica.core, replica.log.state
        assert isinstance(core.state, Leader)
        # Followers compute the last stable offset themselves.
        committed = core.high_watermark
        result = PartitionFetchResult(ErrorCode.NONE, committed, committed, log.log_start_offset)
        if self._diverges(item, log, result):
            return result
        in_sync = follower in core.state.isr
        is_awaited = in_sync or follower in core.state.joining
        if item.fetch_offset != log.log_end_offset:
            if item.max_bytes == NO_ROOM_BYTES == self.plan.max_bytes:
                # The follower's disk is full, so send no records. Do an empty read anyway, because
                # it returns an error if the follower's fetch offset has been deleted here.
                self._add_records(number, item, replica.log, result, limit=item.fetch_offset)
            elif (
                is_awaited
                or not replica.throttled_as_leader
                or follower in core.state.async_replicas  # Like the ISR, these are not throttled.
            ):
                # A follower for which producers wait always gets the newest batches from memory,
                # even if slow consumers have used up the memory that is allowed for responses.
                self._add_records(
                    number,
                    item,
                    replica.log,
                    result,
                    limit=log.log_end_offset,
                    all_in_memory=is_awaited,
                )
            else:
                self._add_throttled(number, item, replica.log, result)
            if result.error:
                return result
            result.is_unawaited = not (replica.is_last_write_awaited or replica.is_awaited)
        progress = core.state.followers[follower]
        if progress.is_ahead_of(item.written_offset, item.stored_offset, item.log_start_offset):
            self.regressed.append(replica)
        self._acknowledge(item, replica, in_sync=in_sync)
        if core.high_watermark > committed:
            result.high_watermark = result.last_stable_offset = core.high_watermark
            # Respond at once if there may be consumers that read from a follower. Those consumers
            # are waiting for the new high watermark.
            self.urgent |= replica.has_follower_reads()
        return result

    def _add_throttled(
        self, number: int, item: FetchItem, log: PartitionLog, result: PartitionFetchResult
    ) -> None:
        """Add records as far as this leader's quota allows (KIP-73)."""
        quota, now, before = self._context.limit, self.now, self.size
        if quota.wait(now) <= 0:
            end, most = log.log_end_offset, quota.fetch_bytes
            self._add_records(number, item, log, result, limit=end, response_bytes=most)
            size = self.size - before
            quota.take(now, size)
            if number in self.pending:
                self.pending[number].add_done_callback(partial(_settle_quota, self._context, size))

    def _acknowledge(self, item: FetchItem, replica: LocalReplica, *, in_sync: bool) -> None:
        """Record that the follower has all records from its log start to its stored offset."""
        context, plan, core = self._context, self.plan, replica.core
        core.log_start_offset = replica.log.state.log_start_offset
        error = core.on_fetch(
            self.now,
            plan.replica_id,
            plan.replica_epoch,
            item.written_offset,
            item.log_start_offset,
            replica.log.state.log_end_offset,
            item.stored_offset,
            item.fetch_offset,
        )
        if error:
            return
        if item.stored_offset > core.high_watermark:
            replica.advance()
        if not in_sync and core.is_out_of_sync(plan.replica_id):
            context.isr.consider(replica)
        if replica.delayed_delete_records:
            context.record_deletion.on_progress(replica)


def take_confirmed(
    context: ReadContext,
    follower: int,
    broker_epoch: int,
    item: FetchItem,
    written_offset: int,
    stored_offset: int,
) -> None:
    """Take a follower's acknowledgement for an item of its fetch session.

    The item keeps the offsets, because the leader may read the item again.
    """
    before = item.written_offset
    item.written_offset = written = min(written_offset, item.fetch_offset)
    item.stored_offset = stored = min(stored_offset, written)
    replica = context.partitions.find(item)
    if replica is None or replica.check_follower(follower, item.current_leader_epoch):
        return
    core, now, end = replica.core, context.clock.monotonic(), replica.log.state.log_end_offset
    if not core.on_confirmed(now, follower, broker_epoch, before, end, written, stored):
        return  # The session has yet to read the item, and then takes its offsets.
    if stored > core.high_watermark:
        replica.advance()
    if core.is_out_of_sync(follower):
        context.isr.consider(replica)


def _settle_quota(context: ReadContext, reserved: int, read: asyncio.Future[ReadResult]) -> None:
    """Charge what a read from disk has returned instead of the bytes that were reserved for it."""
    has_failed = read.cancelled() or read.exception() is not None
    size = 0 if has_failed else read.result().size
    context.limit.take(context.clock.monotonic(), size - reserved)


def _not_found(image: MetadataImage, item: FetchItem) -> PartitionFetchResult:
    """Return the error for a partition that this broker lacks, naming the leader (KIP-951)."""
    name = item.topic
    if not name:
        topic = image.topics_by_id.get(item.topic_id)
        if topic is None:
            return PartitionFetchResult(ErrorCode.UNKNOWN_TOPIC_ID)
        name = topic.name
    state = image.partition(name, item.partition)
    if state is None:
        return PartitionFetchResult(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return PartitionFetchResult(
        ErrorCode.NOT_LEADER_OR_FOLLOWER, leader_id=state.leader, leader_epoch=state.leader_epoch
    )


async def collect(results: Numbered, pending: Pending) -> Numbered:
    """Add the results of reads from disk as they complete."""
    for number, read in pending.items():
        try:
            found = await Forwarded(read)
        except LogError as refused:
            results[number].error = refused.code
        else:
            results[number].take(found)
    return results
