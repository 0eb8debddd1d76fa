"""Failures of records whose delivery nobody awaited; ``flush`` and ``close`` raise them, once."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from pegel.text.plurals import counted

# Failures kept separately; later batches are counted with the last one.
MAX_LOSSES = 256


class Loss:
    """One failed batch, with the number of ``records`` whose outcome nobody has asked for."""

    __slots__ = ("error", "records")

    def __init__(self, error: Exception, records: int) -> None:
        self.error, self.records = error, records

    def on_awaited(self, records: int) -> None:
        """Their delivery was awaited after all, which raises the error there."""
        self.records = max(0, self.records - records)


class Losses:
    """All failures not reported yet. Bounded, because a producer may never be flushed."""

    def __init__(self) -> None:
        self._losses: list[Loss] = []
        # For each flush that is waiting, the first failure that was taken in the meantime.
        self._flushes: dict[object, list[Exception]] = {}

    @property
    def is_flushing(self) -> bool:
        """Whether the program is waiting in ``flush``, and so asks about every record."""
        return bool(self._flushes)

    @property
    def first(self) -> Exception | None:
        """The failure that ``take`` would return."""
        return next((loss.error for loss in self._losses if loss.records), None)

    @contextmanager
    def flushing(self) -> Iterator[None]:
        """Wrap a flush, in any thread. Its end raises the first failure taken within the block.

        Another thread or task may have taken that failure, but this caller must not go on either.
        """
        flush = object()
        taken: list[Exception] = []
        try:
            self._flushes[flush] = taken
            yield
        finally:
            self._flushes.pop(flush, None)
        if taken:
            raise taken.pop()

    def add(self, error: Exception, records: int) -> Loss:
        """Count a failed batch. Tell the returned loss about deliveries that are awaited later."""
        if len(self._losses) >= MAX_LOSSES:
            self._losses = [loss for loss in self._losses if loss.records]
        if len(self._losses) >= MAX_LOSSES:
            self._losses[-1].records += records
        else:
            self._losses.append(Loss(error, records))
        return self._losses[-1]

    def take(self) -> Exception | None:
        """The first unreported failure, with a note saying how many records are affected."""
        untold = [loss for loss in self._losses if loss.records]
        self._losses = []
        if not untold:
            return None
        count = sum(loss.records for loss in untold)
        error = untold[0].error
        error.add_note(f"not acknowledged: {counted(count, 'record')} that nobody awaited")
        for taken in list(self._flushes.values()):
            if not taken:
                taken.append(error)
        return error
