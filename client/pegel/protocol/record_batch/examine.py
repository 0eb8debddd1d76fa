"""Walks over all records of a batch: to check its header against them, or to list them.

The header is written by the client. Its largest timestamp, record count and offsets determine how
long a broker keeps the batch, how it finds it, and what it returns to consumers.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from pegel.protocol.record_batch.batch import BatchHeader, check_batch, invalid, read_header
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.record_batch.decode import DEFAULT_MAX_BYTES, records_section, records_view
from pegel.protocol.record_batch.kernel import WalkedRecord, walk

# A batch can have millions of records, so only this many are listed at a time.
_LISTED_AT_ONCE = 512
_INT64_MIN, _INT64_MAX = -(2**63), 2**63 - 1


class BatchProperties(NamedTuple):
    """What the records of a batch say about its header.

    Attributes:
        min_timestamp, max_timestamp: in ms since the Unix epoch; -1 for a record without one.
        consecutive: the offset deltas are 0, 1, 2, …, as required from producers.
        has_keys: every record has a key.
    """

    min_timestamp: int
    max_timestamp: int
    consecutive: bool
    has_keys: bool


def examine(section: Buffer, header: BatchHeader) -> BatchProperties:
    """Check every record of a batch that has some; ``section`` contains them, decompressed.

    Raises:
        CorruptBatchError: INVALID_RECORD if their number differs from the header's, or if they
            cannot be read.
    """
    try:
        position, earliest, latest, consecutive, has_keys = walk(
            section, 0, header.record_count, header.last_offset_delta, None
        )
    except (IndexError, ValueError) as error:
        raise _malformed(error, header) from None
    if position != len(section):
        raise _left_over(section, position, header)
    earliest, latest = header.base_timestamp + earliest, header.base_timestamp + latest
    if earliest < _INT64_MIN or latest > _INT64_MAX:
        raise invalid("a timestamp has more than 64 bits")
    return tuple.__new__(BatchProperties, (earliest, latest, consecutive, has_keys))


def list_records(section: bytes, header: BatchHeader) -> Iterator[list[WalkedRecord]]:
    """The records of a batch, some at a time. Arguments and errors are those of ``examine``."""
    count, base_time, position = header.record_count, header.base_timestamp, 0
    for number in range(0, count, _LISTED_AT_ONCE):
        found: list[WalkedRecord] = []
        some = min(count - number, _LISTED_AT_ONCE)
        try:
            position, earliest, latest, _, _ = walk(
                section, position, some, header.last_offset_delta, found
            )
        except (IndexError, ValueError) as error:
            raise _malformed(error, header) from None
        if base_time + earliest < _INT64_MIN or base_time + latest > _INT64_MAX:
            raise invalid("a timestamp has more than 64 bits")
        yield found
    if position != len(section):
        raise _left_over(section, position, header)


def iter_times(buffer: Buffer, position: int = 0) -> Iterator[tuple[int, int]]:
    """The offset and timestamp of each record of the stored batch at ``position``.

    Raises:
        CorruptBatchError: the batch is damaged, or its records cannot be read.
    """
    header = read_header(buffer, position)
    check_batch(buffer, position, header)
    base_offset, base_time = header.base_offset, header.base_timestamp
    append_time = header.max_timestamp if header.uses_log_append_time else None
    for records in list_records(records_section(buffer, position, header), header):
        for delta, time, _, _, _, _ in records:
            yield base_offset + delta, base_time + time if append_time is None else append_time


def check_records(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int = DEFAULT_MAX_BYTES
) -> None:
    """Check that consumers can read the stored batch at ``position``, which may lack records.

    Raises:
        CorruptBatchError: they cannot.
    """
    section = records_view(buffer, position, header, max_bytes, strict=True)
    if header.record_count:
        examine(section, header)
    elif section:
        raise _left_over(section, 0, header)


def _malformed(error: Exception, header: BatchHeader) -> CorruptBatchError:
    if isinstance(error, IndexError):
        return invalid(f"the batch ends before the last of its {header.record_count} records does")
    return invalid(str(error))


def _left_over(section: Buffer, position: int, header: BatchHeader) -> CorruptBatchError:
    size = len(section) - position
    return invalid(f"{size} bytes after the last of {header.record_count} records")
