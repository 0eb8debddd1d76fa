"""The segments and producer snapshots of a log. It touches no file, but returns what to remove.

This module is pure.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from operator import attrgetter

from pegel_broker.log.segments.index import SegmentIndex
from pegel_broker.log.segments.segment import Segment

_BASE_OFFSET = attrgetter("base_offset")


class SegmentList:
    """The segments of one log, oldest first. The last one is active and is appended to.

    Attributes:
        all: the list of segments, which is never empty. A truncation replaces all ``Segment``
            objects, so a segment that is still in the list has not been truncated.
        snapshots: offsets of the producer snapshot files, in ascending order.
    """

    __slots__ = ("all", "snapshots")

    def __init__(self, segments: list[Segment], snapshots: list[int]) -> None:
        self.adopt(segments, snapshots)

    def adopt(self, segments: list[Segment], snapshots: list[int]) -> None:
        """Replace all segments and snapshots."""
        self.all = segments
        self.snapshots = snapshots
        if segments[-1].index is None:
            segments[-1].index = SegmentIndex()

    @property
    def first_offset(self) -> int:
        """The base offset of the oldest segment. The log start offset may be higher."""
        return self.all[0].base_offset

    @property
    def size_bytes(self) -> int:
        """The size of all segments, including what has not been written yet."""
        return sum(segment.size for segment in self.all)

    def number_of(self, offset: int) -> int:
        """Index of the segment that contains ``offset``."""
        return max(0, bisect_right(self.all, offset, key=_BASE_OFFSET) - 1)

    def has(self, segment: Segment) -> bool:
        """Whether the segment is still in this list: not removed, replaced or truncated."""
        return self.all[self.number_of(segment.base_offset)] is segment

    def saved_up_to(self, offset: int) -> int:
        """The offset of the newest snapshot at or below ``offset``; 0 if there is none."""
        count = bisect_right(self.snapshots, offset)
        return self.snapshots[count - 1] if count else 0

    def add_snapshot(self, offset: int) -> None:
        if offset not in self.snapshots[-1:]:
            self.snapshots.append(offset)

    def take_superseded_snapshots(self, high_watermark: int) -> list[int]:
        """Drop the unneeded snapshots within the last three segments, and return their offsets.

        The newest snapshot stays, and so do those at the start of a segment. The two newest
        snapshots at or below the high watermark stay as well, because a truncation needs a snapshot
        below its target offset. A truncation does not go below the high watermark unless the new
        leader has lost records.
        """
        snapshots, last = self.snapshots, self.all[-3:]
        first = bisect_right(snapshots, last[0].base_offset)
        committed = bisect_right(snapshots, high_watermark)
        needed = {*snapshots[max(0, committed - 2) : committed], *snapshots[-1:]}
        needed.update(segment.base_offset for segment in last)
        stale = [offset for offset in snapshots[first:] if offset not in needed]
        snapshots[first:] = [offset for offset in snapshots[first:] if offset in needed]
        return stale

    def take_oldest(self, count: int) -> tuple[list[Segment], list[int]]:
        """Remove the ``count`` oldest segments.

        Returns those segments, and the snapshots that are no longer needed.
        """
        gone, self.all = self.all[:count], self.all[count:]
        return gone, self._take_snapshots(0, self.first_offset)

    def replace(self, old: Sequence[Segment], new: Segment) -> list[int]:
        """Replace the neighbouring segments ``old`` with the segment ``new``.

        Returns the snapshots that are no longer needed.
        """
        at = self.all.index(old[0])
        self.all[at : at + len(old)] = [new]
        # Always keep the newest snapshot, because it may be the only trace of a producer.
        end = min(self.all[at + 1].base_offset, max(self.snapshots, default=0))
        return self._take_snapshots(new.base_offset + 1, end)

    def _take_snapshots(self, start: int, end: int) -> list[int]:
        """Remove and return the snapshots at offsets from ``start`` to ``end - 1``."""
        within = slice(bisect_left(self.snapshots, start), bisect_left(self.snapshots, end))
        stale = self.snapshots[within]
        del self.snapshots[within]
        return stale
