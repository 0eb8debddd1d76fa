"""Removes records from a batch but keeps its range of offsets: for compaction and share groups.

The remaining records are copied unchanged. Base offset, last offset delta, producer fields and
leader epoch of a batch never change, so offsets, sequence numbers and epochs stay valid.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable

from pegel.protocol.record_batch.batch import (
    CODEC_MASK,
    HAS_DELETE_HORIZON,
    HEADER,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    LOG_APPEND_TIME,
    NO_TIMESTAMP,
    BatchHeader,
)
from pegel.protocol.record_batch.compression import (
    Buffer,
    Codec,
    compress,
)
from pegel.protocol.record_batch.decode import DEFAULT_MAX_BYTES, records_section
from pegel.protocol.record_batch.examine import list_records
from pegel.protocol.record_batch.varint import decode as read_varint
from pegel.protocol.record_batch.varint import encode as varint
from pegel.runtime.checksum import crc32c

_EARLIEST = -(2**63)
# The smallest timestamp delta that ``walk`` accepts. A delete horizon can be further than that from
# a nonsensical timestamp, which is then moved, so that the batch stays readable.
_TIME_DELTA_MIN = _EARLIEST + 1
# Called with offset, key, and whether the value is null (a tombstone); returns whether to keep it.
Keep = Callable[[int, bytes | None, bool], bool]


def keyed_records(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int = DEFAULT_MAX_BYTES
) -> dict[bytes, int]:
    """The offset of the last record with each key.

    Raises:
        CorruptBatchError: the records cannot be read.
    """
    section, base_offset = _section(buffer, position, header, max_bytes), header.base_offset
    found: dict[bytes, int] = {}
    for records in list_records(section, header):
        for delta, _, key, _, _, _ in records:
            if key is not None:
                found[key] = base_offset + delta
    return found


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
    count, latest = 0, _EARLIEST
    # Where the kept records start and end. Neighbours share a range, and are copied together.
    starts: list[int] = []
    ends: list[int] = []
    kept_until = -1
    for records in list_records(section, header):
        for delta, time, key, is_tombstone, start, end in records:
            if not keep(base_offset + delta, key, is_tombstone):
                continue
            count += 1
            if is_tombstone:
                has_tombstone = True
            if time > latest:  # noqa: PLR1730 (``max`` would be a call)
                latest = time
            if start == kept_until:
                ends[-1] = end
            else:
                starts.append(start)
                ends.append(end)
            kept_until = end
    sets_horizon = (
        delete_horizon_ms is not None
        and (has_tombstone or header.is_control)
        and (renews_horizon or not header.has_delete_horizon)
    )
    if count == header.record_count and not sets_horizon:
        return memoryview(buffer)[position : position + header.size]
    if not count:
        return empty_batch(header) if keep_empty else None
    payload: Buffer = b"".join([section[starts[i] : ends[i]] for i in range(len(starts))])
    max_timestamp = header.max_timestamp
    if not header.attributes & LOG_APPEND_TIME:
        max_timestamp = header.base_timestamp + latest
    attributes, base_timestamp = header.attributes, header.base_timestamp
    if sets_horizon:
        assert delete_horizon_ms is not None
        attributes |= HAS_DELETE_HORIZON
        shift = base_timestamp - delete_horizon_ms
        base_timestamp = delete_horizon_ms
        payload = rewrite_deltas(bytes(payload), header._replace(record_count=count), shift)
    codec = header.codec
    if codec is not Codec.NONE:
        payload = compress(codec, payload)
    return _batch(header, attributes, base_timestamp, max_timestamp, count, payload)


def rewrite_deltas(
    section: bytes, header: BatchHeader, time_shift: int = 0, *, renumber: bool = False
) -> bytes:
    """The records with ``time_shift`` added to their timestamp deltas.

    ``renumber``: they also get the offset deltas 0, 1, 2, ….

    Raises:
        CorruptBatchError: the records cannot be read.
    """
    parts: list[bytes] = []
    number = 0
    for records in list_records(section, header):
        pieces: list[bytes] = []
        for delta, time, _, _, start, end in records:
            _, attributes_at = read_varint(section, start)
            _, delta_at = read_varint(section, attributes_at + 1)
            _, key_at = read_varint(section, delta_at)
            shifted = max(time + time_shift, _TIME_DELTA_MIN)
            deltas = varint(shifted) + varint(number if renumber else delta)
            body = section[attributes_at : attributes_at + 1] + deltas + section[key_at:end]
            pieces += (varint(len(body)), body)
            number += 1
        parts.append(b"".join(pieces))
    return b"".join(parts)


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
        self._ahead = list_records(self._section, header)
        # Of each record that was found: its offset, and where it ends.
        self._offsets: list[int] = []
        self._ends: list[int] = []

    @property
    def size(self) -> int:
        """About how many bytes this takes in memory, beside the batch itself."""
        is_copy = self._header.attributes & CODEC_MASK
        return (len(self._section) if is_copy else 0) + 80 * len(self._offsets)

    def part(self, first: int, last: int) -> bytearray:
        """A batch with only the records from ``first`` to ``last``, not compressed."""
        offsets, ends, header = self._offsets, self._ends, self._header
        while not offsets or offsets[-1] < last:
            records = next(self._ahead, None)
            if records is None:
                break
            for delta, _, _, _, _, record_end in records:
                offsets.append(header.base_offset + delta)
                ends.append(record_end)
        begin, end = bisect_left(offsets, first), bisect_right(offsets, last)
        start = ends[begin - 1] if begin else 0
        payload = self._section[start : ends[end - 1]] if end > begin else b""
        return _batch(
            header,
            header.attributes & ~CODEC_MASK,
            header.base_timestamp,
            header.max_timestamp,
            end - begin,
            payload,
        )


def empty_batch(header: BatchHeader) -> bytearray:
    """A batch without records, for the same offsets and the same producer."""
    return _batch(
        header,
        header.attributes & ~(CODEC_MASK | HAS_DELETE_HORIZON),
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
    HEADER.pack_into(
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
        batch[17:21] = crc32c(view[21:]).to_bytes(4, "big")
    return batch


def _section(buffer: Buffer, position: int, header: BatchHeader, max_bytes: int) -> bytes:
    return records_section(buffer, position, header, max_bytes) if header.record_count else b""
