"""One segment of a log: its state in memory, and its files."""

from __future__ import annotations

import contextlib
import copy
import errno
import logging
import threading
from collections.abc import Iterable, Iterator

from pegel.protocol.mypyc_support import mypyc_attr
from pegel.runtime.disks.disk import Disk, File, SyncError
from pegel_broker.log.checkpoint_files import (
    LOG_SUFFIX,
    OFFSET_INDEX_SUFFIX,
    SNAPSHOT_SUFFIX,
    TIME_INDEX_SUFFIX,
    TRANSACTION_CHECKSUM_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
    segment_name,
)
from pegel_broker.log.errors import CorruptLogError, MissingSegmentError
from pegel_broker.log.phases import FileContent
from pegel_broker.log.segments.index import (
    SegmentIndex,
)
from pegel_broker.log.segments.reading import MisreadError

_log = logging.getLogger("pegel.broker")

# Compaction writes its files with the suffix ``.cleaned``. Once a file is complete and about to
# replace others, it gets the suffix ``.swap``.
CLEANED_SUFFIX = ".cleaned"
SWAP_SUFFIX = ".swap"
# The files that describe a segment's batches, and can be rebuilt from them.
INDEX_SUFFIXES = (
    TRANSACTION_CHECKSUM_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
    OFFSET_INDEX_SUFFIX,
    TIME_INDEX_SUFFIX,
)
_NOT_CUT = 2**63 - 1


@mypyc_attr(serializable=True)  # for ``copy``
class Segment:
    """The state of one segment. Only the event loop uses it, apart from the two file handles.

    ``size`` counts every byte appended, and ``written`` counts the bytes known to be in the file.
    The in-memory index (``index``) exists until the segment is full and its files are complete.
    After that, the index files are searched instead.

    The file handle for appends (``writer``) belongs to the directory's write queue. The handle for
    reads (``reader``) is opened by the read queue, and is used by both that queue and the event
    loop.

    A truncation sets ``cut_at`` to the offset from which it removes everything. The part that
    remains gets a new ``Segment`` object.
    """

    __slots__ = (
        "_has_lost_writes",
        "_sync_lock",
        "_syncing",
        "_writer_lock",
        "base_offset",
        "changed_ms",
        "created_ms",
        "cut_at",
        "doubtful",
        "first_timestamp",
        "folder",
        "index",
        "jitter_ms",
        "max_timestamp",
        "reader",
        "sample",
        "sampled_size",
        "size",
        "synced",
        "writer",
        "written",
    )

    def __init__(self, folder: str, base_offset: int, created_ms: int) -> None:
        self.folder = folder
        self.base_offset = base_offset
        self.created_ms = created_ms
        self.changed_ms = created_ms  # when the segment was last written to
        # Whether ``max_timestamp`` comes from the time index file, which has no checksum. Nothing
        # is deleted for its age until a check has confirmed that age from the batches.
        self.doubtful = False
        self.size = 0
        self.written = 0
        self.cut_at = _NOT_CUT
        # The bytes that are known to be synced. If there are any, the file's name is synced too.
        self.synced = 0
        self.index: SegmentIndex | None = None
        self.first_timestamp = -1  # the largest timestamp of the first batch
        self.max_timestamp = -1
        # A random amount that is subtracted from segment.ms. It is chosen when first needed.
        self.jitter_ms = -1
        self.writer: File | None = None
        self._syncing: File | None = None  # the writer, while a sync is using it
        self._writer_lock = threading.Lock()  # for closing that file
        self._sync_lock = threading.Lock()
        self._has_lost_writes = False  # see ``sync``
        self.reader: File | None = None
        # While ``reader`` is open: some entries of the offset index, and the size of the segment
        # when they were read; see ``sample_index``.
        self.sample = b""
        self.sampled_size = 0

    def path(self, suffix: str = LOG_SUFFIX) -> str:
        return f"{self.folder}/{segment_name(self.base_offset, suffix)}"

    def renewed(self) -> Segment:
        """Return a copy of this segment without open files, for use after a truncation."""
        other = copy.copy(self)
        other.cut_at, other.synced = _NOT_CUT, 0
        other.writer = other._syncing = other.reader = None
        other.sample, other.sampled_size = b"", 0
        if self.index is not None:
            other.index = self.index.copy()
        return other

    def close_writer(self) -> None:
        """Close the file that appends are written to. Call this only in the write queue.

        The appends of all logs wait for that queue. So a sync in progress closes the file instead.
        """
        if self.writer is not None:
            with self._writer_lock:
                writer, self.writer = self.writer, None
                if writer is not self._syncing:
                    writer.close()

    def sync(self, disk: Disk) -> None:
        """Sync the written batches. Any thread may call this.

        The kernel reports a lost write only once. So the syncs take turns, and all fail once one
        has failed.
        """
        with self._sync_lock:
            if self._has_lost_writes:
                raise SyncError(errno.EIO, "an earlier sync has failed", self.path())
            try:
                self._sync(disk)
            except SyncError:
                self._has_lost_writes = True
                raise

    def _sync(self, disk: Disk) -> None:
        """Prefer the file that was written to: a newly opened one may not report a lost write."""
        with self._writer_lock:
            writer = self._syncing = self.writer
        if writer is None:
            FileContent(self.path()).sync(disk)
            return
        try:
            writer.sync()
        finally:
            with self._writer_lock:
                self._syncing = None
                if writer is not self.writer:
                    writer.close()

    @property
    def largest_timestamp(self) -> int:
        """The largest timestamp in ms.

        If the records have no timestamps, this is the time of the last write, as in Kafka.
        """
        return self.max_timestamp if self.max_timestamp >= 0 else self.changed_ms


def read_if_there(disk: Disk, path: str) -> bytes | None:
    try:
        return disk.read_file(path)
    except FileNotFoundError:
        return None


def remove_if_there(disk: Disk, path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        disk.remove(path)


def remove_leftover(disk: Disk, path: str) -> None:
    """Remove a file that does no harm if it stays until the next start."""
    try:
        remove_if_there(disk, path)
    except OSError as error:
        _log.warning("a file that is no longer needed cannot be removed yet: %s", error)


def write_tail(disk: Disk, path: str, saved: int, data: bytes, *, sync: bool) -> None:
    """Keep the start of the file, and replace the rest with ``data``.

    ``saved`` is the number of bytes to keep. If something else has cut the file, zeros take the
    place of the missing bytes. Only indexes can lose bytes in this way, and a check rebuilds them.
    """
    file = disk.open(path, create=True)
    try:
        if file.size() != saved:
            file.truncate(saved)
        if data:
            file.write_at(saved, data)
        if sync:
            file.sync()
    finally:
        file.close()


def open_segment(disk: Disk, segment: Segment) -> File:
    """Open the file with the segment's batches. Raises MissingSegmentError."""
    try:
        return disk.open(segment.path())
    except FileNotFoundError:
        raise MissingSegmentError(segment.path()) from None


@contextlib.contextmanager
def open_batches(disk: Disk, segment: Segment) -> Iterator[File]:
    """Open the file of the segment to read batches from it.

    Raises:
        MissingSegmentError: the file does not exist.
        CorruptLogError: the caller found invalid data.
    """
    file = open_segment(disk, segment)
    try:
        yield file
    except MisreadError as error:
        raise CorruptLogError(segment.path(), error.position, error.problem) from None
    finally:
        file.close()


Unsaved = tuple[int, bytes, int, bytes]


def take_unsaved(index: SegmentIndex) -> Unsaved:
    """Return the index entries that are not in the files yet, and mark them as saved.

    For each of the two indexes, the result has a file position and the entries to write there.
    """
    taken = (
        index.unloaded_offsets + index.saved_offsets,
        bytes(memoryview(index.offsets)[index.saved_offsets :]),
        index.unloaded_times + index.saved_times,
        bytes(memoryview(index.times)[index.saved_times :]),
    )
    index.saved_offsets = len(index.offsets)
    index.saved_times = len(index.times)
    return taken


def remove_segment_files(disk: Disk, segment: Segment) -> None:
    """Remove the segment's files.

    The ``.log`` file is removed first, because the other files mean nothing without it.
    """
    for suffix in (LOG_SUFFIX, *INDEX_SUFFIXES):
        remove_if_there(disk, segment.path(suffix))


def snapshot_path(folder: str, offset: int) -> str:
    return f"{folder}/{segment_name(offset, SNAPSHOT_SUFFIX)}"


def remove_snapshots(disk: Disk, folder: str, offsets: Iterable[int]) -> None:
    """Remove the producer snapshots with these offsets."""
    for offset in offsets:
        remove_if_there(disk, snapshot_path(folder, offset))
