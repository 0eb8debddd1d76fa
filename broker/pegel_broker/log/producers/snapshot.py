"""Producer snapshots: Kafka's ``.snapshot`` file, which also serves as a table in memory. Pure.

A producer gets a new id each time it starts, so a log may know millions of producers. As Python
objects, they would take ten times the memory, and seconds to load or save. The entries of a
snapshot are sorted by id instead, and searched in their encoded form.

In memory, the entries are split into parts, and a changed snapshot shares the parts that did not
change. Ids grow with time, so new producers change only the last part, and expired producers mostly
change the first part.
"""

from __future__ import annotations

import operator
import struct
from array import array
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, groupby

from pegel.runtime.checksum import crc32c
from pegel_broker.log.columns import column, positions_after
from pegel_broker.log.producers.producer import Producer, ProducerSummary
from pegel_broker.log.producers.snapshot_part import ENTRY, SnapshotPart, encode_producer, split

_VERSION = 1
# The header has the version, the CRC-32C of everything after the checksum, and the number of
# entries.
_HEAD = struct.Struct(">hIi")
_CRC_END = 6
_EMPTY_PART = SnapshotPart(b"", array("q"))


class SnapshotError(ValueError):
    """The data is not a valid producer snapshot."""


class Snapshot:
    """The state of all producers, keyed by id. It never changes, so any thread may read it."""

    __slots__ = ("_entries", "_last_ids", "_parts", "_producers")

    def __init__(self, parts: Sequence[SnapshotPart], producers: int) -> None:
        self._parts = parts or [_EMPTY_PART]
        # The snapshot's entries are split into parts. This list has the highest producer id in each
        # part, for binary search. The last part needs no entry, because all higher ids belong to
        # that part.
        self._last_ids = [part.ids[-1] for part in self._parts[:-1]]
        self._entries = sum(len(part.ids) for part in parts)
        self._producers = producers

    @classmethod
    def decode(cls, data: bytes) -> Snapshot:
        """Parse and validate a snapshot file that Pegel or Kafka has written.

        Raises:
            SnapshotError: the file is incomplete, or has an unknown version or a wrong checksum.
        """
        if len(data) < _HEAD.size:
            raise SnapshotError("shorter than its header")
        version, crc, entries = _HEAD.unpack_from(data)
        if version != _VERSION:
            raise SnapshotError(f"version {version} is not known")
        if len(data) != _position(entries):
            raise SnapshotError(f"{entries} entries do not fit {len(data)} bytes")
        if crc32c(memoryview(data)[_CRC_END:]) != crc:
            raise SnapshotError("wrong checksum")
        ids = column(data, _HEAD.size, ENTRY.size, entries, "q")
        repeated = 0
        for entry in positions_after(ids, operator.ge):
            if ids[entry - 1] > ids[entry]:
                # Kafka does not sort the entries, so sort them and decode again.
                order = sorted(range(entries), key=ids.__getitem__)
                pieces = [data[_position(n) : _position(n + 1)] for n in order]
                return cls.decode(_with_head(pieces, entries))
            repeated += 1
        return cls(list(split(memoryview(data)[_HEAD.size :], ids)), entries - repeated)

    def encode(self) -> bytes:
        """Return the content of the file."""
        return _with_head([part.entries for part in self._parts], self._entries)

    @property
    def size(self) -> int:
        """The size of the file, in bytes."""
        return _HEAD.size + self._entries * ENTRY.size

    def __len__(self) -> int:
        """The number of producers."""
        return self._producers

    def __contains__(self, producer_id: int) -> bool:
        start, end = self._parts[bisect_left(self._last_ids, producer_id)].entries_of(producer_id)
        return start < end

    @property
    def has_earlier_batches(self) -> bool:
        """Whether some producer has several entries.

        If so, Pegel wrote the snapshot, and every producer has an entry for each kept batch.
        """
        return self._entries > self._producers

    def ids(self) -> Iterator[int]:
        """Yield the producer ids in ascending order."""
        of_entries = chain.from_iterable(part.ids for part in self._parts)
        return (producer_id for producer_id, _ in groupby(of_entries))

    def get(self, producer_id: int) -> Producer | None:
        return self._parts[bisect_left(self._last_ids, producer_id)].get(producer_id)

    def summaries(self) -> Iterator[ProducerSummary]:
        return chain.from_iterable(part.summaries() for part in self._parts)

    def open_transactions(self) -> dict[int, int]:
        """Map the first offset of each open transaction to its producer id."""
        return dict(chain.from_iterable(part.open_transactions().items() for part in self._parts))

    def silent_since(self, time_ms: int) -> Iterator[int]:
        """Return the producers that wrote nothing after ``time_ms`` and are in no transaction."""
        return chain.from_iterable(part.silent_since(time_ms) for part in self._parts)

    def updated(self, producers: Mapping[int, Producer]) -> Snapshot:
        """A snapshot in which these producers are added or replaced."""
        return self._spliced(
            (producer_id, encode_producer(producer_id, producers[producer_id]))
            for producer_id in sorted(producers)
        )

    def without(self, producer_ids: Iterable[int]) -> Snapshot:
        """A snapshot without these producers, whose ids must be in ascending order."""
        return self._spliced((producer_id, b"") for producer_id in producer_ids)

    def _spliced(self, changes: Iterable[tuple[int, bytes]]) -> Snapshot:
        """Replace the entries of the given producer ids, which must be in ascending order."""
        replaced: dict[int, list[SnapshotPart]] = {}
        producers = self._producers
        for number, own in groupby(changes, lambda change: bisect_left(self._last_ids, change[0])):
            replaced[number], added = self._parts[number].spliced(own)
            producers += added
        if not replaced:
            return self
        parts = (replaced.get(number, [part]) for number, part in enumerate(self._parts))
        return Snapshot(list(chain.from_iterable(parts)), producers)


def _position(entry: int) -> int:
    return _HEAD.size + entry * ENTRY.size


def _with_head(pieces: list[bytes], entries: int) -> bytes:
    crc = crc32c(_HEAD.pack(0, 0, entries)[_CRC_END:])
    for piece in pieces:
        crc = crc32c(piece, crc)
    return b"".join([_HEAD.pack(_VERSION, crc, entries), *pieces])


EMPTY_SNAPSHOT = Snapshot([], 0)
