"""Decodes records of different lengths, with everything inline that most of them have.

The plain decoder calls a function for each number above 63, and computes each offset. Most records
have consecutive offsets, no headers, and lengths of one or two bytes. This loop expects exactly
that, compares every byte that is not content, and stops before the first record that differs.
"""

from __future__ import annotations

from typing import Any, Final

from pegel.protocol.record_batch.varint import decode as read_varint

# Offset deltas from here on take more than three bytes.
_DELTAS_END: Final = 1 << 20


def read_varied(
    data: bytes,
    position: int,
    most: int,
    delta: int,
    base_time: int,
    timestamps: list[int],
    keys: list[bytes | None],
    values: list[bytes | None],
) -> int:
    """Append up to ``most`` records to the columns; returns the position after them.

    Stops before a record that is unusual or malformed.

    Args:
        delta: the offset delta of the first one.
        base_time: of the batch, in milliseconds.
    """
    last_time = 0
    timestamp: Any = base_time  # compiled, an ``int`` would become a new object for each record
    try:
        for expected in range(2 * delta, 2 * min(delta + most, _DELTAS_END), 2):
            at = position + 1
            length = data[position]
            if length > 0x7F:
                length += (data[at] - 1) * 128
                if length > 0x3FFF:
                    break  # longer than two bytes, as the fields could be as well
                at += 1
            begin = at
            at += 1
            time = data[at]
            if time > 0x7F:
                at += 1
                time += (data[at] - 1) * 128
                if time > 0x3FFF:
                    time, at = read_varint(data, at - 1)
                    time = 2 * time if time >= 0 else -2 * time - 1
                    at -= 1
            if time != last_time:
                last_time, timestamp = time, base_time + ((time >> 1) ^ -(time & 1))
            at += 1
            number = data[at]
            if number > 0x7F:
                at += 1
                number += (data[at] - 1) * 128
                if number > 0x3FFF:
                    at += 1
                    number += (data[at] - 1) * 16384
            if number != expected:
                break
            size = data[at + 1]
            at += 2
            if size & 1:  # negative: there is no key
                if size > 1:
                    break
                key = None
            else:
                if size > 0x7F:
                    size += (data[at] - 1) * 128
                    at += 1
                end = at + size // 2
                key = data[at:end]
                at = end
            size = data[at]
            at += 1
            if size > 0x7F:
                size += (data[at] - 1) * 128
                at += 1
            end = at + size // 2
            # An odd size is negative: a null value, which the plain decoder reads.
            if size & 1 or data[end] or (end + 1 - begin) * 2 != length:
                break
            timestamps.append(timestamp)
            keys.append(key)
            values.append(data[at:end])
            position = end + 1
    except IndexError:
        pass  # cut off: the plain decoder says where
    return position
