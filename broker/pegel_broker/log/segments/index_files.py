"""Writes and truncates a segment's index files durably, in phases (``log/phases.py``)."""

from __future__ import annotations

from contextlib import closing

from pegel.runtime.disks.disk import Disk
from pegel_broker.log.checkpoint_files import (
    OFFSET_INDEX_SUFFIX,
    TIME_INDEX_SUFFIX,
    TRANSACTION_CHECKSUM_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
    checksum_of,
)
from pegel_broker.log.phases import DirectoryEntries, FileContent, Phases
from pegel_broker.log.segments.segment import Segment, Unsaved, remove_if_there, write_tail


def cut_file(disk: Disk, path: str, size: int) -> Phases[None]:
    """Truncate the file, if it exists and is longer than ``size``."""
    try:
        file = disk.open(path)
    except FileNotFoundError:
        return
    with closing(file):
        if file.size() <= size:
            return
        file.truncate(size)
    yield [FileContent(path)]


def save_tail(disk: Disk, path: str, saved: int, data: bytes) -> Phases[None]:
    """Like ``write_tail``, with a sync unless the file is new and stays empty."""
    has_content = saved or data or disk.exists(path)
    write_tail(disk, path, saved, data, sync=False)
    if has_content:
        yield [FileContent(path)]


def save_unsaved(disk: Disk, segment: Segment, unsaved: Unsaved) -> Phases[None]:
    """Write the entries that ``take_unsaved`` has returned.

    The time index must never be behind the offset index. The reason is that recovery continues at
    the last entry of the offset index, and takes the largest timestamp up to there from the time
    index.
    """
    saved_offsets, offsets, saved_times, times = unsaved
    yield from cut_file(disk, segment.path(OFFSET_INDEX_SUFFIX), saved_offsets)
    yield from save_tail(disk, segment.path(TIME_INDEX_SUFFIX), saved_times, times)
    yield from save_tail(disk, segment.path(OFFSET_INDEX_SUFFIX), saved_offsets, offsets)


def save_aborted(disk: Disk, segment: Segment, entries: bytes) -> Phases[None]:
    """Add any missing aborted transactions to the segment's ``.txnindex`` file."""
    if not entries:
        return
    path = segment.path(TRANSACTION_INDEX_SUFFIX)
    with closing(disk.open(path, create=True)) as file:
        held = file.size()
        file.write_at(held, entries[held:])
    yield [FileContent(path)]
    yield from save_aborted_checksum(disk, segment, entries)
    # Sync the file's directory entry now, because a producer snapshot that is written later relies
    # on the file.
    yield [DirectoryEntries(segment.folder)]


def save_aborted_checksum(disk: Disk, segment: Segment, entries: bytes) -> Phases[None]:
    """Write the checksum of the segment's ``.txnindex`` file, which has these ``entries``."""
    path = segment.path(TRANSACTION_CHECKSUM_SUFFIX)
    if not entries:
        remove_if_there(disk, path)
        return
    checksum = checksum_of(entries)
    with closing(disk.open(path, create=True)) as file:
        # The file is overwritten in place, so a crash leaves the old checksum or the new one.
        file.write_at(0, checksum)
        file.truncate(len(checksum))
    yield [FileContent(path)]
