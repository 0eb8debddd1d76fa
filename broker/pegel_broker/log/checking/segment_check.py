"""Reads one segment while its log is in use: finds damage, and rebuilds wrong indexes."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress
from functools import partial
from typing import TypeVar

from pegel.runtime.disks.disk import Buffer, Disk
from pegel.runtime.disks.retry import is_temporary, unless_full
from pegel_broker.log.checking.index_check import IndexCheck
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.read.damage import note_damage
from pegel_broker.log.segments.batch_check import BatchCheck
from pegel_broker.log.segments.index import SegmentIndex
from pegel_broker.log.segments.indexing import log_rebuilt
from pegel_broker.log.segments.segment import Segment, read_if_there
from pegel_broker.log.state import LogState

T = TypeVar("T")

# Awaited after each step, with the number of bytes and of batches in that step.
Rest = Callable[[int, int], Awaitable[None]]

# One step checks at most this many bytes and batches, which takes a fraction of a millisecond.
# Steps run on the event loop, because a thread could keep the GIL from the loop for much longer.
STEP_BYTES, STEP_BATCHES = 1 << 20, 64
# Retention has to keep up with a broker that appends many small batches in each turn of the loop.
RETENTION_STEP_BATCHES = 512


class OutdatedError(Exception):
    """What was read proves nothing, for example because the log has changed the file since."""


def at_full_speed(_size: int, _batches: int) -> Awaitable[None]:
    """A ``Rest`` that only lets the event loop take its turn."""
    return asyncio.sleep(0)


class SegmentCheck:
    """One check of what ``segment`` has in its files now. ``roll`` closes the active segment.

    Attributes:
        end_offset: the offset up to which the check reads.
    """

    def __init__(
        self,
        state: LogState,
        directory: LogDirectory,
        segment: Segment,
        roll: Callable[[int], None],
    ) -> None:
        number = state.segments.number_of(segment.base_offset)
        self.end_offset = min(state.end_offset_of(number), state.durability.written_offset)
        self._state = state
        self._directory = directory
        self._segment = segment
        self._roll = roll
        self._cuts = state.cuts

    async def run(self, rest: Rest, step_batches: int = STEP_BATCHES) -> None:
        """Check the segment. Afterwards, it is no longer ``doubtful``.

        Raises:
            CorruptLogError: a batch is damaged or missing.
            OutdatedError: the check has to be repeated.
        """
        state, segment, disk = self._state, self._segment, self._directory.disk
        size, max_timestamp = segment.written, segment.max_timestamp
        is_whole, gaps = size == segment.size, state.has_gaps
        offsets = range(segment.base_offset, self.end_offset)
        epochs = state.epochs.between(offsets.start, offsets.stop)
        self._ensure_current()
        if state.replacement is not None:  # Compaction may not have put the files in place yet.
            raise OutdatedError
        read = partial(_read_indexes, disk, segment, segment.index and segment.index.copy())
        entries = await self._read(segment.path(OFFSET_INDEX_SUFFIX), 0, read)
        indexes = IndexCheck(segment.base_offset, *entries, state.config.index_interval_bytes)
        batches = BatchCheck(
            segment.path(),
            range(size),
            offsets,
            epochs,
            gaps=gaps,
            log_start_offset=state.log_start_offset,
            on_run=indexes.on_run,
        )
        await self._read_batches(batches, size, rest, step_batches)
        if indexes.is_wrong(max_timestamp, is_whole=is_whole):
            self._rebuild(indexes.derived, size)
        segment.doubtful = False

    async def confirm_age(self) -> None:
        """Find out how old a ``doubtful`` segment is. It stays doubtful if the files change."""
        segment = self._segment
        with suppress(OutdatedError):
            try:
                await self.run(at_full_speed, RETENTION_STEP_BATCHES)
            except CorruptLogError as error:
                note_damage(self._state, self._directory, error)
                # A damaged last copy has to expire too. Its records are no newer than its file.
                try:
                    when = partial(self._directory.disk.modified_ms, segment.path())
                    changed_ms = await self._read(segment.path(), 0, when)
                except CorruptLogError:
                    changed_ms = self._directory.clock.wall_ms()
                segment.max_timestamp = max(segment.max_timestamp, changed_ms)
                segment.doubtful = False

    async def _read_batches(
        self, check: BatchCheck, size: int, rest: Rest, step_batches: int
    ) -> None:
        path, data = self._segment.path(), memoryview(b"")
        while (position := check.position) < size:
            if not data:
                read_on = partial(_read_part, self._directory.disk, path, position, size)
                data = memoryview(await self._read(path, position, read_on))
            if not data:
                raise check.damage(f"the file has fewer than the {size} bytes that were written")
            batches = check.batches
            used = check.feed(data, step_batches)
            data = data[used:]
            self._directory.stats.checked_bytes += used
            await rest(used, check.batches - batches)
            self._ensure_current()
        if check.next_offset < self.end_offset:  # Compaction keeps the last batch of a segment.
            raise check.damage("the file ends too early")

    def _rebuild(self, index: SegmentIndex, size: int) -> None:
        """Replace the segment's indexes with ``index``, which covers its first ``size`` bytes."""
        state, segment, directory = self._state, self._segment, self._directory
        if segment is state.segments.all[-1]:
            # Appends and saves change the index of the active segment, so close the segment first.
            self._roll(directory.clock.wall_ms())
        if size != segment.size:
            raise OutdatedError
        index.add_time_entry()
        segment.max_timestamp = index.max_timestamp
        directory.stats.rebuilt_indexes += 1

        def write() -> None:
            if state.deleted or not directory.disk.exists(segment.path()):
                return
            with unless_full():  # The next check will try again.
                directory.disk.write_file(segment.path(TIME_INDEX_SUFFIX), bytes(index.times))
                directory.disk.write_file(segment.path(OFFSET_INDEX_SUFFIX), bytes(index.offsets))
                log_rebuilt(segment.path(OFFSET_INDEX_SUFFIX), segment.path(TIME_INDEX_SUFFIX))

        # The segment's last save is ahead in this queue, and any truncation comes later.
        directory.run("background", write)

    def _ensure_current(self) -> None:
        """Raise unless the segment's files are still the ones that its state describes.

        Retention, truncation and compaction all change the state before they change a file.
        """
        state = self._state
        if state.deleted or state.offline is not None:
            raise OutdatedError
        if state.is_cut_since(self._cuts) or not state.segments.has(self._segment):
            raise OutdatedError

    async def _read(self, path: str, position: int, call: Callable[[], T]) -> T:
        done: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._directory.reads.run(call, lambda outcome: outcome.settle(done))
        try:
            result = await done
        except OSError as error:
            self._ensure_current()
            if is_temporary(error):
                raise OutdatedError from None
            # A bad sector costs this replica only. If the directory failed instead, the broker
            # would stop at the same place after every start.
            problem = f"the file cannot be read: {error.strerror}"
            raise CorruptLogError(path, position, problem) from None
        self._ensure_current()
        return result


def _read_indexes(disk: Disk, segment: Segment, newest: SegmentIndex | None) -> tuple[bytes, bytes]:
    """Return the entries that lookups use; ``newest`` is a copy of those in memory."""
    offsets = times = b""
    if newest is None or not newest.is_whole:
        offsets = read_if_there(disk, segment.path(OFFSET_INDEX_SUFFIX)) or b""
        times = read_if_there(disk, segment.path(TIME_INDEX_SUFFIX)) or b""
    if newest is None:
        return offsets, times
    newest.add_time_entry()
    return (
        offsets[: newest.unloaded_offsets] + newest.offsets,
        times[: newest.unloaded_times] + newest.times,
    )


def _read_part(disk: Disk, path: str, position: int, end: int) -> Buffer:
    with closing(disk.open(path)) as file:
        return file.read_once(position, min(STEP_BYTES, end - position))
