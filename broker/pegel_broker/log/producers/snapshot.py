"""Producer snapshots: Kafka's ``.snapshot`` file, which also serves as a table in memory.

Every start of a program gets a new producer id, so a log may know millions. As objects they would
take ten times the memory, and seconds to load or save. The entries of a snapshot are sorted by id
instead, and searched where they are.

Kafka writes one entry for each producer, with its last batch. Pegel writes one for each of its kept
batches, oldest first, so that all retries are recognized after a restart or a truncation. Readers
that expect one entry keep the last of an id, which is the one that Kafka would have written.
"""

from __future__ import annotations

import operator
import re
import struct
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import groupby

import crc32c

from pegel_broker.log.columns import column, positions_after, positions_where
from pegel_broker.log.producers.producer import (
    LAST_SEQUENCE,
    NO_SEQUENCE,
    ProducedBatch,
    Producer,
)

_VERSION = 1
_HEAD = struct.Struct(">hIi")  # version, CRC-32C of everything after it, number of entries
_CRC_END = 6
# Producer id, epoch, last sequence, last offset, offset delta, timestamp, coordinator epoch, first
# offset of the open transaction.
_ENTRY = struct.Struct(">qhiqiqiq")
_ID_AT, _TIMESTAMP_AT, _TRANSACTION_AT = 0, 26, 38
_NOT_NEGATIVE = re.compile(rb"[\x00-\x7f]")
_NO_BATCH = ProducedBatch(NO_SEQUENCE, NO_SEQUENCE, -1, -1, -1)


class SnapshotError(ValueError):
    """The data is not a valid producer snapshot."""


class Snapshot:
    """Producers by id. It never changes, so any thread may read it.

    Attributes:
        data: the content of the file.
    """

    __slots__ = ("_ids", "_producers", "data")

    def __init__(self, data: bytes, ids: array[int], producers: int) -> None:
        self.data = data
        self._ids = ids  # the producer id of each entry
        self._producers = producers

    @classmethod
    def decode(cls, data: bytes) -> Snapshot:
        """Check a snapshot of Pegel or Kafka.

        Raises:
            SnapshotError: incomplete, of an unknown version, or with a wrong checksum.
        """
        if len(data) < _HEAD.size:
            raise SnapshotError("shorter than its header")
        version, crc, entries = _HEAD.unpack_from(data)
        if version != _VERSION:
            raise SnapshotError(f"version {version} is not known")
        if len(data) != _position(entries):
            raise SnapshotError(f"{entries} entries do not fit {len(data)} bytes")
        if crc32c.crc32c(memoryview(data)[_CRC_END:]) != crc:
            raise SnapshotError("wrong checksum")
        ids = column(data, _HEAD.size + _ID_AT, _ENTRY.size, entries, "q")
        repeated = 0
        for entry in positions_after(ids, operator.ge):
            if ids[entry - 1] > ids[entry]:  # Kafka's entries are not sorted
                order = sorted(range(entries), key=ids.__getitem__)
                pieces = (data[_position(n) : _position(n + 1)] for n in order)
                return cls.decode(_with_head([*pieces], entries))
            repeated += 1
        return cls(data, ids, entries - repeated)

    def __len__(self) -> int:
        """The number of producers."""
        return self._producers

    def __contains__(self, producer_id: int) -> bool:
        start, end = self._entries_of(producer_id)
        return start < end

    @property
    def has_earlier_batches(self) -> bool:
        """Whether some producer has several entries.

        If so, every producer has an entry for each kept batch.
        """
        return len(self._ids) > self._producers

    def ids(self) -> Iterator[int]:
        """Yield the producer ids in ascending order."""
        return (producer_id for producer_id, _ in groupby(self._ids))

    def get(self, producer_id: int) -> Producer | None:
        start, end = self._entries_of(producer_id)
        return _decode(self.data[_position(start) : _position(end)]) if start < end else None

    def open_transactions(self) -> dict[int, int]:
        """Return the producer id of each open transaction, by the transaction's first offset."""
        # The offset is -1 without a transaction, which its first byte is enough to tell.
        first_bytes = self.data[_HEAD.size + _TRANSACTION_AT :: _ENTRY.size]
        entries = (match.start() for match in _NOT_NEGATIVE.finditer(first_bytes))
        found = (_ENTRY.unpack_from(self.data, _position(entry)) for entry in entries)
        return {first_offset: producer_id for producer_id, *_, first_offset in found}

    def silent_since(self, time_ms: int) -> Iterator[int]:
        """The ids of producers that wrote nothing after ``time_ms``, and have no transaction."""
        ids, timestamps = self._ids, self._column(_TIMESTAMP_AT)
        in_transaction = set(self.open_transactions().values())
        for entry in positions_where(timestamps, partial(operator.ge, time_ms)):
            is_last = entry + 1 == len(ids) or ids[entry + 1] != ids[entry]
            if is_last and ids[entry] not in in_transaction:
                yield ids[entry]

    def updated(self, producers: Mapping[int, Producer]) -> Snapshot:
        """A snapshot in which these producers are added or replaced."""
        return self._spliced(
            (producer_id, _encode(producer_id, producers[producer_id]))
            for producer_id in sorted(producers)
        )

    def without(self, producer_ids: Iterable[int]) -> Snapshot:
        """A snapshot without these producers, whose ids must be in ascending order."""
        return self._spliced((producer_id, b"") for producer_id in producer_ids)

    def _spliced(self, changes: Iterable[tuple[int, bytes]]) -> Snapshot:
        """Replace the entries of some ids, in ascending order; copy the rest in whole stretches."""
        data, pieces = memoryview(self.data), list[bytes | memoryview]()
        ids, producers = array("q"), self._producers
        copied = 0
        for producer_id, entries in changes:
            start, end = self._entries_of(producer_id)
            if copied < start:
                pieces.append(data[_position(copied) : _position(start)])
                ids += self._ids[copied:start]
            copied = end
            if entries:
                pieces.append(entries)
                ids.extend([producer_id] * (len(entries) // _ENTRY.size))
            producers += bool(entries) - (start < end)
        if not pieces and not copied:
            return self
        pieces.append(data[_position(copied) :])
        ids += self._ids[copied:]
        return Snapshot(_with_head(pieces, len(ids)), ids, producers)

    def _entries_of(self, producer_id: int) -> tuple[int, int]:
        start = bisect_left(self._ids, producer_id)
        return start, bisect_right(self._ids, producer_id, start)

    def _column(self, at: int) -> array[int]:
        return column(self.data, _HEAD.size + at, _ENTRY.size, len(self._ids), "q")


def _position(entry: int) -> int:
    return _HEAD.size + entry * _ENTRY.size


def _with_head(pieces: list[bytes | memoryview], entries: int) -> bytes:
    crc = crc32c.crc32c(_HEAD.pack(0, 0, entries)[_CRC_END:])
    for piece in pieces:
        crc = crc32c.crc32c(piece, crc)
    return b"".join([_HEAD.pack(_VERSION, crc, entries), *pieces])


def _encode(producer_id: int, producer: Producer) -> bytes:
    """Encode a producer. The timestamp of its last entry decides when the producer expires.

    If the producer's timestamp differs from that of its last batch, that batch gets a second entry.
    """
    batches = producer.batches
    if not batches or batches[-1].timestamp != producer.last_timestamp:
        last = batches[-1] if batches else _NO_BATCH
        batches = [*batches, last._replace(timestamp=producer.last_timestamp)]
    return b"".join(
        _ENTRY.pack(
            producer_id,
            producer.epoch,
            batch.last_sequence,
            batch.last_offset,
            batch.last_offset - batch.first_offset,
            batch.timestamp,
            producer.coordinator_epoch,
            producer.transaction_first_offset,
        )
        for batch in batches
    )


def _decode(entries: bytes) -> Producer:
    batches: list[ProducedBatch] = []
    for entry in _ENTRY.iter_unpack(entries):
        _, epoch, sequence, offset, delta, timestamp, coordinator_epoch, transaction = entry
        if offset > (batches[-1].last_offset if batches else -1):
            # A coordinator's batches have no sequence numbers; others wrap around.
            first = NO_SEQUENCE if sequence == NO_SEQUENCE else (sequence - delta) & LAST_SEQUENCE
            batches.append(ProducedBatch(first, sequence, offset - delta, offset, timestamp))
    return Producer(epoch, batches, timestamp, coordinator_epoch, transaction)


EMPTY_SNAPSHOT = Snapshot(_with_head([], 0), array("q"), 0)
