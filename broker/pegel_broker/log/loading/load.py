"""Loads a log from its directory, and recovers it unless it was shut down cleanly.

This runs in phases, in a disk queue, before the log is used. It reads only the tail of the log,
which is what was appended since the log was last saved; see ``write/saving.py``.
"""

from __future__ import annotations

import logging
import uuid
from collections import defaultdict
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass, field
from typing import NamedTuple

from pegel.protocol.record_batch.batch import HEADER_SIZE, read_header
from pegel.protocol.record_batch.kernel import Run
from pegel.runtime.disks.disk import Disk, File
from pegel.runtime.disks.retry import unless_full
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.checkpoint_files import (
    COMPACTED_FILE,
    LEADER_EPOCH_CHECKSUM_FILE,
    LEADER_EPOCH_FILE,
    LOG_START_FILE,
    LOG_SUFFIX,
    PARTITION_METADATA_FILE,
    SNAPSHOT_SUFFIX,
    TRANSACTION_CHECKSUM_SUFFIX,
    TRANSACTION_INDEX_SUFFIX,
    CheckpointError,
    decode_epochs,
    decode_partition_metadata,
    encode_checksum,
    parse_segment_name,
)
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.journal.replay import JournaledBatches
from pegel_broker.log.leader_epochs import NO_EPOCH, LeaderEpochs
from pegel_broker.log.loading.closed_segments import load_from_indexes
from pegel_broker.log.loading.epoch_check import check_epoch_order, epochs_are_of_log, epochs_of_log
from pegel_broker.log.loading.transaction_indexes import load_aborted
from pegel_broker.log.log_folders import is_log_file
from pegel_broker.log.phases import DirectoryEntries, FileContent, Phases
from pegel_broker.log.producers.producer_state import ProducerTable
from pegel_broker.log.producers.replay import ProducerReplay
from pegel_broker.log.progress import LoadProgress
from pegel_broker.log.segments import recovery
from pegel_broker.log.segments.index import SegmentIndex
from pegel_broker.log.segments.index_files import (
    save_unsaved,
)
from pegel_broker.log.segments.indexing import index_rest, resume, saved_index
from pegel_broker.log.segments.segment import (
    CLEANED_SUFFIX,
    INDEX_SUFFIXES,
    SWAP_SUFFIX,
    Segment,
    read_if_there,
    remove_leftover,
    remove_segment_files,
    take_unsaved,
)
from pegel_broker.log.segments.start_marker import (
    mark_start,
    mark_trim,
    marked_offset,
    marker_name,
    trimmed_offset,
)

_log = logging.getLogger("pegel.broker")

# The files are renamed in this order. So once the ``.log`` file is in place, its indexes are in
# place too.
_SWAPPED = (*INDEX_SUFFIXES, LOG_SUFFIX)
_LEFTOVERS = (".tmp", ".deleted", CLEANED_SUFFIX)
# The keys of the start markers and trim markers in the result of ``_tidy_directory``.
_MARKERS, _TRIMS = "markers", "trims"


class LoadOptions(NamedTuple):
    """What is known about a log before it is loaded.

    If ``clean`` is true, the last run ended with a clean shutdown, so everything is synced. If
    ``gaps`` is true, offsets may be missing because of compaction. If ``is_copy`` is true, the
    folder was copied since the log was last loaded. If ``may_end_early`` is true, the broker was
    running during the copy, so the checkpoints may be newer than the log. The attributes that are
    offsets come from the checkpoint files. Such an attribute is 0 if its checkpoint file does not
    list the log.
    """

    clean: bool
    log_start_offset: int = 0
    recovery_point: int = 0
    high_watermark: int = 0
    cleaned_offset: int = 0
    page_cache_lost: bool = False
    gaps: bool = False
    index_interval_bytes: int = 4096
    now_ms: int = 0
    is_copy: bool = False
    may_end_early: bool = False

    @property
    def reached(self) -> int:
        """The highest offset that the log is known to have reached."""
        return max(self.recovery_point, self.high_watermark)


@dataclass(slots=True)
class Contents:
    """The contents of a log's files. ``segments`` is never empty, and the last one is active.

    ``snapshots`` are the offsets of the producer snapshot files. The other attributes are as in
    ``LogState``.
    """

    segments: list[Segment]
    log_end_offset: int
    snapshots: list[int] = field(default_factory=list)
    producers: ProducerTable = field(default_factory=ProducerTable)
    aborted: bytes = b""
    tail_cost: int = 0


@dataclass(slots=True)
class LoadedLog:
    """The result of ``load_log``; the attributes are as in ``LogState``."""

    topic_id: uuid.UUID
    contents: Contents
    log_start_offset: int = 0
    recovery_point: int = 0
    high_watermark: int = 0
    cleaned_offset: int = 0
    epochs: LeaderEpochs = field(default_factory=LeaderEpochs)
    transactions_known_from: int | None = None
    gaps: bool = False
    was_cut: bool = False  # whether loading has removed an invalid end
    saved_start_offset: int = 0


def load_log(
    disk: Disk,
    folder: str,
    options: LoadOptions,
    progress: LoadProgress,
    journaled: JournaledBatches,
) -> Phases[LoadedLog]:
    """Load the log in ``folder``, with the ``journaled`` batches that it lacks. All is then synced.

    Raises:
        CorruptLogError: the log has damage that cannot be a torn write. No file was changed.
        OSError: the disk failed.
    """
    mark = read_if_there(disk, f"{folder}/{COMPACTED_FILE}")
    if mark is not None:
        options = options._replace(gaps=True)
    yield from finish_swaps(disk, folder)
    loader = _Loader(disk, folder, options, progress, journaled)
    last, end = yield from loader.scan()
    was_cut = loader.was_cut
    if (restored_end := journaled.append_missing(disk, last.path(), end)) > end:
        offsets = f"{end} to {restored_end - 1}"
        _log.info(Event("journal_replayed", dir=folder, offsets=offsets))
        loader = _Loader(disk, folder, options._replace(clean=False), progress, journaled)
        yield from loader.scan()
    loaded = yield from loader.finish()
    loaded.transactions_known_from = int(mark) if mark and mark.isdigit() else None
    loaded.gaps, loaded.was_cut = mark is not None, was_cut
    return loaded


def read_topic_id(disk: Disk, folder: str) -> uuid.UUID:
    """Return the topic id in ``partition.metadata``, or 0 if the file is missing or torn.

    The id is synced before the first batch is written. So a log without an id is empty, unless the
    file is damaged or an earlier release wrote the log.
    """
    data = read_if_there(disk, f"{folder}/{PARTITION_METADATA_FILE}")
    if data is not None:
        try:
            return decode_partition_metadata(data)
        except CheckpointError:
            pass
    return uuid.UUID(int=0)


def start_empty(
    disk: Disk, segments: Sequence[Segment], offset: int, now_ms: int
) -> Phases[Contents]:
    """Remove all of a log's segments, in the given order, and start again at ``offset``.

    The producer state is removed too, because this replica does not know what the producers wrote
    in the skipped offsets. If the state were kept, a transaction whose marker was skipped would
    stay open forever.
    """
    folder = segments[0].folder
    for name in disk.list_directory(folder):
        is_snapshot = name.endswith(SNAPSHOT_SUFFIX) and parse_segment_name(name) is not None
        if is_snapshot or marked_offset(name) is not None or trimmed_offset(name) is not None:
            disk.remove(f"{folder}/{name}")
    yield [DirectoryEntries(folder)]  # The old markers must not outlive the first segment.
    for segment in segments:
        remove_segment_files(disk, segment)
    fresh = Segment(folder, offset, now_ms)
    # Create the file even if nothing is ever written to it, because its name records where the log
    # starts.
    disk.open(fresh.path(), create=True).close()
    yield [DirectoryEntries(folder)]
    mark_start(disk, folder, offset)
    return Contents([fresh], offset)


def finish_swaps(disk: Disk, folder: str) -> Phases[None]:
    """Finish or undo a compaction that was interrupted by a crash (see ``segments/rewriting.py``).

    A ``.log.swap`` file is complete and synced, and replaces all segments in its range of offsets.
    If there are ``.swap`` files for the indexes but no ``.log.swap`` file, the swap had not begun,
    so those files are removed.

    Raises:
        CorruptLogError: a swap file has invalid batches.
    """
    names = disk.list_directory(folder)
    swaps = {name.removesuffix(SWAP_SUFFIX) for name in names if name.endswith(SWAP_SUFFIX)}
    if not swaps:
        return
    logs = [n for n in names if (parsed := parse_segment_name(n)) and parsed[1] == LOG_SUFFIX]
    for name in sorted(swaps):
        parsed = parse_segment_name(name)
        if parsed is None:
            continue
        base, suffix = parsed
        if f"{base:020d}{LOG_SUFFIX}" not in swaps:
            disk.remove(f"{folder}/{name}{SWAP_SUFFIX}")
        elif suffix == LOG_SUFFIX:
            path = f"{folder}/{name}{SWAP_SUFFIX}"
            file = disk.open(path)
            try:
                # A log may start in the middle of a batch. That batch's base offset is then lower
                # than the segment's base offset.
                size = file.size()
                first = base
                if size >= HEADER_SIZE:
                    first = read_header(file.read(0, HEADER_SIZE)).base_offset
                end = recovery.scan_batches(
                    file.read, size, 0, first, lambda *_: None, gaps=True, checksums=False
                )
            finally:
                file.close()
            if end.problem is not None:
                raise CorruptLogError(path, end.position, end.problem)
            for other in logs:
                at = int(other.removesuffix(LOG_SUFFIX))
                if base < at < end.next_offset:
                    remove_segment_files(disk, Segment(folder, at, 0))
            for kind in _SWAPPED:
                target = Segment(folder, base, 0).path(kind)
                if disk.exists(target + SWAP_SUFFIX):
                    disk.rename(target + SWAP_SUFFIX, target)
    yield [DirectoryEntries(folder)]


class _Loader:
    def __init__(
        self,
        disk: Disk,
        folder: str,
        options: LoadOptions,
        progress: LoadProgress,
        journaled: JournaledBatches,
    ) -> None:
        self._journaled = journaled
        self._disk = disk
        self._folder = folder
        self._options = options
        self._progress = progress
        files = self._tidy_directory()
        bases = files[LOG_SUFFIX] or [options.log_start_offset]
        self._segments = [Segment(folder, base, options.now_ms) for base in bases]
        self._snapshots = files[SNAPSHOT_SUFFIX]
        self._markers = files[_MARKERS]
        self._has_aborted = {*files[TRANSACTION_INDEX_SUFFIX], *files[TRANSACTION_CHECKSUM_SUFFIX]}
        self._trimmed = max(files[_TRIMS], default=0)
        self._log_start_offset = max(options.log_start_offset, self._trimmed, bases[0])
        self._log_end_offset = 0
        self.was_cut = False
        # How many bytes of the last segment were indexed during loading, because its index files
        # did not cover them.
        self._indexed_bytes = 0
        # Where the bytes begin that may be unsynced in the latest scanned segment, if it has any.
        self._unsynced_from: int | None = None
        self._epochs, self._epochs_are_intact = self._read_epochs()
        self._stored_epochs = self._epochs.entries()
        self._replay = self._replay_from(at_most=2**63 - 1)

    def scan(self) -> Phases[tuple[Segment, int]]:
        """Find the log's end, and cut a torn write off. Return the last segment and the end."""
        self._check_first_segment()
        yield from self._load_segments()
        return self._segments[-1], self._log_end_offset

    def finish(self) -> Phases[LoadedLog]:
        options, start = self._options, self._log_start_offset
        first = self._segments[0].base_offset
        end = self._log_end_offset
        # An empty log ends at its start offset. That offset is above the segment's base offset if
        # it lies within a batch that this replica never received. Such a difference does not mean
        # that records are missing.
        if end == first:
            end = start
        if not options.may_end_early:
            if end < options.recovery_point:
                raise self._ends_early(f"was synced up to {options.recovery_point}")
            if end < options.high_watermark and not options.page_cache_lost:
                raise self._ends_early(f"was committed up to {options.high_watermark}")
        if options.log_start_offset > first:
            self._check_start()
        if self._log_end_offset < start:
            # The leader has meanwhile deleted all the records that this log contains, so start with
            # an empty log. The oldest segment goes first: after an interruption, the rest must
            # still reach the recovery point.
            contents = yield from start_empty(self._disk, self._segments, start, options.now_ms)
            self._epochs.clear()
        else:
            self._check_epochs()
            contents = yield from self._contents()
            if self._unsynced_from is not None:
                yield from self._sync_again(self._segments[-1])
            if self._markers != [first]:
                mark_start(self._disk, self._folder, first, replaces=self._markers)
            if start > max(first, self._trimmed):
                mark_trim(self._disk, self._folder, start)
        end = contents.log_end_offset
        self._epochs.dirty = self._epochs.entries() != self._stored_epochs
        return LoadedLog(
            topic_id=read_topic_id(self._disk, self._folder),
            contents=contents,
            log_start_offset=start,
            recovery_point=end,
            high_watermark=max(start, min(options.high_watermark, end)),
            cleaned_offset=options.cleaned_offset,
            epochs=self._epochs,
            saved_start_offset=max(options.log_start_offset, contents.segments[0].base_offset),
        )

    def _ends_early(self, evidence: str) -> CorruptLogError:
        last = self._segments[-1]
        problem = f"the log ends at offset {self._log_end_offset}, but {evidence}"
        return CorruptLogError(last.path(), last.size, problem)

    # --- the directory ---

    def _tidy_directory(self) -> defaultdict[str, list[int]]:
        """Remove leftover files, and return the offsets in the names of the remaining files.

        The result is keyed by file suffix.
        """
        files = defaultdict[str, list[int]](list)
        for name in self._disk.list_directory(self._folder):
            if (marked := marked_offset(name)) is not None:
                files[_MARKERS].append(marked)
            elif (trimmed := trimmed_offset(name)) is not None:
                files[_TRIMS].append(trimmed)
            elif name.endswith(_LEFTOVERS) and is_log_file(name):
                remove_leftover(self._disk, f"{self._folder}/{name}")
            elif parsed := parse_segment_name(name):
                offset, suffix = parsed
                files[suffix].append(offset)
        # An interrupted removal leaves indexes without a segment. Remove them, or a later segment
        # with the same base offset would use them.
        indexed = {offset for suffix in INDEX_SUFFIXES for offset in files[suffix]}
        for offset in sorted(indexed.difference(files[LOG_SUFFIX])):
            orphan = Segment(self._folder, offset, 0)
            if offset < min(files[LOG_SUFFIX], default=0):  # as retention leaves them
                for suffix in INDEX_SUFFIXES:
                    remove_leftover(self._disk, orphan.path(suffix))
            else:
                remove_segment_files(self._disk, orphan)
        return files

    def _check_first_segment(self) -> None:
        """Raise CorruptLogError if the segment that the start marker names has vanished."""
        first = self._segments[0].base_offset
        marked = max(self._markers, default=first)
        if first > max(marked, self._options.log_start_offset, self._trimmed):
            raise CorruptLogError(
                Segment(self._folder, marked, 0).path(),
                0,
                f"the file is missing; if you have removed it on purpose, also remove "
                f"{marker_name(marked)} while the broker is stopped",
                (marked, first - 1),
            )

    # --- producers and transactions ---

    def _replay_from(self, at_most: int) -> ProducerReplay:
        return ProducerReplay(
            self._disk,
            self._segments,
            self._snapshots,
            at_most=at_most,
            high_watermark=self._options.high_watermark,
            progress=self._progress,
        )

    def _contents(self) -> Phases[Contents]:
        end, replay = self._log_end_offset, self._replay
        if replay.start > end:
            # The snapshot lies beyond the log end, so use an older one.
            replay = self._replay_from(at_most=end)
        producers = replay.finish(end)
        yield from replay.remove_unusable()
        aborted = yield from load_aborted(
            self._disk, self._segments, end, self._has_aborted, replay, self._replay_from
        )
        return Contents(
            segments=self._segments,
            log_end_offset=end,
            snapshots=replay.snapshots,
            producers=producers,
            aborted=aborted,
            tail_cost=max(replay.cost, self._indexed_bytes),
        )

    # --- leader epochs ---

    def _read_epochs(self) -> tuple[LeaderEpochs, bool]:
        """Read the leader epoch file; return the epochs, and whether a checksum confirms them."""
        data = read_if_there(self._disk, f"{self._folder}/{LEADER_EPOCH_FILE}") or b""
        try:
            epochs = LeaderEpochs(decode_epochs(data))
        except CheckpointError:
            return LeaderEpochs(), False  # ``_check_epochs`` rebuilds them from the batches.
        checksum = read_if_there(self._disk, f"{self._folder}/{LEADER_EPOCH_CHECKSUM_FILE}")
        return epochs, checksum == encode_checksum(data)

    def _check_epochs(self) -> None:
        """Rebuild the leader epochs if they do not match the log's batches."""
        disk, segments = self._disk, self._segments
        start, end = self._log_start_offset, self._log_end_offset
        self._epochs.truncate_from_end(end)
        if not epochs_are_of_log(
            disk,
            segments,
            self._epochs.entries(),
            start,
            end,
            gaps=self._options.gaps,
            intact=self._epochs_are_intact,
        ):
            self._epochs = epochs_of_log(disk, segments, self._progress)
        self._epochs.truncate_from_start(start)

    # --- the segments ---

    def _check_start(self) -> None:
        """Reject an impossible log start offset, because an older checkpoint has no checksum.

        After a clean shutdown, the log start cannot be above the high watermark: only committed
        records are deleted, and all checkpoints are from the same moment. If the process was killed
        instead, the log start cannot be above the log end, unless a truncation was interrupted.
        Such a truncation can be recognized because it first lowers the recovery point and the high
        watermark to 0.
        """
        options, end = self._options, self._log_end_offset
        if end == self._segments[0].base_offset:
            # The log is empty, so a wrong start offset cannot hide any batch.
            return
        start, mark = options.log_start_offset, options.high_watermark
        may_be_short = options.page_cache_lost or options.may_end_early
        torn = may_be_short or not (options.recovery_point or mark)
        # The high watermark is 0 if its checkpoint was lost.
        if start > (mark or end) if options.clean else start > end and not torn:
            file = f"{self._folder.rpartition('/')[0]}/{LOG_START_FILE}"
            why = f"the log should begin at offset {start} and is committed up to {mark}"
            raise CorruptLogError(file, 0, f"{why}, but ends at {end}")

    def _load_segments(self) -> Phases[None]:
        options = self._options
        segments = self._segments
        # The indexes are known to be complete only up to the newest producer snapshot. The recovery
        # point may be higher, because a flush advances the recovery point without writing the
        # indexes.
        saved = min(options.recovery_point, self._replay.start)
        for number, segment in enumerate(segments):
            following = segments[number + 1] if number + 1 < len(segments) else None
            try:
                file = self._disk.open(segment.path())
            except FileNotFoundError:  # a new, empty log
                segment.index = SegmentIndex()
                self._log_end_offset = segment.base_offset
                return
            try:
                segment.size = segment.written = file.size()
                segment.doubtful = segment.size > 0
                if following is None or not (options.clean or following.base_offset <= saved):
                    index = saved_index(self._disk, segment)
                elif load_from_indexes(
                    self._disk, segment, file, following.base_offset, is_copy=options.is_copy
                ):
                    continue
                else:
                    index = SegmentIndex()
                was_torn = self._scan_segment(number, segment, following, file, index)
            finally:
                file.close()
                if segment.size and segment.max_timestamp < 0:
                    segment.changed_ms = self._disk.modified_ms(segment.path())
            if was_torn:
                yield [FileContent(segment.path())]
                return
            if following is not None:
                yield from self._save_closed(segment, index)

    def _save_closed(self, segment: Segment, index: SegmentIndex) -> Phases[None]:
        """Complete the files of a closed segment that had to be scanned."""
        index.add_time_entry()
        yield from self._sync_again(segment)
        yield from save_unsaved(self._disk, segment, take_unsaved(index))
        segment.index = None

    def _sync_again(self, segment: Segment) -> Phases[None]:
        """Write the bytes beyond the recovery point again, and sync them with the file's name.

        A sync alone would not do. After a failed sync, the kernel keeps serving bytes that are not
        on the disk, and no later sync writes them.
        """
        start, self._unsynced_from = self._unsynced_from, None
        if start is not None:
            with closing(self._disk.open(segment.path())) as file, unless_full():
                read = self._progress.counting(file.read)
                for position in range(start, segment.size, recovery.SCAN_CHUNK_BYTES):
                    file.write_at(position, read(position, recovery.SCAN_CHUNK_BYTES))
        parent = self._folder.rpartition("/")[0] or "/"
        yield [
            FileContent(segment.path()),
            DirectoryEntries(self._folder),
            DirectoryEntries(parent),
        ]

    def _scan_segment(
        self,
        number: int,
        segment: Segment,
        following: Segment | None,
        file: File,
        index: SegmentIndex,
    ) -> bool:
        """Scan the segment from the recovery point on, or from the end of ``index`` if earlier.

        Returns whether the end was torn. The caller then has to sync the truncated file.
        """
        options, replay, epochs = self._options, self._replay, self._epochs
        read = self._progress.counting(file.read)
        keep_below = 2**31 - 1
        if not options.clean:
            keep_below = max(0, options.recovery_point - segment.base_offset)
        index.truncate(keep_below)
        resumed = resume(self._disk, segment, index, read)
        if segment.size >= HEADER_SIZE:
            segment.first_timestamp = read_header(read(0, HEADER_SIZE)).newest_ms
        replay.catch_up(resumed.offset)
        newest = NO_EPOCH
        # ``epochs.assign`` drops all later epochs. That is safe in the tail of the log (the part
        # that is scanned through to the log end), because the scan reaches all later batches and
        # assigns their epochs again. In segments before the tail, an epoch is assigned only if it
        # is newer than all known epochs.
        is_tail = following is None or (
            not options.clean and following.base_offset > options.recovery_point
        )

        def on_run(run: Run) -> None:
            nonlocal newest
            if run.leader_epoch != newest:
                check_epoch_order(segment, run, newest)
                newest = run.leader_epoch
                if is_tail or newest > epochs.latest:
                    epochs.assign(newest, run.base_offset)
            replay.take(segment, read, run)

        end = index_rest(
            segment,
            read,
            resumed,
            on_run,
            interval_bytes=options.index_interval_bytes,
            gaps=options.gaps,
            checksums=not options.clean,
        )
        self._log_end_offset = end.next_offset
        self._indexed_bytes = end.position - resumed.position
        if not options.clean and end.position and end.next_offset > options.recovery_point:
            self._unsynced_from = resumed.position
        return self._check_end(number, segment, following, file, end)

    def _check_end(
        self,
        number: int,
        segment: Segment,
        following: Segment | None,
        file: File,
        end: recovery.ScanEnd,
    ) -> bool:
        """If the segment's end is torn, truncate it and remove the later segments.

        Returns whether the end was torn. Raises CorruptLogError if it is damaged rather than torn.
        """
        options = self._options
        problem = end.problem
        if problem is None:
            if following is None or end.next_offset == following.base_offset:
                return False
            # Even compaction keeps the last batch of a segment. But beyond the recovery point, the
            # page cache may have lost the end of one segment and not the start of the next.
            problem = (
                f"the segment ends at offset {end.next_offset}, the next one begins at "
                f"{following.base_offset}"
            )
        valid_after = recovery.find_valid_batch(
            file.read, segment.size, end.position, end.next_offset
        ) is not None or self._has_batches(self._segments[number + 1 :], end.next_offset)
        next_offset = end.next_offset
        if number == 0 and end.position == 0:
            # The very first batch is invalid. Offsets below the log start do not count as missing.
            next_offset = max(next_offset, self._log_start_offset)
        # A copy of a growing file may end anywhere, even within what the original had synced. But a
        # gap in a copy is no torn write: the segments after it may be the only current ones.
        is_copied_end = options.may_end_early and end.cut_short and following is None
        is_copied_gap = options.is_copy and (end.problem is None or end.cut_short) and valid_after
        # Whatever has cut the file short, the replay restores it if the journal has enough.
        restorable = self._journaled.reach(next_offset) if end.cut_short else next_offset
        is_journaled = restorable >= max(next_offset + 1, options.reached) and not options.clean
        if not ((is_copied_end or is_journaled) and not valid_after) and recovery.is_damage(
            next_offset=next_offset,
            recovery_point=2**63 - 1 if options.clean else options.recovery_point,
            high_watermark=options.high_watermark,
            valid_after=valid_after,
            cut_short=end.cut_short,
            page_cache_lost=options.page_cache_lost and not is_copied_gap,
        ):
            why = recovery.evidence(
                next_offset=next_offset,
                recovery_point=options.recovery_point,
                high_watermark=options.high_watermark,
                valid_after=valid_after,
            )
            raise CorruptLogError(segment.path(), end.position, f"{problem}; {why}")
        for later in reversed(self._segments[number + 1 :]):
            remove_segment_files(self._disk, later)
        del self._segments[number + 1 :]
        file.truncate(end.position)
        self.was_cut = True
        segment.size = segment.written = end.position
        return True

    def _has_batches(self, segments: list[Segment], next_offset: int) -> bool:
        for segment in segments:
            file = self._disk.open(segment.path())
            try:
                found = recovery.find_valid_batch(file.read, file.size(), 0, next_offset)
            finally:
                file.close()
            if found is not None:
                return True
        return False
