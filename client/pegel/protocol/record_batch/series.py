"""Joins the records of many small batches in one set of columns.

A producer that sends few records at a time writes batches of that size, and creating a
``BatchReader`` takes as long as decoding dozens of records. So the batches that follow one are
passed to ``read_records`` directly, up to the first one that needs more: one that is compressed,
has gaps, or is malformed.
"""

from __future__ import annotations

from typing import Final

from pegel.protocol.record_batch.batch import (
    CHECKSUM_FROM,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    MAGIC_AT,
    read_header,
)
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.records import read_records
from pegel.runtime.checksum import crc32c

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
    epoch, allowed = columns.header.partition_leader_epoch, 0 if aborts else _TRANSACTIONAL
    while len(data) - position >= HEADER_SIZE:
        header = read_header(data, position)
        count, end = header.record_count, position + header.batch_length + LENGTH_OVERHEAD
        if (
            header.magic != MAGIC
            or header.attributes & ~allowed
            or header.partition_leader_epoch != epoch
            or header.base_offset < offset
            or not 0 < count <= most
            or count != header.last_offset_delta + 1
            or not position + HEADER_SIZE <= end <= len(data)
            or crc32c(data[position + CHECKSUM_FROM : end]) != header.crc
        ):
            break
        before = len(columns.offsets)
        try:
            is_whole = read_records(data, position + HEADER_SIZE, count, header, columns) == end
        except (IndexError, OverflowError, ValueError):
            is_whole = False
        if not is_whole:  # a ``BatchReader`` will say what is wrong
            columns.truncate(before)
            break
        position, offset, most = end, header.base_offset + count, most - count
    return position, offset
