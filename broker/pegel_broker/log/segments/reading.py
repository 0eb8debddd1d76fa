"""Finds whole batches in a segment file, for fetches and timestamp lookups."""

from __future__ import annotations

import struct
from collections.abc import Callable, Sequence
from typing import NamedTuple

from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, read_header
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.examine import iter_times
from pegel_broker.log.results import Buffer, ReadResult, TimestampOffset, nothing_before

Reader = Callable[[int, int], Buffer]

# The fields are the base offset, the length and the last offset delta of a batch.
_PLACE = struct.Struct(">qi11xi")
_TIME_CHUNK_BYTES = 64 << 10
# ``find_batches`` stops after this many headers, which take about 25 ms. Even the smallest batches
# fill the 1 MiB that clients fetch from a partition by default.
HEADERS_MAX = 16_384


class WouldBlockError(Exception):
    """The read would block the event loop."""


class MisreadError(Exception):
    """A segment has no valid batch at ``position``, although one must begin there."""

    def __init__(self, position: int, problem: str) -> None:
        super().__init__(problem)
        self.position = position
        self.problem = problem


class FileRead(NamedTuple):
    """The result of a read from a file, and the byte position for the next read.

    If the segment has no batch at or after the requested offset, the result is empty and the
    position is the end of the segment.
    """

    result: ReadResult
    next_position: int


def _place(chunk: Buffer, at: int, position: int) -> tuple[int, int, int]:
    """Return a batch's base offset, the offset after the batch, and its size.

    Raises MisreadError if the header has impossible values.
    """
    base, length, delta = _PLACE.unpack_from(chunk, at)
    if length < HEADER_SIZE - 12 or delta < 0 or base < 0:
        raise MisreadError(position + at, f"length {length}, base offset {base}, delta {delta}")
    return base, base + delta + 1, length + 12


def _read_header_at(read: Reader, position: int, size: int = HEADER_SIZE) -> Buffer:
    """Read up to ``size`` bytes. Raises MisreadError if not even a whole header is there."""
    data = read(position, size)
    if len(data) < HEADER_SIZE:
        raise MisreadError(position, f"{len(data)} bytes where a batch must be")
    return data


def read_batches(
    read: Reader,
    position: int,
    end: int,
    offset: int,
    limit_offset: int,
    max_bytes: int,
    *,
    min_one: bool,
    slack: int,
    end_offset: int,
) -> FileRead:
    """Read whole batches, from the one that contains ``offset`` up to byte position ``end``.

    The search begins at ``position``. That is the start of the wanted batch, or of an earlier batch
    at most about ``slack`` bytes before it.

    ``end_offset`` is above every offset of the segment. It is used to detect damage to a batch's
    base offset, because the checksum does not cover that field. Without this bound, such damage
    would look like a log that never reaches ``offset``.

    Raises:
        MisreadError: the bytes are not batches.
        WouldBlockError: from ``read``.
    """
    wanted = max_bytes + slack
    while position < end:
        chunk = read(position, min(max(wanted, HEADER_SIZE), end - position))
        size = len(chunk)
        at = 0
        next_offset = -1
        batch_size = 0
        while size - at >= HEADER_SIZE:  # skip to the batch that contains the offset
            previous_end = next_offset
            base, next_offset, batch_size = _place(chunk, at, position)
            if base < previous_end:
                raise MisreadError(position + at, f"base offset {base} after {previous_end - 1}")
            if next_offset > offset:
                if next_offset > end_offset:
                    raise MisreadError(position + at, f"offset {next_offset - 1} of {end_offset}")
                break
            at += batch_size
        else:
            if at == 0:
                raise MisreadError(position, f"{size} bytes where a batch must be")
            position += at
            wanted = max_bytes + HEADER_SIZE
            continue
        if next_offset > limit_offset or (batch_size > max_bytes and not min_one):
            return FileRead(nothing_before(base, offset, limit_offset), position + at)
        if at + batch_size > size:
            if position + at + batch_size > end:
                raise MisreadError(
                    position + at, f"a batch of {batch_size} bytes ends beyond the segment"
                )
            position += at
            wanted = max(batch_size, max_bytes)
            continue
        return _gather(chunk, at, base, position, limit_offset, max_bytes)
    return FileRead(ReadResult([], 0, offset, offset), end)


def find_batches(
    read: Reader,
    position: int,
    end: int,
    offset: int,
    limit_offset: int,
    max_bytes: int,
    *,
    min_one: bool,
    slack: int,
    end_offset: int,
    window: int,
    known: Callable[[int], int] = lambda _most: 0,
) -> FileRead:
    """Like ``read_batches``, but reads only headers, for callers that just pass the batches on.

    The file is read ``window`` bytes at a time, or header by header if the batches are large. The
    result's ``records`` contain the batches only if they all happen to be in the last window. The
    batches end at the result's ``next_position``.

    ``known`` is a function that takes a byte position. It returns the position of a batch that
    starts there or earlier and is below ``limit_offset``, or 0 if it knows no such batch. The
    headers before that batch are skipped.
    """
    chunk: Buffer = b""
    chunk_at = at = position
    start, first_offset, next_offset = -1, offset, offset
    size = headers = 0
    has_skipped = False
    while at < end:
        if chunk_at + len(chunk) - at < HEADER_SIZE:
            wanted = window + slack if size < window // 4 else HEADER_SIZE
            chunk, chunk_at, slack = _read_header_at(read, at, min(wanted, end - at)), at, 0
        base, following, size = _place(chunk, at - chunk_at, chunk_at)
        if start >= 0:
            if has_skipped:
                next_offset, has_skipped = max(base, next_offset), False
            if base < next_offset:
                raise MisreadError(at, f"base offset {base} after {next_offset - 1}")
            if following > limit_offset or at + size > min(end, start + max_bytes):
                break
            headers += 1
            if headers >= HEADERS_MAX:
                break
        elif following > offset:
            if following > end_offset:
                raise MisreadError(at, f"offset {following - 1} of {end_offset}")
            if following > limit_offset or (size > max_bytes and not min_one):
                return FileRead(nothing_before(base, offset, limit_offset), at)
            if at + size > end:
                raise MisreadError(at, f"a batch of {size} bytes ends beyond the segment")
            start, first_offset = at, base
            next_offset = following
            later = known(min(start + max_bytes, end - HEADER_SIZE))
            if later > at + size:
                at, has_skipped = later, True
                continue
        at += size
        if start >= 0:
            next_offset = following
    if start < 0:
        return FileRead(ReadResult([], 0, offset, offset), at)
    records: list[Buffer] = []
    if chunk_at <= start and at <= chunk_at + len(chunk):
        records.append(memoryview(chunk)[start - chunk_at : at - chunk_at])
    return FileRead(ReadResult(records, at - start, first_offset, next_offset), at)


def _gather(
    chunk: Buffer, start: int, first_offset: int, position: int, limit_offset: int, max_bytes: int
) -> FileRead:
    """Return the whole batches in ``chunk`` from byte ``start`` on, as far as the limits allow.

    The first batch is included whatever its size.
    """
    at = start
    next_offset = first_offset
    size = len(chunk)
    while size - at >= HEADER_SIZE:
        base, following, batch_size = _place(chunk, at, position)
        if base < next_offset:
            raise MisreadError(position + at, f"base offset {base} after {next_offset - 1}")
        if (
            at + batch_size > size
            or following > limit_offset
            or (at + batch_size - start > max_bytes and at > start)
        ):
            break
        at += batch_size
        next_offset = following
    records = memoryview(chunk)[start:at]
    return FileRead(ReadResult([records], at - start, first_offset, next_offset), position + at)


def find_timestamp(
    read: Reader, position: int, end: int, timestamp: int, start_offset: int, most_bytes: int
) -> TimestampOffset | int | None:
    """Find the first record from ``start_offset`` on whose timestamp is >= ``timestamp``.

    If no such record is found within ``most_bytes`` bytes, returns the offset at which to continue.
    """
    chunk: Buffer = b""
    chunk_at = position
    while end - position >= HEADER_SIZE:
        at = position - chunk_at
        if len(chunk) - at < HEADER_SIZE:
            chunk = _read_header_at(read, position, min(_TIME_CHUNK_BYTES, end - position))
            chunk_at, at = position, 0
        _base, next_offset, size = _place(chunk, at, chunk_at)
        if next_offset > start_offset and _may_hold(read_header(chunk, at), timestamp):
            batch = chunk if at + size <= len(chunk) else read(position, size)
            found = _find_in_batch(batch, at if batch is chunk else 0, timestamp, start_offset)
            if found is not None:
                return found
        position += size
        if next_offset > start_offset:
            # A large batch uses up only one chunk's worth of the byte limit, because only one chunk
            # was read to get its header.
            most_bytes -= min(size, _TIME_CHUNK_BYTES)
            if most_bytes <= 0:
                return next_offset
    return None


def find_timestamp_in(
    batches: Sequence[Buffer], timestamp: int, start_offset: int
) -> TimestampOffset | None:
    """Like ``find_timestamp``, for batches in memory."""
    for batch in batches:
        header = read_header(batch)
        if header.next_offset > start_offset and _may_hold(header, timestamp):
            found = _find_in_batch(batch, 0, timestamp, start_offset)
            if found is not None:
                return found
    return None


def _may_hold(header: BatchHeader, timestamp: int) -> bool:
    """Whether the batch may have a record whose timestamp is at least ``timestamp``.

    If the header lacks the largest timestamp, the batch cannot be ruled out.
    """
    if not header.record_count:
        return False
    return header.max_timestamp >= timestamp or header.newest_ms != header.max_timestamp


def _find_in_batch(
    buffer: Buffer, position: int, timestamp: int, start_offset: int
) -> TimestampOffset | None:
    header = read_header(buffer, position)
    if header.uses_log_append_time:
        first = max(header.base_offset, start_offset)
        return TimestampOffset(first, header.max_timestamp, header.partition_leader_epoch)
    try:
        for offset, record_timestamp in iter_times(buffer, position):
            if record_timestamp >= timestamp and offset >= start_offset:
                return TimestampOffset(offset, record_timestamp, header.partition_leader_epoch)
    except CorruptBatchError:
        # An earlier release accepted batches with invalid records. The records of such a batch
        # cannot be searched, so use the timestamp in its header.
        if header.newest_ms >= timestamp:
            first = max(header.base_offset, start_offset)
            return TimestampOffset(first, header.newest_ms, header.partition_leader_epoch)
    return None


def newest_in_file(
    read: Reader, position: int, end: int, start_offset: int, most: int
) -> tuple[int, int]:
    """Return the largest timestamp of the records from ``start_offset`` on, or -1.

    Only the batch that contains ``start_offset`` is decoded. For later batches, the header is
    enough. ``most`` is the maximum number of batches to look at. The function also returns the byte
    position at which it stopped.
    """
    newest = -1
    for _ in range(most):
        if end - position < HEADER_SIZE:
            break
        head = _read_header_at(read, position)
        _base, next_offset, size = _place(head, 0, position)
        header = read_header(head)
        if next_offset > start_offset and header.record_count:
            if header.base_offset >= start_offset:
                newest = max(newest, header.newest_ms)
            else:
                newest = max(newest, newest_in([read(position, size)], start_offset))
        position += size
    return newest, position


def newest_in(batches: Sequence[Buffer], start_offset: int) -> int:
    """Like ``newest_in_file``, for batches in memory."""
    newest = -1
    for batch in batches:
        header = read_header(batch)
        if not header.record_count:  # compaction has left only the header
            continue
        if header.base_offset >= start_offset:
            newest = max(newest, header.newest_ms)
        elif header.next_offset > start_offset:
            try:
                times = (time for offset, time in iter_times(batch) if offset >= start_offset)
                newest = max(newest, max(times, default=-1))
            except CorruptBatchError:
                newest = max(newest, header.newest_ms)
    return newest


def find_batch_end(read: Reader, position: int, end: int, offset: int) -> tuple[int, int]:
    """Return the position and base offset of the first batch that reaches ``offset``.

    Returns ``(end, offset)`` if all batches before byte ``end`` are below ``offset``.
    """
    while end - position >= HEADER_SIZE:
        base, next_offset, size = _place(_read_header_at(read, position), 0, position)
        if next_offset > offset:
            return position, base
        position += size
    return end, offset
