"""Batches that stay in their file until the socket can take them."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing

from pegel.protocol.schema import Buffer
from pegel.runtime.disks.disk import DiskResult
from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.networks.network import Descriptor
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.read.read_queue import ReadQueue
from pegel_broker.log.segments.batch_check import BatchCheck
from pegel_broker.log.segments.segment import Segment


class SliceLostError(Exception):
    """The data to be sent can no longer be read."""


class FileSlice:
    """A range of ``size`` bytes in a file, starting where ``batches`` is about to check.

    The range consists of whole batches, all of which are below ``end_offset``. The sender reads
    the slice from front to back, and has each piece checked before it sends that piece. So a
    response with a damaged batch is never completed. A slice that is left unchecked can go from the
    page cache to a socket without a copy.

    The file stays open while a slice refers to it. So retention, compaction and topic deletion,
    which remove or replace files, do not affect a response that is being sent. A truncation, which
    changes the file itself, invalidates slices that extend beyond the truncation offset.
    """

    __slots__ = (
        "_batches",
        "_closed",
        "_directory",
        "_end_offset",
        "_file",
        "_position",
        "_reads",
        "_segment",
        "_size",
        "is_unchecked",
    )

    def __init__(
        self, reads: ReadQueue, segment: Segment, batches: BatchCheck, size: int, end_offset: int
    ) -> None:
        """Create the slice. ``segment.reader`` must be an open file."""
        self._closed = True
        assert segment.reader is not None
        self._reads = reads
        self._directory = directory = reads.directory
        self._batches = batches
        self._segment = segment
        self._position = batches.position
        self._size = size
        self.is_unchecked = False
        self._end_offset = end_offset
        self._file = segment.reader
        directory.handles.hold_file(self._file)
        self._closed = False

    def __len__(self) -> int:
        return self._size

    def close(self) -> None:
        """Release the file, because the slice has been sent or will never be sent."""
        if not self._closed:
            self._closed = True
            self._directory.handles.let_file_go(self._file)

    def __del__(self) -> None:
        # The slice is still open at this point if the client disconnected before its response was
        # sent.
        self.close()

    def leave_unchecked(self) -> None:
        self.is_unchecked = True

    def is_cached_from(self, start: int) -> bool:
        """Whether the page cache has the first and the last byte of the rest, and so probably all.

        Raises:
            SliceLostError: as for ``fill_nowait``.
        """
        byte = memoryview(bytearray(1))
        return self.fill_nowait(start, byte) and self.fill_nowait(self._size - 1, byte)

    def send(self, start: int, to: Descriptor, done: Callable[[int], None]) -> None:
        """Send the slice from ``start`` on, then close ``to``. ``done`` gets the number of bytes.

        A thread does that, because sendfile may wait for the device or for a write to the file.
        """
        file, handles = self._file, self._directory.handles
        position, size = self._position + start, self._size - start

        def send() -> int:
            with closing(to):
                return file.send(to.fileno(), position, size)

        def on_sent(outcome: DiskResult[int]) -> None:
            handles.let_file_go(file)
            done(outcome.result())

        handles.hold_file(file)
        self._directory.sends.run(send, on_sent)

    def fill_nowait(self, start: int, buffer: memoryview) -> bool:
        """Fill ``buffer`` with the bytes of the slice from position ``start`` on.

        Returns False if that would have to wait for the device.

        Raises:
            SliceLostError: the data is gone, or its directory is offline.
        """
        self._ensure_readable()
        return self._file.fill_nowait(self._position + start, buffer)

    def read(self, start: int, size: int, done: Callable[[Buffer | SliceLostError], None]) -> None:
        """Queue a read of ``size`` bytes. ``done`` gets the bytes, or the error.

        Any lasting error of the disk takes the directory offline.
        """

        def on_read(outcome: DiskResult[bytes]) -> None:
            try:
                if outcome.error is not None:
                    problem = f"{type(outcome.error).__name__}: {outcome.error}"
                    if is_temporary(outcome.error):
                        self._directory.on_shortage(outcome.error)
                    elif not self._reads.is_removed_file(self._segment, outcome.error):
                        self._directory.fail(problem)
                    raise SliceLostError(problem)
                self._ensure_readable()
                data = outcome.result()
                if len(data) != size:
                    cut = self._batches.damage("the file has shrunk unexpectedly")
                    raise SliceLostError(str(self._reads.damaged(cut)))
            except SliceLostError as lost:
                done(lost)
            else:
                done(data)

        file, position = self._file, self._position + start
        self._directory.reads.run(lambda: file.read(position, size), on_read)

    @property
    def checked_bytes(self) -> int:
        """How much of the slice may be sent."""
        return self._size if self.is_unchecked else self._batches.position - self._position

    def check(self, start: int, piece: Buffer, most: int) -> int:
        """Check up to ``most`` further batches of the piece at ``start``; return their number.

        Raises:
            SliceLostError: a batch is damaged.
        """
        if self.is_unchecked:
            return 0
        assert start <= self.checked_bytes
        before = self._batches.batches
        try:
            self._batches.feed(memoryview(piece)[self.checked_bytes - start :], most)
        except CorruptLogError as error:
            raise SliceLostError(str(self._reads.damaged(error))) from None
        return self._batches.batches - before

    def _ensure_readable(self) -> None:
        if self._directory.offline is not None:
            raise SliceLostError(f"{self._directory.path} is offline: {self._directory.offline}")
        if self._end_offset > self._segment.cut_at:
            raise SliceLostError(f"{self._segment.path()} was truncated")
