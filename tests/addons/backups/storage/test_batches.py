"""Everything that consumers see is backed up, and restored at the same offsets."""

from __future__ import annotations

import random

import pytest

from dev.support.tiers import quick_first
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch import decode_batch, encode_batch
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.retain import retain_records
from pegel_addons.backups.storage.batches import (
    Batch,
    at_their_offsets,
    cut_at,
    in_portions,
    seen_by_readers,
    split,
)

T0 = 1_700_000_000_000


class Log:
    """The log of a leader after normal and transactional writes, and some compaction."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.batches: list[bytearray] = []
        self.next_offset = self.random.choice([0, 7, 5_000_000_000])
        self.start = self.next_offset
        self.visible: list[tuple[int, int, bytes | None]] = []  # offset, timestamp, value
        self.aborted: list[AbortedTransaction] = []
        self.now = T0
        for _ in range(self.random.randrange(1, 12)):
            self.now += self.random.randrange(1, 1000)
            self.random.choice([self.plain, self.plain, self.transaction])()

    def append(self, batch: bytearray) -> int:
        batch[:8] = self.next_offset.to_bytes(8, "big")
        first = self.next_offset
        self.next_offset = next(split(batch)).header.next_offset
        self.batches.append(batch)
        return first

    def records(self, producer: int = -1) -> tuple[bytearray, list[bytes]]:
        values = [self.random.randbytes(3) for _ in range(self.random.randrange(1, 5))]
        sequences = (0, 0) if producer >= 0 else (-1, -1)
        batch = encode_batch(
            values,
            timestamps=self.now,
            transactional=producer >= 0,
            producer_id=producer,
            producer_epoch=sequences[0],
            base_sequence=sequences[1],
        )
        return batch, values

    def plain(self) -> None:
        batch, values = self.records()
        first = self.append(batch)
        kept = [i for i in range(len(values)) if self.random.random() < 0.8]
        compacted = retain_records(
            batch, 0, next(split(batch)).header, lambda offset, _key, _null: offset - first in kept
        )
        if compacted is None:
            self.batches.pop()
        else:
            self.batches[-1] = bytearray(compacted)
        self.visible += [(first + i, self.now, values[i]) for i in kept]

    def transaction(self) -> None:
        producer = self.random.randrange(3)
        committed = self.random.random() < 0.6
        batch, values = self.records(producer)
        first = self.append(batch)
        if committed:
            self.visible += [(first + i, self.now, value) for i, value in enumerate(values)]
        else:
            self.aborted.append(AbortedTransaction(producer_id=producer, first_offset=first))
        if self.random.random() < 0.5:
            self.plain()
        self.now += 1
        self.append(encode_marker(EndMarker(producer, 0, committed, 0), self.now))


def stored(log: Log) -> list[Batch]:
    fetched = b"".join(log.batches)
    seen = seen_by_readers(fetched, log.aborted, log.start, log.next_offset)
    last = next(reversed([b.header.next_offset for b in split(fetched)]), log.start)
    assert seen.next_offset == last
    return [batch for data in seen.buffers for batch in split(data)]


def records_in(batches: list[Batch]) -> list[tuple[int, int, bytes | None]]:
    found = []
    for batch in batches:
        columns = decode_batch(batch.data)  # also verifies the checksum
        found += zip(columns.offsets, columns.timestamps, columns.values, strict=True)
    return found


@pytest.mark.parametrize("seed", quick_first(range(200), quick=1))
def test_every_committed_record_keeps_its_offset(seed: int) -> None:
    log = Log(seed)
    restored = list(at_their_offsets(stored(log), log.next_offset))
    assert records_in(restored) == sorted(log.visible)
    next_offset = 0
    for header, _ in restored:  # without gaps, like a leader's log
        assert header.base_offset == next_offset
        assert not header.is_control
        assert not header.is_transactional
        assert not header.has_producer_id
        next_offset = header.next_offset
    assert next_offset == log.next_offset


def test_a_transaction_is_backed_up_completely_or_not_at_all() -> None:
    early = encode_batch(
        [b"early"],
        timestamps=T0,
        transactional=True,
        producer_id=1,
        producer_epoch=0,
        base_sequence=0,
    )
    plain = encode_batch([b"plain"], timestamps=T0 + 1, base_offset=1)
    late = encode_batch([b"late"], timestamps=T0 + 9, base_offset=2)
    marker = encode_marker(EndMarker(1, 0, True, 0), T0 + 20)
    marker[:8] = (3).to_bytes(8, "big")
    batches = list(split(b"".join([early, plain, late, marker])))

    def values(until: int, sure_until: int = 0) -> list[bytes | None]:
        cut = cut_at(batches, sure_until, 4, until)
        kept = [b for b in batches if cut.has(b.header) and not b.header.is_control]
        return [value for _, _, value in records_in(kept)]

    assert values(T0 + 5) == [b"plain"]
    assert values(T0 + 10) == [b"plain", b"late"]
    assert values(T0 + 20) == [b"early", b"plain", b"late"]
    # The records of the previous snapshot are included, whatever their timestamps say.
    assert values(T0 - 1, sure_until=2) == [b"early", b"plain"]


def test_only_records_between_two_offsets_are_included() -> None:
    batches = b"".join(
        encode_batch([b"%d" % i, b"x"], timestamps=T0, base_offset=2 * i) for i in range(5)
    )
    seen = seen_by_readers(batches, None, 2, 6)
    assert seen.next_offset == 6
    assert [b.header.base_offset for data in seen.buffers for b in split(data)] == [2, 4]
    # A response may end in the middle of a batch.
    assert seen_by_readers(batches[:-1], None, 0, 10).next_offset == 8


def test_aborted_transactions_do_not_stay_in_memory() -> None:
    aborted = encode_batch(
        [bytes(10_000)],
        timestamps=T0,
        producer_id=7,
        producer_epoch=0,
        base_sequence=0,
        transactional=True,
    )
    fetched = aborted + encode_batch([b"10 euros"], timestamps=T0, base_offset=1)
    seen = seen_by_readers(fetched, [AbortedTransaction(producer_id=7, first_offset=0)], 0, 2)
    assert sum(len(kept.obj) for kept in seen.buffers) < 1000


def test_the_size_of_a_part_is_limited() -> None:
    batches = [
        batch
        for i in range(5)
        for batch in split(encode_batch([b"x" * 100], timestamps=T0, base_offset=i))
    ]
    size = len(batches[0].data)
    assert [len(p) for p in in_portions(batches, 2 * size, 10)] == [2, 2, 1]
    assert [len(p) for p in in_portions(batches, 1, 10)] == [1] * 5
    assert [len(p) for p in in_portions(batches, 99 * size, 3)] == [3, 2]


@pytest.mark.parametrize("transactional", [False, True])
def test_restored_batches_belong_to_no_producer(transactional: bool) -> None:
    plain = {"values": [b"1"], "timestamps": T0, "base_offset": 2}
    stored = encode_batch(
        **plain, producer_id=7, producer_epoch=1, base_sequence=5, transactional=transactional
    )
    (gap, _), restored = at_their_offsets(split(stored), 3)
    assert restored.data == encode_batch(**plain)
    assert (gap.base_offset, gap.next_offset, gap.record_count, gap.attributes) == (0, 2, 0, 0)
    assert gap.producer_id == gap.producer_epoch == gap.partition_leader_epoch == -1
