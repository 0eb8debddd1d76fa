"""Producers in snapshots and in the store, compared with a dictionary."""

from __future__ import annotations

import operator
import random
import struct

import crc32c
import pytest

from dev.support.tiers import quick_first
from pegel_broker.log import columns
from pegel_broker.log.producers import snapshot_part
from pegel_broker.log.producers.producer import ProducedBatch, Producer
from pegel_broker.log.producers.snapshot import EMPTY_SNAPSHOT, Snapshot
from pegel_broker.log.producers.store import ProducerStore

ENTRY = struct.Struct(">qhiqiqiq")


@pytest.fixture(autouse=True)
def short_slices(monkeypatch):
    monkeypatch.setattr(columns, "_SLICE", 3)
    monkeypatch.setattr(snapshot_part, "PART_ENTRIES", 7)


def _change(producer, rng, offset):
    """What a batch or a marker at this offset does."""
    timestamp, delta = rng.randrange(1000), rng.randrange(3)
    producer.last_timestamp = max(producer.last_timestamp, timestamp)
    producer.transaction_first_offset = rng.choice([-1, -1, offset])
    is_open = producer.transaction_first_offset >= 0
    producer.transaction_written_ms = rng.choice([-1, rng.randrange(1000)]) if is_open else -1
    if rng.random() < 0.2:
        producer.epoch += 1
        producer.coordinator_epoch += 1
        producer.batches.clear()
        return
    first = rng.choice([-1, 0, 17, 2**31 - 1])
    last = -1 if first < 0 else (first + delta) % 2**31
    producer.batches.append(ProducedBatch(first, last, offset, offset + delta, timestamp))
    del producer.batches[:-5]


@pytest.mark.parametrize("seed", quick_first(range(20), quick=6))
def test_the_store_matches_a_dictionary_in_whatever_order_it_is_packed(seed):
    rng = random.Random(seed)
    store, model, frozen = ProducerStore(), {}, []
    for step in range(300):
        kind = rng.choices(["change", "freeze", "adopt", "reload"], [20, 3, 3, 1])[0]
        if kind == "change":
            producer_id, change = rng.randrange(40) << rng.choice([0, 40]), rng.random()
            _change(store.to_change(producer_id, 0), random.Random(change), 10 * step)
            _change(model.setdefault(producer_id, Producer(0)), random.Random(change), 10 * step)
        elif kind == "freeze":
            frozen.append((store.freeze(), {key: one.copy() for key, one in model.items()}))
        elif kind == "adopt" and frozen:
            earlier, then = frozen.pop(rng.randrange(len(frozen)))
            packed = earlier.packed()
            assert dict(packed.items()) == then
            for one in (earlier, packed):
                assert sorted(one.summaries()) == [then[key].summary(key) for key in sorted(then)]
            store.adopt(packed)
        elif kind == "reload":
            snapshot = Snapshot.decode(store.freeze().packed().snapshot.encode())
            begun = {one.transaction_first_offset: key for key, one in model.items()}
            begun.pop(-1, None)
            assert snapshot.open_transactions() == begun
            store, frozen = ProducerStore(snapshot), []
        assert len(store) == len(model)
    assert {key: store.get(key) for key in model} == model
    assert list(store.freeze().items()) == sorted(model.items())
    left = {
        key: one
        for key, one in model.items()
        if one.last_timestamp > 700 or one.transaction_first_offset >= 0
    }
    store.adopt(store.freeze().packed(expire_until_ms=700))
    assert (dict(store.freeze().items()), len(store)) == (left, len(left))


def test_a_producer_that_writes_while_it_is_being_expired_stays():
    store = ProducerStore()
    store.to_change(7, 3).last_timestamp = 100
    frozen = store.freeze()
    store.to_change(7, 3).last_timestamp = 200
    store.adopt(frozen.packed(expire_until_ms=150))
    assert (store.get(7), len(store)) == (Producer(3, last_timestamp=200), 1)


def test_a_change_copies_only_its_own_part_of_a_snapshot():
    before = EMPTY_SNAPSHOT.updated({number: Producer(0) for number in range(70)})
    after = before.updated({99: Producer(1)}).without([0])
    assert len(set(before._parts) & set(after._parts)) == 8
    assert list(Snapshot.decode(after.encode()).ids()) == [*range(1, 70), 99]


def test_the_last_entry_of_a_producer_is_the_one_that_kafka_writes():
    batches = [ProducedBatch(0, 1, 10, 11, 500), ProducedBatch(2, 4, 20, 22, 600)]
    data = EMPTY_SNAPSHOT.updated({7: Producer(3, batches, 700, 9, 10, 800)}).encode()
    last = {entry[0]: entry for entry in ENTRY.iter_unpack(data[10:])}
    assert last == {7: (7, 3, 4, 22, 2, 700, 9, 10)}
    # Earlier releases take every entry with an offset for a batch.
    assert [entry[3] for entry in ENTRY.iter_unpack(data[10:])] == [-1, 11, 22, 22]


def test_a_snapshot_of_kafka_need_not_be_sorted():
    ids = [9, 2, 2**40, 5]
    body = struct.pack(">i", len(ids))
    body += b"".join(ENTRY.pack(one, 1, 4, one, 0, 500, -1, -1) for one in ids)
    snapshot = Snapshot.decode(struct.pack(">hI", 1, crc32c.crc32c(body)) + body)
    assert [snapshot.get(one).batches[0].last_offset for one in ids] == ids
    assert (len(snapshot), snapshot.get(3)) == (4, None)


@pytest.mark.parametrize("seed", quick_first(range(10), quick=6))
def test_columns_agree_with_a_loop(seed):
    rng = random.Random(seed)
    rows = [(rng.randint(-(2**40), 2**40), rng.randint(-3, 3)) for _ in range(rng.randrange(20))]
    data = b"head" + b"".join(struct.pack(">qi", *row) for row in rows) + b"torn"
    assert list(columns.column(data, 4, 12, len(rows), "q")) == [row[0] for row in rows]
    small = columns.column(data, 12, 12, len(rows), "i")
    assert list(small) == [row[1] for row in rows]
    falls = [at for at in range(1, len(rows)) if small[at - 1] > small[at]]
    assert list(columns.positions_after(small, operator.gt)) == falls
    assert columns.ordered_prefix(small, operator.gt) == [*falls, len(rows)][0]
