"""Decodes runs of records with the same layout column by column instead of one by one.

Many batches contain records of the same size: keys and values have constant lengths, and there are
no headers. Then everything except the content is at the same distance in each record, and a single
strided slice (a loop in C) checks or reads it for all of them. A run ends where a length changes,
or where the offset delta needs another byte (at 64 and 8192). Other records are left to
``read_records``.

Nothing is assumed: every byte that is not part of a key, value or timestamp is compared.
"""

from __future__ import annotations

import functools
import struct
from typing import NamedTuple

from pegel.protocol.record_batch.batch import BatchHeader
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.varint import decode as read_varint

# A shorter run is not worth the check.
MIN_RUN = 16
# Deltas below these limits take one byte, two, three (larger ones are not in a table).
_TABLE_END = 65536
_WIDTH_ENDS = (0, 64, 8192, _TABLE_END)
_ZIGZAG = [(n >> 1) ^ -(n & 1) for n in range(256)]


class _Layout(NamedTuple):
    """Positions within each record, from its first byte; -1: there is no key or value."""

    size: int
    time_at: int
    time_width: int
    delta_at: int
    delta_width: int
    key_at: int
    key_size: int
    value_at: int
    value_size: int


def read_run(
    data: bytes, position: int, most: int, header: BatchHeader, columns: RecordColumns
) -> int:
    """Append up to ``most`` records with the same layout; returns the position after them.

    Appends none if there are fewer than ``MIN_RUN``, or if they are malformed.
    """
    layout = _layout(data, position) if most >= MIN_RUN else None
    if layout is None:
        return position
    last_delta = header.last_offset_delta
    first, _ = read_varint(data, position + layout.delta_at)
    if not 0 <= first <= last_delta or first >= _WIDTH_ENDS[-1]:
        return position
    if first < _WIDTH_ENDS[layout.delta_width - 1] or layout.delta_width >= len(_WIDTH_ENDS):
        return position  # longer than necessary: valid, but no client writes this
    end_delta = next(e for e in _WIDTH_ENDS if e > first)
    size = layout.size
    count = min(most, end_delta - first, last_delta - first + 1, (len(data) - position) // size)
    while count >= MIN_RUN and not _alike(data, position, first, count, layout):
        count //= 4
    if count < MIN_RUN:
        return position
    end = position + count * size
    offset, records = header.base_offset + first, memoryview(data)[position:end]
    columns.offsets.extend(range(offset, offset + count))
    columns.timestamps.extend(
        _times(data, position + layout.time_at, end, layout, header.base_timestamp, count)
    )
    columns.keys.extend(_contents(records, size, layout.key_at, layout.key_size))
    columns.values.extend(_contents(records, size, layout.value_at, layout.value_size))
    columns.headers.extend([()] * count)
    return end


def _layout(data: bytes, position: int) -> _Layout | None:
    """The layout of the record at ``position``, if it is valid and has no headers."""
    try:
        length, at = read_varint(data, position)
        end = at + length
        if length < 0 or end > len(data):
            return None
        time_at = at + 1
        _, delta_at = read_varint(data, time_at)
        _, key_length_at = read_varint(data, delta_at)
        key_size, key_at = read_varint(data, key_length_at)
        value_length_at = key_at + max(0, key_size)
        value_size, value_at = read_varint(data, value_length_at)
        if value_at + max(0, value_size) + 1 != end or data[end - 1] != 0:
            return None
    except (IndexError, ValueError):
        return None
    return _Layout(
        size=end - position,
        time_at=time_at - position,
        time_width=delta_at - time_at,
        delta_at=delta_at - position,
        delta_width=key_length_at - delta_at,
        key_at=key_at - position,
        key_size=key_size,
        value_at=value_at - position,
        value_size=value_size,
    )


def _alike(data: bytes, position: int, first_delta: int, count: int, layout: _Layout) -> bool:
    """Whether ``count`` records have this layout and consecutive offsets."""
    size = layout.size
    end = position + count * size
    after_key = layout.key_at + max(0, layout.key_size)
    fixed = (
        *range(layout.time_at),
        *range(layout.delta_at + layout.delta_width, layout.key_at),
        *range(after_key, layout.value_at),
        size - 1,
    )
    for at in fixed:
        start = position + at
        if data[start:end:size].count(data[start]) != count:
            return False
    times = [data[position + layout.time_at + i : end : size] for i in range(layout.time_width)]
    if max(times[-1]) > 0x7F or any(min(column) < 0x80 for column in times[:-1]):
        return False
    columns = [data[position + layout.delta_at + i : end : size] for i in range(layout.delta_width)]
    return columns == _delta_columns(first_delta, count, layout.delta_width)


@functools.lru_cache(maxsize=4)
def _delta_table(width: int) -> list[bytes]:
    """The bytes of all offset deltas of this width: the first byte of each, the second, …"""
    start, end = _WIDTH_ENDS[width - 1], min(_WIDTH_ENDS[width], _TABLE_END)
    columns: list[bytes] = []
    for i in range(width):
        more = 0x80 if i < width - 1 else 0
        columns.append(bytes([((n << 1) >> 7 * i) & 0x7F | more for n in range(start, end)]))
    return columns


def _delta_columns(first: int, count: int, width: int) -> list[bytes]:
    start = _WIDTH_ENDS[width - 1]
    return [c[first - start : first - start + count] for c in _delta_table(width)]


def _times(
    data: bytes, start: int, end: int, layout: _Layout, base_time: int, count: int
) -> list[int]:
    size, width = layout.size, layout.time_width
    low = data[start:end:size]
    if width == 1:
        if low.count(low[0]) == count:
            return [base_time + _ZIGZAG[low[0]]] * count
        return [base_time + _ZIGZAG[n] for n in low]
    numbers = [n & 0x7F for n in low]
    for i in range(1, width):
        shift = 7 * i
        numbers = [
            n | (m & 0x7F) << shift
            for n, m in zip(numbers, data[start + i : end : size], strict=True)
        ]
    return [base_time + ((n >> 1) ^ -(n & 1)) for n in numbers]


def _contents(records: memoryview, size: int, at: int, length: int) -> list[bytes | None]:
    """The ``length`` bytes at ``at`` of each record, which has ``size`` bytes."""
    if length < 0:
        return [None] * (len(records) // size)
    # A single loop in C; one slice per record would take twice as long.
    content = struct.Struct(f"{at}x{length}s{size - at - length}x")
    return [found for (found,) in content.iter_unpack(records)]
