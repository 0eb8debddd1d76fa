"""Removes segments from the start of a log: by retention, and after DeleteRecords."""

from __future__ import annotations

import logging
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from itertools import groupby

from pegel.protocol.record_batch.batch import HEADER_SIZE, read_header
from pegel.runtime.disks.disk import Disk
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.checking.segment_check import SegmentCheck
from pegel_broker.log.checkpoint_files import LOG_START_FILE
from pegel_broker.log.directory.checkpointing import DirectoryCheckpoints
from pegel_broker.log.errors import MissingSegmentError
from pegel_broker.log.expiry import NO_JUMPS, Jumps
from pegel_broker.log.phases import DirectoryEntries, Phases
from pegel_broker.log.producers.aborted_transactions import replaced_between
from pegel_broker.log.segments.index_lookup import (
    indexed_position,
)
from pegel_broker.log.segments.retention import SegmentFacts, expired_segments, removal_reason
from pegel_broker.log.segments.segment import (
    Segment,
    open_batches,
    remove_segment_files,
    remove_snapshots,
)
from pegel_broker.log.segments.start_marker import mark_start, mark_trim
from pegel_broker.log.state import LogState
from pegel_broker.log.write.writing import LogWriter

_log = logging.getLogger("pegel.broker")


class LogStart:
    """Raises a log's start offset, and removes the segments below that offset."""

    __slots__ = ("_checkpoints", "_directory", "_state", "_unremoved", "_writer")

    def __init__(
        self,
        state: LogState,
        writer: LogWriter,
        checkpoints: DirectoryCheckpoints,
    ) -> None:
        self._state = state
        self._writer = writer
        self._checkpoints = checkpoints
        self._directory = checkpoints.directory
        # The removed segments whose files may still exist. If one file cannot be removed, the later
        # ones stay too, because a restart would otherwise find a gap.
        self._unremoved: list[Segment] = []

    def begin_at(self, offset: int) -> None:
        """Delete everything below ``offset``."""
        if offset > self._state.log_start_offset:
            self._raise_start(offset)
            self.remove_below_start()

    def save(self, done: Callable[[], None]) -> None:
        """Make the log start offset durable in the checkpoint and the trim marker; call ``done``.

        The marker is not written while the log is being replaced by an empty one.
        """
        state, disk = self._state, self._directory.disk
        offset = state.log_start_offset

        def is_same_log() -> bool:
            is_emptied = state.truncation is not None and state.truncation.fully
            return not state.deleted and not is_emptied and offset <= state.log_start_offset

        def mark() -> Phases[None]:
            # A new log may have no folder yet. Its next start then writes the marker.
            if is_same_log() and disk.exists(state.folder):
                mark_trim(disk, state.folder, offset)
                yield [DirectoryEntries(state.folder)]

        def marked(_result: None) -> None:
            self._checkpoints.mark(LOG_START_FILE)
            self._checkpoints.when_written(saved)

        def saved() -> None:
            if is_same_log():
                state.saved_start_offset = max(state.saved_start_offset, offset)
                state.listener.on_log_start()
            done()

        self._directory.run_phases(state.folder, mark, marked, makes_room=True)

    def _raise_start(self, offset: int) -> None:
        state = self._state
        state.log_start_offset = offset
        state.epochs.truncate_from_start(offset)
        self._checkpoints.mark_epochs(state)
        self._checkpoints.mark(LOG_START_FILE)
        state.listener.on_log_start()

    def remove_below_start(self) -> int:
        """Remove segments that are entirely below the log start offset, and return their number."""
        state = self._state
        reached = state.segments.number_of(state.log_start_offset)
        count = min(reached, self._removable())
        self._report(["log_start"] * count)
        self._remove_oldest(count)
        return count

    def apply_retention(
        self, now_ms: int, jumps: Jumps = NO_JUMPS, *, by_time: bool, by_size: bool
    ) -> int:
        """Remove segments that exceed the retention limits, and return their number.

        Even the active segment is removed if it is old enough, or below the log start offset.
        """
        state, config = self._state, self._state.config
        if state.offline is not None or state.deleted or state.truncation is not None:
            return 0
        if not config.delete_policy:
            return self.remove_below_start()
        segments = state.segments.all
        facts = _facts(segments, state.log_end_offset, now_ms, jumps)
        retention_ms = config.retention_ms if by_time else -1
        count = expired_segments(
            facts,
            now_ms=now_ms,
            log_start_offset=state.log_start_offset,
            high_watermark=state.high_watermark,
            retention_ms=retention_ms,
            retention_bytes=config.retention_bytes if by_size else -1,
        )
        count = min(count, self._removable())
        if retention_ms >= 0 and count < len(segments) and segments[count].doubtful:
            self._confirm_age(segments[count], now_ms, jumps)
        if count == 0:
            return 0
        oldest_ms = now_ms - retention_ms if retention_ms >= 0 else None
        self._report([removal_reason(f, state.log_start_offset, oldest_ms) for f in facts[:count]])
        if count == len(segments):
            self._writer.roll(self._directory.clock.wall_ms())
        new_start = state.segments.all[count].base_offset
        if new_start > state.log_start_offset:
            self._raise_start(new_start)
        self._remove_oldest(count)
        return count

    def hide_excess(self) -> None:
        """Raise the start offset within the oldest segment, as far as ``retention.bytes`` allows.

        This frees nothing here, but a follower with smaller segments can then remove some of them.
        """
        state, config = self._state, self._state.config
        segments = state.segments.all
        oldest, excess = segments[0], sum(s.size for s in segments) - config.retention_bytes
        if not config.delete_policy or config.retention_bytes < 0 or excess <= 0:
            return
        end = segments[1].base_offset if len(segments) > 1 else state.log_end_offset
        offsets = range(oldest.base_offset, min(end, state.high_watermark))

        def found(offset: int) -> None:
            is_usable = state.offline is None and not state.deleted and state.truncation is None
            is_same = state.config is config and state.segments.has(oldest)
            if is_usable and is_same and state.log_start_offset < offset <= offsets.stop:
                _log.info(
                    Event(
                        "records_deleted",
                        partition=f"{state.topic}-{state.partition}",
                        reason="retention_size",
                        first_offset=state.log_start_offset,
                        last_offset=offset - 1,
                    )
                )
                self._raise_start(offset)

        find = partial(_offset_before, self._directory.disk, oldest, offsets, excess)
        self._directory.run("background", find, found)

    def _report(self, reasons: Sequence[str]) -> None:
        """Count and log the removal of the oldest segments, given the reason for each."""
        state, first = self._state, 0
        segments = state.segments.all
        for reason, alike in groupby(reasons):
            end = first + len(list(alike))
            self._directory.stats.deleted[reason] += end - first
            end_offset = segments[end].base_offset if end < len(segments) else state.log_end_offset
            _log.info(
                Event(
                    "segments_deleted",
                    partition=f"{state.topic}-{state.partition}",
                    reason=reason,
                    first_offset=segments[first].base_offset,
                    last_offset=end_offset - 1,
                    bytes=sum(segment.size for segment in segments[first:end]),
                    newest_ms=max(segment.largest_timestamp for segment in segments[first:end]),
                )
            )
            first = end

    def _removable(self) -> int:
        """Return how many segments may be removed now. A later call removes the others.

        No segment may be removed while compaction is replacing files, because the replacement would
        bring the segment's files back.
        """
        state = self._state
        if state.truncation is not None or state.replacement is not None:
            return 0
        return self._writer.whole_segments()

    def _confirm_age(self, segment: Segment, now_ms: int, jumps: Jumps) -> None:
        """Read a segment that may have expired, and apply retention again with its true age."""
        state, newest_ms = self._state, segment.largest_timestamp
        if state.config.log_append_time:  # Leaders before 0.5.0 indexed the producer's time.
            newest_ms = min(newest_ms, segment.first_timestamp)
        if now_ms - jumps.undo(newest_ms) <= state.config.retention_ms:
            return

        async def confirm() -> None:
            if segment.doubtful:
                await SegmentCheck(state, self._directory, segment, self._writer.roll).confirm_age()
            if not segment.doubtful:
                self.apply_retention(now_ms, jumps, by_time=True, by_size=True)

        self._checkpoints.checks.request(self, confirm)

    def _remove_oldest(self, count: int) -> None:
        """Remove the ``count`` oldest segments from the log.

        Their files are removed in the background.
        """
        if count == 0:
            return
        state, directory = self._state, self._directory
        gone, stale = state.segments.take_oldest(count)
        kept = state.segments.all[0]
        if state.aborted:
            state.aborted = replaced_between(state.aborted, 0, kept.base_offset, b"")
        disk = directory.disk
        for segment in gone:
            directory.handles.drop_reader(segment)
        self._unremoved = [*self._unremoved, *gone]
        unremoved = deque(self._unremoved)

        def remove(may_go_on: Callable[[], bool]) -> bool:
            while unremoved and not state.deleted:
                remove_segment_files(disk, unremoved[0])
                unremoved.popleft()
                if unremoved and not may_go_on():
                    return False
            if not state.deleted:
                remove_snapshots(disk, state.folder, stale)
            return True

        def release() -> None:
            for segment in gone:
                segment.close_writer()
            if state.deleted:
                return
            if not kept.written and state.segments.first_offset == kept.base_offset:
                # The name of the first segment records where the log starts. So that segment's file
                # must exist before the older files are removed, even if nothing has been written to
                # it yet.
                disk.open(kept.path(), create=True).close()
            mark_start(disk, kept.folder, kept.base_offset, replaces=[gone[0].base_offset])

        def sync_start() -> Phases[None]:
            if not state.deleted:
                yield [DirectoryEntries(state.folder)]

        def released(_result: None) -> None:
            self._writer.saver.when_queued(saved)

        def saved() -> None:
            directory.run_phases(state.folder, sync_start, synced, makes_room=True)

        def synced(_result: None) -> None:
            self._checkpoints.leftovers.remove(
                gone[0].path(), remove, removed, is_awaited=lambda: state.truncation is not None
            )

        def removed() -> None:
            self._unremoved = [s for s in self._unremoved if s.base_offset >= kept.base_offset]
            state.removals -= 1
            self._writer.look_idle()

        state.removals += 1
        directory.run("write", release, released, makes_room=True)


def _offset_before(disk: Disk, segment: Segment, offsets: range, position_max: int) -> int:
    """Return the base offset of the last indexed batch that begins by ``position_max``, or -1.

    Only batches within ``offsets`` count. This function blocks.
    """
    position_of = partial(indexed_position, disk, segment)
    try:
        offset = offsets.start + bisect_right(offsets, position_max, key=position_of) - 1
        with open_batches(disk, segment) as file:
            data = file.read(position_of(offset), HEADER_SIZE)
    except MissingSegmentError:
        return -1
    # The index limits the result, because no checksum covers a base offset.
    return min(read_header(data).base_offset, offset) if len(data) == HEADER_SIZE else -1


def _facts(
    segments: Sequence[Segment], log_end_offset: int, now_ms: int, jumps: Jumps
) -> list[SegmentFacts]:
    """Return the input for ``expired_segments``. A segment of uncertain age counts as new."""
    bases = [s.base_offset for s in segments[1:]] + [log_end_offset]
    return [
        SegmentFacts(next_base, s.size, now_ms if s.doubtful else jumps.undo(s.largest_timestamp))
        for s, next_base in zip(segments, bases, strict=True)
    ]
