"""Sets aside the segments that an earlier pass of a copy has left in a log's folder.

If a directory is copied twice into the same place, the target keeps the segments that retention
removed between the passes. They lie before the start marker, and a gap separates them from the
log. The marker has no checksum, so they are only set aside. Everything here blocks.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import closing

from pegel.runtime.disks.disk import Disk
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.checkpoint_files import (
    LOG_SUFFIX,
    PARTITION_METADATA_FILE,
    parse_segment_name,
    segment_name,
)
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index_lookup import indexed_position
from pegel_broker.log.segments.segment import Segment, read_if_there
from pegel_broker.log.segments.start_marker import marked_offset

_log = logging.getLogger("pegel.broker")


def segment_bases(names: Sequence[str]) -> list[int]:
    """Return the base offsets of the segments among a folder's files."""
    parsed = filter(None, map(parse_segment_name, names))
    return sorted(base for base, suffix in parsed if suffix == LOG_SUFFIX)


def find_stale(disk: Disk, folder: str, reached: int) -> list[int]:
    """Return the base offsets of the segments that are certainly no part of the log.

    ``reached`` is the highest offset that the checkpoints have for the log. A marker beyond it may
    be stale itself: it may be that of a deleted topic, whose successor has begun at offset 0.
    """
    names = disk.list_directory(folder)
    start = max((at for at in map(marked_offset, names) if at is not None), default=0)
    bases = segment_bases(names)
    if start > reached or start not in bases:
        return []
    for number in reversed(range(bases.index(start))):
        following = bases[number + 1]
        end = _end_of(disk, Segment(folder, bases[number], 0), following)
        if end.next_offset > following or (end.problem is not None and not end.cut_short):
            break
        if end.next_offset < following:
            return bases[: number + 1]
    return []


def _end_of(disk: Disk, segment: Segment, following: int) -> recovery.ScanEnd:
    with closing(disk.open(segment.path())) as file:
        segment.size = segment.written = size = file.size()
        position = indexed_position(disk, segment, following - 1)
        return recovery.scan_batches(
            file.read, size, position, segment.base_offset, lambda _batch: None, gaps=True
        )


def set_aside(disk: Disk, folder: str, bases: Sequence[int], target: str) -> None:
    """Move these segments to the new folder ``target``. Loading then removes their indexes."""
    disk.make_directories(target)
    metadata = read_if_there(disk, f"{folder}/{PARTITION_METADATA_FILE}")
    disk.write_file(f"{target}/{PARTITION_METADATA_FILE}", metadata or b"")
    for name in map(segment_name, bases):
        disk.rename(f"{folder}/{name}", f"{target}/{name}")
    for path in (target, target.rpartition("/")[0] or "/", folder):
        disk.sync_directory(path)
    reason = (
        "retention had deleted these segments, but copying the directory in several passes kept "
        "them"
    )
    advice = "the partition does not need this folder: you can remove it"
    _log.warning(Event("old_segments_set_aside", dir=target, reason=reason, advice=advice))
