"""Tracks how much of what was returned the reader has processed, and so what may be committed.

When a ``for`` loop ends early, by ``break`` or an exception in its body, the consumer is not told.
So a record or batch counts as processed only when the same loop asks for more; otherwise it is
returned again.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import Any, Generic, NamedTuple, TypeVar

from pegel.consumer.fetched import columns_from
from pegel.consumer.subscription import UNKNOWN, PartitionState, Subscription
from pegel.errors import ConcurrentReadError
from pegel.runtime.caller import calling_task, calling_thread
from pegel.types import CommittedOffset, ConsumerBatch, ConsumerRecord, TopicPartition

_log = logging.getLogger("pegel.consumer")

T = TypeVar("T")
# An explicit call of next_batch() or next() means that what came before has been processed.
BY_HAND = None
# So many loops in a row that get the same record first are hardly meant to.
_TOO_MANY_LOOPS = 100


class Reader:
    """One ``for`` loop over a consumer.

    Attributes:
        owner: the thread or task that runs it, from its first record on.
        has_ended: by ``break``, an error, or because the consumer was stopped.
        records: the rest of the batch that it reads record by record. At its end, and when the
            batch was interrupted, the consumer has to be asked.
    """

    __slots__ = ("has_ended", "owner", "records")

    def __init__(self) -> None:
        self.owner: threading.Thread | asyncio.Task[object] | None = None
        self.has_ended = False
        self.records: Iterator[Any] = iter(())

    def is_run_by_another(self, than: object) -> bool:
        """Whether it goes on, in another thread or task."""
        owner = self.owner
        if self.has_ended or owner is None or owner is than:
            return False
        return owner.is_alive() if isinstance(owner, threading.Thread) else not owner.done()


class Loop(Generic[T]):
    """One ``async for`` loop. A generator would have to be closed."""

    def __init__(self, ask: Callable[[object], Awaitable[T]]) -> None:
        self._ask, self._reader = ask, Reader()

    def __aiter__(self) -> Loop[T]:
        return self

    def __anext__(self) -> Awaitable[T]:
        return self._ask(self._reader)

    def __del__(self) -> None:
        self._reader.has_ended = True


class RecordLoop(Loop[T]):
    """One over single records. Those of the batch at hand cost as little as possible."""

    async def __anext__(self) -> T:
        for record in self._reader.records:
            return record  # type: ignore[no-any-return]  # ``cast`` would be a call
        ask, reader = self._ask, self._reader
        del self  # the traceback of an error would keep this loop from ending
        return await ask(reader)


class Mark(NamedTuple):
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
        self._generation = -1
        self._batch: ConsumerBatch | None = None
        self._end = CommittedOffset(0)
        # What is read record by record, and the records that are left; ``None``: nothing.
        self._opened: ConsumerBatch[Any, Any] | None = None
        self._records: Iterator[ConsumerRecord[Any, Any]] = iter(())
        self._reader: object = BY_HAND
        self._loop: Reader | None = None  # the latest
        # Offsets in this batch: everything before _finished is processed, up to _reached it was
        # returned.
        self._first = self._finished = self._reached = UNKNOWN
        self._repeated: tuple[TopicPartition, int] | None = None
        self._repeats = 0  # loops in a row that got this one first
        self.busy = False
        self.in_transaction = False
        self._marks: dict[TopicPartition, Mark] = {}  # where reading since the last commit began

    def enter(self, reader: object) -> None:
        """``reader`` wants something.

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
        self._state, self._generation = state, state.generation
        self._batch, self._reader = batch, reader
        self._end = CommittedOffset(state.position, state.position_epoch)
        self._first = self._finished = batch.offsets[0]
        self._opened, self._reached = None, self._end.offset
        self.busy = True
        mark = self._marks.get(state.topic_partition)
        if mark is None or (mark.generation != state.generation and not self.in_transaction):
            self._mark(state, self._first)

    def open(self, batch: ConsumerBatch[Any, Any]) -> ConsumerRecord[Any, Any]:
        """Read the batch just returned record by record; returns the first one."""
        self._opened, self._reached = batch, self._first
        self._records = self._singly(batch)
        if isinstance(self._reader, Reader):
            self._reader.records = self._records
        return next(self._records)

    def next_record(self, reader: object) -> ConsumerRecord[Any, Any] | None:
        """The next record of an open batch; ``None``: none left, another reader's, or a seek."""
        return next(self._records, None) if reader is self._reader else None

    def _singly(self, batch: ConsumerBatch[Any, Any]) -> Iterator[ConsumerRecord[Any, Any]]:
        """The records of the open batch, until it is interrupted."""
        state, generation = self._state, self._generation
        assert state is not None
        for record in batch:
            self._finished, self._reached = self._reached, record.offset + 1
            yield record
            if self._opened is not batch:
                return
            if state.generation != generation:  # same as ``_holds``, for every record
                break
        self._opened = None
        self._finished = self._reached = self._end.offset

    def come_back(self, reader: object) -> tuple[TopicPartition, CommittedOffset] | None:
        """``reader`` wants more: what it had has been processed, and may be committed.

        If another loop had it, that loop ended early, and its record or batch is returned again.
        """
        state = self._state
        if not self.busy or state is None or not self._holds:
            return None
        if self._reader is not BY_HAND and reader is not self._reader:
            self._reached, self._opened = self._finished, None
            self._on_repeated(state.topic_partition, self._finished)
        self._finished = self._reached
        return self.finished()

    def _on_repeated(self, tp: TopicPartition, offset: int) -> None:
        """Tell those who take each batch with a new loop, and wait for the second one forever."""
        self._repeats = self._repeats + 1 if self._repeated == (tp, offset) else 1
        self._repeated = tp, offset
        if self._repeats == _TOO_MANY_LOOPS:
            _log.warning(
                "%s: %d loops in a row began with offset %d, because none of them asked for more: "
                "keep one iterator, or use next_batch(timeout)", tp, self._repeats, offset,
            )  # fmt: skip

    def finished(self) -> tuple[TopicPartition, CommittedOffset] | None:
        """How far the batch is known to be processed; ``None`` if nothing is, or after a seek."""
        state = self._state
        if not self.busy or state is None or not self._holds or self._finished == self._first:
            return None
        epoch = self._end.leader_epoch
        return state.topic_partition, CommittedOffset(self._finished, epoch)

    def take_rest(self) -> tuple[PartitionState, ConsumerBatch] | None:
        """After ``come_back``: what is left of the batch, to be returned before any other."""
        state, batch = self._state, self._batch
        self.busy, self._opened, self._batch = False, None, None
        if batch is None or state is None or not self._holds:
            return None
        columns = columns_from(batch.columns, self._reached)
        if not columns.offsets:
            return None
        return state, ConsumerBatch(batch.topic, batch.partition, columns)

    def interrupt(self, state: PartitionState | None = None) -> None:
        """Return no more records of an open batch, if it is one of this partition."""
        if state is None or state is self._state:
            self._opened = None

    @property
    def taken(self) -> int:
        """Changes with every record that the reader takes."""
        return self._reached

    def on_seek(self, state: PartitionState, offset: int) -> CommittedOffset | None:
        """Before a seek: what can be committed if it leads to a record that the reader has.

        It wants that record again, but not those before it.
        """
        if state is not self._state or not self.busy or not self._holds:
            return None
        if not self._first < offset <= self._reached:
            return None
        return CommittedOffset(offset, self._end.leader_epoch)

    def committed(self, offsets: Mapping[TopicPartition, CommittedOffset]) -> None:
        """The user committed these offsets explicitly, so everything before them is processed."""
        state = self._state
        if state is not None and self.busy and self._holds:
            found = offsets.get(state.topic_partition)
            if found is not None:
                self._finished = max(self._finished, min(found.offset, self._reached))

    def position(self, state: PartitionState) -> int:
        """Offset of the next record for the reader; ``UNKNOWN`` until it has been looked up."""
        inside = state is self._state and self._batch is not None and self._holds
        return self._reached if inside else state.position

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
        self._marks[state.topic_partition] = Mark(state, state.generation, offset)

    def begin(self, *, rest_is_committed: bool) -> None:
        """Begin a transaction that includes everything read since the last commit.

        Args:
            rest_is_committed: what was processed before is committed outside the transaction.
        """
        self.in_transaction = True
        if rest_is_committed:
            self._mark_rest(self._finished)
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

    def end(self, *, committed: bool) -> list[Mark]:
        """End the transaction; after an abort, returns the positions to go back to."""
        self.in_transaction = False
        marks = [] if committed else [mark for mark in self._marks.values() if self._reads(mark)]
        if committed:
            self._finished = self._reached
            self._mark_rest(self._reached)
        else:
            self._marks = {}
        return marks

    def _mark_rest(self, offset: int) -> None:
        """Everything is dealt with, except the rest of the current batch from ``offset`` on."""
        self._marks = {}
        if self._state is not None and self._batch is not None and self._holds:
            self._mark(self._state, offset)

    def _reads(self, mark: Mark) -> bool:
        state = mark.state
        return self._subscription.states.get(state.topic_partition) is state

    @property
    def _holds(self) -> bool:
        """Whether the partition is still assigned, and there has been no seek since."""
        return self._state is not None and self._state.generation == self._generation
