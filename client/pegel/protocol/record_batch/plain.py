"""Decodes records of any form, one after the other, and says what is wrong with malformed ones."""

from __future__ import annotations

from pegel.protocol.record_batch.batch import BatchHeader, invalid
from pegel.protocol.record_batch.varint import decode as read_varint

RecordHeaders = tuple[tuple[str, bytes | None], ...]


def read_plain(
    data: bytes,
    position: int,
    count: int,
    header: BatchHeader,
    offsets: list[int],
    timestamps: list[int],
    keys: list[bytes | None],
    values: list[bytes | None],
    headers: list[RecordHeaders],
) -> int:
    """Append the next ``count`` records to the columns; returns the position after them.

    Raises:
        CorruptBatchError, IndexError, ValueError: a record is malformed.
    """
    size = len(data)
    base_offset, base_timestamp = header.base_offset, header.base_timestamp
    last_offset_delta = header.last_offset_delta
    for _ in range(count):
        length = data[position]
        if length < 0x80:
            if length & 1:
                raise invalid("a record of negative length")
            length >>= 1
            position += 1
        else:
            length, position = read_varint(data, position)
        end = position + length
        if length < 0 or end > size:
            raise invalid("a record ends beyond the end of its batch")
        # One-byte numbers, the most frequent ones, are decoded inline: a call would cost more.
        position += 1
        number = data[position]
        if number < 0x80:
            position += 1
            timestamps.append(base_timestamp + ((number >> 1) ^ -(number & 1)))
        else:
            number, position = read_varint(data, position)
            timestamps.append(base_timestamp + number)
        number = data[position]
        if number < 0x80:
            position += 1
            number = (number >> 1) ^ -(number & 1)
        else:
            number, position = read_varint(data, position)
        if not 0 <= number <= last_offset_delta:
            raise invalid(f"offset delta {number} is not in its batch")
        offsets.append(base_offset + number)
        number = data[position]
        if number == 1:
            position += 1
            keys.append(None)
        else:
            number, position = read_varint(data, position)
            keys.append(data[position : position + number] if number >= 0 else None)
            position += max(0, number)
        number = data[position]
        if number < 0x80 and not number & 1:
            value_end = position + 1 + (number >> 1)
            values.append(data[position + 1 : value_end])
            position = value_end
        else:
            number, position = read_varint(data, position)
            values.append(data[position : position + number] if number >= 0 else None)
            position += max(0, number)
        if data[position] == 0:
            position += 1
            headers.append(())
        else:
            found, position = read_headers(data, position, end)
            headers.append(found)
        if position != end:
            raise invalid("a record's length and its fields differ")
    return position


def read_headers(data: bytes, position: int, end: int) -> tuple[RecordHeaders, int]:
    """The headers of a record, and the position after them. Raises as ``read_plain``."""
    count, position = read_varint(data, position)
    if count < 0 or count * 2 > end - position:
        raise invalid(f"{count} headers do not fit in their record")
    headers: list[tuple[str, bytes | None]] = []
    for _ in range(count):
        length, position = read_varint(data, position)
        if length < 0:
            raise invalid("a header without a name")
        name = data[position : position + length].decode()
        position += length
        length, position = read_varint(data, position)
        value = None
        if length >= 0:
            value = data[position : position + length]
            position += length
        headers.append((name, value))
    return tuple(headers), position
