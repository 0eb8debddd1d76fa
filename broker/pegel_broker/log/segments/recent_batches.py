"""The newest batches of a log, in memory: those not written yet, and some that just were."""

from __future__ import annotations

from bisect import bisect_right
from struct import Struct

from pegel_broker.log.results import Buffer, ReadResult, nothing_before

_COMPACT_AT = 64
_PLACE = Struct(">q15xi")  # The fields are the base offset and the last offset delta of a batch.


def _end_of(batch: Buffer) -> int:
    """Return the offset after the batch. In a compacted log, the next batch may start later."""
    base, delta = _PLACE.unpack_from(batch)
    return int(base + delta + 1)


class RecentBatches:
    """Caches the batches at the end of a log. ``first_offset`` is -1 if the cache is empty."""

    __slots__ = ("_buffers", "_head", "_offsets", "first_offset")

    def __init__(self) -> None:
        self._offsets: list[int] = []
        self._buffers: list[Buffer] = []
        self._head = 0  # The batches before this index have been dropped.
        self.first_offset = -1

    def __len__(self) -> int:
        return len(self._offsets) - self._head

    @property
    def second_offset(self) -> int:
        """Base offset of the second batch, or -1."""
        return self._offsets[self._head + 1] if self._head + 1 < len(self._offsets) else -1

    def append(self, base_offset: int, batch: Buffer) -> None:
        if not self._offsets:
            self.first_offset = base_offset
        self._offsets.append(base_offset)
        self._buffers.append(batch)

    def drop_first(self) -> None:
        """Drop the oldest batch."""
        head = self._head
        self._buffers[head] = b""
        self._head = head = head + 1
        if head == len(self._offsets):
            self.clear()
            return
        self.first_offset = self._offsets[head]
        if head >= _COMPACT_AT and head * 2 >= len(self._offsets):
            del self._offsets[:head]
            del self._buffers[:head]
            self._head = 0

    def drop_below(self, offset: int) -> None:
        """Drop the batches that begin below ``offset``. Those batches must be written already."""
        while 0 <= self.first_offset < offset:
            self.drop_first()

    def clear(self) -> None:
        self._offsets.clear()
        self._buffers.clear()
        self._head, self.first_offset = 0, -1

    def batches_from(self, offset: int) -> list[Buffer]:
        """Return the batches that begin at ``offset`` or later, plus the one batch before them."""
        start = bisect_right(self._offsets, offset, self._head) - 1
        return self._buffers[max(start, self._head) :]

    def read(
        self, offset: int, max_bytes: int, limit_offset: int, end_offset: int, min_one: bool
    ) -> ReadResult:
        """Read whole batches, from the one that contains or follows ``offset`` to ``limit_offset``.

        All batches that end after ``offset`` must be in memory. ``end_offset`` is the log end
        offset, which must be above ``offset``.
        """
        offsets, buffers = self._offsets, self._buffers
        start = bisect_right(offsets, offset, self._head) - 1
        if start < self._head:
            start = self._head  # the offset is in a gap before the first batch
        elif offset > offsets[start] and offset >= _end_of(buffers[start]):
            # The offset lies in a gap after this batch, so begin with the next batch.
            start += 1
        index, size, count = start, 0, len(offsets)
        while index < count:
            following = offsets[index + 1] if index + 1 < count else end_offset
            length = len(buffers[index])
            if following > limit_offset:
                following = _end_of(buffers[index])
            if following > limit_offset or (
                size + length > max_bytes and not (min_one and index == start)
            ):
                break
            size += length
            index += 1
        if index == start:
            return nothing_before(offsets[start], offset, limit_offset)
        next_offset = end_offset if index == count else _end_of(buffers[index - 1])
        return ReadResult(buffers[start:index], size, offsets[start], next_offset)
