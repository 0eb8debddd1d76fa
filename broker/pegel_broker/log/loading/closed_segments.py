"""Loads a closed, synced segment from the ends of its files, without reading all its batches.

Everything here blocks.
"""

from __future__ import annotations

from contextlib import closing

from pegel.protocol.record_batch.batch import HEADER_SIZE, read_header
from pegel.protocol.record_batch.kernel import OFFSET_ENTRY, Run
from pegel.runtime.disks.disk import Disk, File
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index import OFFSET_ENTRY_SIZE, TIME_ENTRY_SIZE, last_time_entry
from pegel_broker.log.segments.index_lookup import has_time, indexed_batch, indexed_position
from pegel_broker.log.segments.segment import Segment


def load_from_indexes(
    disk: Disk, segment: Segment, file: File, needed_end: int, *, is_copy: bool = False
) -> bool:
    """Take the segment's timestamps from its indexes. Returns False if those have to be rebuilt.

    The last entry of each index is compared with the batches. If the batches are damaged, the log
    is loaded all the same, because it may be the last copy. Reads and checks report that damage.

    Raises:
        CorruptLogError: the batches are intact, but end below the offset ``needed_end``. Compaction
            keeps the last batch of a segment, so the file was cut or the next segment has vanished.
            In a copy, they must not end above that offset either: compaction has then merged the
            next segment into this one, and the next segment's file is out of date.
    """
    offsets = _last_entry(disk, segment.path(OFFSET_INDEX_SUFFIX), OFFSET_ENTRY_SIZE)
    times = _last_entry(disk, segment.path(TIME_INDEX_SUFFIX), TIME_ENTRY_SIZE)
    if offsets is None or times is None:
        return False
    relative, position = OFFSET_ENTRY.unpack(offsets) if offsets else (0, 0)
    if offsets and position >= segment.size:
        return False
    is_indexed = not offsets or indexed_batch(segment, file.read, relative, position) is not None
    if not is_indexed:
        position = indexed_position(disk, segment, needed_end - 1)
    if segment.size >= HEADER_SIZE:
        segment.first_timestamp = read_header(file.read(0, HEADER_SIZE)).newest_ms
    segment.max_timestamp, newest_at = last_time_entry(times)
    end, newest_ms = _scan_end(segment, file, position, checksums=False)
    overlaps = is_copy and end.next_offset > needed_end
    if end.problem is None and (end.next_offset < needed_end or overlaps):
        end, _ = _scan_end(segment, file, position, checksums=True)
        if end.problem is None:
            raise CorruptLogError(
                segment.path(),
                end.position,
                f"the segment ends at offset {end.next_offset}, the next one begins at "
                f"{needed_end}: a file {'is out of date' if overlaps else 'is missing or was cut'}",
            )
    if segment.max_timestamp < max(newest_ms, 0):
        return False
    return end.problem is not None or (
        is_indexed
        and (
            segment.max_timestamp == newest_ms
            or has_time(disk, segment, file.read, segment.max_timestamp, newest_at)
        )
    )


def _scan_end(
    segment: Segment, file: File, position: int, *, checksums: bool
) -> tuple[recovery.ScanEnd, int]:
    """Scan the batches from ``position`` on; return where they end, and their largest timestamp."""
    newest_ms = -1

    def on_run(run: Run) -> None:
        nonlocal newest_ms
        newest_ms = max(newest_ms, run.newest_ms)

    end = recovery.scan_batches(
        file.read,
        segment.size,
        position,
        segment.base_offset,
        on_run,
        gaps=True,
        checksums=checksums,
    )
    return end, newest_ms


def _last_entry(disk: Disk, path: str, entry_size: int) -> bytes | None:
    """Return the last entry of an index file.

    Returns ``b""`` if the file is empty, and None if the file is missing or torn.
    """
    try:
        file = disk.open(path)
    except FileNotFoundError:
        return None
    with closing(file):
        size = file.size()
        return None if size % entry_size else file.read(max(0, size - entry_size), entry_size)
