"""read_committed consumers get exactly the committed records, in order, however the log is split
into fetches."""

from __future__ import annotations

import random

import pytest

from dev.support.tiers import quick_first
from pegel.consumer.fetching.completed_fetch import CompletedFetch
from pegel.consumer.subscription import Subscription
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch import read_header
from pegel.protocol.record_batch.batch import set_base_offset
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.encode import encode_batch
from pegel.types import TopicPartition

PRODUCERS = 4


class Log:
    """Batches of several producers, some in transactions, all of which have ended."""

    def __init__(self, rng: random.Random) -> None:
        self.batches: list[tuple[int, bytes]] = []
        self.end = 0
        # Producer, first and last offset (that of the marker).
        self.aborted: list[tuple[int, int, int]] = []
        self.committed: dict[int, bytes] = {}
        first: dict[int, int] = {}
        held: dict[int, dict[int, bytes]] = {}
        for step in range(80):
            producer = rng.randrange(PRODUCERS)
            if producer in first and (rng.random() < 0.3 or step > 70):
                commits = rng.random() < 0.5
                if commits:
                    self.committed |= held[producer]
                else:
                    self.aborted.append((producer, first[producer], self.end))
                del first[producer], held[producer]
                self._append(encode_marker(EndMarker(producer, 0, commits, 0), 0), 1)
                continue
            transactional = producer != 0 and step <= 70
            values = [b"%d" % (self.end + i) for i in range(rng.randrange(1, 4))]
            records = {self.end + i: value for i, value in enumerate(values)}
            if transactional:
                first.setdefault(producer, self.end)
                held.setdefault(producer, {}).update(records)
            else:
                self.committed |= records
            self._append(
                encode_batch(
                    values,
                    timestamps=0,
                    producer_id=producer,
                    producer_epoch=0,
                    base_sequence=0,
                    transactional=transactional,
                ),
                len(values),
            )
        # What is open at the end is behind the last stable offset.
        self.stable = min(first.values(), default=self.end)
        self.committed = {o: v for o, v in self.committed.items() if o < self.stable}

    def _append(self, batch: bytearray, count: int) -> None:
        set_base_offset(batch, 0, self.end)
        self.batches.append((self.end, bytes(batch)))
        self.end += count

    def fetch(self, offset: int, batches: int) -> tuple[bytes, list[AbortedTransaction]]:
        """Responds like a broker: whole batches, and the aborted transactions among them."""
        found = [
            (base, data)
            for base, data in self.batches
            if read_header(data).next_offset > offset and base < self.stable
        ][:batches]
        if not found:
            return b"", []
        upper = read_header(found[-1][1]).next_offset
        aborted = [
            AbortedTransaction(producer_id=producer, first_offset=first)
            for producer, first, last in self.aborted
            if last >= offset and first < upper
        ]
        return b"".join(data for _, data in found), aborted


@pytest.mark.parametrize("seed", quick_first(range(60), quick=6))
def test_exactly_the_committed_records_are_returned(seed: int) -> None:
    rng = random.Random(seed)
    log = Log(rng)
    subscription = Subscription(1024)
    subscription.add([TopicPartition("t", 0)], None)
    (state,) = subscription.states.values()
    start = rng.randrange(log.stable + 1)
    state.seek(start)
    seen: list[tuple[int, bytes | None]] = []
    while True:
        buffer, aborted = log.fetch(state.position, rng.randrange(1, 8))
        rng.shuffle(aborted)
        if not buffer:
            break
        fetched = CompletedFetch(state, buffer, aborted)
        while (columns := fetched.next_columns(rng.randrange(1, 9), rng.randrange(9))) is not None:
            seen += zip(columns.offsets, columns.values, strict=True)
    assert seen == [(o, v) for o, v in sorted(log.committed.items()) if o >= start]
