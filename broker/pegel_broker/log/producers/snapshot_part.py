"""A part of a producer snapshot: the entries of some neighbouring producer ids.

Kafka writes one entry for each producer, with its last batch. Pegel writes an entry for each of the
producer's batches that it remembers, oldest first, so that all retries are recognized after a
restart or a truncation. A reader that expects one entry per producer ends up with the producer's
last entry, which is the one that Kafka would have written.

A producer with an open transaction begins with one more entry, which has no batch. Its timestamp is
the broker's time of the transaction's latest write. Kafka and earlier releases skip that entry.
"""

from __future__ import annotations

import operator
import re
import struct
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from functools import partial
from itertools import chain, compress, islice

from pegel_broker.log.columns import column, positions_where
from pegel_broker.log.producers.producer import (
    LAST_SEQUENCE,
    NO_SEQUENCE,
    ProducedBatch,
    Producer,
    ProducerSummary,
)

# An entry has the producer id, the epoch, the last sequence number, the last offset, the offset
# delta, the timestamp, the coordinator epoch, and the first offset of the open transaction.
ENTRY = struct.Struct(">qhiqiqiq")
# The number of entries in one part of a snapshot. This many entries take about 1.5 MB. A part may
# have a few more entries, because one producer's entries are never split.
PART_ENTRIES = 1 << 15
_TIMESTAMP_AT, _TRANSACTION_AT = 26, 38
_SUMMARY = operator.itemgetter(0, 1, 2, 5, 6, 7)
_NOT_NEGATIVE = re.compile(rb"[\x00-\x7f]")
_NO_BATCH = ProducedBatch(NO_SEQUENCE, NO_SEQUENCE, -1, -1, -1)


class SnapshotPart:
    """Snapshot entries, sorted by producer id. One producer's entries are never split up.

    Attributes:
        ids: the producer id of each entry.
    """

    __slots__ = ("entries", "ids")

    def __init__(self, entries: bytes, ids: array[int]) -> None:
        self.entries = entries
        self.ids = ids

    def entries_of(self, producer_id: int) -> tuple[int, int]:
        """Return the index of the producer's first entry, and the index after its last entry."""
        start = bisect_left(self.ids, producer_id)
        return start, bisect_right(self.ids, producer_id, start)

    def get(self, producer_id: int) -> Producer | None:
        start, end = self.entries_of(producer_id)
        if start == end:
            return None
        return _decode_producer(self.entries[start * ENTRY.size : end * ENTRY.size])

    def summaries(self) -> Iterator[ProducerSummary]:
        """Yield each producer's last entry, which is much quicker than decoding the producer."""
        is_last = map(operator.ne, self.ids, chain(islice(self.ids, 1, None), [None]))
        return map(_SUMMARY, compress(ENTRY.iter_unpack(self.entries), is_last))

    def open_transactions(self) -> dict[int, int]:
        """Map the first offset of each open transaction to its producer id."""
        # An entry's transaction offset is -1 if no transaction is open. So the sign bit in the
        # first byte of that offset is enough to find the open transactions.
        first_bytes = self.entries[_TRANSACTION_AT :: ENTRY.size]
        numbers = (match.start() for match in _NOT_NEGATIVE.finditer(first_bytes))
        found = (ENTRY.unpack_from(self.entries, number * ENTRY.size) for number in numbers)
        return {first_offset: producer_id for producer_id, *_, first_offset in found}

    def silent_since(self, time_ms: int) -> Iterator[int]:
        """Yield the producers that wrote nothing after ``time_ms`` and have no open transaction."""
        ids = self.ids
        timestamps = column(self.entries, _TIMESTAMP_AT, ENTRY.size, len(ids), "q")
        in_transaction = set(self.open_transactions().values())
        for entry in positions_where(timestamps, partial(operator.ge, time_ms)):
            is_last = entry + 1 == len(ids) or ids[entry + 1] != ids[entry]
            if is_last and ids[entry] not in in_transaction:
                yield ids[entry]

    def spliced(self, changes: Iterable[tuple[int, bytes]]) -> tuple[list[SnapshotPart], int]:
        """Apply ``changes``, which are pairs of producer id and new entries, sorted by id.

        The entries between two changes are copied in one piece. Returns the parts that replace this
        part, and the change in the number of producers.
        """
        old, pieces = memoryview(self.entries), list[bytes | memoryview]()
        ids, added, copied = array("q"), 0, 0
        for producer_id, entries in changes:
            start, end = self.entries_of(producer_id)
            pieces += old[copied * ENTRY.size : start * ENTRY.size], entries
            ids += self.ids[copied:start]
            ids.extend([producer_id] * (len(entries) // ENTRY.size))
            added += bool(entries) - (start < end)
            copied = end
        pieces.append(old[copied * ENTRY.size :])
        ids += self.ids[copied:]
        return list(split(b"".join(pieces), ids)), added


def split(entries: bytes | memoryview, ids: array[int]) -> Iterator[SnapshotPart]:
    """Cut sorted entries into parts, none of which is empty."""
    start = 0
    while start < len(ids):
        end = bisect_right(ids, ids[min(start + PART_ENTRIES, len(ids)) - 1], start)
        yield SnapshotPart(bytes(entries[start * ENTRY.size : end * ENTRY.size]), ids[start:end])
        start = end


def encode_producer(producer_id: int, producer: Producer) -> bytes:
    """Encode a producer as one entry for each of its batches.

    The timestamp in the last entry decides when the producer expires. So if the producer was last
    active at another time than its last batch, that batch is repeated with that time.
    """
    batches = producer.batches
    if not batches or batches[-1].timestamp != producer.last_timestamp:
        last = batches[-1] if batches else _NO_BATCH
        batches = [*batches, last._replace(timestamp=producer.last_timestamp)]
    if producer.transaction_written_ms >= 0:
        batches = [_NO_BATCH._replace(timestamp=producer.transaction_written_ms), *batches]
    return b"".join(
        ENTRY.pack(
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


def _decode_producer(entries: bytes) -> Producer:
    batches: list[ProducedBatch] = []
    for entry in ENTRY.iter_unpack(entries):
        _, epoch, sequence, offset, delta, timestamp, coordinator_epoch, transaction = entry
        if offset > (batches[-1].last_offset if batches else -1):
            # A batch that a coordinator has written has no sequence numbers. In other batches, the
            # sequence numbers may wrap around.
            first = NO_SEQUENCE if sequence == NO_SEQUENCE else (sequence - delta) & LAST_SEQUENCE
            batches.append(ProducedBatch(first, sequence, offset - delta, offset, timestamp))
    written_ms = -1
    if transaction >= 0 and len(entries) > ENTRY.size:
        _, _, _, offset, _, first_timestamp, _, _ = ENTRY.unpack_from(entries)
        if offset == _NO_BATCH.last_offset:
            written_ms = first_timestamp
    return Producer(epoch, batches, timestamp, coordinator_epoch, transaction, written_ms)
