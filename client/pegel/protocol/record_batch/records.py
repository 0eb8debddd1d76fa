"""Decodes records of any form, one after the other, and says what is wrong with malformed ones.

A record is its length, an unused byte of attributes, its timestamp and offset as deltas from those
of the batch, a key, a value, and headers. All numbers are varints with zigzag encoding: the lowest
bit is the sign. A key or value is its length, or -1 for null, and then its bytes.
"""

from __future__ import annotations

from typing import Any, Final

from pegel.protocol.record_batch.batch import BatchHeader, invalid
from pegel.protocol.record_batch.columns import RecordColumns, RecordHeaders
from pegel.protocol.record_batch.varint import decode as read_varint

# The number that a byte stands for; -1 if that is negative, or if the varint has more bytes.
_ONE_BYTE: Final = [-1 if byte & 0x81 else byte >> 1 for byte in range(256)]


def read_records(
    data: bytes, position: int, count: int, header: BatchHeader, columns: RecordColumns
) -> int:
    """Append the next ``count`` records to ``columns``; returns the position after them.

    Varints of one or two bytes are read inline, because a call for each would take longer than all
    the rest. They keep their zigzag encoding until they are used.

    Raises:
        CorruptBatchError, IndexError, OverflowError, ValueError: a record is malformed.
    """
    offsets, timestamps, keys = columns.offsets, columns.timestamps, columns.keys
    values, headers = columns.values, columns.headers
    base_offset, base_timestamp = header.base_offset, header.base_timestamp
    last_delta = 2 * header.last_offset_delta
    last_time = 0
    # Records with the same time share one object. Compiled, an ``int`` would be a new one for each.
    timestamp: Any = base_timestamp
    last_encoded = b"\x00"
    last_headers: RecordHeaders = ()
    at, data_end = position, len(data)
    for _ in range(count):
        length = data[at]
        at += 1
        if length > 0x7F:
            length += (data[at] - 1) * 128
            at += 1
            if length > 0x3FFF:
                length, at = _read_long(data, at - 2)
        if length & 1:
            raise invalid("a record of negative length")
        end = at + length // 2
        if end > data_end:
            raise invalid("a record ends beyond the end of its batch")

        time = data[at + 1]
        at += 2
        if time > 0x7F:
            time += (data[at] - 1) * 128
            at += 1
            if time > 0x3FFF:
                time, at = _read_long(data, at - 2)
        if time != last_time:
            last_time, timestamp = time, base_timestamp + ((time >> 1) ^ -(time & 1))
        timestamps.append(timestamp)

        delta = data[at]
        at += 1
        if delta > 0x7F:
            delta += (data[at] - 1) * 128
            at += 1
            if delta > 0x3FFF:
                delta, at = _read_long(data, at - 2)
        if delta & 1 or delta > last_delta:
            raise invalid(f"offset delta {(delta >> 1) ^ -(delta & 1)} is not in its batch")
        offsets.append(base_offset + delta // 2)

        size = data[at]
        at += 1
        if size > 0x7F:
            size, at = _read_long(data, at - 1)
        if size & 1:
            keys.append(None)
        else:
            start, at = at, at + size // 2
            keys.append(data[start:at])

        size = data[at]
        at += 1
        if size > 0x7F:
            size += (data[at] - 1) * 128
            at += 1
            if size > 0x3FFF:
                size, at = _read_long(data, at - 2)
        if size & 1:
            values.append(None)
        else:
            start, at = at, at + size // 2
            values.append(data[start:at])

        if data[at]:
            encoded = data[at:end]
            if encoded == last_encoded:  # neighbours often have the same headers
                at = end
            else:
                last_headers, at = _read_headers(data, at, end)
                last_encoded = encoded
            headers.append(last_headers)
        else:
            at += 1
            headers.append(())
        if at != end:
            raise invalid("a record's length and its fields differ")
    return at


def _read_long(data: bytes, position: int) -> tuple[int, int]:
    """A varint of any length, still in zigzag encoding, and the position after it."""
    number, end = read_varint(data, position)
    return 2 * number if number >= 0 else -2 * number - 1, end


def _read_headers(data: bytes, position: int, end: int) -> tuple[RecordHeaders, int]:
    """The headers of a record, and the position after them. Raises as ``read_records``."""
    count, position = _ONE_BYTE[data[position]], position + 1
    if count < 0:
        count, position = read_varint(data, position - 1)
    if count < 0 or count * 2 > end - position:
        raise invalid(f"{count} headers do not fit in their record")
    headers: list[tuple[str, bytes | None]] = []
    for _ in range(count):
        length, position = _ONE_BYTE[data[position]], position + 1
        if length < 0:
            length, position = read_varint(data, position - 1)
        if length < 0:
            raise invalid("a header without a name")
        # Brokers accept any bytes as a name, and Java's consumer also replaces invalid ones.
        name = _text(data[position : position + length])
        position += length
        length, position = _ONE_BYTE[data[position]], position + 1
        if length < 0:
            length, position = read_varint(data, position - 1)
        value = None
        if length >= 0:
            value = data[position : position + length]
            position += length
        headers.append((name, value))
    return tuple(headers), position


def _text(name: bytes) -> str:
    try:
        return name.decode()  # compiled, it is faster without arguments
    except UnicodeDecodeError:
        return name.decode(errors="replace")
