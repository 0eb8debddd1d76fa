"""The segment files that one log directory keeps open for reading."""

from __future__ import annotations

from pegel.runtime.disks.disk import File
from pegel.runtime.disks.retry import RetryingDiskQueue
from pegel_broker.log.segments.segment import Segment

# A file stays open while a response is being sent from it, even if its segment has been removed. At
# most this many files are kept open for that purpose. Beyond this limit, a response is built in
# memory, which restricts its size.
MAX_SENDING_FILES = 256


class ReadHandles:
    """Keeps at most ``most`` segments open, and closes no file that a read or a response needs."""

    def __init__(self, reads: RetryingDiskQueue, most: int) -> None:
        self._reads = reads
        self._most = most
        self._keeps_files = True
        self._closed = False
        self._readers: dict[Segment, None] = {}
        # ``_sending`` counts the responses that are being sent from each file. The files in
        # ``_to_close`` are closed once their last response is sent.
        self._sending: dict[File, int] = {}
        self._to_close: set[File] = set()

    def keep_reader(self, segment: Segment, file: File) -> None:
        """Keep ``file`` as the segment's reader. If too many files are open, close the oldest."""
        if segment.reader is not None or not self._keeps_files:
            self.close_file(file)
            return
        segment.reader = file
        self._readers[segment] = None
        if len(self._readers) > self._most:
            self.drop_reader(next(iter(self._readers)))

    def drop_reader(self, segment: Segment) -> None:
        """Close the segment's reader after the reads that are already queued."""
        if self._readers.pop(segment, 0) is None and segment.reader is not None:
            file, segment.reader = segment.reader, None
            segment.sample, segment.sampled_size = b"", 0
            self.close_file(file)

    @property
    def can_send_more_files(self) -> bool:
        """Whether another file may be kept open for sending."""
        return len(self._sending) < min(MAX_SENDING_FILES, self._most)

    def hold_file(self, file: File) -> None:
        """Keep ``file`` open until ``let_file_go`` is called, even if its segment is removed."""
        self._sending[file] = self._sending.get(file, 0) + 1

    def let_file_go(self, file: File) -> None:
        self._sending[file] -= 1
        if not self._sending[file]:
            del self._sending[file]
            if file in self._to_close:
                self._to_close.remove(file)
                self.close_file(file)

    def close_file(self, file: File) -> None:
        """Close ``file`` after the reads that are already queued."""
        if file in self._sending:
            self._to_close.add(file)
        elif self._closed:  # This read has finished after the queue was closed.
            file.close()
        else:
            self._reads.submit(file.close)

    def drop_older_half(self) -> None:
        for segment in list(self._readers)[: (len(self._readers) + 1) // 2]:
            self.drop_reader(segment)

    def on_offline(self) -> None:
        self._keeps_files = False

    def close(self) -> None:
        """Call this before the read queue is closed."""
        for segment in list(self._readers):
            self.drop_reader(segment)
        self._keeps_files, self._closed = False, True
