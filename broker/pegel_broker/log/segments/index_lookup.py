"""Searches a segment's indexes: first the entries in memory, then those in the files.

The entries in memory come from the batches. The files have no checksum, so an entry from a file is
used only if the batch that it names agrees with it. Otherwise the search begins earlier in the
segment, so a wrong or missing index file only makes lookups slower.

The functions that take a disk block.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing
from functools import partial

from pegel.protocol.record_batch.batch import HEADER_SIZE, MAGIC, BatchHeader, read_header
from pegel.protocol.record_batch.kernel import OFFSET_ENTRY, TIME_ENTRY
from pegel.runtime.disks.disk import Disk
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.segments.index import (
    find_indexed_byte,
    find_position,
    find_time,
    last_at_most,
    last_entries_before,
)
from pegel_broker.log.segments.reading import MisreadError, Reader, find_batch_end
from pegel_broker.log.segments.segment import Segment, open_batches, read_if_there

# A sample of an offset index has an entry about every so many bytes of the segment, but not more
# than so many entries. So all open segments of a directory together need at most 8 MiB.
SAMPLE_INTERVAL_BYTES, SAMPLE_ENTRIES_MAX = 32 << 10, 4096


def sample_index(disk: Disk, segment: Segment, size: int) -> bytes:
    """Return evenly spaced entries of the offset index of a segment with ``size`` bytes.

    They let a fetch find the end of its response without walking all batches before that end.
    """
    index = segment.index
    entries = read_if_there(disk, segment.path(OFFSET_INDEX_SUFFIX)) or b""
    if index is not None:
        entries = entries[: index.unloaded_offsets] + bytes(index.offsets)
    count = len(entries) // OFFSET_ENTRY.size
    step = count // min(size // SAMPLE_INTERVAL_BYTES + 1, SAMPLE_ENTRIES_MAX) + 1
    return memoryview(entries)[: count * OFFSET_ENTRY.size].cast("q")[::step].tobytes()


def indexed_before(segment: Segment, position: int, offset: int) -> list[tuple[int, int]]:
    """Search the entries in memory, and then the sample; see ``reading.Indexed``.

    The last batch that begins before ``position`` may end after it, so two batches are returned.
    """
    index, base = segment.index, segment.base_offset
    for entries in (b"" if index is None else index.offsets, segment.sample):
        if found := last_entries_before(entries, position, offset - base):
            return [(base + relative, at) for relative, at in found]
    return []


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


def indexed_batch(
    segment: Segment, read: Reader, relative_offset: int, position: int
) -> BatchHeader | None:
    """Return the batch that an entry of the offset index names, or None if the entry is wrong."""
    data = read(position, HEADER_SIZE) if 0 <= position < segment.size else b""
    if len(data) < HEADER_SIZE:
        return None
    header = read_header(data)
    is_named = header.magic == MAGIC and header.last_offset == segment.base_offset + relative_offset
    return header if is_named else None


def has_time(
    disk: Disk, segment: Segment, read: Reader, timestamp: int, relative_offset: int
) -> bool:
    """Whether the batch that an entry of the time index names has that entry's timestamp."""
    offset = segment.base_offset + relative_offset
    try:
        at = find_batch_end(read, indexed_position(disk, segment, offset), segment.size, offset)
    except MisreadError:
        return False
    header = indexed_batch(segment, read, relative_offset, at)
    if header is None:
        return False
    # With LogAppendTime, leaders before 0.5.0 indexed the producer's time if that was later. Such
    # an entry hides no record, so replacing it can wait for a check of the segment.
    is_producers = header.uses_log_append_time and timestamp == header.base_timestamp
    return timestamp == header.newest_ms or (is_producers and timestamp > header.newest_ms)


def _in_file(disk: Disk, segment: Segment, suffix: str, field: int, target: int) -> int:
    """Find a late, true entry whose ``field`` is at most ``target``; return its second field.

    Returns 0 if there is no such entry.
    """
    is_time, index = suffix == TIME_INDEX_SUFFIX, segment.index
    layout = TIME_ENTRY if is_time else OFFSET_ENTRY
    try:
        file = disk.open(segment.path(suffix))
    except FileNotFoundError:
        return 0

    def entry(number: int) -> tuple[int, ...]:
        data = file.read(number * layout.size, layout.size)
        return layout.unpack(data.ljust(layout.size, b"\xff"))  # The file may have been cut since.

    with closing(file):
        size = file.size()
        if index is not None:  # The rest of the file may be torn, or about to be replaced.
            size = min(size, index.unloaded_times if is_time else index.unloaded_offsets)
        number = last_at_most(size // layout.size, lambda number: entry(number)[field], target)
        if number < 0:
            return 0
        with open_batches(disk, segment) as batches:
            is_true: Callable[[int, int], object] = (
                partial(has_time, disk, segment, batches.read)
                if is_time
                else partial(indexed_batch, segment, batches.read)
            )
            step = 1  # It doubles, so that a file of wrong entries costs only a few reads.
            while number >= 0:
                found = entry(number)
                if found[field] <= target and is_true(*found):
                    return found[1]
                number, step = number - step, 2 * step
    return 0
