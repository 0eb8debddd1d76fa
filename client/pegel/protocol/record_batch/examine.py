"""Reads the properties of a batch's records, to check its header against them.

The header is written by the client. Its largest timestamp, record count and offsets determine how
long a broker keeps the batch, how it finds it, and what it returns to consumers. So they are
verified, as in Apache Kafka's LogValidator. Records with the same layout are checked together by
strided slices, which are loops in C and take a few microseconds per batch. Others have to be
checked one by one, which costs as much as everything else that a broker does with them. Therefore
``skim`` runs for every batch, and ``examine`` only for some.
"""

from __future__ import annotations

import ctypes
import functools
from typing import Literal, NamedTuple

from pegel.protocol.record_batch.batch import HEADER_SIZE, BatchHeader, invalid
from pegel.protocol.record_batch.compression import Buffer
from pegel.protocol.record_batch.varint import decode as read_varint
from pegel.protocol.record_batch.varint import encode
from pegel.protocol.record_batch.varint import size as varint_size

# Up to this many records are always checked one by one, at half a microsecond each.
FEW_RECORDS = 8
_COPIED_BYTES = 16 << 10
# A shorter run is not worth the check.
MIN_RUN = 16
# Offset deltas below these limits take no byte, one, two, three (larger ones are not in a table).
_DELTA_ENDS = (0, 64, 8192, 65536)
_ODD, _EVEN = bytes(range(1, 256, 2)), bytes(range(0, 256, 2))
_ONE_BYTE, _CONTINUED = bytes(range(128)), bytes(range(128, 256))
_ZIGZAG = [(n >> 1) ^ -(n & 1) for n in range(256)]


class BatchProperties(NamedTuple):
    """What the records of a batch say about its header.

    Timestamps are in ms since the Unix epoch; -1 for a record without one.

    ``consecutive``: the offset deltas are 0, 1, 2, …, as required from producers. ``has_keys``:
    every record has one.
    """

    min_timestamp: int
    max_timestamp: int
    consecutive: bool
    has_keys: bool


def examine(section: bytes, header: BatchHeader) -> BatchProperties:
    """Check every record of a batch; ``section`` contains the decompressed records.

    Raises:
        CorruptBatchError: INVALID_RECORD if their number differs from the header's, or if they
            cannot be read.
    """
    count, base_time = header.record_count, header.base_timestamp
    position, number, stretch = 0, 0, MIN_RUN
    time_min, time_max = 1 << 64, -1 << 64
    consecutive = has_keys = True
    while number < count:
        left = count - number
        alike = 0
        try:
            if left >= MIN_RUN and consecutive:
                alike, end, earliest, latest, keyed = _measure_run(section, position, number, left)
            in_order = True
            if not alike:
                # Check for runs less and less often, so that this costs nothing if no two records
                # are alike.
                alike = min(left, stretch)
                stretch *= 4
                end, earliest, latest, in_order, keyed = _look(
                    section, position, number, number + alike
                )
        except (IndexError, ValueError) as error:
            raise invalid(f"record {number} of {count} or one after it: {error}") from None
        position = end
        number += alike
        time_min = min(time_min, earliest)
        time_max = max(time_max, latest)
        consecutive = consecutive and in_order
        has_keys = has_keys and keyed
    if position != len(section):
        raise invalid(f"{len(section) - position} bytes after the last of {count} records")
    return BatchProperties(base_time + time_min, base_time + time_max, consecutive, has_keys)


def skim(batch: Buffer, header: BatchHeader) -> tuple[int, int] | Literal[False] | None:
    """A fast check for every batch: returns the smallest and largest timestamp.

    ``batch`` is complete and not compressed.

    Like ``examine``, but for records with the same layout, it reads only what the header refers to:
    lengths, timestamps and offsets. Returns ``None`` if many records differ in size, so that
    nothing is known; ``False`` if records and header contradict each other, in which case
    ``examine`` finds out how.
    """
    size_of_all = len(batch)
    count, number = header.record_count, 0
    base_time = header.base_timestamp
    if count == 1:
        first = _alone(size_of_all - HEADER_SIZE)
        if first and batch[HEADER_SIZE : HEADER_SIZE + len(first)] == first and not batch[-1]:
            return base_time, base_time
    # Copying a few bytes costs less than avoiding the copy.
    section, start = (bytes(batch), 0) if size_of_all < _COPIED_BYTES else _sliceable(batch)
    position, end_of_all = start + HEADER_SIZE, start + size_of_all
    times: list[int] = []
    try:
        while number < count:
            length = section[position]
            start = position + 1
            if length > 0x7F:
                high = section[start]
                start += 1
                if high > 0x7F:
                    length, start = read_varint(section, position)
                    length <<= 1
                else:
                    length = length & 0x7F | high << 7
            if length & 1:
                return False
            end = start + (length >> 1)
            left = count - number
            if left > FEW_RECORDS:
                if end > end_of_all:
                    return False
                size = end - position
                last = 64 if number < 64 else 8192 if number < 8192 else 65536
                alike = min(left, last - number, (end_of_all - position) // size)
                if alike < 2 or not _skim_run(
                    section, position, start, size=size, number=number, count=alike, times=times
                ):
                    return None
                position += alike * size
                number += alike
                continue
            time = section[start + 1]
            start += 2
            if time > 0x7F:
                time, start = read_varint(section, start - 1)
            else:
                time = (time >> 1) ^ -(time & 1)
            times.append(time)
            delta = section[start]
            start += 1
            if delta > 0x7F:
                delta, start = read_varint(section, start - 1)
                delta <<= 1
            if delta != number << 1:
                return False
            for _ in range(2):  # key and value
                length = section[start]
                start += 1
                if length > 0x7F:
                    length, start = read_varint(section, start - 1)
                    length <<= 1
                if length > 1:  # 1 means null
                    start += length >> 1
            if section[start]:
                start = _skip_headers(section, start, end) - 1
            if start + 1 != end:
                return False
            position = end
            number += 1
    except (IndexError, ValueError):
        return False
    if position != end_of_all:
        return False
    return base_time + min(times), base_time + max(times)


@functools.lru_cache(maxsize=1024)
def _alone(size: int) -> bytes:
    """The first bytes of a batch's only record, if it takes ``size`` bytes and has only a value.

    The size determines everything before the value. Empty if no such record exists.
    """
    length = _length_within(size)
    value_length = _length_within(size - len(length) - 5)
    return length + b"\0\0\0\1" + value_length if length and value_length else b""


def _length_within(size: int) -> bytes:
    """The length prefix of a field that takes ``size`` bytes with it; empty if impossible."""
    for width in range(1, min(size, 5) + 1):
        if varint_size(size - width) == width:
            return encode(size - width)
    return b""


def _sliceable(batch: Buffer) -> tuple[bytes | bytearray, int]:
    """The object that contains ``batch``, and the position of the batch in it.

    Strided slices of a memoryview are slow to copy, unlike those of the underlying object. Copying
    the whole batch would cost more than all the other steps.
    """
    if not isinstance(batch, memoryview):
        return batch, 0
    owner = batch.obj
    if batch.readonly or not isinstance(owner, bytearray):
        return bytes(batch), 0
    return owner, _address(batch) - _address(owner)


def _address(buffer: bytearray | memoryview) -> int:
    return ctypes.addressof(ctypes.c_char.from_buffer(buffer))


def _skim_run(
    data: bytes | bytearray,
    position: int,
    start: int,
    size: int,
    number: int,
    count: int,
    times: list[int],
) -> bool:
    """Whether ``count`` records from ``number`` on are alike; adds the extremes to ``times``.

    Offsets that increase by one at a constant distance are no coincidence. So it is sufficient to
    check one byte of each record, and all bytes of the first and last ones.
    """
    end = position + count * size
    last = end - size
    if number:
        if data[last : last + start - position] != data[position:start]:
            return False
    else:
        for at in range(position, start):
            column = data[at:end:size]
            if column != column[:1] * count:
                return False
    at = start + 1
    low = data[at:end:size]
    if low[0] > 0x7F:
        at += 1
        high = data[at:end:size]
        if not high.isascii() or low.translate(None, _CONTINUED):
            return False
        times += _two_byte_extremes(low, high)
    elif low == low[:1] * count:
        times.append(_ZIGZAG[low[0]])
    elif low.isascii():
        times += _one_byte_extremes(low)
    else:
        return False
    width = 1 if number < 64 else 2 if number < 8192 else 3
    first = number - _DELTA_ENDS[width - 1]
    columns = _delta_columns(width)
    at += 1
    if data[at:end:size] != columns[0][first : first + count]:
        return False
    at += last - position
    return all(data[at + i] == column[first + count - 1] for i, column in enumerate(columns))


_NO_RUN = (0, 0, 0, 0, False)


def _measure_run(
    data: bytes, position: int, number: int, most: int
) -> tuple[int, int, int, int, bool]:
    """Finds records from ``number`` on with the same layout, like ``runs.read_run``.

    Returns their count (0: too few to matter), the position after them, the smallest and largest
    timestamp delta, and whether they have keys. Compares every byte that is not content, using one
    strided slice per position: a loop in C.
    """
    length, time_at = read_varint(data, position)
    size = time_at - position + length
    time_at += 1
    _, delta_at = read_varint(data, time_at)
    delta, key_length_at = read_varint(data, delta_at)
    key_size, key_at = read_varint(data, key_length_at)
    value_length_at = key_at + key_size if key_size > 0 else key_at
    value_size, value_at = read_varint(data, value_length_at)
    if value_at + max(0, value_size) + 1 != position + size or delta != number:
        return _NO_RUN
    delta_width = key_length_at - delta_at
    if number >= _DELTA_ENDS[-1] or delta_width != (
        1 if number < 64 else 2 if number < 8192 else 3
    ):
        return _NO_RUN
    count = min(most, _DELTA_ENDS[delta_width] - number, (len(data) - position) // size)
    if count < MIN_RUN:
        return _NO_RUN
    end = position + count * size
    for places in (
        range(position, time_at),
        range(key_length_at, key_at),
        range(value_length_at, value_at),
        (position + size - 1,),
    ):
        for at in places:
            column = data[at:end:size]
            if column != column[:1] * count:  # the first difference shows how many are alike
                count -= len(column.lstrip(column[:1]))
                if count < MIN_RUN:
                    return _NO_RUN
                end = position + count * size
    first = number - _DELTA_ENDS[delta_width - 1]
    for i, column in enumerate(_delta_columns(delta_width)):
        if data[delta_at + i : end : size] != column[first : first + count]:
            return _NO_RUN
    low = data[time_at:end:size]
    if delta_at - time_at == 1:
        if not low.isascii():
            return _NO_RUN
        earliest, latest = _one_byte_extremes(low)
    elif delta_at - time_at == 2:
        high = data[time_at + 1 : end : size]
        if not high.isascii() or low.translate(None, _CONTINUED):
            return _NO_RUN
        earliest, latest = _two_byte_extremes(low, high)
    else:
        return _NO_RUN
    return count, end, earliest, latest, key_size >= 0


# On thousands of bytes, ``min``, ``max`` and ``set`` take a hundred times as long as this.


def _one_byte_extremes(column: bytes | bytearray) -> tuple[int, int]:
    """The smallest and largest of these one-byte numbers, all below 128."""
    first, last = column[0] >> 1, column[-1] >> 1
    if not column.translate(None, _EVEN[first : last + 1]):  # usual: they are in time order
        return first, last
    numbers = [_ZIGZAG[byte] for byte in _ONE_BYTE if byte in column]
    return min(numbers), max(numbers)


def _two_byte_extremes(low: bytes | bytearray, high: bytes | bytearray) -> tuple[int, int]:
    """The smallest and largest of the numbers with these low and high bytes."""
    present = [byte for byte in _ONE_BYTE if byte in high]
    # With zigzag encoding, negative numbers are odd. If there are none, the smallest and the
    # largest high byte determine the result.
    growing = len(low.translate(None, _ODD)) == len(low)
    found = []
    for byte in (present[0], present[-1]) if growing else present:
        first, end = high.find(byte), high.rfind(byte) + 1
        part = low[first:end]
        if high.count(byte) != end - first:  # other values are in between
            part = bytearray([n for n, m in zip(low, high, strict=True) if m == byte])
        found += [n & 0x7F | byte << 7 for n in _CONTINUED if n in part]
    numbers = [(n >> 1) ^ -(n & 1) for n in found]
    return min(numbers), max(numbers)


@functools.cache
def _delta_columns(width: int) -> list[bytes]:
    """The bytes of all offset deltas of this width: the first byte of each, the second, …"""
    start, end = _DELTA_ENDS[width - 1], _DELTA_ENDS[width]
    more = [0x80] * (width - 1) + [0]
    columns = [bytes([n << 1 & 0x7F | more[0] for n in range(64)]) * ((end - start) // 64)]
    for i, lasts in zip(range(1, width), (64, 8192), strict=False):  # how many deltas share it
        bits = [n // lasts & 0x7F | more[i] for n in range(start, end, lasts)]
        columns.append(b"".join(bytes([byte]) * lasts for byte in bits))
    return columns


def _look(data: bytes, position: int, number: int, stop: int) -> tuple[int, int, int, bool, bool]:
    """Check the records from ``number`` to ``stop`` one by one.

    Returns the position after them, the smallest and largest timestamp delta, whether their offset
    deltas are consecutive, and whether all have keys.

    Raises:
        IndexError, ValueError: a record is malformed.
    """
    size = len(data)
    times: list[int] = []
    add_time = times.append
    in_order = keyed = True
    for expected in range(number, stop):
        # One-byte numbers, the most frequent ones, are decoded inline: a call would cost more.
        length = data[position]
        if length < 0x80 and not length & 1:
            position += 1
            length >>= 1
        else:
            length, position = read_varint(data, position)
        end = position + length
        if length < 0 or end > size:
            raise ValueError("it ends beyond the end of its batch")
        time = data[position + 1]
        if time < 0x80:
            position += 2
            time = (time >> 1) ^ -(time & 1)
        else:
            time, position = read_varint(data, position + 1)
        add_time(time)
        delta = data[position]
        if delta < 0x80:
            position += 1
            delta = (delta >> 1) ^ -(delta & 1)
        else:
            delta, position = read_varint(data, position)
        if delta != expected:
            in_order = False
        length = data[position]
        if length == 1:
            position += 1
            keyed = False
        else:
            length, position = read_varint(data, position)
            if length < 0:
                keyed = False
            else:
                position += length
        length = data[position]
        if length < 0x80 and not length & 1:
            position += 1 + (length >> 1)
        else:
            length, position = read_varint(data, position)
            if length > 0:
                position += length
        if data[position]:
            position = _skip_headers(data, position, end)
        else:
            position += 1
        if position != end:
            raise ValueError("its length and its fields differ")
    return position, min(times), max(times), in_order, keyed


def _skip_headers(data: bytes | bytearray, position: int, end: int) -> int:
    count, position = read_varint(data, position)
    if count < 0 or count * 2 > end - position:
        raise ValueError(f"{count} headers do not fit in it")
    for _ in range(count):
        size, position = read_varint(data, position)
        if size < 0:
            raise ValueError("a header without a name")
        size, position = read_varint(data, position + size)
        position += max(0, size)
    return position
