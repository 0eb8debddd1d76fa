"""Derives a segment's indexes from its batches, and compares the stored ones with them. Pure."""

from __future__ import annotations

from struct import Struct

from pegel_broker.log.segments.batch_cursor import BatchCursor
from pegel_broker.log.segments.index import (
    OFFSET_ENTRY,
    TIME_ENTRY,
    SegmentIndex,
    last_time_entry,
)

# An offset index that lacks more than this many entries at its end makes lookups too slow.
MISSING_ENTRIES_MAX = 256


class IndexCheck:
    """Finds out whether the stored indexes ``offsets`` and ``times`` have to be rebuilt.

    Which batches an index lists depends on settings and restarts. So the check only demands that
    what an entry says is true, and that the indexes reach the end of the segment.

    Attributes:
        derived: the indexes of the batches so far, with an entry every ``interval_bytes``.
    """

    def __init__(self, base_offset: int, offsets: bytes, times: bytes, interval_bytes: int) -> None:
        self.derived = SegmentIndex()
        self._base_offset = base_offset
        self._offsets = offsets
        self._times = times
        self._interval_bytes = interval_bytes
        self._offsets_at = self._times_at = 0  # the positions of the next entries
        self._offset_entry = _entry(OFFSET_ENTRY, offsets, 0)
        self._time_entry = _entry(TIME_ENTRY, times, 0)
        self._covered = 0  # the size of the derived offset index at the latest stored entry
        self._has_wrong_entry = False

    def on_batch(self, batch: BatchCursor) -> None:
        """Compare the entries up to this intact batch."""
        derived, position, size = self.derived, batch.position, batch.size
        relative = batch.last_offset - self._base_offset
        derived.add(relative, position, size, batch.newest_ms, self._interval_bytes)
        entry = self._offset_entry
        if entry is not None and (entry[0] <= relative or entry[1] < position + size):
            self._has_wrong_entry |= entry != (relative, position)
            self._offsets_at += OFFSET_ENTRY.size
            self._offset_entry = _entry(OFFSET_ENTRY, self._offsets, self._offsets_at)
            self._covered = len(derived.offsets)
        entry = self._time_entry
        if entry is not None and entry[1] <= relative:
            self._has_wrong_entry |= entry != (derived.max_timestamp, derived.max_timestamp_offset)
            self._times_at += TIME_ENTRY.size
            self._time_entry = _entry(TIME_ENTRY, self._times, self._times_at)

    def is_wrong(self, max_timestamp: int, *, is_whole: bool) -> bool:
        """Judge the indexes after the last batch.

        Args:
            max_timestamp: the largest timestamp of the segment, as the broker has assumed so far.
            is_whole: false if the segment has further batches, which are not written yet.
        """
        derived = self.derived
        if self._has_wrong_entry or max_timestamp < derived.max_timestamp:
            return True
        return is_whole and (
            (self._offsets_at, self._times_at) != (len(self._offsets), len(self._times))
            or max_timestamp != derived.max_timestamp
            or last_time_entry(self._times)[0] != derived.max_timestamp
            or len(derived.offsets) - self._covered > MISSING_ENTRIES_MAX * OFFSET_ENTRY.size
        )


def _entry(layout: Struct, entries: bytes, at: int) -> tuple[int, int] | None:
    """Return the entry at byte ``at``, or None after the last one."""
    return layout.unpack_from(entries, at) if at + layout.size <= len(entries) else None
