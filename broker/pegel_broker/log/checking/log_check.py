"""Reads a whole log to find damage, while the log is in use."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import closing
from functools import partial
from typing import TypeVar

from pegel.runtime.disk import Buffer, Disk
from pegel.runtime.disk_retry import is_temporary
from pegel_broker.log.checking.index_check import IndexCheck
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.segments.batch_check import BatchCheck
from pegel_broker.log.segments.index import SegmentIndex
from pegel_broker.log.segments.segment import Segment, read_if_there

T = TypeVar("T")

# One step checks at most this many bytes and batches, which takes a fraction of a millisecond.
# Steps run on the event loop, because a thread could keep the GIL from the loop for much longer.
STEP_BYTES, STEP_BATCHES = 1 << 20, 64
# Seconds to wait while files are being changed, or cannot be opened for lack of resources.
RETRY_INTERVAL = 0.1


class _OutdatedError(Exception):
    """What was read proves nothing, for example because the log has changed the file since."""


class LogCheck:
    """One check of the records that ``log`` has written, from the segment with ``offset`` on.

    ``rest`` is awaited after each step, with the number of bytes and of batches in that step.
    With ``skips_rewritten``, the check does not begin a segment again that compaction has just read
    and rewritten. A slow check might otherwise never get past that segment.

    Attributes:
        offset: everything below this offset has been checked.
        checked_bytes: how much has been read.
    """

    def __init__(
        self,
        log: PartitionLog,
        rest: Callable[[int, int], Awaitable[None]],
        offset: int = 0,
        *,
        skips_rewritten: bool = False,
    ) -> None:
        self.offset = offset
        self.checked_bytes = 0
        self._log = log
        self._state = log.state
        self._directory = log.checkpoints.directory
        self._rest = rest
        self._skips_rewritten = skips_rewritten

    async def run(self) -> bool:
        """Return whether the log is intact. The first damage is reported to the log."""
        state, end = self._state, self._state.written_offset
        while not state.deleted and state.offline is None:
            self.offset = max(self.offset, state.log_start_offset)
            if self.offset >= min(end, state.written_offset):
                return True
            number = state.segments.number_of(self.offset)
            segment, cuts = state.segments.all[number], state.cuts
            end_offset = min(state.end_offset_of(number), state.written_offset)
            try:
                await self._check_segment(segment, end_offset)
            except _OutdatedError:
                is_replaced = not (state.segments.has(segment) or state.is_cut_since(cuts))
                if is_replaced and self._skips_rewritten:
                    self.offset = end_offset
                await asyncio.sleep(RETRY_INTERVAL)
            except CorruptLogError as error:
                self._log.on_damage(error)
                return False
            else:
                self.offset = end_offset
        return False

    async def _check_segment(self, segment: Segment, end_offset: int) -> None:
        state, disk, size = self._state, self._directory.disk, segment.written
        is_whole, gaps = size == segment.size, state.has_gaps
        offsets = range(segment.base_offset, end_offset)
        epochs = state.epochs.between(offsets.start, offsets.stop)
        ensure_current = partial(self._ensure_current, segment, state.cuts)
        ensure_current()
        if state.replacement is not None:  # Compaction may not have put the files in place yet.
            raise _OutdatedError
        read = partial(_read_indexes, disk, segment, segment.index and segment.index.copy())
        entries = await self._read(segment.path(OFFSET_INDEX_SUFFIX), 0, read, ensure_current)
        indexes, path = IndexCheck(segment, *entries), segment.path()
        check = BatchCheck(
            path,
            range(size),
            offsets,
            epochs,
            gaps=gaps,
            log_start_offset=state.log_start_offset,
            on_batch=indexes.on_batch,
        )
        data = memoryview(b"")
        while (position := check.position) < size:
            if not data:
                read_on = partial(_read_part, disk, path, position, size)
                data = memoryview(await self._read(path, position, read_on, ensure_current))
            if not data:
                raise check.damage(f"the file has fewer than the {size} bytes that were written")
            batches = check.batches
            used = check.feed(data, STEP_BATCHES)
            data = data[used:]
            self.checked_bytes += used
            self._directory.stats.checked_bytes += used
            await self._rest(used, check.batches - batches)
            ensure_current()
        if not gaps and check.next_offset < end_offset:
            raise check.damage("the file ends too early")
        if is_whole:
            indexes.on_end()

    def _ensure_current(self, segment: Segment, cuts: int) -> None:
        """Raise unless the segment's files are still the ones that its state describes.

        Retention, truncation and compaction all change the state before they change a file.
        """
        state = self._state
        if state.deleted or state.offline is not None:
            raise _OutdatedError
        if state.is_cut_since(cuts) or not state.segments.has(segment):
            raise _OutdatedError

    async def _read(
        self, path: str, position: int, call: Callable[[], T], ensure_current: Callable[[], None]
    ) -> T:
        done: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._directory.read(call, lambda outcome: outcome.settle(done))
        try:
            result = await done
        except OSError as error:
            ensure_current()
            if is_temporary(error):
                raise _OutdatedError from None
            # A bad sector costs this replica only. If the directory failed instead, the broker
            # would stop at the same place after every start.
            problem = f"the file cannot be read: {error.strerror}"
            raise CorruptLogError(path, position, problem) from None
        ensure_current()
        return result


def _read_indexes(disk: Disk, segment: Segment, newest: SegmentIndex | None) -> tuple[bytes, bytes]:
    """Return the entries that lookups use. A missing file only makes lookups slower."""
    offsets = times = b""
    if newest is None or not newest.is_whole:
        offsets = read_if_there(disk, segment.path(OFFSET_INDEX_SUFFIX)) or b""
        times = read_if_there(disk, segment.path(TIME_INDEX_SUFFIX)) or b""
    if newest is None:
        return offsets, times
    return offsets[: newest.unloaded_offsets] + newest.offsets, times[
        : newest.unloaded_times
    ] + newest.times


def _read_part(disk: Disk, path: str, position: int, end: int) -> Buffer:
    with closing(disk.open(path)) as file:
        return file.read_once(position, min(STEP_BYTES, end - position))
