"""Searches a segment's indexes: first the entries in memory, then those in the files.

The functions that take a disk block. A missing file counts as empty, so the segment is then read
from its beginning.
"""

from __future__ import annotations

from contextlib import closing

from pegel.runtime.disk import Disk
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.segments.index import (
    OFFSET_ENTRY,
    TIME_ENTRY,
    find_indexed_byte,
    find_position,
    find_time,
    last_at_most,
)
from pegel_broker.log.segments.segment import Segment


def position_in_memory(segment: Segment, offset: int) -> int | None:
    """Like ``indexed_position``, but returns None if the file has to be searched."""
    index, relative = segment.index, offset - segment.base_offset
    if relative <= 0:
        return 0
    if index is None:
        return None
    position = find_position(index.offsets, relative)
    return position if position or not index.unloaded_offsets else None


def indexed_position(disk: Disk, segment: Segment, offset: int) -> int:
    """Byte position of an indexed batch at or before ``offset``, or 0."""
    position = position_in_memory(segment, offset)
    if position is not None:
        return position
    return _in_file(disk, segment, OFFSET_INDEX_SUFFIX, 0, offset - segment.base_offset)


def indexed_byte(disk: Disk, segment: Segment, position: int) -> int:
    """Byte position of the last indexed batch at or before byte ``position``, or 0."""
    index = segment.index
    found = 0 if index is None else find_indexed_byte(index.offsets, position)
    return found or _in_file(disk, segment, OFFSET_INDEX_SUFFIX, 1, position)


def indexed_time(disk: Disk, segment: Segment, timestamp: int) -> int:
    """Return an offset below which all records of the segment are older than ``timestamp``."""
    index = segment.index
    relative = 0 if index is None else find_time(index.times, timestamp)
    relative = relative or _in_file(disk, segment, TIME_INDEX_SUFFIX, 0, timestamp - 1)
    return segment.base_offset + relative


def _in_file(disk: Disk, segment: Segment, suffix: str, field: int, target: int) -> int:
    """Find the last entry whose ``field`` is at most ``target``. Return its second field, or 0."""
    is_time, index = suffix == TIME_INDEX_SUFFIX, segment.index
    layout = TIME_ENTRY if is_time else OFFSET_ENTRY
    try:
        file = disk.open(segment.path(suffix))
    except FileNotFoundError:
        return 0

    def entry(number: int) -> tuple[int, ...]:
        return layout.unpack(file.read(number * layout.size, layout.size))

    with closing(file):
        size = file.size()
        if index is not None:  # The rest of the file may be torn, or about to be replaced.
            size = min(size, index.unloaded_times if is_time else index.unloaded_offsets)
        found = last_at_most(size // layout.size, lambda number: entry(number)[field], target)
        # A damaged entry may be negative. A read there would fail as if the disk had failed.
        return max(entry(found)[1], 0) if found >= 0 else 0
