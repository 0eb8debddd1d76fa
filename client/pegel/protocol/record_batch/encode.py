"""Encodes many records into one batch.

The kernel joins records of any form. Values of the same size are quick without it too: they are
joined by the bytes between them, and the numbers are then written across all records at once.
"""

from __future__ import annotations

import struct
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from pegel.protocol.record_batch.batch import HEADER_SIZE, LENGTH_OVERHEAD, MAGIC
from pegel.protocol.record_batch.compression import Codec, compress
from pegel.protocol.record_batch.kernel import join_records
from pegel.protocol.record_batch.varint import TABLE_SIZE, VARINTS, offset_deltas, small_varints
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
# With this many records per timestamp, it is faster to search for them together than one by one.
_RUN = 16
# Offset deltas below these limits take one, two, three … bytes.
_WIDTH_ENDS = (1 << 6, 1 << 13, 1 << 20, 1 << 27, 1 << 34)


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
        batch = join_records(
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


def _encode_headers(column: Sequence[Headers]) -> list[bytes]:
    small, known = small_varints(), TABLE_SIZE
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
            offset_deltas(start, end),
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
