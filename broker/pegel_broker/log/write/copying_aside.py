"""Copies the batches that a truncation is about to remove, in case they are the last copy.

Everything here blocks, and can be repeated.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.checkpoint_files import (
    PARTITION_METADATA_FILE,
    segment_name,
)
from pegel_broker.log.segments.reading import find_batch_end
from pegel_broker.log.segments.segment import Segment, open_batches, read_if_there

CHUNK_BYTES = 1 << 20


def copy_aside(
    disk: Disk, segments: Sequence[Segment], offset: int, partial: str, target: str
) -> None:
    """Copy the batches that end at or after ``offset`` to the new folder ``target``; sync them.

    Args:
        segments: the segment that contains ``offset``, and all later segments.
        partial: the path that the new folder has until the copy is complete.
    """
    if not disk.exists(target):
        disk.make_directories(partial)
        for segment in segments:
            if disk.exists(segment.path()):
                name = segment_name(max(offset, segment.base_offset))
                _copy_from(disk, segment, offset, f"{partial}/{name}")
        metadata = read_if_there(disk, f"{segments[0].folder}/{PARTITION_METADATA_FILE}")
        disk.write_file(f"{partial}/{PARTITION_METADATA_FILE}", metadata or b"")
        disk.sync_directory(partial)
        disk.rename(partial, target)
    disk.sync_directory(target.rpartition("/")[0] or "/")


def _copy_from(disk: Disk, segment: Segment, offset: int, path: str) -> None:
    with open_batches(disk, segment) as source, closing(disk.open(path, create=True)) as copy:
        start, size = 0, source.size()
        if segment.base_offset < offset:
            start = find_batch_end(source.read, 0, size, offset)
        copy.truncate(0)
        for position in range(start, size, CHUNK_BYTES):
            copy.append([source.read(position, min(CHUNK_BYTES, size - position))])
            copy.sync()  # One sync at the end would hold up the other syncs of the device.
