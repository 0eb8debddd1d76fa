"""The transaction coordinator's state machine: one partition of ``__transaction_state``. Pure.

A transaction ends in two steps. *Prepare* is the decision: once that record is committed nothing
can change it, and the next coordinator continues with it. Then the leaders of all partitions write
a marker. *Complete* is stored with the markers' receipts, and allows the next transaction to begin.
If that transaction is already waiting, its first record shares the write, and so the sync.

Only one write per transactional id is in progress at a time. Other requests wait for a short time,
and then get CONCURRENT_TRANSACTIONS, after which clients retry. Kafka returns that error
immediately.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple, Protocol

from pegel.protocol.errors import ErrorCode
from pegel.types import TopicPartition
from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.effects import (
    TOO_LARGE,
    Effects,
    Handle,
    Moment,
    Record,
    Write,
)
from pegel_broker.coordinator.runtime.timers import Timers
from pegel_broker.coordinator.transaction.decisions import (
    ProducerIdAndEpoch,
    ProducerIdResult,
    check_producer,
    end_decision,
    may_go_on,
    next_identity,
    old_end_decision,
)
from pegel_broker.coordinator.transaction.metadata import EPOCH_PER_TRANSACTION, TransactionMetadata
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.coordinator.transaction.receipt_table import KEY_PREFIX, ReceiptTable
from pegel_broker.coordinator.transaction.records import read_record, write_record
from pegel_broker.coordinator.transaction.states import IDLE, PREPARED, State
from pegel_broker.coordinator.transaction.table import TransactionTable

# How many seconds a request may wait for the previous request with the same transactional id. The
# wait is short because it also delays all later responses on the same connection.
WAIT_TIMEOUT = 1.0
# At most this many requests may wait for one transactional id. Further requests fail, and their
# clients have to retry.
MAX_WAITING = 16
# The most receipts and new partitions in a write that two transactions share. A larger write might
# not fit into a batch, which would fail the second transaction.
SHARED_WRITE_MAX = 200
# Seconds until the coordinator retries a write that no client has requested, such as the completion
# of a transaction.
RETRY = 0.25


class Markers(Protocol):
    """Sends the markers of ended transactions.

    If the coordinator changes before all markers are written, the new one sends them again.
    """

    def send(self, transactional_id: str, prepared: TransactionMetadata) -> None:
        """Write a marker to each partition of the transaction, and then call ``on_marked``."""
        ...


class _TimerKind(IntEnum):
    TIMEOUT = 0  # The open transaction times out.
    COMPLETE = 1  # The record that completes a transaction has to be written again.
    WAIT_TIMEOUT = 2  # The waiting requests time out.
    EXPIRY = 3  # A check for expired transactional ids begins.
    EXPIRY_STEP = 4


class _TimerKey(NamedTuple):
    kind: _TimerKind
    transactional_id: str = ""


_EXPIRY = _TimerKey(_TimerKind.EXPIRY)
_EXPIRY_STEP = _TimerKey(_TimerKind.EXPIRY_STEP)


class _Change(NamedTuple):
    """The context of a write: the transactional id that it changes, and the response to send."""

    transactional_id: str
    handles: tuple[Handle, ...] = ()
    answer: object = None


class _Expired(NamedTuple):
    """The context of a write that deletes expired transactional ids."""

    transactional_ids: tuple[str, ...]


class _Receipts(NamedTuple):
    """The context of a write of receipts that do not fit beside the record that completes."""

    transactional_id: str


class _ExpiredReceipts(NamedTuple):
    """The context of a write that deletes expired receipts."""

    deleted: int


# Converts an error into a response.
_Refuse = Callable[[ErrorCode], object]


class _Join(NamedTuple):
    """A request to add partitions to a transaction, with the producer's transaction version."""

    producer: ProducerIdAndEpoch
    version: int
    partitions: frozenset[TopicPartition]


class _Waiting(NamedTuple):
    """A request that waits until the previous write for its transactional id is committed.

    The attribute ``join`` is set if the request adds partitions to the transaction. Several such
    requests can share one record.
    """

    handle: Handle
    ask: Callable[[Moment, Effects], None]
    refuse: _Refuse
    join: _Join | None = None


def _leading_joins(waiting: Sequence[_Waiting]) -> tuple[_Join | None, tuple[Handle, ...]]:
    """Merge the first requests, as far as they add partitions for the same producer."""
    if not waiting or (first := waiting[0].join) is None:
        return None, ()
    handles: list[Handle] = []
    partitions: set[TopicPartition] = set()
    for asked in waiting:
        if asked.join is None or asked.join[:2] != first[:2]:
            break
        handles.append(asked.handle)
        partitions |= asked.join.partitions
    return first._replace(partitions=frozenset(partitions)), tuple(handles)


def _plain(error: ErrorCode) -> object:
    return error


class TransactionShard:
    """The ``StateMachine`` of the transactional ids in one partition.

    Methods that take a request's ``handle`` put their response into the effects that they return.

    The function ``take_id`` returns an unused producer id, or None if none is available yet. The
    function ``level`` returns the cluster's ``transaction.version``.
    """

    def __init__(
        self,
        options: TransactionOptions,
        take_id: Callable[[], int | None],
        level: Callable[[], int],
        markers: Markers,
    ) -> None:
        self.options = options
        # The committed metadata of each transactional id. A value is never changed in place, so
        # readers may keep it.
        self.known = TransactionTable()
        self.receipts = ReceiptTable()
        self._take_id = take_id
        self._level = level
        self._markers = markers
        self._timers: Timers[_TimerKey] = Timers()
        # The transactional ids that have an uncommitted record.
        self._writing: set[str] = set()
        # For each transactional id in a prepared state, the partitions that still need a marker.
        self._unmarked: dict[str, set[TopicPartition]] = {}
        self._waiting: dict[str, list[_Waiting]] = {}
        # The transactional ids for which a waiting request has timed out. Further requests for
        # these ids fail at once, until the write in progress has finished.
        self._stuck: set[str] = set()
        # The transactional ids that the current expiration check has not looked at yet. They are
        # taken from the end of the list.
        self._unchecked: list[str] = []

    # -- StateMachine

    def replay(self, record: Record) -> None:
        """Apply a committed record. Raises RecordError."""
        if record.key.startswith(KEY_PREFIX):
            self.receipts.replay(record)
            return
        found = read_record(record)
        if found is None:
            # This release does not know the record's type.
            return
        if found.known is None:
            self.known.pop(found.transactional_id, None)
        else:
            self.known[found.transactional_id] = found.known

    def on_loaded(self, now: Moment) -> Effects:
        effects = Effects()
        for transactional_id in self.known.unfinished():
            self._follow_up(now, transactional_id, effects)
        self._schedule_expiry(now)
        return effects

    def on_committed(self, now: Moment, write: Write) -> Effects:
        effects = Effects()
        context = write.context
        if isinstance(context, _Change):
            transactional_id = context.transactional_id
            for handle in context.handles:
                effects.reply(handle, context.answer)
            self.receipts.end_write(transactional_id)
            self._release(now, (transactional_id,), effects)
        elif isinstance(context, _Receipts):
            self.receipts.end_write(context.transactional_id)
            self._complete(now, context.transactional_id, effects)
        elif isinstance(context, _ExpiredReceipts):
            effects.log("receipts_deleted", count=context.deleted, reason="expired")
            self._schedule_expiry_step(now.seconds)
        elif isinstance(context, _Expired):
            effects.log(
                "transactional_ids_deleted", ids=list(context.transactional_ids), reason="expired"
            )
            self._release(now, context.transactional_ids, effects)
            self._schedule_expiry_step(now.seconds)
        self._schedule_expiry(now)
        return effects

    def on_failed(self, now: Moment, write: Write, error: ErrorCode) -> Effects:
        """Handle a write that the log has refused.

        Writes of this coordinator never time out, so a failure means that nothing was written.
        """
        effects = Effects()
        context = write.context
        if isinstance(context, _Receipts):
            context = _Change(context.transactional_id)
        if error in TOO_LARGE:
            error = ErrorCode.UNKNOWN_SERVER_ERROR
            if isinstance(context, _Change):  # The transaction has to end, even without receipts.
                self.receipts.end_write(context.transactional_id)
        if isinstance(context, _Change):
            transactional_id = context.transactional_id
            refusal = (
                ProducerIdResult(error) if isinstance(context.answer, ProducerIdResult) else error
            )
            for handle in context.handles:
                effects.reply(handle, refusal)
            if self._state(transactional_id) in PREPARED:
                # The id stays in ``_writing`` until the retry succeeds, so no request can change it
                # meanwhile.
                timer = _TimerKey(_TimerKind.COMPLETE, transactional_id)
                self._timers.set(timer, now.seconds + RETRY)
            else:
                self._release_after_failure(now, (transactional_id,), error, effects)
        elif isinstance(context, _Expired):
            self._release_after_failure(now, context.transactional_ids, error, effects)
            self._unchecked += context.transactional_ids
            self._schedule_expiry_step(now.seconds + steps.STEP_RETRY)
        return effects

    def _release_after_failure(
        self, now: Moment, transactional_ids: Iterable[str], error: ErrorCode, effects: Effects
    ) -> None:
        """Release the transactional ids (see ``_release``) after their write has failed.

        If the error is NOT_COORDINATOR, the waiting requests are failed first. The ids are released
        even in that case, because this broker may have lost its lease for just a moment.
        """
        if error is ErrorCode.NOT_COORDINATOR:
            for transactional_id in transactional_ids:
                self._refuse_waiting(transactional_id, error, effects)
        self._release(now, transactional_ids, effects)

    def next_deadline(self) -> float | None:
        return self._timers.next_deadline()

    def on_time(self, now: Moment) -> Effects:
        effects = Effects()
        for kind, transactional_id in self._timers.due(now.seconds):
            if kind is _TimerKind.EXPIRY:
                self._unchecked = self._unchecked or list(self.known)[::-1]
                self.receipts.begin_expiry()
                self._expire(now, effects)
                self._schedule_expiry(now)
            elif kind is _TimerKind.EXPIRY_STEP:
                self._expire(now, effects)
            elif kind is _TimerKind.WAIT_TIMEOUT:
                self._stuck.add(transactional_id)
                self._refuse_waiting(transactional_id, ErrorCode.CONCURRENT_TRANSACTIONS, effects)
            elif kind is _TimerKind.COMPLETE:
                self._writing.discard(transactional_id)
                self._complete(now, transactional_id, effects)
            else:
                self._time_out(now, transactional_id, effects)
        return effects

    def on_unload(self) -> Effects:
        effects = Effects()
        for transactional_id in list(self._waiting):
            self._refuse_waiting(transactional_id, ErrorCode.NOT_COORDINATOR, effects)
        self.known = TransactionTable()
        self.receipts = ReceiptTable()
        return effects

    # -- requests of producers

    def init_producer_id(
        self,
        now: Moment,
        transactional_id: str,
        timeout_ms: int,
        expected: ProducerIdAndEpoch | None,
        handle: Handle,
    ) -> Effects:
        """Handle InitProducerId; respond with a ProducerIdResult.

        If the producer is recovering from an error (KIP-360), the argument ``expected`` holds its
        current id and epoch. For a new producer, the argument is None.
        """

        def ask(now: Moment, effects: Effects) -> None:
            error = self._init(now, transactional_id, timeout_ms, expected, handle, effects)
            if error:
                effects.reply(handle, ProducerIdResult(error))

        return self._in_turn(now, transactional_id, _Waiting(handle, ask, ProducerIdResult))

    def _init(
        self,
        now: Moment,
        transactional_id: str,
        timeout_ms: int,
        expected: ProducerIdAndEpoch | None,
        handle: Handle,
        effects: Effects,
    ) -> ErrorCode:
        """Start the write for InitProducerId and return NONE, or return an error.

        If a write was started, the response is sent when that write completes.
        """
        known = self.known.get(transactional_id)
        if known is None:
            first_id = self._take_id()
            if first_id is None:
                return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
            known = TransactionMetadata(first_id)
        elif expected is not None and not may_go_on(known, expected):
            return ErrorCode.PRODUCER_FENCED
        if known.state is State.ONGOING:
            # Fence the old producer. The old producer's transaction has to end before another
            # transaction can begin.
            ended = self._prepare(now, known, State.PREPARE_ABORT, self._level(), fence=True)
            if ended is None:
                return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
            answer = ProducerIdResult(ErrorCode.CONCURRENT_TRANSACTIONS)
            self._write(transactional_id, ended, effects, (handle,), answer)
            return ErrorCode.NONE
        epoch = None if expected is None else expected.producer_epoch
        fresh_id = None
        if known.needs_id and epoch in (None, known.producer_epoch):
            fresh_id = self._take_id()
            if fresh_id is None:
                return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        begun = known.initialized(timeout_ms, epoch, fresh_id, now.wall_ms)
        if begun is None:
            return ErrorCode.PRODUCER_FENCED
        answer = ProducerIdResult(ErrorCode.NONE, begun.producer_id, begun.producer_epoch)
        self._write(transactional_id, begun, effects, (handle,), answer)
        return ErrorCode.NONE

    def add_partitions(
        self,
        now: Moment,
        transactional_id: str,
        producer: ProducerIdAndEpoch,
        partitions: Collection[TopicPartition],
        version: int,
        handle: Handle,
    ) -> Effects:
        """Add partitions to the producer's transaction; respond with an ErrorCode.

        ``version`` is the transaction version that the producer uses.
        """
        join = _Join(producer, version, frozenset(partitions))

        def ask(now: Moment, effects: Effects) -> None:
            self._join(now, transactional_id, join, (handle,), effects)

        return self._in_turn(now, transactional_id, _Waiting(handle, ask, _plain, join))

    def _join(
        self,
        now: Moment,
        transactional_id: str,
        join: _Join,
        handles: tuple[Handle, ...],
        effects: Effects,
    ) -> None:
        known = self.known.get(transactional_id)
        error = check_producer(known, join.producer)
        if known is None or error:
            pass
        elif known.state is not State.ONGOING or not known.partitions.issuperset(join.partitions):
            joined = known.joined(join.partitions, join.version, now.wall_ms)
            self._write(transactional_id, joined, effects, handles, ErrorCode.NONE)
            return
        for handle in handles:
            effects.reply(handle, error)

    def verify(
        self,
        transactional_id: str,
        producer: ProducerIdAndEpoch,
        partitions: Iterable[TopicPartition],
    ) -> Mapping[TopicPartition, ErrorCode]:
        """Check that each partition is in the producer's open transaction; return the errors."""
        known = self.known.get(transactional_id)
        error = check_producer(known, producer)
        if known is None or error:
            return dict.fromkeys(partitions, error)
        if known.state in PREPARED:
            return dict.fromkeys(partitions, ErrorCode.CONCURRENT_TRANSACTIONS)
        return {
            partition: ErrorCode.NONE
            if partition in known.partitions
            else ErrorCode.TRANSACTION_ABORTABLE
            for partition in partitions
        }

    def end(
        self,
        now: Moment,
        transactional_id: str,
        producer: ProducerIdAndEpoch,
        *,
        commit: bool,
        version: int,
        handle: Handle,
    ) -> Effects:
        """Handle EndTxn; respond with a ProducerIdResult.

        From transaction version 2 on, the result has the id and epoch for the next transaction.
        """

        def ask(now: Moment, effects: Effects) -> None:
            known = self.known.get(transactional_id)
            if known is None:
                effects.reply(handle, ProducerIdResult(ErrorCode.INVALID_PRODUCER_ID_MAPPING))
                return
            decide = end_decision if version >= EPOCH_PER_TRANSACTION else old_end_decision
            error = decide(known, producer, commit=commit)
            if error is None:
                state = State.PREPARE_COMMIT if commit else State.PREPARE_ABORT
                ended = self._prepare(now, known, state, version)
                if ended is None:
                    effects.reply(handle, ProducerIdResult(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
                    return
                answer = next_identity(ended.completed(now.wall_ms), version)
                self._write(transactional_id, ended, effects, (handle,), answer)
            else:
                answer = ProducerIdResult(error) if error else next_identity(known, version)
                effects.reply(handle, answer)

        known = self.known.get(transactional_id)
        own = () if known is None else (known.producer_id, known.previous_id, known.next_id)
        # In transaction versions below 2, a wrong producer id is rejected at once, because no write
        # in progress can make that id valid. From version 2 on, the request waits for the write in
        # progress, as in Kafka.
        if version < EPOCH_PER_TRANSACTION and own and producer.producer_id not in own:
            effects = Effects()
            effects.reply(handle, ProducerIdResult(ErrorCode.INVALID_PRODUCER_ID_MAPPING))
            return effects
        return self._in_turn(now, transactional_id, _Waiting(handle, ask, ProducerIdResult))

    # -- after the decision

    def on_marked(
        self,
        now: Moment,
        transactional_id: str,
        producer: ProducerIdAndEpoch,
        partitions: Iterable[TopicPartition],
        receipts: Mapping[bytes, bytes] | None = None,
    ) -> Effects:
        """Note that these partitions now have the marker of ``producer``'s prepared transaction.

        Once all of the transaction's partitions have the marker, the transaction is completed.
        """
        effects = Effects()
        known = self.known.get(transactional_id)
        unmarked = self._unmarked.get(transactional_id)
        if known is None or unmarked is None or known[:2] != producer:
            # This report is a duplicate. Duplicates occur because a marker is sent again if its
            # response was lost.
            return effects
        if receipts:
            self.receipts.add(transactional_id, receipts)
        unmarked.difference_update(partitions)
        if not unmarked:
            self._complete(now, transactional_id, effects)
        return effects

    def unmarked(self, transactional_id: str) -> frozenset[TopicPartition]:
        """Return the partitions that still need a marker for this transaction."""
        unmarked = self._unmarked.get(transactional_id)
        if unmarked is not None:
            return frozenset(unmarked)
        return self.known[transactional_id].partitions

    def _complete(self, now: Moment, transactional_id: str, effects: Effects) -> None:
        self._unmarked.pop(transactional_id, None)
        receipts = self.receipts.next_write(transactional_id, now.wall_ms)
        if not self.receipts.fits_one_write(transactional_id):
            effects.write(receipts, _Receipts(transactional_id))
            return
        completed = self.known[transactional_id].completed(now.wall_ms)
        waiting = self._waiting.get(transactional_id, [])
        join, handles = _leading_joins(waiting)
        if (
            join is None
            or len(receipts) + len(join.partitions) > SHARED_WRITE_MAX
            or check_producer(completed, join.producer)
        ):
            self._write(transactional_id, completed, effects, before=receipts)
            return
        del waiting[: len(handles)]
        before = [*receipts, write_record(transactional_id, completed, self._level())]
        joined = completed.joined(join.partitions, join.version, now.wall_ms)
        self._write(transactional_id, joined, effects, handles, ErrorCode.NONE, before)

    # -- time

    def _time_out(self, now: Moment, transactional_id: str, effects: Effects) -> None:
        known = self.known.get(transactional_id)
        if known is None or known.state is not State.ONGOING:
            return
        ended = None
        if transactional_id not in self._writing:
            ended = self._prepare(now, known, State.PREPARE_ABORT, self._level(), fence=True)
        if ended is None:
            self._timers.set(_TimerKey(_TimerKind.TIMEOUT, transactional_id), now.seconds + RETRY)
        else:
            self._write(transactional_id, ended, effects)

    def _set_timeout(self, now: Moment, transactional_id: str, known: TransactionMetadata) -> None:
        timer = _TimerKey(_TimerKind.TIMEOUT, transactional_id)
        if known.ends_ms is None:
            self._timers.cancel(timer)
        elif timer not in self._timers:
            # The transaction may have begun under a clock that was ahead. Once the timer is set,
            # the wall clock no longer matters.
            left = min(known.ends_ms - now.wall_ms, known.timeout_ms) / 1000
            self._timers.set(timer, now.seconds + max(RETRY, left))

    def _schedule_expiry(self, now: Moment) -> None:
        if (self.known or self.receipts) and _EXPIRY not in self._timers:
            interval = self.options.id_expiration_check_interval_ms / 1000
            self._timers.set(_EXPIRY, now.seconds + interval)

    def _schedule_expiry_step(self, deadline: float) -> None:
        if self._unchecked or self.receipts.is_expiring:
            self._timers.set(_EXPIRY_STEP, deadline)

    def _expire(self, now: Moment, effects: Effects) -> None:
        """Delete the next few transactional ids or receipts that have long been unused."""
        now_ms, lifetime_ms = now.expiry_ms, self.options.id_expiration_ms
        oldest = now_ms - lifetime_ms
        expired: list[str] = []
        for _ in range(min(len(self._unchecked), steps.CHECKS_PER_STEP)):
            transactional_id = self._unchecked.pop()
            known = self.known.get(transactional_id)
            if known is None or known.state not in IDLE or transactional_id in self._writing:
                continue
            if now.jumps.undo(known.updated_ms) <= oldest:
                self._writing.add(transactional_id)
                expired.append(transactional_id)
            if len(expired) == steps.TOMBSTONES_PER_STEP:
                break
        if expired:
            tombstones = [write_record(each, None, 0) for each in expired]
            effects.write(tombstones, _Expired(tuple(expired)))
        elif tombstones := self.receipts.next_tombstones(now_ms, lifetime_ms):
            effects.write(tombstones, _ExpiredReceipts(len(tombstones)))
        else:
            self._schedule_expiry_step(now.seconds)

    # -- one write at a time for each id

    def _state(self, transactional_id: str) -> State | None:
        known = self.known.get(transactional_id)
        return None if known is None else known.state

    def _is_busy(self, transactional_id: str) -> bool:
        return transactional_id in self._writing or self._state(transactional_id) in PREPARED

    def _in_turn(self, now: Moment, transactional_id: str, asked: _Waiting) -> Effects:
        effects = Effects()
        if not self._is_busy(transactional_id):
            asked.ask(now, effects)
            return effects
        waiting = self._waiting.get(transactional_id, [])
        if transactional_id in self._stuck or len(waiting) >= MAX_WAITING:
            effects.reply(asked.handle, asked.refuse(ErrorCode.CONCURRENT_TRANSACTIONS))
            return effects
        if not waiting:
            self._waiting[transactional_id] = waiting
            timer = _TimerKey(_TimerKind.WAIT_TIMEOUT, transactional_id)
            self._timers.set(timer, now.seconds + WAIT_TIMEOUT)
        waiting.append(asked)
        return effects

    def _refuse_waiting(self, transactional_id: str, error: ErrorCode, effects: Effects) -> None:
        self._timers.cancel(_TimerKey(_TimerKind.WAIT_TIMEOUT, transactional_id))
        for asked in self._waiting.pop(transactional_id, ()):
            effects.reply(asked.handle, asked.refuse(error))

    def _release(self, now: Moment, transactional_ids: Iterable[str], effects: Effects) -> None:
        """Note that no write is in progress for these transactional ids any more.

        For each id, act on its new state (see ``_follow_up``), and then let the requests that wait
        for the id proceed.
        """
        for transactional_id in transactional_ids:
            self._writing.discard(transactional_id)
            self._stuck.discard(transactional_id)
            self._follow_up(now, transactional_id, effects)
            waiting = self._waiting.get(transactional_id)
            while waiting and not self._is_busy(transactional_id):
                self._handle_next_waiting(now, transactional_id, waiting, effects)
            if not waiting:
                self._waiting.pop(transactional_id, None)
                self._timers.cancel(_TimerKey(_TimerKind.WAIT_TIMEOUT, transactional_id))

    def _handle_next_waiting(
        self, now: Moment, transactional_id: str, waiting: list[_Waiting], effects: Effects
    ) -> None:
        """Handle the next request. Consecutive requests that add partitions share one record."""
        join, handles = _leading_joins(waiting)
        if join is None:
            waiting.pop(0).ask(now, effects)
        else:
            del waiting[: len(handles)]
            self._join(now, transactional_id, join, handles, effects)

    def _follow_up(self, now: Moment, transactional_id: str, effects: Effects) -> None:
        """Update the transaction's timeout. If the transaction is prepared, go on to finish it."""
        known = self.known.get(transactional_id)
        if known is None:
            return
        self._set_timeout(now, transactional_id, known)
        if known.state in PREPARED:
            if known.partitions:
                self._unmarked[transactional_id] = set(known.partitions)
                self._markers.send(transactional_id, known)
            else:
                self._complete(now, transactional_id, effects)

    def _prepare(
        self,
        now: Moment,
        known: TransactionMetadata,
        state: State,
        version: int,
        *,
        fence: bool = False,
    ) -> TransactionMetadata | None:
        """Return the prepared state, or None if a new producer id is needed but unavailable."""
        fresh_id = None
        if version >= EPOCH_PER_TRANSACTION and known.needs_id:
            fresh_id = self._take_id()
            if fresh_id is None:
                return None
        return known.prepared(state, version, fresh_id, now.wall_ms, fence=fence)

    def _write(
        self,
        transactional_id: str,
        after: TransactionMetadata,
        effects: Effects,
        handles: tuple[Handle, ...] = (),
        answer: object = None,
        before: Sequence[Record] = (),
    ) -> None:
        assert transactional_id not in self._writing
        self._writing.add(transactional_id)
        record = write_record(transactional_id, after, self._level())
        effects.write([*before, record], _Change(transactional_id, handles, answer))
