"""Reading and writing the entries of Kafka's sparse index files. Pure.

An offset index (``.index``) maps the last offset of a batch, relative to the segment's base offset,
to the batch's byte position (two int32). A time index (``.timeindex``) maps the largest timestamp
so far to the offset at which that timestamp was reached (int64, int32). Both are strictly
increasing.
"""

from __future__ import annotations

import copy
import operator
from bisect import bisect_left
from collections.abc import Callable
from typing import Final

from pegel.protocol.mypyc_support import mypyc_attr
from pegel.protocol.record_batch.kernel import OFFSET_ENTRY, TIME_ENTRY, Run, index_batches
from pegel_broker.log.columns import column, ordered_prefix

Buffer = bytes | bytearray | memoryview

OFFSET_ENTRY_SIZE: Final = 8
TIME_ENTRY_SIZE: Final = 12
MAX_RELATIVE_OFFSET: Final = 2**31 - 1
# So many saved entries of each index stay in memory, for readers near the log end. By default, they
# cover at least a megabyte.
KEPT_ENTRIES = 256


def last_at_most(count: int, key: Callable[[int], int], target: int) -> int:
    """Search ``count`` ascending keys; return the index of the last one <= ``target``, or -1."""
    low, high = 0, count
    while low < high:
        middle = (low + high) // 2
        if key(middle) <= target:
            low = middle + 1
        else:
            high = middle
    return low - 1


def find_position(entries: Buffer, relative_offset: int) -> int:
    """Byte position of the last indexed batch whose last offset is <= ``relative_offset``, or 0.

    The batch that contains the offset is the indexed batch or a later one.
    """
    unpack = OFFSET_ENTRY.unpack_from
    found = last_at_most(
        len(entries) // OFFSET_ENTRY_SIZE,
        lambda index: int(unpack(entries, index * OFFSET_ENTRY_SIZE)[0]),
        relative_offset,
    )
    return int(unpack(entries, found * OFFSET_ENTRY_SIZE)[1]) if found >= 0 else 0


def find_indexed_byte(entries: Buffer, position: int) -> int:
    """Byte position of the last indexed batch at or before byte ``position``, or 0."""
    unpack = OFFSET_ENTRY.unpack_from
    found = last_at_most(
        len(entries) // OFFSET_ENTRY_SIZE,
        lambda index: int(unpack(entries, index * OFFSET_ENTRY_SIZE)[1]),
        position,
    )
    return int(unpack(entries, found * OFFSET_ENTRY_SIZE)[1]) if found >= 0 else 0


def last_entries_before(
    entries: Buffer, position: int, relative_offset: int
) -> list[tuple[int, int]]:
    """Return the last two entries up to ``position`` and below ``relative_offset``, last first."""
    count = offset_entries_below(entries, relative_offset) // OFFSET_ENTRY_SIZE
    last = last_at_most(count, lambda number: _offset_entry(entries, number)[1], position)
    return [_offset_entry(entries, number) for number in (last, last - 1) if number >= 0]


def _offset_entry(entries: Buffer, number: int) -> tuple[int, int]:
    return OFFSET_ENTRY.unpack_from(entries, number * OFFSET_ENTRY_SIZE)


def find_time(entries: Buffer, timestamp: int) -> int:
    """Return the relative offset of the last entry that is older than ``timestamp``, or 0.

    Every earlier record is older than ``timestamp``, so a search may start there.
    """
    unpack = TIME_ENTRY.unpack_from
    found = last_at_most(
        len(entries) // TIME_ENTRY_SIZE,
        lambda index: int(unpack(entries, index * TIME_ENTRY_SIZE)[0]),
        timestamp - 1,
    )
    return int(unpack(entries, found * TIME_ENTRY_SIZE)[1]) if found >= 0 else 0


def last_time_entry(entries: Buffer) -> tuple[int, int]:
    """Return the timestamp and relative offset of the last entry, or ``(-1, 0)`` if none exists."""
    if len(entries) < TIME_ENTRY_SIZE:
        return -1, 0
    timestamp, offset = TIME_ENTRY.unpack_from(entries, len(entries) - TIME_ENTRY_SIZE)
    return timestamp, offset


def _valid_offset_entries(data: bytes, segment_size: int) -> int:
    """Count the leading entries that are in order and point into a segment of this size."""
    count = len(data) // OFFSET_ENTRY_SIZE
    offsets = column(data, 0, OFFSET_ENTRY_SIZE, count, "i")
    positions = column(data, 4, OFFSET_ENTRY_SIZE, count, "i")
    if count and min(offsets[0], positions[0]) < 0:
        return 0
    count = min(ordered_prefix(offsets, operator.ge), ordered_prefix(positions, operator.ge))
    return bisect_left(positions, segment_size, hi=count)


def _valid_time_entries(data: bytes) -> int:
    """Count the leading entries whose timestamps increase and whose offsets do not decrease."""
    count = len(data) // TIME_ENTRY_SIZE
    timestamps = column(data, 0, TIME_ENTRY_SIZE, count, "q")
    offsets = column(data, 8, TIME_ENTRY_SIZE, count, "i")
    if count and min(timestamps[0], offsets[0]) < 0:
        return 0
    return min(ordered_prefix(timestamps, operator.ge), ordered_prefix(offsets, operator.gt))


def offset_entries_below(entries: Buffer, relative_offset: int) -> int:
    """Return the size in bytes of the entries for batches that end below ``relative_offset``."""
    unpack = OFFSET_ENTRY.unpack_from
    found = last_at_most(
        len(entries) // OFFSET_ENTRY_SIZE,
        lambda index: int(unpack(entries, index * OFFSET_ENTRY_SIZE)[0]),
        relative_offset - 1,
    )
    return (found + 1) * OFFSET_ENTRY_SIZE


def time_entries_below(entries: Buffer, relative_offset: int) -> int:
    """Return the size in bytes of the entries for offsets below ``relative_offset``."""
    unpack = TIME_ENTRY.unpack_from
    found = last_at_most(
        len(entries) // TIME_ENTRY_SIZE,
        lambda index: int(unpack(entries, index * TIME_ENTRY_SIZE)[1]),
        relative_offset - 1,
    )
    return (found + 1) * TIME_ENTRY_SIZE


@mypyc_attr(serializable=True)  # for ``copy``
class SegmentIndex:
    """The offset index and the time index of the active segment: their newest entries, in memory.

    The first ``unloaded_offsets`` and ``unloaded_times`` bytes of the indexes are only in the
    files. With small batches, whole indexes would take 5 MB for each partition.

    ``max_timestamp`` is the largest timestamp in the segment (-1 if there is none).
    ``max_timestamp_offset`` identifies the first batch with that timestamp: it is that batch's last
    offset, relative to the segment's base offset. ``saved_offsets`` and ``saved_times`` say how
    many of the bytes in memory are in the files too.
    """

    __slots__ = (
        "bytes_since_entry",
        "max_timestamp",
        "max_timestamp_offset",
        "offsets",
        "saved_offsets",
        "saved_times",
        "times",
        "unloaded_offsets",
        "unloaded_times",
    )

    def __init__(self, offsets: bytearray | None = None, times: bytearray | None = None) -> None:
        self.offsets = bytearray() if offsets is None else offsets
        self.times = bytearray() if times is None else times
        self.saved_offsets = len(self.offsets)
        self.saved_times = len(self.times)
        self.unloaded_offsets = self.unloaded_times = 0
        self.bytes_since_entry = 0
        self.max_timestamp, self.max_timestamp_offset = last_time_entry(self.times)

    @classmethod
    def decode(cls, offsets: bytes, times: bytes, segment_size: int) -> SegmentIndex:
        """Parse the index files up to their first invalid entry.

        A power failure may have torn the ends of the files.
        """
        index = cls(
            bytearray(offsets[: OFFSET_ENTRY_SIZE * _valid_offset_entries(offsets, segment_size)]),
            bytearray(times[: TIME_ENTRY_SIZE * _valid_time_entries(times)]),
        )
        if len(index.times) < len(times):
            # The time index is damaged, so its last entry may be wrong even though it looks valid.
            # Drop that entry. Shorten the offset index to match, because the largest timestamp is
            # known only up to the last remaining time entry.
            del index.times[-TIME_ENTRY_SIZE:]
            index.truncate(last_time_entry(index.times)[1])
        return index

    def copy(self) -> SegmentIndex:
        other = copy.copy(self)
        other.offsets, other.times = self.offsets.copy(), self.times.copy()
        return other

    def add(self, run: Run, base_offset: int, position: int, interval: int) -> None:
        """Add a run with details, which is at ``position`` in the segment from ``base_offset``.

        ``interval`` is the least number of bytes between two batches with entries.
        """
        offsets, times, indexed, self.max_timestamp, self.max_timestamp_offset = index_batches(
            run.details,
            run.start - position,
            base_offset,
            interval,
            run.start - self.bytes_since_entry,
            self.max_timestamp,
            self.max_timestamp_offset,
            last_time_entry(self.times)[0],
        )
        if offsets:
            self.offsets += offsets
            self.times += times
        self.bytes_since_entry = run.end - indexed

    def add_time_entry(self) -> None:
        """Add a time index entry for the largest timestamp so far, unless that entry exists.

        This is called whenever the index is saved to its files.
        """
        if self.max_timestamp > last_time_entry(self.times)[0]:
            self.times += TIME_ENTRY.pack(self.max_timestamp, self.max_timestamp_offset)

    def truncate(self, relative_offset: int) -> None:
        """Remove the entries for offsets at or above ``relative_offset``.

        ``max_timestamp`` falls back to the timestamp of the last remaining entry. So the caller
        must call ``add`` again for the batches that follow that entry.
        """
        assert self.is_whole
        del self.offsets[offset_entries_below(self.offsets, relative_offset) :]
        del self.times[time_entries_below(self.times, relative_offset) :]
        self.saved_offsets = min(self.saved_offsets, len(self.offsets))
        self.saved_times = min(self.saved_times, len(self.times))
        self.max_timestamp, self.max_timestamp_offset = last_time_entry(self.times)
        self.bytes_since_entry = 0

    def unload(self, offsets_end: int, times_end: int, kept: int | None = None) -> None:
        """Free old entries, because the files are written up to these positions.

        ``kept`` of the entries before each position stay in memory, by default ``KEPT_ENTRIES``.

        Another thread may be searching the entries, so they are replaced instead of changed.
        """
        kept = KEPT_ENTRIES if kept is None else kept
        size = offsets_end - self.unloaded_offsets - kept * OFFSET_ENTRY_SIZE
        if size > 0:
            self.unloaded_offsets += size
            self.saved_offsets -= size
            self.offsets = self.offsets[size:]
        size = times_end - self.unloaded_times - kept * TIME_ENTRY_SIZE
        if size > 0:
            self.unloaded_times += size
            self.saved_times -= size
            self.times = self.times[size:]

    @property
    def is_whole(self) -> bool:
        """Whether all entries are in memory."""
        return not self.unloaded_offsets and not self.unloaded_times

    @property
    def is_saved(self) -> bool:
        return self.saved_offsets == len(self.offsets) and self.saved_times == len(self.times)

    def lacks_room(self, entries: int, max_index_bytes: int) -> bool:
        """Whether one of the indexes would be too large with so many more entries."""
        offsets = self.unloaded_offsets + len(self.offsets) + entries * OFFSET_ENTRY_SIZE
        times = self.unloaded_times + len(self.times) + entries * TIME_ENTRY_SIZE
        return offsets > max_index_bytes or times > max_index_bytes
