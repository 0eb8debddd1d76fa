"""Finds the next record that a consumer has to read, behind markers and aborted transactions."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    MAGIC,
    MAGIC_AT,
    BatchHeader,
    iter_batches,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.record_batch.legacy import decode_stored, first_timestamp, iter_stored

# The bytes that each read of a search asks for. Nearly always, the first batch is enough.
_READS = (1, 16 << 10, *[1 << 20] * 6)
# Decoding blocks the event loop of a broker, so a batch is decompressed only up to this size.
_DECODED_BYTES_MAX = 16 << 20


class Batches(NamedTuple):
    """What one read returned.

    Attributes:
        aborted: producer id and first offset of each aborted transaction among these batches.
        is_decided: false from the last stable offset on, where batches may still be aborted.
    """

    data: Buffer
    aborted: Sequence[tuple[int, int]] = ()
    is_decided: bool = True


class NextRecord(NamedTuple):
    """How far a search got: there is nothing to read before ``offset``.

    Attributes:
        written_at: the time of the record at ``offset``, or else of the last batch that was looked
            at, in Unix seconds; None if it has none.
        is_final: there is a record at ``offset``, so a later search would get no further.
    """

    offset: int
    written_at: float | None
    is_final: bool


# Takes an offset and the most bytes to return beyond one batch. Returns None if the read fails.
Read = Callable[[int, int], Awaitable[Batches | None]]


async def find_next_record(read: Read, offsets: range) -> NextRecord | None:
    """Search these offsets with a few reads. Returns None if nothing could be read."""
    found, offset = None, offsets.start
    for max_bytes in _READS:
        batches = await read(offset, max_bytes)
        try:
            step = None if batches is None else _scan(batches, offset)
        except CorruptBatchError:
            break
        if step is None:
            break
        found = step
        if found.is_final or found.offset == offset or found.offset >= offsets.stop:
            break
        offset = found.offset
    return found


def _scan(batches: Batches, offset: int) -> NextRecord | None:
    data = memoryview(batches.data)
    if _is_legacy(data):
        return _in_legacy(data, offset)
    found = None
    upcoming = sorted(batches.aborted, key=lambda transaction: transaction[1], reverse=True)
    aborting: set[int] = set()
    for position, header in iter_batches(data):
        while upcoming and upcoming[-1][1] <= header.last_offset:
            aborting.add(upcoming.pop()[0])
        written_at = batch_written_at(data[position:])
        is_aborted = header.is_transactional and header.producer_id in aborting
        if header.is_control:
            aborting.discard(header.producer_id)
        elif header.record_count and not is_aborted and header.last_offset >= offset:
            record = _in_batch(data[position:], header, offset)
            if record is not None:
                return record._replace(is_final=batches.is_decided)
        found = NextRecord(max(offset, header.next_offset), written_at, is_final=False)
    return found


def _in_batch(data: memoryview, header: BatchHeader, offset: int) -> NextRecord | None:
    """Return the first record from ``offset`` on; None if compaction has removed them all."""
    is_whole = header.record_count == header.next_offset - header.base_offset
    begins_here = offset <= header.base_offset and not header.has_delete_horizon
    if is_whole and (begins_here or header.uses_log_append_time):  # the header has its time
        return NextRecord(max(offset, header.base_offset), batch_written_at(data), is_final=True)
    return _decode_next(data, header, offset)


def _in_legacy(data: memoryview, offset: int) -> NextRecord:
    """A compressed message contains several records, as a batch does."""
    header = next((header for _, header in iter_stored(data)), None)
    found = None if header is None else _decode_next(data, header, offset)
    return found or NextRecord(offset, batch_written_at(data), is_final=True)


def _decode_next(data: memoryview, header: BatchHeader, offset: int) -> NextRecord | None:
    try:
        records = decode_stored(data, 0, header, max_bytes=_DECODED_BYTES_MAX)
    except CorruptBatchError:  # No record of the batch is newer than this, so no lag is overstated.
        offset, time_ms = max(offset, header.base_offset), header.max_timestamp
    else:
        index = bisect_left(records.offsets, offset)
        if index == len(records):
            return None
        offset, time_ms = records.offsets[index], records.timestamps[index]
    return NextRecord(offset, time_ms / 1000 if time_ms > 0 else None, is_final=True)


def _is_legacy(records: Buffer) -> bool:
    """Whether the first batch was written before Kafka 0.11."""
    return len(records) > MAGIC_AT and records[MAGIC_AT] < MAGIC


def batch_written_at(records: Buffer) -> float | None:
    """When the first batch in ``records`` was written according to its header, in Unix seconds.

    None if the header is incomplete, or if the producer has not set a timestamp.
    """
    if _is_legacy(records):
        time_ms = first_timestamp(records)
        return time_ms / 1000 if time_ms > 0 else None
    if len(records) < HEADER_SIZE:
        return None
    header = read_header(records)
    # With LogAppendTime, the base timestamp is still the producer's; after compaction, it may be
    # the delete horizon of tombstones (KIP-534).
    elsewhere = header.uses_log_append_time or header.has_delete_horizon
    time_ms = header.max_timestamp if elsewhere else header.base_timestamp
    return time_ms / 1000 if time_ms > 0 else None
