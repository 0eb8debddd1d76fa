"""The file operations of a truncation. They run in phases, and can be repeated.

Producer snapshots and index entries are removed before the batches that they describe, and the
removal is synced. If a power failure brought back a snapshot or an index entry after the log has
grown again, recovery would apply it to the new batches.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from pegel.protocol.record_batch.batch import HEADER_SIZE, read_header
from pegel.runtime.disks.disk import Disk, File
from pegel.runtime.disks.retry import unless_full
from pegel.runtime.scheduling.callbacks import ignore
from pegel_broker.log.checkpoint_files import (
    OFFSET_INDEX_SUFFIX,
    TIME_INDEX_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
)
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.loading.load import Contents, start_empty
from pegel_broker.log.phases import DirectoryEntries, FileContent, Phases
from pegel_broker.log.producers.aborted_transactions import entries_below, entries_from
from pegel_broker.log.producers.replay import ProducerReplay
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments.index_files import (
    cut_file,
    save_aborted_checksum,
)
from pegel_broker.log.segments.indexing import index_rest, resume, saved_index
from pegel_broker.log.segments.reading import find_batch_end
from pegel_broker.log.segments.recovery import scan_batches
from pegel_broker.log.segments.segment import (
    Segment,
    open_batches,
    read_if_there,
    remove_segment_files,
    remove_snapshots,
)


@dataclass(frozen=True, slots=True)
class FileTruncation:
    """Truncates a log's files, removing each batch whose last offset is at least ``offset``.

    Nothing else may change the log meanwhile. The attributes other than ``offset`` describe the
    log, as in ``LogState``.
    """

    offset: int
    segments: Sequence[Segment]
    snapshots: Sequence[int]
    aborted: bytes
    log_start_offset: int
    high_watermark: int
    index_interval_bytes: int
    now_ms: int
    has_gaps: bool

    def apply(self, disk: Disk) -> Phases[Contents]:
        """Truncate the files, and return what is left of the log, in new ``Segment`` objects.

        Raises:
            CorruptLogError: the log is damaged near the cut.
        """
        *whole, last = (s.renewed() for s in self.segments if s.base_offset <= self.offset)
        later = self.segments[len(whole) + 1 :]
        stale = [offset for offset in self.snapshots if offset > self.offset]
        remove_snapshots(disk, last.folder, stale)
        for segment in reversed(later):
            remove_segment_files(disk, segment)
        if stale or later:
            yield [DirectoryEntries(last.folder)]
        aborted = entries_below(self.aborted, self.offset)
        end = yield from self._cut_segment(disk, last, entries_from(aborted, last.base_offset))
        segments = [*whole, last]
        if end < self.log_start_offset:
            # The log start offset lay within the first removed batch, so no readable record is
            # left.
            segments.reverse()
            return (yield from start_empty(disk, segments, self.log_start_offset, self.now_ms))
        replay = ProducerReplay(
            disk,
            segments,
            self.snapshots,
            at_most=end,
            high_watermark=self.high_watermark,
            progress=LoadProgress(),
        )
        yield from replay.remove_unusable()
        producers = replay.finish(end)
        return Contents(segments, end, replay.snapshots, producers, aborted, replay.cost)

    def _cut_segment(self, disk: Disk, segment: Segment, aborted: bytes) -> Phases[int]:
        """Truncate ``segment`` and make it the active one. Return the new log end offset."""
        index = segment.index
        if index is None or not index.is_whole:
            index, segment.doubtful = saved_index(disk, segment), True
        index.truncate(self.offset - segment.base_offset)
        segment.index = index
        if not segment.size and not disk.exists(segment.path()):  # Nothing has been written yet.
            return segment.base_offset
        with open_batches(disk, segment) as file:
            resumed = resume(disk, segment, index, file.read)
            size = self._find_position(segment, file, resumed.position, resumed.offset)
        yield from cut_file(disk, segment.path(OFFSET_INDEX_SUFFIX), index.saved_offsets)
        yield from cut_file(disk, segment.path(TIME_INDEX_SUFFIX), index.saved_times)
        yield from _cut_aborted(disk, segment, aborted)
        with open_batches(disk, segment) as file:
            file.truncate(size)
            segment.size = segment.written = size
            end = index_rest(
                segment,
                file.read,
                resumed,
                lambda _run: None,
                interval_bytes=self.index_interval_bytes,
                gaps=True,
                checksums=False,
            )
        yield [FileContent(segment.path())]
        if end.problem is not None:
            raise CorruptLogError(segment.path(), end.position, end.problem)
        if not size:
            segment.first_timestamp = -1
        return end.next_offset

    def _find_position(self, segment: Segment, file: File, position: int, offset: int) -> int:
        """Return where to cut the file, searching from the batch at this position and offset.

        If the log would end before ``self.offset``, the first removed batch must be intact. A
        damaged header may only seem to reach that far, and committed records would be removed.
        No checksum covers the base offset, and in a compacted log a higher one looks like a gap.
        So the scan also takes in the next batch if the two overlap, and then fails.
        """
        size = file.size()
        cut = find_batch_end(file.read, position, size, self.offset)
        end = scan_batches(file.read, cut, position, offset, ignore, gaps=True, checksums=False)
        if end.problem is None and end.next_offset < self.offset and cut < size:
            removed = read_header(file.read(cut, HEADER_SIZE))
            end = scan_batches(
                file.read, size, cut, end.next_offset, ignore,
                gaps=self.has_gaps, end_offset=removed.next_offset,
            )  # fmt: skip
        if end.problem is not None:
            raise CorruptLogError(segment.path(), end.position, end.problem)
        return cut


def _cut_aborted(disk: Disk, segment: Segment, kept: bytes) -> Phases[None]:
    """Truncate the segment's transaction index, if it has more than the entries ``kept``."""
    path = segment.path(TRANSACTION_INDEX_SUFFIX)
    if len(read_if_there(disk, path) or b"") > len(kept):
        with unless_full():  # With the old checksum, the next start would rebuild the index.
            yield from save_aborted_checksum(disk, segment, kept)
        yield from cut_file(disk, path, len(kept))
