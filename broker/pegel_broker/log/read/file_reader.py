"""Reads batches from a log's files: directly from the page cache, or else in the read queue."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from itertools import islice

from pegel.runtime.disk import File
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.read.file_slice import FileSlice
from pegel_broker.log.read.read_queue import ReadQueue
from pegel_broker.log.results import ReadResult
from pegel_broker.log.segments.index import find_indexed_byte, find_position
from pegel_broker.log.segments.reading import (
    FileRead,
    MisreadError,
    Reader,
    WouldBlockError,
    find_batches,
    read_batches,
)
from pegel_broker.log.segments.segment import IndexFile, Segment
from pegel_broker.log.state import LogState

_UNKNOWN = -1
# How much is read at a time to find the end of a response whose records stay in the file. From a
# device it is much more: reading only headers would take it as long, and afterwards the data to be
# sent is in the page cache.
_WINDOW_BYTES = 16 << 10
_DEVICE_WINDOW_BYTES = 1 << 20


class FileReader:
    """Reads from the files of one log, and remembers where the next read will continue."""

    __slots__ = ("_next_read", "_reads", "_state")

    def __init__(self, state: LogState, reads: ReadQueue) -> None:
        self._state = state
        self._reads = reads
        # An offset, with its segment and byte position.
        self._next_read: tuple[int, Segment, int] | None = None

    def read(
        self, offset: int, max_bytes: int, limit_offset: int, min_one: bool, *, to_send: bool
    ) -> ReadResult | asyncio.Future[ReadResult]:
        """Batches from one segment file.

        ``to_send``: the caller only passes them on, so all but a few stay in the file, as
        ``stored``.

        Raises:
            CorruptLogError: the log is now offline.
        """
        segments = self._state.segments
        number = segments.number_of(offset)
        segment = segments.all[number]
        position, slack = self._start(segment, offset)
        end = segment.written
        if segment.reader is not None and position != _UNKNOWN:
            pick = read_batches
            if to_send:
                known = _indexed(segment, limit_offset)
                pick = partial(find_batches, window=_WINDOW_BYTES, known=known)
            try:
                found = pick(
                    _nowait(segment.reader),
                    position,
                    end,
                    offset,
                    limit_offset,
                    max_bytes,
                    min_one=min_one,
                    slack=slack,
                    end_offset=self._end_offset(number),
                )
            except WouldBlockError:
                pass
            except MisreadError as error:
                damage = CorruptLogError(segment.path(), error.position, error.problem)
                raise self._reads.damaged(damage) from None
            else:
                if found.result.size or found.next_position < end:
                    return self._remember(segment, found)
        pick = partial(find_batches, window=_DEVICE_WINDOW_BYTES) if to_send else read_batches
        pick = partial(
            pick, offset=offset, limit_offset=limit_offset, max_bytes=max_bytes, min_one=min_one
        )
        return self._read_blocking(pick, offset, segments.all[number:], position, slack)

    def _read_blocking(
        self,
        pick: Callable[..., FileRead],
        offset: int,
        segments: list[Segment],
        position: int,
        slack: int,
    ) -> asyncio.Future[ReadResult]:
        """Read in the read queue.

        If the first segment has nothing left, continue in the next one.
        """
        state, directory = self._state, self._reads.directory
        disk = directory.disk
        end = segments[0].written

        def read() -> tuple[Segment, FileRead, File | None]:
            at, room = position, slack
            later = iter(segments)
            later_ends = (s.base_offset for s in islice(segments, 1, None))
            current, until = next(later), end
            while True:
                file = current.reader
                opened = None
                if file is None:
                    file = opened = disk.open(current.path())
                end_offset = next(later_ends, state.log_end_offset)
                try:
                    if at == _UNKNOWN:
                        index = IndexFile(disk, current.path(OFFSET_INDEX_SUFFIX))
                        at = index.find_position(offset - current.base_offset)
                    found = pick(file.read, at, until, slack=room, end_offset=end_offset)
                except BaseException as error:
                    if opened is not None:
                        opened.close()
                    if isinstance(error, MisreadError):
                        path = current.path()
                        raise CorruptLogError(path, error.position, error.problem) from None
                    raise
                if found.result.size or found.next_position < until:
                    return current, found, opened
                following_segment = next(later, None)
                if following_segment is None:
                    return current, found, opened
                if opened is not None:  # compaction left nothing in this segment from the offset on
                    opened.close()
                current, until, at, room = following_segment, following_segment.written, 0, 0

        def finish(result: tuple[Segment, FileRead, File | None]) -> ReadResult:
            current, found, opened = result
            if opened is not None:
                is_cut = state.truncation is not None
                if state.deleted or is_cut or not state.segments.has(current):
                    directory.close_file(opened)
                else:
                    directory.keep_reader(current, opened)
            return self._remember(current, found)

        return self._reads.run(read, finish)

    def _end_offset(self, number: int) -> int:
        """An offset above all those of this segment."""
        following = self._state.segments.all[number + 1 : number + 2]
        return following[0].base_offset if following else self._state.log_end_offset

    def _start(self, segment: Segment, offset: int) -> tuple[int, int]:
        """Byte position of a batch at or before ``offset``, and how far away it may be."""
        hint = self._next_read
        if (
            hint is not None
            and hint[0] == offset
            and hint[1] is segment
            and hint[2] < segment.written
        ):
            return hint[2], 0  # if the end was compacted away, the next segment continues
        if segment.index is None:
            return (0, 0) if offset == segment.base_offset else (_UNKNOWN, 8192)
        relative = offset - segment.base_offset
        position = find_position(segment.index.offsets, relative)
        return position, self._state.config.index_interval_bytes + 4096

    def _remember(self, segment: Segment, found: FileRead) -> ReadResult:
        result, end = found
        if result.size:
            if not result.records:
                if segment.reader is None:  # closed or removed meanwhile: the client fetches again
                    return ReadResult([], 0, result.first_offset, result.first_offset)
                directory, size = self._reads.directory, result.size
                stored = FileSlice(directory, segment, end - size, size, result.next_offset)
                result = result._replace(stored=stored)
            self._next_read = (result.next_offset, segment, end)
        return result


def _indexed(segment: Segment, limit_offset: int) -> Callable[[int], int]:
    """The ``known`` argument of ``find_batches``.

    Closed segments have their index in a file, so for them nothing is known.
    """
    index = segment.index
    if index is None:
        return lambda _most: 0
    below = find_position(index.offsets, limit_offset - 1 - segment.base_offset)
    return lambda most: min(below, find_indexed_byte(index.offsets, most))


def _nowait(file: File) -> Reader:
    def read(position: int, size: int) -> bytes:
        data = file.read_nowait(position, size)
        if data is None:
            raise WouldBlockError
        return data

    return read
