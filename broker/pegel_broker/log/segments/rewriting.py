"""File operations for compaction: reads a segment, writes its replacement and swaps it in.

The new files are written next to the old ones (``.cleaned``), synced, and renamed to ``.swap``
before an old one is removed. So a crash leaves either the old segments or enough to finish
(``load.finish_swaps``). Everything here blocks and runs in a disk queue.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
)
from pegel.protocol.record_batch.compression import Buffer
from pegel.protocol.record_batch.kernel import CHECKSUMS, DETAILS, GAPS
from pegel.runtime.disks.disk import Disk, File
from pegel_broker.log.checkpoint_files import (
    LOG_SUFFIX,
    OFFSET_INDEX_SUFFIX,
    TIME_INDEX_SUFFIX,
    TRANSACTION_CHECKSUM_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
    checksum_of,
)
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.segments.batch_cursor import BatchCursor
from pegel_broker.log.segments.held_files import HeldFiles
from pegel_broker.log.segments.index import SegmentIndex
from pegel_broker.log.segments.index_lookup import (
    indexed_position,
)
from pegel_broker.log.segments.segment import (
    CLEANED_SUFFIX,
    INDEX_SUFFIXES,
    SWAP_SUFFIX,
    Segment,
    open_segment,
    remove_leftover,
    snapshot_path,
    write_tail,
)

# Compaction reads, filters and writes this many bytes at a time. Smaller chunks would make
# compaction slow, because each step waits for an iteration of the event loop. Larger chunks would
# make each step longer, and the event loop is slowed down while a step runs.
CHUNK_BYTES = 512 * 1024
# While a file system writes back or frees one file, syncs of other files have to wait. For a whole
# segment, that wait takes seconds. So at most this many bytes are written back or freed at a time.
BURST_BYTES = 4 * 1024 * 1024


class SegmentReader:
    """Reads a segment in chunks of whole, intact batches, from the one with a given offset on.

    Reading stops at byte ``end``, where a batch must begin. The default is the end of the segment.
    ``next_base`` is the base offset of the following segment. ``producer_ids`` is complete only
    with ``lists_producers``, which takes time for each batch.
    """

    def __init__(
        self,
        disk: Disk,
        segment: Segment,
        next_base: int,
        from_offset: int = 0,
        end: int | None = None,
        *,
        lists_producers: bool = False,
    ) -> None:
        self.path = segment.path()
        self._disk = disk
        self._segment = segment
        self._next_base = next_base
        self._next_offset = segment.base_offset
        self._from_offset = from_offset
        self._end = segment.size if end is None else end
        self._options = CHECKSUMS | GAPS | (DETAILS if lists_producers else 0)
        self._position = 0
        self.chunk_position = 0  # the position of the most recently read chunk
        self.producer_ids: set[int] = set()  # the producers of that chunk's batches
        self._file: File | None = None

    @property
    def is_at_end(self) -> bool:
        return self._position >= self._end

    def next_chunk(self) -> bytes | None:
        """The next chunk, or None at the end. Raises CorruptLogError."""
        if self._file is None:
            if self._from_offset > self._segment.base_offset:
                self._position = indexed_position(self._disk, self._segment, self._from_offset)
            self._file = open_segment(self._disk, self._segment)
        if self.is_at_end:
            return None
        wanted = CHUNK_BYTES
        while True:
            left = self._end - self._position
            chunk = self._file.read(self._position, min(wanted, left))
            size = self._check(chunk)
            if size:
                break
            if len(chunk) < wanted:
                raise CorruptLogError(self.path, self._position, "the batch here is incomplete")
            wanted *= 2
        self.chunk_position = self._position
        self._position += size
        return chunk[:size]

    def _check(self, chunk: bytes) -> int:
        """Check the whole batches that ``chunk`` begins with, and return their size.

        A rewritten batch gets a new checksum, which would hide any damage. And with a wrong offset,
        which no checksum covers, an old record could replace the newest one of its key.
        """
        batch, size = BatchCursor(chunk), 0
        self.producer_ids = set()
        while batch.move_to(size) and batch.is_whole and batch.size >= HEADER_SIZE:
            if batch.base_offset < self._next_offset or batch.next_offset > self._next_base:
                raise CorruptLogError(
                    self.path,
                    self._position + batch.position,
                    f"offsets {batch.base_offset} to {batch.last_offset} are not within "
                    f"{self._next_offset} to {self._next_base - 1}",
                )
            run = batch.scan(len(chunk), self._options, self._next_base)
            if run is None and batch.checksum() != batch.crc:
                raise CorruptLogError(
                    self.path,
                    self._position + batch.position,
                    f"compaction: the checksum of the batch at offset {batch.base_offset} is wrong",
                )
            run = run or batch.as_run()
            self.producer_ids.update(run.producers)
            self._next_offset, size = run.next_offset, run.end
        return size

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None


class SegmentWriter:
    """Writes the segment that will replace a run of neighbouring old segments (``replaced``).

    The event loop may use ``segment`` once ``finish`` has returned.
    """

    def __init__(self, disk: Disk, replaced: Sequence[Segment], index_interval_bytes: int) -> None:
        first = replaced[0]
        self.segment = Segment(first.folder, first.base_offset, first.created_ms)
        self.segment.first_timestamp = first.first_timestamp
        self.segment.changed_ms = max(segment.changed_ms for segment in replaced)
        self._disk = disk
        self._replaced = replaced
        self._interval = index_interval_bytes
        self._index = SegmentIndex()
        self._synced = 0
        self._held: list[File] = []
        self.old_files = HeldFiles(disk)
        self._file: File | None = None
        # The files are renamed in this order. So once the ``.log`` file is in place, its indexes
        # are in place too.
        self._suffixes = [OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX, LOG_SUFFIX]

    @property
    def is_open(self) -> bool:
        return self._file is not None

    def open(self) -> None:
        self.discard()
        self._file = self._disk.open(self.segment.path(LOG_SUFFIX + CLEANED_SUFFIX), create=True)
        if self._file.size():  # The file system has refused to remove an earlier attempt's file.
            self._file.truncate(0)

    def add(self, pieces: Sequence[Buffer]) -> None:
        """Append whole batches."""
        assert self._file is not None
        if not pieces:
            return
        segment, data = self.segment, b"".join(pieces)
        self._file.append([data])
        batch, end = BatchCursor(data, segment.size), segment.size + len(data)
        while batch.move_to(segment.size):
            run = batch.scan(end, DETAILS | GAPS) or batch.as_run()
            self._index.add(run, segment.base_offset, run.start, self._interval)
            segment.size = run.end
        segment.written = segment.size
        if segment.size - self._synced >= BURST_BYTES:
            self._file.sync()
            self._synced = segment.size

    def finish(self, aborted: bytes | None = None) -> None:
        """Sync the new files, and keep the large old files open until ``close``.

        Freeing the space of a removed file is slow, and is done by the thread that closes the file
        last. Holding the old files open keeps that work out of the read queue.

        Args:
            aborted: the aborted transactions whose markers are in the new segment. Pass None if the
                transaction index of the first old segment needs no change.
        """
        assert self._file is not None
        self._file.sync()
        self.close()
        self._index.add_time_entry()
        self.segment.max_timestamp = self._index.max_timestamp
        files = {
            OFFSET_INDEX_SUFFIX: bytes(self._index.offsets),
            TIME_INDEX_SUFFIX: bytes(self._index.times),
        }
        if aborted is not None:
            files[TRANSACTION_INDEX_SUFFIX] = aborted
            files[TRANSACTION_CHECKSUM_SUFFIX] = checksum_of(aborted)
            self._suffixes = [*INDEX_SUFFIXES, LOG_SUFFIX]
        for suffix, data in files.items():
            write_tail(self._disk, self.segment.path(suffix + CLEANED_SUFFIX), 0, data, sync=True)
        for replaced in self._replaced:
            if replaced.size >= BURST_BYTES:
                self._held.append(open_segment(self._disk, replaced))

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None
        while self._held:
            self._held.pop().close()

    def discard(self) -> None:
        """Remove what was written."""
        self.close()
        for suffix in (*INDEX_SUFFIXES, LOG_SUFFIX):
            remove_leftover(self._disk, self.segment.path(suffix + CLEANED_SUFFIX))

    def swap(self, stale_snapshots: Sequence[int], is_deleted: Callable[[], bool]) -> None:
        """Replace the old files with the finished ones; runs in the read queue.

        If this method fails, a second call continues where the first one stopped.

        ``stale_snapshots`` are the offsets of the replaced segments' producer snapshots, which are
        removed too.
        """
        if is_deleted():
            # The log was deleted, and its folder may belong to a new log by now.
            return
        disk, path, folder = self._disk, self.segment.path, self.segment.folder
        try:
            for suffix in self._suffixes:
                self._rename(path(suffix + CLEANED_SUFFIX), path(suffix + SWAP_SUFFIX))
            disk.sync_directory(folder)
            for replaced in reversed(self._replaced[1:]):
                for suffix in (LOG_SUFFIX, *INDEX_SUFFIXES):
                    self.old_files.remove(replaced.path(suffix))
            for suffix in self._suffixes:
                self._rename(path(suffix + SWAP_SUFFIX), path(suffix))
            for offset in stale_snapshots:
                self.old_files.remove(snapshot_path(folder, offset))
            disk.sync_directory(folder)
        except FileNotFoundError:
            if not is_deleted():
                raise

    def _rename(self, source: str, target: str) -> None:
        if self._disk.exists(source):
            self.old_files.replace(source, target)
