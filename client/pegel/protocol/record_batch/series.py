"""Decodes many small batches in one loop.

A producer that sends few records at a time writes batches of that size, and opening a batch in the
general way takes as long as decoding a hundred records. This loop expects ordinary batches without
compression, and stops before the first one that is not; the general way says what is wrong with it.
"""

from __future__ import annotations

import struct
from typing import Final

from crc32c import crc32c

from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    MAGIC_AT,
    read_header,
)
from pegel.protocol.record_batch.decode import RecordColumns
from pegel.protocol.record_batch.plain import read_plain
from pegel.protocol.record_batch.varied import read_varied

# Base offset, length, leader epoch, magic, checksum, attributes, last offset delta, base timestamp,
# and the number of records.
_read_head: Final = struct.Struct(">qiibIhiq22xi").unpack_from
_CHECKED_FROM: Final = 21
_SMALL: Final = 4096
# Attributes of a batch.
CODECS: Final = 0x07
_TRANSACTIONAL: Final = 0x10
_NONE: Final = (0, 0, 0, 0, 0)
# No more batches are read in one go once they have been decompressed to so many bytes. Each counts
# as ``OPENING`` more, which limits the time as well.
JOINED_BYTES: Final = 1024 * 1024
OPENING: Final = 4096


def find_last(data: bytes) -> int:
    """Position of the last one of the complete batches that ``data`` begins with; 0: none."""
    header_size, overhead, magic, magic_at = HEADER_SIZE, LENGTH_OVERHEAD, MAGIC, MAGIC_AT
    last = at = 0
    while len(data) - at >= header_size and data[at + magic_at] == magic:
        length = ((data[at + 8] * 256 + data[at + 9]) * 256 + data[at + 10]) * 256 + data[at + 11]
        if not header_size <= length + overhead <= len(data) - at:
            break
        last, at = at, at + length + overhead
    return last


def check_ordinary(
    data: bytes, position: int, offset: int, epoch: int, allowed: int, most: int = 2**31
) -> tuple[int, int, int, int, int]:
    """End, base offset, base timestamp, record count and attributes of the batch at ``position``.

    All 0, unless it is complete and intact, has no gaps, and does not begin before ``offset``.

    Args:
        epoch: the leader epoch that it must have.
        allowed, most: the attributes that it may have, and how many records.
    """
    header_size, overhead, known_magic = HEADER_SIZE, LENGTH_OVERHEAD, MAGIC
    if len(data) - position < header_size:
        return _NONE
    head: tuple[int, int, int, int, int, int, int, int, int] = _read_head(data, position)
    base, length, its_epoch, magic, crc, attributes, last_delta, time, count = head
    end = position + length + overhead
    if magic != known_magic or attributes | allowed != allowed or its_epoch != epoch:
        return _NONE
    if not 0 < count <= most or count != last_delta + 1 or base < offset:
        return _NONE
    if not position + header_size <= end <= len(data):
        return _NONE
    start = position + _CHECKED_FROM
    # Copying a small batch takes less time than making a view of it.
    if crc32c(data[start:end] if length < _SMALL else memoryview(data)[start:end]) != crc:
        return _NONE
    return end, base, time, count, attributes


def read_series(
    data: bytes, position: int, offset: int, most: int, columns: RecordColumns, *, aborts: bool
) -> tuple[int, int]:
    """Append whole batches with the leader epoch of ``columns``, and ``most`` records at most.

    Returns the position and the offset after them.

    Args:
        offset: no batch may begin before it.
        aborts: batches of transactions may have been aborted, so stop before them.
    """
    offsets, timestamps, keys = columns.offsets, columns.timestamps, columns.keys
    values, headers = columns.values, columns.headers
    epoch, allowed = columns.header.partition_leader_epoch, 0 if aborts else _TRANSACTIONAL
    while True:
        end, base, time, count, _ = check_ordinary(data, position, offset, epoch, allowed, most)
        if not count:
            break
        before = len(values)
        at = read_varied(data, position + HEADER_SIZE, count, 0, time, timestamps, keys, values)
        found = len(values) - before
        for each in range(base, base + found):
            offsets.append(each)
            headers.append(())
        if found < count:
            try:
                at = read_plain(
                    data,
                    at,
                    count - found,
                    read_header(data, position),
                    offsets,
                    timestamps,
                    keys,
                    values,
                    headers,
                )
            except (IndexError, ValueError):
                at = -1
        if at != end:
            del offsets[before:], timestamps[before:], keys[before:]
            del values[before:], headers[before:]
            break
        position, offset, most = end, base + count, most - count
    return position, offset
