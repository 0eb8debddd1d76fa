"""Aborted transactions of a log, which ``read_committed`` consumers have to skip. Pure.

Each has an entry of 34 bytes. Entries are stored in the ``.txnindex`` file of the segment that
contains the transaction's marker, in Apache Kafka's format. A log has all of them in memory.

The functions that remove entries return a copy. So a read that began before the removal still has
the entries for the batches that it returns.
"""

from __future__ import annotations

import operator
from collections.abc import Collection, Iterator
from struct import Struct
from typing import NamedTuple

from pegel_broker.log.columns import column, ordered_prefix
from pegel_broker.log.segments.index import last_at_most

Entries = bytes | bytearray

# An entry has these fields: the version (0), the producer id, the first offset, the offset of the
# marker, and the last stable offset at the time of the marker. Entries are sorted by the offset of
# the marker.
_ENTRY = Struct(">hqqqq")
_MARKER_AT = 18


class AbortedTransaction(NamedTuple):
    """One entry of the transaction index.

    ``last_stable_offset`` is as of the abort marker: all transactions below it had ended by then.
    """

    producer_id: int
    first_offset: int
    marker_offset: int
    last_stable_offset: int

    def encode(self) -> bytes:
        return _ENTRY.pack(0, *self)


def intact_entries(data: bytes, base_offset: int) -> bytes:
    """Return the content of a ``.txnindex`` file, minus any torn end left by a power failure."""
    markers = column(data, _MARKER_AT, _ENTRY.size, len(data) // _ENTRY.size, "q")
    if markers and markers[0] < max(base_offset, 1):
        return b""
    return data[: _ENTRY.size * ordered_prefix(markers, operator.ge)]


def entries_below(entries: Entries, end_offset: int) -> bytes:
    """Return the entries whose markers are below ``end_offset``.

    An incomplete entry at the end of ``entries`` is left out.
    """
    return entries_between(entries, 0, end_offset)


def entries_between(entries: Entries, start: int, end: int) -> bytes:
    """Return the entries whose marker offset is at least ``start`` and below ``end``."""
    first, last = _count_below(entries, start), _count_below(entries, end)
    return bytes(entries[_ENTRY.size * first : _ENTRY.size * last])


def entries_from(entries: Entries, start_offset: int) -> bytes:
    """Return the entries whose markers are at or after ``start_offset``."""
    return bytes(entries[_ENTRY.size * _count_below(entries, start_offset) :])


def last_marker_offset(entries: Entries) -> int:
    """Return the offset of the latest abort marker, or -1."""
    return int(_ENTRY.unpack_from(entries, len(entries) - _ENTRY.size)[3]) if entries else -1


def decode_entries(entries: Entries) -> Iterator[AbortedTransaction]:
    """Yield the aborted transactions in the order of their markers."""
    for _, *fields in _ENTRY.iter_unpack(entries):
        yield AbortedTransaction(*fields)


def without_markers(entries: Entries, removed: Collection[int]) -> bytes:
    """Return the entries, leaving out those whose marker offset is in ``removed``."""
    return b"".join(
        one.encode() for one in decode_entries(entries) if one.marker_offset not in removed
    )


def replaced_between(entries: bytearray, start: int, end: int, others: bytes) -> bytearray:
    """Return a copy of ``entries`` in which a range of entries is replaced by ``others``.

    The range consists of the entries whose marker offset is at least ``start`` and below ``end``.
    """
    first, last = _count_below(entries, start), _count_below(entries, end)
    return entries[: _ENTRY.size * first] + others + entries[_ENTRY.size * last :]


def aborted_within(entries: Entries, start: int, end: int) -> list[tuple[int, int]]:
    """Find the aborted transactions that overlap the offsets from ``start`` to ``end - 1``.

    Returns the producer id and the first offset of each.
    """
    found = []
    whole = len(entries) - len(entries) % _ENTRY.size
    for at in range(_ENTRY.size * _count_below(entries, start), whole, _ENTRY.size):
        _, producer_id, first_offset, _, stable = _ENTRY.unpack_from(entries, at)
        if first_offset < end:
            found.append((producer_id, first_offset))
        if stable >= end:
            # Stop, because every transaction that was aborted later began at or after ``end``.
            break
    return found


def _count_below(entries: Entries, offset: int) -> int:
    """Count the entries whose markers are below ``offset``."""

    def marker_at(index: int) -> int:
        return int(_ENTRY.unpack_from(entries, index * _ENTRY.size)[3])

    return 1 + last_at_most(len(entries) // _ENTRY.size, marker_at, offset - 1)
