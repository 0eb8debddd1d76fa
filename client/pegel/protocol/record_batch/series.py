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
_TRANSACTIONAL: Final = 0x10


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
    header_size, overhead, known_magic = HEADER_SIZE, LENGTH_OVERHEAD, MAGIC
    wanted_epoch = columns.header.partition_leader_epoch
    allowed = 0 if aborts else _TRANSACTIONAL
    while len(data) - position >= header_size:
        head: tuple[int, int, int, int, int, int, int, int, int] = _read_head(data, position)
        base, length, epoch, magic, crc, attributes, last_delta, time, count = head
        end = position + length + overhead
        if magic != known_magic or attributes | allowed != allowed or epoch != wanted_epoch:
            break
        if not 0 < count <= most or count != last_delta + 1 or base < offset:
            break
        if not position + header_size <= end <= len(data):
            break
        checked = data[position + _CHECKED_FROM : end]
        if crc32c(checked) != crc:
            break
        before = len(values)
        at = header_size - _CHECKED_FROM
        at = read_varied(checked, at, count, 0, time, timestamps, keys, values)
        found = len(values) - before
        for each in range(base, base + found):
            offsets.append(each)
            headers.append(())
        if found < count:
            try:
                at = read_plain(
                    checked, at, count - found, read_header(data, position),
                    offsets, timestamps, keys, values, headers,
                )  # fmt: skip
            except (IndexError, ValueError):
                at = -1
        if at != len(checked):
            del offsets[before:], timestamps[before:], keys[before:]
            del values[before:], headers[before:]
            break
        position, offset, most = end, base + count, most - count
    return position, offset
