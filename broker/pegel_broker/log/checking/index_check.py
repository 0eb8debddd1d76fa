"""Derives a segment's indexes from its batches, and compares the stored ones with them. Pure."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from struct import Struct

from pegel.protocol.record_batch.kernel import OFFSET_ENTRY, TIME_ENTRY, Run, details_of
from pegel_broker.log.segments.index import SegmentIndex, last_time_entry, offset_entries_below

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
        self._covered = 0  # the relative offset after the batch of the latest stored entry
        self._has_wrong_entry = False

    def on_run(self, run: Run) -> None:
        """Compare the entries up to the end of these intact batches."""
        earlier_ms = self.derived.max_timestamp
        self.derived.add(run, self._base_offset, run.start, self._interval_bytes)
        if not self._has_wrong_entry:
            is_true = self._offsets_agree(run) and self._times_agree(run, earlier_ms)
            self._has_wrong_entry = not is_true

    def _offsets_agree(self, run: Run) -> bool:
        """Whether each entry names the last offset and the position of a later batch."""
        starts, next_offsets, _ = details_of(run.details)
        number = -1
        while (entry := _entry(OFFSET_ENTRY, self._offsets, self._offsets_at)) is not None:
            next_offset, position = self._base_offset + entry[0] + 1, entry[1]
            if next_offset > run.next_offset and position >= run.end:
                break
            number = _batch_ending_at(next_offsets, next_offset, number + 1)
            if number < 0 or starts[number] != position:
                return False
            self._offsets_at += OFFSET_ENTRY.size
            self._covered = entry[0] + 1
        return True

    def _times_agree(self, run: Run, earlier_ms: int) -> bool:
        """Whether each entry names a later batch, and that batch has set a new largest timestamp.

        ``earlier_ms`` is the largest timestamp before the run.
        """
        _, next_offsets, newest_so_far = details_of(run.details)
        number = -1
        while (entry := _entry(TIME_ENTRY, self._times, self._times_at)) is not None:
            timestamp, next_offset = entry[0], self._base_offset + entry[1] + 1
            if next_offset > run.next_offset:
                break
            number = _batch_ending_at(next_offsets, next_offset, number + 1)
            if number < 0 or newest_so_far[number] != timestamp or timestamp <= earlier_ms:
                return False
            if number and newest_so_far[number - 1] == timestamp:
                return False
            self._times_at += TIME_ENTRY.size
        return True

    def is_wrong(self, max_timestamp: int, *, is_whole: bool) -> bool:
        """Judge the indexes after the last batch.

        Args:
            max_timestamp: the largest timestamp of the segment, as the broker has assumed so far.
            is_whole: false if the segment has further batches, which are not written yet.
        """
        derived = self.derived
        if self._has_wrong_entry or max_timestamp < derived.max_timestamp:
            return True
        missing_bytes = len(derived.offsets) - offset_entries_below(derived.offsets, self._covered)
        return is_whole and (
            (self._offsets_at, self._times_at) != (len(self._offsets), len(self._times))
            or max_timestamp != derived.max_timestamp
            or last_time_entry(self._times)[0] != derived.max_timestamp
            or missing_bytes > MISSING_ENTRIES_MAX * OFFSET_ENTRY.size
        )


def _batch_ending_at(next_offsets: Sequence[int], next_offset: int, first: int) -> int:
    """Return the number of the batch before ``next_offset``, searching from ``first``, or -1."""
    number = bisect_left(next_offsets, next_offset, first)
    return number if number < len(next_offsets) and next_offsets[number] == next_offset else -1


def _entry(layout: Struct, entries: bytes, at: int) -> tuple[int, int] | None:
    """Return the entry at byte ``at``, or None after the last one."""
    return layout.unpack_from(entries, at) if at + layout.size <= len(entries) else None
