"""Tracks how much of what was returned the reader has processed, and so what may be committed.

When a ``for`` loop ends early, by ``break`` or an exception in its body, the consumer is not told.
So a record or batch counts as processed only when the same loop asks for more; otherwise it is
returned again.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from pegel.consumer.completed_fetch import columns_from
from pegel.consumer.cursor import Cursor, Reader, nowhere
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.errors import ConcurrentReadError
from pegel.runtime.caller import calling_task, calling_thread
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


class Progress:
    """The batch that a reader is processing, as a whole or record by record.

    Attributes:
        busy: a reader has something that may not be processed yet.
        in_transaction: what is read belongs to an open transaction.
    """

    def __init__(self, subscription: Subscription) -> None:
        self._subscription = subscription
        self._state: PartitionState | None = None
        self._batch: ConsumerBatch | None = None
        self._first = self._epoch = UNKNOWN  # the batch's first offset, and its leader epoch
        self._at = nowhere()
        self._reader: object = BY_HAND
        self._loop: Reader | None = None  # the latest
        self._repeated: tuple[TopicPartition, int] | None = None
        self._repeats = 0  # loops in a row that got this one first
        self.busy = False
        self.in_transaction = False
        # Where reading since the last commit began.
        self._marks: dict[TopicPartition, RewindPoint] = {}

    def enter(self, reader: object) -> None:
        """Note that ``reader`` asks for records.

        Raises:
            ConcurrentReadError: a loop of another thread or task goes on. It would get the same
                records, and what it had would count as processed.
        """
        me = calling_thread.get() or calling_task()
        loop = self._loop
        if loop is not None and loop is not reader and loop.is_run_by_another(me):
            raise ConcurrentReadError(
                "another thread or task is in a loop over this consumer: give each a consumer of "
                "its own, or pass on what one of them reads"
            )
        if isinstance(reader, Reader):
            reader.owner = me
            self._loop = reader

    def hand(self, batch: ConsumerBatch, reader: object) -> None:
        """Give a whole batch to ``reader`` (a loop, or ``BY_HAND``)."""
        state = self._subscription.states[TopicPartition(batch.topic, batch.partition)]
        self._state, self._batch, self._reader = state, batch, reader
        self._first, self._epoch = batch.offsets[0], state.position_epoch
        self._at.interrupt()
        self._at = Cursor(state, self._first, state.position)
        self.busy = True
        mark = self._marks.get(state.topic_partition)
        if mark is None or (mark.generation != state.generation and not self.in_transaction):
            self._mark(state, self._first)

    def open(self, batch: ConsumerBatch[Any, Any]) -> ConsumerRecord[Any, Any]:
        """Read the batch just returned record by record; returns the first one."""
        if isinstance(self._reader, Reader):
            self._reader.records = self._at
        first: ConsumerRecord[Any, Any] = self._at.open(self._singly(batch))
        return first

    def next_record(self, reader: object) -> ConsumerRecord[Any, Any] | None:
        """The next record of an open batch; ``None``: none left, another reader's, or a seek."""
        return self._at.take() if reader is self._reader else None

    def _singly(self, batch: ConsumerBatch[Any, Any]) -> Iterator[ConsumerRecord[Any, Any]]:
        return iter(batch)

    def come_back(self, reader: object) -> tuple[TopicPartition, CommittedOffset] | None:
        """``reader`` wants more: what it had has been processed, and may be committed.

        If another loop had it, that loop ended early, and its record or batch is returned again.
        """
        state = self._state
        if not self.busy or state is None or not self._at.holds:
            return None
        if self._reader is not BY_HAND and reader is not self._reader:
            self._at.interrupt()
            self._at.reached = self._at.finished
            self._on_repeated(state.topic_partition, self._at.finished)
        self._at.finished = self._at.reached
        return self.finished()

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

    def finished(self) -> tuple[TopicPartition, CommittedOffset] | None:
        """How far the batch is known to be processed; ``None`` if nothing is, or after a seek."""
        state = self._state
        if not self.busy or state is None or not self._at.holds or self._at.finished == self._first:
            return None
        return state.topic_partition, CommittedOffset(self._at.finished, self._epoch)

    def take_rest(self) -> tuple[PartitionState, ConsumerBatch] | None:
        """After ``come_back``: what is left of the batch, to be returned before any other."""
        state, batch = self._state, self._batch
        self._at.interrupt()
        self.busy, self._batch = False, None
        if batch is None or state is None or not self._at.holds:
            return None
        columns = columns_from(batch.columns, self._at.reached)
        if not columns.offsets:
            return None
        return state, ConsumerBatch(batch.topic, batch.partition, columns)

    def interrupt(self, state: PartitionState | None = None) -> None:
        """Return no more records of an open batch, if it is one of this partition."""
        if state is None or state is self._state:
            self._at.interrupt()

    @property
    def taken(self) -> int:
        """Changes with every record that the reader takes."""
        return self._at.reached

    def on_seek(self, state: PartitionState, offset: int) -> CommittedOffset | None:
        """Before a seek: what can be committed if it leads to a record that the reader has.

        It wants that record again, but not those before it.
        """
        if state is not self._state or not self.busy or not self._at.holds:
            return None
        if not self._first < offset <= self._at.reached:
            return None
        return CommittedOffset(offset, self._epoch)

    def committed(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> None:
        """The user committed these offsets explicitly, so everything before them is processed."""
        state = self._state
        if state is not None and self.busy and self._at.holds:
            found = offsets.get(state.topic_partition)
            if found is not None:
                self._at.finished = max(self._at.finished, min(found.offset, self._at.reached))

    def position(self, state: PartitionState) -> int:
        """Offset of the next record for the reader; ``UNKNOWN`` until it has been looked up."""
        inside = state is self._state and self._batch is not None and self._at.holds
        return self._at.reached if inside else state.position

    def positions(self) -> dict[TopicPartition, CommittedOffset]:
        """All known positions."""
        found: dict[TopicPartition, CommittedOffset] = {}
        for tp, state in self._subscription.states.items():
            position = self.position(state)
            if position != UNKNOWN:
                found[tp] = CommittedOffset(position, state.position_epoch)
        return found

    # -- transactions

    def _mark(self, state: PartitionState, offset: int) -> None:
        self._marks[state.topic_partition] = RewindPoint(state, state.generation, offset)

    def begin(self, *, rest_is_committed: bool) -> None:
        """Begin a transaction that includes everything read since the last commit.

        Args:
            rest_is_committed: what was processed before is committed outside the transaction.
        """
        self.in_transaction = True
        if rest_is_committed:
            self._mark_rest(self._at.finished)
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
        return found

    def end(self, *, committed: bool) -> list[RewindPoint]:
        """End the transaction; after an abort, returns the positions to go back to."""
        self.in_transaction = False
        marks = [] if committed else [mark for mark in self._marks.values() if self._reads(mark)]
        if committed:
            self._at.finished = self._at.reached
            self._mark_rest(self._at.reached)
        else:
            self._marks = {}
        return marks

    def _mark_rest(self, offset: int) -> None:
        """Everything is dealt with, except the rest of the current batch from ``offset`` on."""
        self._marks = {}
        if self._state is not None and self._batch is not None and self._at.holds:
            self._mark(self._state, offset)

    def _reads(self, mark: RewindPoint) -> bool:
        state = mark.state
        return self._subscription.states.get(state.topic_partition) is state
