"""Finds the records that repeat the layout of one that ``walk`` has accepted.

It has no rules of its own: a record is well-formed if every byte that is not content equals that of
a well-formed one. One strided slice, a loop in C, compares a byte of all records. In the
interpreter, that is many times faster than walking over them.
"""

from __future__ import annotations

import functools

from pegel.protocol.record_batch.varint import decode as read_varint

# Fewer records are not worth the comparison.
MIN_REPEATS = 32
# Offset deltas below these limits take no byte, one, two, three (larger ones are not in a table).
_DELTA_ENDS = (0, 64, 8192, 65536)
_ODD, _EVEN = bytes(range(1, 256, 2)), bytes(range(0, 256, 2))
_ONE_BYTE, _CONTINUED = bytes(range(128)), bytes(range(128, 256))
_ZIGZAG = [(n >> 1) ^ -(n & 1) for n in range(256)]
_NONE = (0, 0, 0)


def find_repeats(
    data: bytes, position: int, size: int, number: int, most: int
) -> tuple[int, int, int]:
    """Compare records with the well-formed one of ``size`` bytes at ``position``.

    Returns how many in a row have its layout and the offset deltas from ``number`` on, and their
    smallest and largest timestamp delta. The count includes that record, and is at most ``most``;
    it is 0 if there are too few to matter.
    """
    count = min(most, (len(data) - position) // size)
    if count < MIN_REPEATS or number >= _DELTA_ENDS[-1] or data[position] != data[position + size]:
        return _NONE
    time_at = read_varint(data, position)[1] + 1
    _, delta_at = read_varint(data, time_at)
    _, key_length_at = read_varint(data, delta_at)
    key_size, key_at = read_varint(data, key_length_at)
    value_length_at = key_at + max(0, key_size)
    value_size, value_at = read_varint(data, value_length_at)
    has_headers = value_at + max(0, value_size) + 1 != position + size
    delta_width = 1 if number < 64 else 2 if number < 8192 else 3
    count = min(count, _DELTA_ENDS[delta_width] - number)
    if has_headers or key_length_at - delta_at != delta_width or count < MIN_REPEATS:
        return _NONE
    end = position + count * size
    for at in (
        *range(position, time_at - 1),
        *range(key_length_at, key_at),
        *range(value_length_at, value_at),
        position + size - 1,
    ):
        column = data[at:end:size]
        if column != column[:1] * count:  # the first difference shows how many are alike
            count -= len(column.lstrip(column[:1]))
            if count < MIN_REPEATS:
                return _NONE
            end = position + count * size
    first = number - _DELTA_ENDS[delta_width - 1]
    for i, column in enumerate(_delta_columns(delta_width)):
        if data[delta_at + i : end : size] != column[first : first + count]:
            return _NONE
    low = data[time_at:end:size]
    if delta_at - time_at == 1:
        if not low.isascii():  # the timestamps need two bytes from there on
            low = low[: count - len(low.lstrip(_ONE_BYTE))]
        return len(low), *_one_byte_extremes(low)
    high = data[time_at + 1 : end : size]
    if delta_at - time_at > 2 or not high.isascii() or low.translate(None, _CONTINUED):
        return _NONE
    return count, *_two_byte_extremes(low, high)


# On thousands of bytes, ``min``, ``max`` and ``set`` take a hundred times as long as this.


def _one_byte_extremes(column: bytes) -> tuple[int, int]:
    """The smallest and largest of these one-byte numbers, all below 128."""
    first, last = column[0] >> 1, column[-1] >> 1
    if not column.translate(None, _EVEN[first : last + 1]):  # usual: they are in time order
        return first, last
    numbers = [_ZIGZAG[byte] for byte in _ONE_BYTE if byte in column]
    return min(numbers), max(numbers)


def _two_byte_extremes(low: bytes, high: bytes) -> tuple[int, int]:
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
            part = bytes([n for n, m in zip(low, high, strict=True) if m == byte])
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
