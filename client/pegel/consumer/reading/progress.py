"""Tracks how much of what was returned the reader has processed, and so what may be committed.

When a ``for`` loop ends early, by ``break`` or an exception in its body, the consumer is not told.
So a record or batch counts as processed only when the same loop asks for more; otherwise it is
returned again.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from pegel.consumer.fetching.completed_fetch import columns_from
from pegel.consumer.reading.cursor import Cursor, Reader, nowhere
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.errors import ConcurrentReadError
from pegel.runtime.processes.caller import Caller, current_caller
from pegel.types import CommittedOffset, ConsumerBatch, ConsumerRecord, TopicPartition

_log = logging.getLogger("pegel.consumer")

# An explicit call of next_batch() or next() means that what came before has been processed.
BY_HAND = None
# So many loops in a row that get the same record first are hardly meant to.
_TOO_MANY_LOOPS = 100


class RewindPoint(NamedTuple):
    """The position to go back to if the transaction is aborted."""

    state: PartitionState
    generation: int
    offset: int


class _Held(NamedTuple):
    """A batch that the reader has; ``epoch`` is the leader epoch of its records."""

    batch: ConsumerBatch
    cursor: Cursor
    epoch: int


class Progress:
    """The batches that a reader is processing: one for each partition at most.

    Attributes:
        in_transaction: what is read belongs to an open transaction.
        caller: the thread or task that asked for records last.
    """

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription
        self._held: dict[PartitionState, _Held] = {}
        self._at = nowhere()  # in the latest batch, which may be read record by record
        self._reader: object = BY_HAND
        self._loop: Reader | None = None  # the latest
        self._repeated: tuple[TopicPartition, int] | None = None
        self._repeats = 0  # loops in a row that got this one first
        self.in_transaction = False
        self.caller: Caller = None
        # Where reading since the last commit began.
        self._marks: dict[TopicPartition, RewindPoint] = {}
        # Partitions that were revoked with records that a transaction has yet to commit.
        self._lost_reads: dict[TopicPartition, None] = {}

    @property
    def busy(self) -> bool:
        """Whether a reader has something that may not be processed yet."""
        return bool(self._held)

    def _holding(self, state: PartitionState) -> _Held | None:
        """The reader's batch of this partition, unless a seek or a revocation has voided it."""
        held = self._held.get(state)
        return held if held is not None and held.cursor.holds else None

    def enter(self, reader: object) -> None:
        """Note that ``reader`` asks for records.

        Raises:
            ConcurrentReadError: a loop of another thread or task goes on. It would get the same
                records, and what it had would count as processed.
        """
        me = current_caller()
        loop = self._loop
        if loop is not None and loop is not reader and loop.is_run_by_another(me):
            raise ConcurrentReadError(
                "another thread or task is in a loop over this consumer: give each a consumer of "
                "its own, or pass on what one of them reads"
            )
        self.caller = me
        if isinstance(reader, Reader):
            reader.owner = me
            self._loop = reader

    def is_read_by_another(self) -> bool:
        """Whether a thread or task other than the caller is in a loop over the consumer."""
        return self._loop is not None and self._loop.is_run_by_another(current_caller())

    def hand(self, batch: ConsumerBatch, reader: object) -> None:
        """Give a whole batch to ``reader`` (a loop, or ``BY_HAND``)."""
        state = self._subscription.states[TopicPartition(batch.topic, batch.partition)]
        first = batch.offsets[0]
        self._at.interrupt()
        self._at, self._reader = Cursor(state, first, state.position), reader
        self._held[state] = _Held(batch, self._at, state.position_epoch)
        mark = self._marks.get(state.topic_partition)
        if mark is None or (mark.generation != state.generation and not self.in_transaction):
            self._mark(state, first)

    def open(self, batch: ConsumerBatch[Any, Any]) -> ConsumerRecord[Any, Any]:
        """Read the batch just returned record by record; returns the first one."""
        if isinstance(self._reader, Reader):
            self._reader.records = self._at
        first: ConsumerRecord[Any, Any] = self._at.open(self._singly(batch))
        return first

    def next_record(self, reader: object) -> ConsumerRecord[Any, Any] | None:
        """The next record of an open batch; ``None``: none left, another reader's, or a seek."""
        return self._at.take() if reader is self._reader else None

    def open_parts(self, batch: ConsumerBatch[Any, Any], size: int) -> ConsumerBatch[Any, Any]:
        """Read the batch just returned in parts of ``size`` records; returns the first one."""
        first: ConsumerBatch[Any, Any] = self._at.open_parts(batch, size)
        return first

    def next_part(self, reader: object, size: int) -> ConsumerBatch[Any, Any] | None:
        """Return the next part of a batch that is read in parts; see ``next_record``."""
        return self._at.take_part(size) if reader is self._reader else None

    def expire_at(self, until: float, now: Callable[[], float]) -> None:
        """From this time on, the reader has to poll again for the rest of its latest batch."""
        self._at.expire_at(until, now)

    def _singly(self, batch: ConsumerBatch[Any, Any]) -> Iterator[ConsumerRecord[Any, Any]]:
        return iter(batch)

    def come_back(self, reader: object) -> None:
        """``reader`` wants more: what it had has been processed, and may be committed.

        If another loop had it, that loop ended early, and its record or batch is returned again.
        """
        has_ended_early = self._reader is not BY_HAND and reader is not self._reader
        for state, (_, cursor, _) in self._held.items():
            if has_ended_early and cursor.holds:
                cursor.interrupt()
                cursor.reached = cursor.finished
                self._on_repeated(state.topic_partition, cursor.finished)
            cursor.finished = cursor.reached

    def _on_repeated(self, tp: TopicPartition, offset: int) -> None:
        """Tell those who take each batch with a new loop, and wait for the second one forever."""
        self._repeats = self._repeats + 1 if self._repeated == (tp, offset) else 1
        self._repeated = tp, offset
        if self._repeats == _TOO_MANY_LOOPS:
            _log.warning(
                "%s: %d loops in a row began with offset %d, because none of them asked for more: "
                "keep one iterator, or use next_batch(timeout)",
                tp,
                self._repeats,
                offset,
            )

    def finished(self) -> dict[TopicPartition, CommittedOffset]:
        """How far each batch is known to be processed, if any of it is."""
        return {
            state.topic_partition: CommittedOffset(cursor.finished, epoch)
            for state, (batch, cursor, epoch) in self._held.items()
            if cursor.holds and cursor.finished != batch.offsets[0]
        }

    def take_rests(self) -> list[tuple[PartitionState, ConsumerBatch]]:
        """After ``come_back``: what is left of the batches, to be returned before any other."""
        self._at.interrupt()
        held, self._held = self._held, {}
        return [
            (state, ConsumerBatch(*state.topic_partition, columns_from(batch.columns, at.reached)))
            for state, (batch, at, _) in held.items()
            if at.holds and at.reached <= batch.offsets[-1]
        ]

    def interrupt(self, state: PartitionState | None = None) -> None:
        """Return no more records of an open batch, if it is one of this partition."""
        if state is None or state in self._held:
            self._at.interrupt()

    @property
    def taken(self) -> int:
        """Changes with every record that the reader takes."""
        return self._at.reached

    def on_seek(self, state: PartitionState, offset: int) -> CommittedOffset | None:
        """Before a seek: what can be committed if it leads to a record that the reader has.

        It wants that record again, but not those before it.
        """
        held = self._holding(state)
        if held is None or not held.batch.offsets[0] < offset <= held.cursor.reached:
            return None
        return CommittedOffset(offset, held.epoch)

    def committed(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> None:
        """The user committed these offsets explicitly, so everything before them is processed."""
        for state, (_, at, _) in self._held.items():
            if at.holds and (committed := offsets.get(state.topic_partition)) is not None:
                at.finished = max(at.finished, min(committed.offset, at.reached))
        for tp, mark in self._marks.items():
            if (committed := offsets.get(tp)) is not None and committed.offset > mark.offset:
                done = min(committed.offset, self.position(mark.state))
                self._marks[tp] = RewindPoint(mark.state, mark.generation, max(mark.offset, done))

    def position(self, state: PartitionState, *, processed: bool = False) -> int:
        """Offset of the next record for the reader; ``UNKNOWN`` until it has been looked up.

        Args:
            processed: stop before the records that the reader has not finished.
        """
        held = self._holding(state)
        if held is None:
            return state.position
        return held.cursor.finished if processed else held.cursor.reached

    def positions(self, *, processed: bool) -> dict[TopicPartition, CommittedOffset]:
        """All known positions; see ``position``."""
        found: dict[TopicPartition, CommittedOffset] = {}
        for tp, state in self._subscription.states.items():
            position = self.position(state, processed=processed)
            if position != UNKNOWN:
                found[tp] = CommittedOffset(position, state.position_epoch)
        return found

    # -- transactions

    def _mark(self, state: PartitionState, offset: int) -> None:
        self._marks[state.topic_partition] = RewindPoint(state, state.generation, offset)

    def pass_over(self, state: PartitionState, before: int) -> bool:
        """Note that the position has moved on from ``before`` without a record for the reader.

        Returns whether all that the reader got from this partition is known to be committed.
        """
        mark = self._marks.get(state.topic_partition)
        if mark is not None and mark.offset != before:
            return False
        self._marks.pop(state.topic_partition, None)
        return True

    def uncommitted_from(self, tp: TopicPartition) -> int | None:
        """The first offset that the next transaction would commit; ``None`` if there is none."""
        mark = self._marks.get(tp)
        return None if mark is None or self.position(mark.state) == mark.offset else mark.offset

    def on_revoked(self, partitions: Iterable[TopicPartition]) -> None:
        """Call this before the group takes these partitions away."""
        for tp in partitions:
            first = self.uncommitted_from(tp)
            self._marks.pop(tp, None)
            if first is None:
                continue
            # A loop that went on without a transaction has skipped its records. With explicit
            # calls, the program may be gathering records for its next transaction.
            if self.in_transaction or self._reader is BY_HAND:
                self._lost_reads[tp] = None

    def on_deleted(self, partitions: Iterable[TopicPartition]) -> None:
        """No transaction can commit what was read from these partitions, or go back to it."""
        for tp in partitions:
            self._marks.pop(tp, None)

    def begin(self, *, rest_is_committed: bool) -> None:
        """Begin a transaction that includes everything read since the last commit.

        Args:
            rest_is_committed: what was processed before is committed outside the transaction.
        """
        self.in_transaction = True
        if rest_is_committed:
            self._mark_rests()
        else:
            self._marks = {tp: mark for tp, mark in self._marks.items() if self._reads(mark)}

    def read_since(self) -> dict[TopicPartition, CommittedOffset | None]:
        """What the transaction commits: the next offset of each partition that was read.

        ``None``: the partition has been revoked in the meantime.
        """
        found: dict[TopicPartition, CommittedOffset | None] = {}
        for tp, mark in self._marks.items():
            position = self.position(mark.state) if self._reads(mark) else UNKNOWN
            if position == UNKNOWN:
                found[tp] = None
            elif position != mark.offset:
                found[tp] = CommittedOffset(position, mark.state.position_epoch)
        return found | self._lost_reads

    def end(self, *, committed: bool) -> list[RewindPoint]:
        """End the transaction; after an abort, returns the positions to go back to."""
        self.in_transaction = False
        marks = [] if committed else [mark for mark in self._marks.values() if self._reads(mark)]
        if committed:
            for held in self._held.values():
                held.cursor.finished = held.cursor.reached
            self._mark_rests()
        else:
            self._marks, self._lost_reads = {}, {}
        return marks

    def _mark_rests(self) -> None:
        """Everything is dealt with, except what the reader has not finished of its batches."""
        self._marks, self._lost_reads = {}, {}
        for state, held in self._held.items():
            if held.cursor.holds:
                self._mark(state, held.cursor.finished)

    def _reads(self, mark: RewindPoint) -> bool:
        state = mark.state
        return self._subscription.states.get(state.topic_partition) is state
