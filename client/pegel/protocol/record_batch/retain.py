"""Removes records from a batch but keeps its range of offsets: for compaction and share groups.

The remaining records are copied unchanged. Base offset, last offset delta, producer fields and
leader epoch of a batch never change, so offsets, sequence numbers and epochs stay valid.
"""

from __future__ import annotations

import struct
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator

import crc32c

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    NO_TIMESTAMP,
    BatchHeader,
    invalid,
)
from pegel.protocol.record_batch.compression import (
    Buffer,
    Codec,
    CorruptBatchError,
    compress,
    decompress,
)
from pegel.protocol.record_batch.decode import DEFAULT_MAX_BYTES
from pegel.protocol.record_batch.varint import decode as read_varint
from pegel.protocol.record_batch.varint import encode as varint

_HEADER = struct.Struct(">qiibIhiqqqhii")
_CODEC_MASK, _LOG_APPEND_TIME, _DELETE_HORIZON = 0x07, 0x08, 0x40
# Called with offset, key, and whether the value is null (a tombstone); returns whether to keep it.
Keep = Callable[[int, bytes | None, bool], bool]


# Offset delta, key, whether it is a tombstone, and where it starts and ends in the records section.
# A plain tuple, because compaction creates one for every record in a log.
_Record = tuple[int, bytes | None, bool, int, int]


def keyed_records(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int = DEFAULT_MAX_BYTES
) -> dict[bytes, int]:
    """The offset of the last record with each key.

    Raises:
        CorruptBatchError: the records cannot be read.
    """
    section, base_offset = _section(buffer, position, header, max_bytes), header.base_offset
    return {
        key: base_offset + delta
        for delta, key, _, _, _ in _records(section, header)
        if key is not None
    }


def retain_records(
    buffer: Buffer,
    position: int,
    header: BatchHeader,
    keep: Keep,
    *,
    delete_horizon_ms: int | None = None,
    renews_horizon: bool = False,
    keep_empty: bool = False,
    max_bytes: int = DEFAULT_MAX_BYTES,
) -> Buffer | None:
    """The batch with only the records for which ``keep`` is true; ``None`` if there are none.

    If nothing changed, returns a view of ``buffer``, otherwise a new ``bytearray``.

    Args:
        delete_horizon_ms: when tombstones, or a transaction marker, can be deleted (KIP-534).
            Written into batches that have some and no horizon yet. It takes the place of the base
            timestamp, so the deltas are rewritten.
        renews_horizon: also overwrite an existing horizon.
        keep_empty: return a batch without records instead of None.

    Raises:
        CorruptBatchError: the records cannot be read.
    """
    section = _section(buffer, position, header, max_bytes)
    base_offset, has_tombstone = header.base_offset, False
    kept = []
    for delta, key, is_tombstone, start, end in _records(section, header):
        if keep(base_offset + delta, key, is_tombstone):
            kept.append((start, end))
            has_tombstone |= is_tombstone
    sets_horizon = (
        delete_horizon_ms is not None
        and (has_tombstone or header.is_control)
        and (renews_horizon or not header.has_delete_horizon)
    )
    if len(kept) == header.record_count and not sets_horizon:
        return memoryview(buffer)[position : position + header.size]
    if not kept:
        return empty_batch(header) if keep_empty else None
    pieces = [section[start:end] for start, end in kept]
    max_timestamp = header.max_timestamp
    if not header.attributes & _LOG_APPEND_TIME:
        max_timestamp = header.base_timestamp + max(map(_timestamp_delta, pieces))
    attributes, base_timestamp = header.attributes, header.base_timestamp
    if sets_horizon:
        assert delete_horizon_ms is not None
        attributes |= _DELETE_HORIZON
        shift = base_timestamp - delete_horizon_ms
        base_timestamp = delete_horizon_ms
        pieces = [_moved(record, shift) for record in pieces]
    payload: Buffer = b"".join(pieces)
    codec = header.codec
    if codec is not Codec.NONE:
        payload = compress(codec, payload)
    return _batch(header, attributes, base_timestamp, max_timestamp, len(kept), payload)


class BatchSlicer:
    """Cuts one batch into smaller ones, for readers who take its records in turn.

    Records are looked for only as far as somebody has asked.

    Raises (from the constructor and from ``part``):
        CorruptBatchError: the records cannot be read.
    """

    def __init__(
        self, buffer: Buffer, header: BatchHeader, max_bytes: int = DEFAULT_MAX_BYTES
    ) -> None:
        self._header = header
        self._section = _section(buffer, 0, header, max_bytes)
        self._ahead = _records(self._section, header)
        # Of each record that was found: its offset, and where it ends.
        self._offsets: list[int] = []
        self._ends: list[int] = []

    def part(self, first: int, last: int) -> bytearray:
        """A batch with only the records from ``first`` to ``last``, not compressed."""
        offsets, ends, header = self._offsets, self._ends, self._header
        while not offsets or offsets[-1] < last:
            record = next(self._ahead, None)
            if record is None:
                break
            delta, _, _, _, record_end = record
            offsets.append(header.base_offset + delta)
            ends.append(record_end)
        begin, end = bisect_left(offsets, first), bisect_right(offsets, last)
        start = ends[begin - 1] if begin else 0
        payload = self._section[start : ends[end - 1]] if end > begin else b""
        return _batch(
            header,
            header.attributes & ~_CODEC_MASK,
            header.base_timestamp,
            header.max_timestamp,
            end - begin,
            payload,
        )


def empty_batch(header: BatchHeader) -> bytearray:
    """A batch without records, for the same offsets and the same producer."""
    return _batch(
        header,
        header.attributes & ~(_CODEC_MASK | _DELETE_HORIZON),
        NO_TIMESTAMP if header.has_delete_horizon else header.base_timestamp,
        header.max_timestamp,
        0,
        b"",
    )


def _batch(
    header: BatchHeader,
    attributes: int,
    base_timestamp: int,
    max_timestamp: int,
    count: int,
    payload: Buffer,
) -> bytearray:
    batch = bytearray(HEADER_SIZE)
    batch += payload
    _HEADER.pack_into(
        batch,
        0,
        header.base_offset,
        len(batch) - LENGTH_OVERHEAD,
        header.partition_leader_epoch,
        header.magic,
        0,
        attributes,
        header.last_offset_delta,
        base_timestamp,
        max_timestamp,
        header.producer_id,
        header.producer_epoch,
        header.base_sequence,
        count,
    )
    with memoryview(batch) as view:
        batch[17:21] = crc32c.crc32c(view[21:]).to_bytes(4, "big")
    return batch


def _timestamp_delta(record: bytes) -> int:
    _, attributes_at = read_varint(record, 0)
    return read_varint(record, attributes_at + 1)[0]


def _moved(record: bytes, shift: int) -> bytes:
    """The record with its timestamp delta for a base that is ``shift`` ms earlier."""
    _, attributes_at = read_varint(record, 0)
    delta, rest = read_varint(record, attributes_at + 1)
    body = record[attributes_at : attributes_at + 1] + varint(delta + shift) + record[rest:]
    return varint(len(body)) + body


def _section(buffer: Buffer, position: int, header: BatchHeader, max_bytes: int) -> bytes:
    view = memoryview(buffer)[position + HEADER_SIZE : position + header.size]
    if not header.record_count:
        return b""
    return bytes(decompress(header.codec, view, max_bytes))


def _records(section: bytes, header: BatchHeader) -> Iterator[_Record]:
    try:
        at = 0
        for _ in range(header.record_count):
            start = at
            length, body = read_varint(section, at)
            end = body + length
            if length < 0 or end > len(section):
                raise invalid("a record ends beyond the end of its batch")
            _, rest = read_varint(section, body + 1)
            offset_delta, at = read_varint(section, rest)
            if not 0 <= offset_delta <= header.last_offset_delta:
                raise invalid(f"offset delta {offset_delta} is not in its batch")
            size, at = read_varint(section, at)
            key = None
            if size >= 0:
                key = section[at : at + size]
                at += size
            size, at = read_varint(section, at)
            if at + max(size, 0) > end:
                raise invalid("a record's length and its fields differ")
            yield offset_delta, key, size < 0, start, end
            at = end
    except (IndexError, ValueError) as error:
        if isinstance(error, CorruptBatchError):
            raise
        raise invalid(f"a record cannot be decoded: {error}") from None
    if at != len(section):
        raise invalid(f"{len(section) - at} bytes after the last record")
