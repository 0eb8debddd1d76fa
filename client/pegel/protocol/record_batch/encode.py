"""Encodes many records into one batch.

One loop collects the pieces of all records, with their numbers looked up in a table, and ``join``
copies them. Values of the same size need even less: they are joined by the bytes between them, and
the numbers are then written across all records at once.
"""

from __future__ import annotations

import functools
import struct
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from pegel.protocol.record_batch.batch import HEADER_SIZE, LENGTH_OVERHEAD, MAGIC
from pegel.protocol.record_batch.compression import Codec, compress
from pegel.protocol.record_batch.varint import TABLE_SIZE, VARINTS
from pegel.runtime.checksum import crc32c

Headers = Sequence[tuple[str, bytes | None]]

_write_header: Final = struct.Struct(">qiibIhiqqqhii").pack_into
_write_crc: Final = struct.Struct(">I").pack_into
_join: Final = bytearray().join
_UNCOMPRESSED: Final = Codec.NONE
_NO_HEADER: Final = bytes(HEADER_SIZE)
# The length of a key or value that is null, and the headers of a record that has none.
_NULL: Final = b"\x01"
_NONE: Final = b"\x00"
# A join takes 80 bytes for each piece; so many fit into the processor's cache.
_JOINED_AT_ONCE: Final = 400
# With this many records per timestamp, it is faster to search for them together than one by one.
_RUN = 16
# Offset deltas below these limits take one, two, three … bytes.
_WIDTH_ENDS = (1 << 6, 1 << 13, 1 << 20, 1 << 27, 1 << 34)


@functools.cache
def _small() -> list[bytes]:
    """The encodings of the numbers from 0 on; computed for the first batch, not on import."""
    return [VARINTS[i] for i in range(TABLE_SIZE)]


def encode_batch(
    values: Sequence[bytes | None],
    *,
    keys: Sequence[bytes | None] | None = None,
    headers: Sequence[Headers] | None = None,
    timestamps: Sequence[int] | int,
    codec: Codec = Codec.NONE,
    level: int | None = None,
    base_offset: int = 0,
    leader_epoch: int = -1,
    producer_id: int = -1,
    producer_epoch: int = -1,
    base_sequence: int = -1,
    transactional: bool = False,
) -> bytearray:
    """Encode all records as one batch.

    Args:
        values, keys, headers: columns of the same length; ``None`` as an element is a null.
        timestamps: milliseconds, one for all records or one for each.
        level: compression level as defined by the codec.

    Raises:
        ValueError: no records, or columns of different lengths.
    """
    count = len(values)
    if count == 0:
        raise ValueError("a batch must have at least one record")
    if keys is not None and len(keys) != count:
        raise ValueError(f"{count} values, but {len(keys)} keys")
    if headers is not None and len(headers) != count:
        raise ValueError(f"{count} values, but {len(headers)} headers")
    if isinstance(timestamps, int):
        base_timestamp = max_timestamp = timestamps
        times, rising = None, True
    else:
        if len(timestamps) != count:
            raise ValueError(f"{count} values, but {len(timestamps)} timestamps")
        times, rising = timestamps, sorted(timestamps) == timestamps
        base_timestamp, max_timestamp = times[0], times[-1] if rising else max(times)
        rising = rising and max_timestamp - base_timestamp < _WIDTH_ENDS[-1]
    if count == 1 and headers is None:  # a single, awaited send
        batch = _join_one(values[0], None if keys is None else keys[0])
    elif keys is None and headers is None and rising and _are_alike(values):
        batch = _join_alike(values, _stretches(count, times))  # type: ignore[arg-type]
    else:
        batch = _join_any(
            list(values),
            [None] * count if keys is None else list(keys),
            [_NONE] * count if headers is None else _encode_headers(headers),
            [base_timestamp] * count if times is None else list(times),
        )
    if codec is not _UNCOMPRESSED:
        batch[HEADER_SIZE:] = compress(codec, batch[HEADER_SIZE:], level)
    attributes = codec | (0x10 if transactional else 0)
    _write_header(
        batch,
        0,
        base_offset,
        len(batch) - LENGTH_OVERHEAD,
        leader_epoch,
        MAGIC,
        0,
        attributes,
        count - 1,
        base_timestamp,
        max_timestamp,
        producer_id,
        producer_epoch,
        base_sequence,
        count,
    )
    _write_crc(batch, 17, crc32c(memoryview(batch)[21:]))
    return batch


def _join_one(value: bytes | None, key: bytes | None) -> bytearray:
    """A record without headers, with deltas of 0."""
    varints = VARINTS
    key_length = varints[-1 if key is None else len(key)]
    value_length = varints[-1 if value is None else len(value)]
    key, value = key or b"", value or b""
    size = 4 + len(key_length) + len(key) + len(value_length) + len(value)
    return _join(
        (_NO_HEADER, varints[size], b"\x00\x00\x00", key_length, key, value_length, value, b"\x00")
    )


def _join_any(
    values: list[bytes | None], keys: list[bytes | None], headers: list[bytes], times: list[int]
) -> bytearray:
    """Records of any form, with their headers already encoded."""
    small, known = _small(), TABLE_SIZE
    batch = bytearray(HEADER_SIZE)  # inserting the header later would copy everything
    pieces: list[bytes] = []
    base_time = last_time = times[0]
    stamp = b"\x00\x00"  # attributes and timestamp delta
    offsets = _offset_deltas(0, len(values))
    for offset, time, key, value, tail in zip(offsets, times, keys, values, headers):  # noqa: B905
        if time != last_time:
            last_time, stamp = time, b"\x00" + VARINTS[time - base_time]
        if key is None:
            key_length, key_size = _NULL, 0
        else:
            key_size = len(key)
            key_length = small[key_size] if key_size < known else VARINTS[key_size]
        if value is None:
            value_length, value_size = _NULL, 0
        else:
            value_size = len(value)
            value_length = small[value_size] if value_size < known else VARINTS[value_size]
        size = len(stamp) + len(offset) + len(key_length) + len(value_length) + len(tail)
        size += key_size + value_size
        pieces.append(small[size] if size < known else VARINTS[size])
        pieces.append(stamp)
        pieces.append(offset)
        pieces.append(key_length)
        if key is not None:
            pieces.append(key)
        pieces.append(value_length)
        if value is not None:
            pieces.append(value)
        pieces.append(tail)
        if len(pieces) > _JOINED_AT_ONCE:
            batch += b"".join(pieces)
            pieces = []
    batch += b"".join(pieces)
    return batch


def _encode_headers(column: Sequence[Headers]) -> list[bytes]:
    small, known = _small(), TABLE_SIZE
    found: list[bytes] = []
    last: object = None
    encoded = _NONE
    for headers in column:
        if not headers:
            found.append(_NONE)
            continue
        if headers is last:  # neighbours often share their headers
            found.append(encoded)
            continue
        count = len(headers)
        pieces = [small[count] if count < known else VARINTS[count]]
        for header in headers:
            name: bytes = header[0].encode()
            for part in (name, header[1]):
                if part is None:
                    pieces.append(_NULL)
                else:
                    pieces.append(small[len(part)] if len(part) < known else VARINTS[len(part)])
                    pieces.append(part)
        last, encoded = headers, b"".join(pieces)
        found.append(encoded)
    return found


def _offset_deltas(start: int, end: int) -> list[bytes]:
    return _small()[start:end] + [VARINTS[i] for i in range(max(start, TABLE_SIZE), end)]


def _are_alike(values: Sequence[bytes | None]) -> bool:
    """Whether all values have the same size, and none is null."""
    first, last = values[0], values[-1]
    if first is None or last is None or len(first) != len(last) or None in values:
        return False
    return len(set(map(len, values))) == 1  # type: ignore[arg-type]


def _rising_deltas(times: Sequence[int], base: int) -> list[bytes]:
    """Encoded differences from ``base``, for timestamps in ascending order."""
    if (times[-1] - times[0]) * _RUN > len(times):
        return [VARINTS[time - base] for time in times]
    deltas: list[bytes] = []
    while len(deltas) < len(times):  # one run of records with the same timestamp after another
        time = times[len(deltas)]
        end = bisect_right(times, time, len(deltas))
        deltas += [VARINTS[time - base]] * (end - len(deltas))
    return deltas


class _Stretch(NamedTuple):
    """Consecutive records whose deltas have the same size; ``times`` is empty if all are 0."""

    start: int
    end: int
    times: Sequence[bytes]
    offsets: Sequence[bytes]


def _stretches(count: int, times: Sequence[int] | None) -> list[_Stretch]:
    ends = {0, count, *(end for end in _WIDTH_ENDS if end < count)}
    if times is not None:
        ends.update(bisect_left(times, times[0] + end) for end in _WIDTH_ENDS)
    return [
        _Stretch(
            start,
            end,
            () if times is None else _rising_deltas(times[start:end], times[0]),
            _offset_deltas(start, end),
        )
        for start, end in pairwise(sorted(ends))
    ]


def _join_alike(values: Sequence[bytes], stretches: Sequence[_Stretch]) -> bytearray:
    """Records with values of the same size: one join, then one assignment for each varying byte."""
    size = len(values[0])
    middle = _NULL + VARINTS[size]
    records = bytearray(HEADER_SIZE)
    for start, end, times, offsets in stretches:
        numbers = (_across(times) if times else [bytes(end - start)]) + _across(offsets)
        length = VARINTS[2 + len(numbers) + len(middle) + size]
        # The bytes between two values. The first one, a zero, ends the previous record.
        gap = _join((b"\x00", length, bytes(1 + len(numbers)), middle))
        numbers_at = len(records) + len(length) + 1
        records.pop()
        records = gap.join((records, *values[start:end], b""))
        del records[1 - len(gap) :]
        for at, column in enumerate(numbers, numbers_at):
            records[at :: len(gap) + size] = column
    return records


def _across(numbers: Sequence[bytes]) -> list[bytes]:
    """The first byte of each number, then the second of each, …"""
    width, joined = len(numbers[0]), b"".join(numbers)
    return [joined[i::width] for i in range(width)]
