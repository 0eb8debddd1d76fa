"""Fits the batches of a kept producer into the current test. Pure."""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from pegel.protocol.record_batch import BatchHeader, decode_batch, encode_batch, read_header
from pegel.protocol.schema import Buffer
from pegel.testing.suite.events import Place

_Source = tuple[int, int, Place]  # producer id, its epoch, partition


class _Numbering(NamedTuple):
    first: int  # the producer's first sequence number in this turn
    shift: int  # how far the producer's numbers are ahead of the broker's


class Batches:
    """Removes the records that an earlier test has not flushed, and renumbers the others."""

    def __init__(self, opened_ms: int) -> None:
        self._opened_ms = self._began_ms = opened_ms
        self._prefix = ""
        self._numberings: dict[_Source, _Numbering] = {}
        self._expected: dict[tuple[str, _Source], int] = {}  # by each test's brokers

    def on_turn(self, prefix: str, began_ms: int) -> None:
        self._prefix, self._began_ms = prefix, began_ms
        self._numberings.clear()

    def retain(self, prefixes: Collection[str]) -> None:
        """Forget the sequence numbers of all tests but these, which may have another turn."""
        self._expected = {key: value for key, value in self._expected.items() if key[0] in prefixes}

    def fit(self, place: Place, batch: Buffer, *, is_kept: bool) -> tuple[Buffer | None, int]:
        """Return the batch to write, if any, and the number of records that were removed.

        Raises:
            CorruptBatchError: the batch cannot be decoded.
        """
        header = read_header(batch)
        source = header.producer_id, header.producer_epoch, place
        numbering = self._numberings.get(source)
        has_begun = numbering is not None and header.base_sequence >= numbering.first
        late = 0
        if is_kept and not has_begun and self.is_late(header.base_timestamp):
            stamps = decode_batch(batch).timestamps
            late = next((i for i, at in enumerate(stamps) if not self.is_late(at)), len(stamps))
        if late and late == header.record_count:
            return None, late
        sequence = header.base_sequence
        if header.has_producer_id:
            sequence = self._renumber(source, sequence + late, header.record_count - late)
        if not late and sequence == header.base_sequence:
            return batch, 0
        return _rewritten(batch, header, late, sequence), late

    def is_late(self, timestamp: int) -> bool:
        """A whole second is taken for the time of an event, which the application has rounded."""
        return self._opened_ms <= timestamp < self._began_ms and timestamp % 1000 != 0

    def _renumber(self, source: _Source, sequence: int, count: int) -> int:
        expected = self._expected.get((self._prefix, source), 0)
        numbering = self._numberings.get(source)
        if numbering is None or sequence < numbering.first:
            numbering = self._numberings[source] = _Numbering(sequence, sequence - expected)
        sequence -= numbering.shift
        self._expected[self._prefix, source] = max(expected, sequence + count)
        return sequence


def _rewritten(batch: Buffer, header: BatchHeader, first: int, sequence: int) -> Buffer:
    records = decode_batch(batch).part(first)
    return encode_batch(
        records.values,
        keys=records.keys,
        headers=records.headers,
        timestamps=records.timestamps,
        codec=header.codec,
        producer_id=header.producer_id,
        producer_epoch=header.producer_epoch,
        base_sequence=sequence,
        transactional=header.is_transactional,
    )
