"""Continues the index of a segment from its last entry, by reading the batches after it.

This is the last step of both recovery and truncation. Everything here blocks.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from typing import NamedTuple

from pegel.protocol.record_batch.kernel import OFFSET_ENTRY, Run
from pegel.runtime.disks.disk import Disk
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index import OFFSET_ENTRY_SIZE, SegmentIndex, last_time_entry
from pegel_broker.log.segments.index_lookup import has_time, indexed_batch
from pegel_broker.log.segments.segment import Segment, read_if_there

_log = logging.getLogger("pegel.broker")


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


def log_rebuilt(*paths: str) -> None:
    """Log that these files did not match the batches, and were written again."""
    _log.warning(Event("index_rebuilt", files=",".join(paths)))


def resume(disk: Disk, segment: Segment, index: SegmentIndex, read: recovery.Reader) -> Resumed:
    """Attach this index to the segment, and return the last batch that the index lists.

    If the last entries do not agree with the batches, the index is emptied, and the scan begins at
    the start of the segment.
    """
    segment.index = None  # The entries in memory are not confirmed yet, so lookups use the files.
    last = _last_indexed(disk, segment, index, read)
    segment.index = index
    if last is None:
        index.truncate(0)
    return last or Resumed(0, segment.base_offset)


def _last_indexed(
    disk: Disk, segment: Segment, index: SegmentIndex, read: recovery.Reader
) -> Resumed | None:
    if not index.offsets:
        return None
    last = len(index.offsets) - OFFSET_ENTRY_SIZE
    relative, position = OFFSET_ENTRY.unpack_from(index.offsets, last)
    header = indexed_batch(segment, read, relative, position)
    if header is None or not position or header.newest_ms > index.max_timestamp:
        return None
    newest = last_time_entry(index.times)
    is_confirmed = (
        not index.times
        or newest == (header.newest_ms, relative)
        or has_time(disk, segment, read, *newest)
    )
    return Resumed(position, header.base_offset) if is_confirmed else None


def index_rest(
    segment: Segment,
    read: recovery.Reader,
    resumed: Resumed,
    on_run: Callable[[Run], None],
    *,
    interval_bytes: int,
    gaps: bool,
    checksums: bool,
) -> recovery.ScanEnd:
    """Scan the segment, add its valid batches to the index, and pass them to ``on_run``.

    ``resumed`` says where the scan begins.
    """
    index, base = segment.index, segment.base_offset
    assert index is not None

    def add(run: Run) -> None:
        on_run(run)
        index.add(run, base, run.start, interval_bytes)

    end = recovery.scan_batches(read, segment.size, *resumed, add, gaps=gaps, checksums=checksums)
    segment.max_timestamp = index.max_timestamp
    # Lookups believe the entries in memory, and ``resume`` has confirmed only the last saved ones.
    index.unload(index.saved_offsets, index.saved_times, kept=1)
    return end
