"""The part of a consumer that runs for each record: the position in a batch, and the loops."""

from __future__ import annotations

import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

from pegel.consumer.subscription import UNKNOWN, PartitionState
from pegel.protocol.mypyc_support import Forwarded
from pegel.protocol.record_batch.fields import RecordFields
from pegel.types import TopicPartition


class Cursor:
    """How far a reader has got in one batch, which it has as a whole or takes in steps.

    As an iterator, it ends with the batch, after a seek, and when it is interrupted.

    Attributes:
        finished: everything before this offset has been processed.
        reached: everything before this offset has been returned.
    """

    __slots__ = (
        "_batch",
        "_end",
        "_generation",
        "_next",
        "_now",
        "_records",
        "_size",
        "_state",
        "_until",
        "finished",
        "reached",
    )

    def __init__(self, state: PartitionState, first: int, end: int) -> None:
        """``first``: the batch's first offset. ``end``: the offset at which reading continues."""
        self._state, self._generation = state, state.generation
        self.finished, self.reached, self._end = first, end, end
        self._records: Iterator[RecordFields] | None = None
        self._batch: Any = None  # if it is taken in parts of ``_size`` records
        self._next = self._size = 0
        self._now: Callable[[], float] | None = None
        self._until = 0.0

    def expire_at(self, until: float, now: Callable[[], float]) -> None:
        """Return no more records once the clock ``now`` has reached this time."""
        self._until, self._now = until, now

    @property
    def holds(self) -> bool:
        """Whether the partition is still assigned, and there has been no seek since."""
        return self._state.generation == self._generation

    def open(self, records: Iterator[Any]) -> Any:
        """Take the batch record by record; returns the first one."""
        self.reached = self.finished
        first: RecordFields = next(records)
        self.reached = first.offset + 1
        self._records = records
        return first

    def open_parts(self, batch: Any, size: int) -> Any:
        """Take the batch in parts of ``size`` records; returns the first one."""
        self._batch, self._size, self._next = batch, size, size
        self.reached = batch.offsets[size]
        return batch.part(0, size)

    def take_part(self, size: int) -> Any:
        """Return the next part; ``None`` as in ``take``, or if the parts have another size."""
        batch, start, now = self._batch, self._next, self._now
        if batch is None or size != self._size or self._state.generation != self._generation:
            return None
        offsets: list[int] = batch.columns.offsets
        if start >= len(offsets) or (now is not None and now() >= self._until):
            return None
        stop = start + size
        part = batch._one(start) if size == 1 else batch.part(start, stop)
        reached = offsets[stop] if stop < len(offsets) else self._end
        self.finished, self.reached, self._next = self.reached, reached, stop
        return part

    def interrupt(self) -> None:
        """Return no more records."""
        self._records = self._batch = None

    def take(self) -> Any:
        """The next record, which means that the last one has been processed; or ``None``."""
        records = self._records
        if records is None:
            return None
        try:
            now = self._now
            if self._state.generation != self._generation or (
                now is not None and now() >= self._until
            ):
                self._records = None
                return None
            for record in records:
                offset: int = record.offset
                self.finished, self.reached = self.reached, offset + 1
                return record
        except BaseException:  # such as Ctrl-C: a record may be missing from ``records`` now
            self._records = None
            raise
        self._records = None
        self.finished = self.reached = max(self.reached, self._end)
        return None

    def __iter__(self) -> Cursor:
        return self

    def __next__(self) -> Any:
        record = self.take()
        if record is None:
            raise StopIteration
        return record


def nowhere() -> Cursor:
    """The cursor of a reader that has not got anything yet."""
    return Cursor(PartitionState(TopicPartition("", 0), None, 0), UNKNOWN, UNKNOWN)


class Reader:
    """One ``for`` loop over a consumer.

    Attributes:
        owner: the thread or task that runs it, from its first record on.
        has_ended: by ``break``, an error, or because the consumer was stopped.
        records: the rest of the batch that it reads record by record. At its end, the consumer has
            to be asked.
    """

    __slots__ = ("has_ended", "owner", "records")

    def __init__(self) -> None:
        self.owner: Any = None
        self.has_ended = False
        self.records = nowhere()

    def is_run_by_another(self, than: object) -> bool:
        """Whether it goes on, in another thread or task."""
        owner = self.owner
        if self.has_ended or owner is None or owner is than:
            return False
        return owner.is_alive() if isinstance(owner, threading.Thread) else not owner.done()


class Loop:
    """One ``async for`` loop, over batches or records. A generator would have to be closed."""

    def __init__(self, ask: Callable[[Reader], Awaitable[Any]]) -> None:
        self._ask, self._reader = ask, Reader()

    def __aiter__(self) -> Loop:
        return self

    def __anext__(self) -> Awaitable[Any]:
        # Without ``self``: the traceback of an error would keep this loop from ending.
        return _next(self._reader, self._ask)

    def __del__(self) -> None:
        self._reader.has_ended = True


async def _next(reader: Reader, ask: Callable[[Reader], Awaitable[Any]]) -> Any:
    record = reader.records.take()
    return await Forwarded(ask(reader)) if record is None else record
