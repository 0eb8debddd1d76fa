"""The kernel in Python. It defines the interface, and runs where there is no C compiler. Pure.

Tests require the same results and errors from ``kernel.c``, so change both files together.
``records.py`` describes the format of records, and ``batch.py`` that of a batch's header.
"""

from __future__ import annotations

import struct
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from typing import Final, NamedTuple

from pegel.protocol.record_batch.batch import (
    CHECKSUM_FROM,
    CODEC_MASK,
    CONTROL,
    HAS_DELETE_HORIZON,
    HEADER,
    HEADER_SIZE,
    LENGTH_OVERHEAD,
    MAGIC,
    TRANSACTIONAL,
    BatchHeader,
    check_counts,
    newest_timestamp,
    read_header,
)
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.runtime.checksum import crc32c

# The options of ``scan``.
GAPS: Final = 1
CHECKSUMS: Final = 2
DETAILS: Final = 4
# The largest position, offset or count, for a limit that the caller does not need.
UNLIMITED: Final = 2**63 - 1

# An item of ``Run.details``, in this machine's byte order.
DETAIL: Final = struct.Struct("qqq")
# The entries of a segment's offset index, and of its time index.
OFFSET_ENTRY: Final = struct.Struct(">ii")
TIME_ENTRY: Final = struct.Struct(">qi")

_INT64_MIN: Final = -(2**63)
_NULL: Final = 1  # a length of -1, in zigzag encoding

# Offset delta, timestamp delta, key, whether the value is null, and where the record starts and
# ends.
WalkedRecord = tuple[int, int, bytes | None, bool, int, int]


class Run(NamedTuple):
    """Stored batches that follow each other in one leader epoch, as ``scan`` has found them.

    Attributes:
        data, origin: the bytes that were scanned, and the position of the first of them.
        start, last, end: where the first batch begins, the last one begins, and the last one ends.
        oldest_ms, newest_ms: the smallest and the largest ``BatchHeader.newest_ms``.
        details: a ``DETAIL`` for each batch, which ``details_of`` explains. They are packed,
            because an object for each number would cost more than the batch's checksum.
        producers: by producer id, the positions of that producer's batches, in series. Within a
            series, the producer's epoch stays the same, timestamps do not fall, and all batches or
            none are transactional. A control batch is a series by itself.

    The last two attributes are empty without the option ``DETAILS``.
    """

    data: Buffer
    origin: int
    start: int
    last: int
    end: int
    batches: int
    records: int
    base_offset: int
    next_offset: int
    leader_epoch: int
    oldest_ms: int
    newest_ms: int
    details: bytearray
    producers: dict[int, list[list[int]]]


class Keys(NamedTuple):
    """The records that ``list_keys`` has found.

    Attributes:
        keys, offsets: one item for each record.
        ends, counts: for each batch, where it ends, and the number of records up to its end.
        next_offset: the offset after the last batch.
    """

    keys: list[bytes]
    offsets: list[int]
    ends: list[int]
    counts: list[int]
    next_offset: int


def scan(
    data: Buffer, origin: int, start: int, stop: int, end_offset: int, most: int, options: int, /
) -> Run | None:
    """Return the longest run that begins at ``start``, or None if the first batch does not qualify.

    ``data`` begins at position ``origin``. A run has at most ``most`` batches, and ends at or
    before both position ``stop`` and offset ``end_offset``. Each batch has a well-formed header and
    the leader epoch of the first one, and begins at the offset where the batch before it ends.

    Options:
        GAPS: a batch may also begin at a later offset.
        CHECKSUMS: each batch must be whole, and pass ``check_batch``. Without this option, ``data``
            only needs to have the header of the last batch.
        DETAILS: list the batches and their producers.
    """
    view = memoryview(data)
    details: list[int] = []
    producers: dict[int, list[list[int]]] = {}
    previous: dict[int, tuple[int, int, int]] = {}  # by producer id: what its series had last
    batches = records = first_offset = next_offset = first_epoch = 0
    oldest_ms, newest_ms = UNLIMITED, _INT64_MIN
    position = last = start
    while batches < most and 0 <= (at := position - origin) <= len(view) - HEADER_SIZE:
        (
            base_offset, length, leader_epoch, magic, crc, attributes, last_delta,
            base_timestamp, max_timestamp, producer_id, producer_epoch, _, count,
        ) = HEADER.unpack_from(view, at)  # fmt: skip
        size = length + LENGTH_OVERHEAD
        if magic != MAGIC or not HEADER_SIZE <= size <= stop - position:
            break
        if not next_offset <= base_offset <= base_offset + last_delta < end_offset:
            break
        if batches and (
            leader_epoch != first_epoch or (base_offset > next_offset and not options & GAPS)
        ):
            break
        if options & CHECKSUMS:
            if at + size > len(view) or crc32c(view[at + CHECKSUM_FROM : at + size]) != crc:
                break
            try:
                check_counts(attributes, count, last_delta, size)
            except CorruptBatchError:
                break

        if not batches:
            first_offset, first_epoch = base_offset, leader_epoch
        next_offset = base_offset + last_delta + 1
        timestamp = newest_timestamp(attributes, base_timestamp, max_timestamp)
        if timestamp < oldest_ms:  # noqa: PLR1730 (a call would take longer)
            oldest_ms = timestamp
        if timestamp > newest_ms:  # noqa: PLR1730
            newest_ms = timestamp
        if options & DETAILS:
            details += position, next_offset, newest_ms
            if producer_id >= 0:
                this = producer_epoch, attributes & (TRANSACTIONAL | CONTROL), timestamp
                before, previous[producer_id] = previous.get(producer_id), this
                if before and before[:2] == this[:2] and before <= this and not this[1] & CONTROL:
                    producers[producer_id][-1].append(position)
                else:
                    producers.setdefault(producer_id, []).append([position])
        batches, records = batches + 1, records + count
        last, position = position, position + size
    if not batches:
        return None
    return Run(
        data, origin, start, last, position, batches, records, first_offset, next_offset,
        first_epoch, oldest_ms, newest_ms, bytearray(array("q", details)), producers,
    )  # fmt: skip


def details_of(details: Buffer) -> tuple[Sequence[int], Sequence[int], Sequence[int]]:
    """Return three sorted columns with an item for each batch of a run.

    They say where the batch begins, the offset after it, and the run's ``newest_ms`` up to it.
    """
    numbers = memoryview(details).cast("q")
    return numbers[::3], numbers[1::3], numbers[2::3]


def index_batches(
    details: Buffer,
    origin: int,
    base_offset: int,
    interval: int,
    indexed: int,
    newest_ms: int,
    newest_offset: int,
    indexed_ms: int,
    /,
) -> tuple[bytearray, bytearray, int, int, int]:
    """Compute the index entries for the batches of a run, which ``details`` describes.

    As in Kafka, a batch gets an offset entry if it begins more than ``interval`` bytes after the
    batch of the previous one. It also gets a time entry if the largest timestamp has grown.

    Returns the offset entries, the time entries, and the next values of ``indexed``, ``newest_ms``
    and ``newest_offset``.

    Args:
        origin: the position of the segment's first byte, counted as the run's positions are.
        base_offset: that of the segment. The entries' offsets are relative to it.
        indexed: the position of the batch with the previous offset entry, counted likewise.
        newest_ms: the segment's largest timestamp before the run.
        newest_offset: the relative last offset of the first batch with that timestamp.
        indexed_ms: the timestamp of the previous time entry.

    Raises:
        ValueError: an offset or a position does not fit into its entry.
    """
    starts, next_offsets, newest_so_far = details_of(details)
    offsets, times, number = bytearray(), bytearray(), -1
    while number < len(starts) - 1:
        # Go to the next batch that needs an entry. If there is none, go to the last batch, so that
        # the run's largest timestamp is still noted.
        number = bisect_right(starts, indexed + interval, number + 1, len(starts) - 1)
        if newest_so_far[number] > newest_ms:
            newest_ms = newest_so_far[number]
            newest_offset = next_offsets[bisect_left(newest_so_far, newest_ms)] - 1 - base_offset
        if starts[number] - indexed > interval:
            indexed = starts[number]
            try:
                offsets += OFFSET_ENTRY.pack(
                    next_offsets[number] - 1 - base_offset, indexed - origin
                )
                if newest_ms > indexed_ms:
                    times += TIME_ENTRY.pack(indexed_ms := newest_ms, newest_offset)
            except struct.error:
                raise ValueError("an index entry is out of range") from None
    return offsets, times, indexed, newest_ms, newest_offset


def list_keys(data: Buffer, start: int, stop: int, end_offset: int, most: int, /) -> Keys | None:
    """List the keys of the plain batches from ``start`` on, or return None if the first is not one.

    A plain batch is uncompressed, belongs to no transaction and has no delete horizon. It has
    records, and each of them is well-formed and has a key and a value. Checksums are not checked.

    The list ends at or before position ``stop`` and offset ``end_offset``, and has at most ``most``
    records.
    """
    found = Keys([], [], [], [], 0)
    stop, next_offset = min(stop, len(data)), 0
    while 0 <= start <= stop - HEADER_SIZE:
        header = read_header(data, start)
        end = start + header.size
        if (
            not start + HEADER_SIZE <= end <= stop
            or not 0 <= header.base_offset <= header.last_offset < end_offset
            or not 0 < header.record_count <= most - len(found.keys)
            or header.attributes & (CODEC_MASK | TRANSACTIONAL | CONTROL | HAS_DELETE_HORIZON)
        ):
            break
        records = _plain_records(bytes(data[start + HEADER_SIZE : end]), header)
        if not records:
            break
        for delta, key in records:
            found.keys.append(key)
            found.offsets.append(header.base_offset + delta)
        found.ends.append(end)
        found.counts.append(len(found.keys))
        start, next_offset = end, header.next_offset
    return found._replace(next_offset=next_offset) if found.ends else None


def _plain_records(section: bytes, header: BatchHeader) -> list[tuple[int, bytes]]:
    """Return the offset delta and key of each record, or nothing if a record is not plain."""
    records: list[WalkedRecord] = []
    try:
        end, earliest, latest, _, _ = walk(
            section, 0, header.record_count, header.last_offset_delta, records
        )
    except (IndexError, ValueError):
        return []
    base = header.base_timestamp
    if end != len(section) or base + earliest < _INT64_MIN or base + latest > UNLIMITED:
        return []
    plain = [
        (delta, key) for delta, _, key, is_null, _, _ in records if key is not None and not is_null
    ]
    return plain if len(plain) == len(records) else []


def walk(
    records: Buffer, at: int, count: int, last_delta: int, found: list[WalkedRecord] | None, /
) -> tuple[int, int, int, bool, bool]:
    """Check the ``count`` records that begin at ``at``. This defines a well-formed record.

    Returns the position after the records, their smallest and largest timestamp delta, whether
    their offset deltas are 0, 1, 2, …, and whether all have keys.

    Args:
        last_delta: the largest offset delta that the batch allows.
        found: the records are appended to this list.

    Raises:
        IndexError: ``records`` ends within a record.
        ValueError: a record is malformed.
    """
    data = bytes(records)
    # Numbers keep their zigzag encoding: twice the number, and odd if it is negative. Most have one
    # byte, and a call for each of those would double the time.
    earliest, latest = UNLIMITED, _INT64_MIN
    consecutive = has_keys = True
    for number in range(count):
        start = at
        if (length := data[at]) > 0x7F:
            length, at = _read_long(data, at, 32)
        body = at + 1
        at += 2  # The attributes are unused.
        if (time := data[at]) > 0x7F:
            time, at = _read_long(data, at, 64)
        at += 1
        if (delta := data[at]) > 0x7F:
            delta, at = _read_long(data, at, 32)
        if delta & 1 or delta >> 1 > last_delta:
            raise ValueError("an offset is outside its batch")
        at += 1
        if (key_size := data[at]) > 0x7F:
            key_size, at = _read_long(data, at, 32)
        if key_size & 1 and key_size != _NULL:
            raise ValueError("a key has a negative length")
        key_at = at + 1
        at = key_end = key_at + (key_size >> 1)
        if (value_size := data[at]) > 0x7F:
            value_size, at = _read_long(data, at, 32)
        if value_size & 1 and value_size != _NULL:
            raise ValueError("a value has a negative length")
        at += 1 + (value_size >> 1)
        at = _skip_headers(data, at) if data[at] else at + 1
        if length != 2 * (at - body):
            raise ValueError("a record's length and its fields differ")

        time = (time >> 1) ^ -(time & 1)
        if time < earliest:  # noqa: PLR1730 (``min`` would be a call)
            earliest = time
        if time > latest:  # noqa: PLR1730
            latest = time
        if delta >> 1 != number:
            consecutive = False
        if key_size == _NULL:
            has_keys = False
        if found is not None:
            key = None if key_size == _NULL else data[key_at:key_end]
            found.append((delta >> 1, time, key, value_size == _NULL, start, at))
    return at, earliest, latest, consecutive, has_keys


def _skip_headers(data: bytes, at: int) -> int:
    """Check a record's headers, whose number is at ``at``, and return the position after them."""
    if (count := data[at]) > 0x7F:
        count, at = _read_long(data, at, 32)
    if count & 1:
        raise ValueError("the number of headers is negative")
    at += 1
    for _ in range(count >> 1):
        if (size := data[at]) > 0x7F:
            size, at = _read_long(data, at, 32)
        if size & 1:
            raise ValueError("a header has no name")
        at += 1 + (size >> 1)
        if (size := data[at]) > 0x7F:
            size, at = _read_long(data, at, 32)
        if size & 1 and size != _NULL:
            raise ValueError("the value of a header has a negative length")
        at += 1 + (size >> 1)
    if at > len(data):
        raise IndexError
    return at


def _read_long(data: bytes, at: int, bits: int) -> tuple[int, int]:
    """Return a varint of several bytes, in zigzag encoding, and the position of its last byte."""
    number, byte = data[at] - 0x80, data[at + 1]
    if byte < 0x80:
        return number + byte * 0x80, at + 1
    for shift in range(7, bits, 7):
        at += 1
        number |= (data[at] & 0x7F) << shift
        if data[at] < 0x80:
            # The smallest number of 64 bits is refused too, because it cannot be negated.
            if number >> bits or number == 2**64 - 1:
                break
            return number, at
    raise ValueError("a number is out of range")
