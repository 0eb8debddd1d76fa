"""The newest batches of a log, in memory: those not written yet, and some that just were. Pure."""

from __future__ import annotations

from bisect import bisect_right
from typing import Final

from pegel_broker.log.results import Buffer, ReadResult, nothing_before
from pegel_broker.log.segments.batch_cursor import BatchCursor

_COMPACT_AT: Final = 64


class RecentBatches:
    """Caches the end of a log in runs: batches that were appended to one segment together.

    ``first_offset`` is -1 if the cache is empty.
    """

    __slots__ = ("_buffers", "_ends", "_head", "_offsets", "first_offset")

    def __init__(self) -> None:
        # For each run: its first offset, the offset after its last batch, and its bytes.
        self._offsets: list[int] = []
        self._ends: list[int] = []
        self._buffers: list[Buffer] = []
        self._head = 0  # The runs before this index have been dropped.
        self.first_offset = -1

    def __len__(self) -> int:
        return len(self._offsets) - self._head

    @property
    def first_end(self) -> int:
        """The offset after the oldest run. The cache must not be empty."""
        return self._ends[self._head]

    def append(self, base_offset: int, next_offset: int, run: Buffer) -> None:
        if not self._offsets:
            self.first_offset = base_offset
        self._offsets.append(base_offset)
        self._ends.append(next_offset)
        self._buffers.append(run)

    def drop_first(self) -> None:
        """Drop the oldest run."""
        head = self._head
        self._buffers[head] = b""
        self._head = head = head + 1
        if head == len(self._offsets):
            self.clear()
            return
        self.first_offset = self._offsets[head]
        if head >= _COMPACT_AT and head * 2 >= len(self._offsets):
            del self._offsets[:head]
            del self._ends[:head]
            del self._buffers[:head]
            self._head = 0

    def drop_below(self, offset: int) -> None:
        """Drop the runs that begin below ``offset``. Those runs must be written already."""
        while 0 <= self.first_offset < offset:
            self.drop_first()

    def clear(self) -> None:
        self._offsets.clear()
        self._ends.clear()
        self._buffers.clear()
        self._head, self.first_offset = 0, -1

    def batches_from(self, offset: int) -> list[Buffer]:
        """Return the runs that end after ``offset``."""
        return self._buffers[bisect_right(self._ends, offset, self._head) :]

    def read(self, offset: int, max_bytes: int, limit_offset: int, min_one: bool) -> ReadResult:
        """Read whole batches, from the one that contains or follows ``offset`` to ``limit_offset``.

        There must be such a batch, and all batches that end after ``offset`` must be in memory.
        """
        first = bisect_right(self._ends, offset, self._head)
        found = ReadResult([], 0, self._offsets[first], offset)
        for number in range(first, len(self._buffers)):
            run, run_end = self._buffers[number], self._ends[number]
            is_within = offset <= self._offsets[number] and run_end <= limit_offset
            if is_within and found.size + len(run) <= max_bytes:
                found.records.append(run)
                found.size += len(run)
                found.next_offset = run_end
                continue
            if self._offsets[number] < limit_offset:
                _add_part(found, run, max_bytes, limit_offset, min_one)
            if found.next_offset < run_end:
                break
        return found if found.size else nothing_before(found.first_offset, offset, limit_offset)


def _add_part(
    found: ReadResult, run: Buffer, max_bytes: int, limit_offset: int, min_one: bool
) -> None:
    """Add the batches of ``run`` that follow those in ``found``, as far as the limits allow."""
    batch, start, end = BatchCursor(run), 0, 0
    while batch.advance():
        if batch.next_offset <= found.next_offset:
            start = batch.end
            continue
        if not found.size:
            found.first_offset = batch.base_offset
        fits = found.size + batch.size <= max_bytes or (min_one and not found.size)
        if batch.next_offset > limit_offset or not fits:
            break
        found.size += batch.size
        found.next_offset, end = batch.next_offset, batch.end
    if end > start:
        found.records.append(batch.between(start, end))
