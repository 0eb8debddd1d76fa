"""Continues the index of a segment from its last entry, by reading the batches after it.

This is the last step of both recovery and truncation. Everything here blocks.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.runtime.disk import Disk
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index import OFFSET_ENTRY, OFFSET_ENTRY_SIZE, SegmentIndex
from pegel_broker.log.segments.segment import Segment, read_if_there


class Resumed(NamedTuple):
    """Byte position and base offset of the batch at which a scan begins."""

    position: int
    offset: int


def saved_index(disk: Disk, segment: Segment) -> SegmentIndex:
    """Return the valid part of the segment's index files."""
    offsets = read_if_there(disk, segment.path(OFFSET_INDEX_SUFFIX))
    times = read_if_there(disk, segment.path(TIME_INDEX_SUFFIX))
    # If either index file is missing, rebuild both, because they are always written together.
    if offsets is None or times is None:
        return SegmentIndex()
    return SegmentIndex.decode(offsets, times, segment.size)


def resume(segment: Segment, index: SegmentIndex, read: recovery.Reader) -> Resumed:
    """Attach this index to the segment, and return the last batch that the index lists.

    If that batch is not where the index says, the index is emptied, and the scan begins at the
    start of the segment.
    """
    segment.index = index
    if index.offsets:
        last = len(index.offsets) - OFFSET_ENTRY_SIZE
        relative, position = OFFSET_ENTRY.unpack_from(index.offsets, last)
        try:
            header = read_header(read(position, HEADER_SIZE))
        except CorruptBatchError:
            pass
        else:
            if header.magic == 2 and header.last_offset == segment.base_offset + relative:
                return Resumed(position, header.base_offset)
    index.truncate(0)
    return Resumed(0, segment.base_offset)


def index_rest(
    segment: Segment,
    read: recovery.Reader,
    resumed: Resumed,
    on_batch: Callable[[int, BatchHeader], None],
    *,
    interval_bytes: int,
    gaps: bool,
    checksums: bool,
) -> recovery.ScanEnd:
    """Scan the segment, add each valid batch to the index, and pass the batch to ``on_batch``.

    ``resumed`` says where the scan begins.
    """
    index, base = segment.index, segment.base_offset
    assert index is not None

    def add(at: int, header: BatchHeader) -> None:
        on_batch(at, header)
        index.add(header.last_offset - base, at, header.size, header.newest_ms, interval_bytes)

    end = recovery.scan_batches(read, segment.size, *resumed, add, gaps=gaps, checksums=checksums)
    segment.max_timestamp = index.max_timestamp
    index.unload(index.saved_offsets, index.saved_times)
    return end
