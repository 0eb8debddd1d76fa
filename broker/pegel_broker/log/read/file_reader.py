"""Reads batches from a log's files: directly from the page cache, or else in the read queue."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial

from pegel.runtime.disks.disk import Buffer, File
from pegel.runtime.scheduling.turn_budget import TurnBudget
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.read.checked_read import CheckedRead
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.log.read.read_queue import ReadQueue
from pegel_broker.log.results import ReadResult
from pegel_broker.log.segments.index_lookup import (
    indexed_position,
    position_in_memory,
    sample_index,
)
from pegel_broker.log.segments.reading import (
    FileRead,
    Reader,
    Wanted,
    WouldBlockError,
)
from pegel_broker.log.segments.segment import Segment, open_segment
from pegel_broker.log.state import LogState

_UNKNOWN = -1
# When a response is sent directly from a file, the file is first scanned to find where the response
# ends. These values say how many bytes the scan reads at a time. The first value is small because
# only the batch headers are needed. The larger value is used when a read has to go to the device,
# because a large read takes no longer there, and it loads the records into the page cache before
# they are sent.
_WINDOW_BYTES = 16 << 10
_DEVICE_WINDOW_BYTES = 1 << 20
# A shorter response is not worth reading the segment's index for.
_SAMPLED_FROM_BYTES = 256 << 10
# A read of a few bytes takes as long as looking through this many.
_LEAST_COUNTED_BYTES = 2 << 10

Reading = ReadResult | asyncio.Future[ReadResult]


class FileReader:
    """Reads from the files of one log, and remembers where the next read should continue."""

    __slots__ = ("_next_read", "_reads", "_state")

    def __init__(self, state: LogState, reads: ReadQueue) -> None:
        self._state = state
        self._reads = reads
        # The place where the next read will probably continue. It consists of an offset, that
        # offset's segment, and its byte position.
        self._next_read: tuple[int, Segment, int] | None = None

    def read(
        self,
        offset: int,
        max_bytes: int,
        limit_offset: int,
        min_one: bool,
        *,
        to_send: bool,
        read_from: Callable[[int], Reading],
    ) -> Reading:
        """Read batches from one segment file. ``offset`` must be below ``written_offset``.

        Args:
            to_send: whether the caller only passes the batches on. If so, they stay in the file and
                are returned as ``ReadResult.stored``, unless they are small.
            read_from: a function that repeats the read at a given offset. It is called if the file
                has no batch at or after ``offset``, which means that the next batch is in another
                file or only in memory. It is also called if the read has to wait for its turn.

        Raises:
            CorruptLogError: a wanted batch is damaged.
        """
        if self._reads.directory.read_budget.is_spent:
            return asyncio.ensure_future(_read_later(self._reads.later(partial(read_from, offset))))
        segments = self._state.segments
        number = segments.number_of(offset)
        # A segment may be empty, and the file of a new segment might not exist yet.
        while not segments.all[number].size and number + 1 < len(segments.all):
            number += 1
        segment = segments.all[number]
        # Capture these three limits at the same moment, before the read begins. That way, records
        # that are written during the read lie beyond all three.
        end, end_offset = segment.written, self._state.end_offset_of(number)
        gap_end = min(end_offset, self._state.durability.written_offset, limit_offset)
        if not end:
            return read_from(gap_end)
        position, slack = self._start(segment, offset)
        gaps = self._state.has_gaps
        wanted = Wanted(offset, limit_offset, max_bytes, min_one, end, end_offset, slack, gaps)
        checked = CheckedRead(self._state, segment, wanted)
        samples = to_send and _needs_sample(segment, position, wanted)
        found = None if samples else self._read_cached(checked, position, to_send=to_send)
        if found is None:
            queued = self._read_blocking(checked, position, to_send=to_send, samples=samples)
            return asyncio.ensure_future(_read_on(queued, partial(read_from, gap_end)))
        return self._result(checked, found) or read_from(gap_end)

    def _read_cached(
        self, checked: CheckedRead, position: int, *, to_send: bool
    ) -> FileRead | None:
        """Read from the page cache. Return None if the read would block."""
        segment = checked.segment
        if segment.reader is None or position == _UNKNOWN:
            return None
        read = _nowait(segment.reader, self._reads.directory.read_budget)
        try:
            return checked.run(read, position, _WINDOW_BYTES if to_send else None)
        except WouldBlockError:
            return None
        except CorruptLogError as damage:
            raise self._reads.damaged(damage) from None

    def _read_blocking(
        self, checked: CheckedRead, position: int, *, to_send: bool, samples: bool
    ) -> asyncio.Future[ReadResult | None]:
        """Do the read in the read queue. The future's value is what ``_result`` returns.

        With ``samples``, the segment also gets a new sample of its index, for the next reads.
        """
        state, directory = self._state, self._reads.directory
        disk, segment, wanted = directory.disk, checked.segment, checked.wanted
        window = _DEVICE_WINDOW_BYTES if to_send else None

        def read() -> tuple[FileRead, File | None, bytes]:
            at, file, opened = position, segment.reader, None
            if file is None:
                file = opened = open_segment(disk, segment)
            try:
                if at == _UNKNOWN:
                    at = indexed_position(disk, segment, wanted.offset)
                sample = sample_index(disk, segment, wanted.end) if samples else b""
                return checked.run(file.read, at, window), opened, sample
            except BaseException:
                if opened is not None:
                    opened.close()
                raise

        def finish(outcome: tuple[FileRead, File | None, bytes]) -> ReadResult | None:
            found, opened, sample = outcome
            if opened is not None:
                is_cut = state.truncation is not None
                if state.deleted or is_cut or not state.segments.has(segment):
                    directory.handles.close_file(opened)
                else:
                    directory.handles.keep_reader(segment, opened)
            if samples and segment.reader is not None:
                segment.sample, segment.sampled_size = sample, wanted.end
            return self._result(checked, found)

        return self._reads.run(read, finish)

    def _start(self, segment: Segment, offset: int) -> tuple[int, int]:
        """Return the byte position at which to start searching for the batch with ``offset``.

        The result is a pair. The first value is the position of the wanted batch or of an earlier
        one. The second value is an estimate of the maximum number of bytes between that position
        and the wanted batch.
        """
        hint = self._next_read
        if (
            hint is not None
            and hint[0] == offset
            and hint[1] is segment
            and hint[2] < segment.written
        ):
            return hint[2], 0  # the previous read ended exactly here
        # Among gaps, only the previous batch can show that the wanted one's offset is too low.
        position = position_in_memory(segment, offset - 1 if self._state.has_gaps else offset)
        slack = self._state.config.index_interval_bytes + 4096
        return _UNKNOWN if position is None else position, slack

    def _result(self, checked: CheckedRead, found: FileRead) -> ReadResult | None:
        """Turn the batches in ``found`` into the result of the read.

        Returns None if the segment's file had no batch to return when the read began.
        """
        result, end = found
        segment = checked.segment
        if not result.size and end >= checked.wanted.end:
            return None
        if result.size:
            if not result.records:
                if segment.reader is None:
                    # The file was closed or removed during the read. Return nothing; the client
                    # will fetch again.
                    return ReadResult([], 0, result.first_offset, result.first_offset)
                check = checked.check_of(found)
                stored = FileSlice(self._reads, segment, check, result.size, result.next_offset)
                result.stored = stored
            self._next_read = (result.next_offset, segment, end)
        return result


async def _read_later(deferred: asyncio.Future[Reading]) -> ReadResult:
    found = await deferred
    return found if isinstance(found, ReadResult) else await found


async def _read_on(
    queued: asyncio.Future[ReadResult | None], read_further: Callable[[], Reading]
) -> ReadResult:
    found = await queued or read_further()
    return found if isinstance(found, ReadResult) else await found


def _needs_sample(segment: Segment, position: int, wanted: Wanted) -> bool:
    """Whether a long response begins where neither the index in memory nor the sample reaches.

    A single read does not pay for a sample, so the segment must be open from an earlier read.
    """
    position = max(position, 0)
    if segment.reader is None or position < segment.sampled_size:
        return False
    is_long = min(wanted.max_bytes, wanted.end - position) >= _SAMPLED_FROM_BYTES
    return is_long and position_in_memory(segment, wanted.offset) is None


def _nowait(file: File, budget: TurnBudget) -> Reader:
    def read(position: int, size: int) -> Buffer:
        data = file.read_nowait(position, size)
        if data is None:
            raise WouldBlockError
        budget.spend(max(size, _LEAST_COUNTED_BYTES))
        return data

    return read
