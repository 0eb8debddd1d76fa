"""Keys go where every Kafka client puts them."""

from __future__ import annotations

import random
from collections import Counter

import pytest
from kafka.partitioner.default import murmur2 as kafka_murmur2

from pegel.producer.partitioner import (
    STAY,
    Murmur2Partitioner,
    StickyPartitioner,
    key_partitioner,
    murmur2,
)
from pegel.protocol.record_batch.kernel import murmur2_partitions, producing_reference

# From Apache Kafka's own UtilsTest, as signed numbers.
VECTORS = {
    b"21": -973932308,
    b"foobar": -790332482,
    b"a-little-bit-long-string": -985981536,
    b"a-little-bit-longer-string": -1486304829,
    b"lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8": -58897971,
    b"abc": 479470107,
}


@pytest.mark.parametrize("key", VECTORS)
def test_murmur2_vectors_of_kafka(key: bytes) -> None:
    assert murmur2(key) == VECTORS[key] & 0xFFFFFFFF


def test_murmur2_as_another_client_computes_it() -> None:
    rng = random.Random(7)
    for length in range(64):
        key = rng.randbytes(length)
        assert murmur2(key) == kafka_murmur2(key) & 0xFFFFFFFF


@pytest.mark.parametrize("length", range(20))
def test_many_hashes_at_once_are_the_same(length: int) -> None:
    keys = [random.Random(i).randbytes(length) for i in range(50)] + [b"\xff" * length]
    expected = [(murmur2(key) & 0x7FFFFFFF) % 2**31 for key in keys]
    assert murmur2_partitions(keys, 2**31) == expected
    assert producing_reference.murmur2_partitions(keys, 2**31) == expected


def test_partitions_of_many_keys() -> None:
    partitioner = Murmur2Partitioner()
    keys = [None if i % 5 == 0 else b"%d" % (i % 20_000) for i in range(40_000)]
    for some in (keys[:10], keys, keys[5:8]):
        assert partitioner.partitions(some, 7) == [
            None if key is None else (murmur2(key) & 0x7FFFFFFF) % 7 for key in some
        ]
    assert len(partitioner._hashes) <= 16_384


def test_crc32_as_confluent_kafka_by_default() -> None:
    """The partitions are those that librdkafka chose, out of seven."""
    partitioner = key_partitioner("crc32")
    known = {b"a": 4, b"alice": 5, b"bob": 2, b"customer-17": 4, b"\xff\x00\x80": 0, b"x" * 40: 2}
    assert partitioner.partitions([*known], 7) == [*known.values()]
    assert partitioner.partitions([None, b"", b"a"], 7) == [None, None, 4]  # any will do


def test_a_partitioner_of_the_user() -> None:
    partitioner = key_partitioner(lambda key, partitions: key[0] % partitions)
    assert partitioner.partitions([b"\x05", None, b"\x09"], 4) == [1, None, 1]
    with pytest.raises(ValueError, match="chose 7 for the key b'k', which is not one of 4"):
        key_partitioner(lambda _key, _partitions: 7).partition(b"k", 4)
    with pytest.raises(ValueError, match="chose '1' for the key"):
        key_partitioner(lambda _key, _partitions: "1").partition(b"k", 4)  # type: ignore[arg-type, return-value]


def test_keys_are_remembered_up_to_a_bound() -> None:
    partitioner = Murmur2Partitioner()
    for i in range(40_000):
        key = b"%d" % i
        assert partitioner.partition(key, 7) == (murmur2(key) & 0x7FFFFFFF) % 7
    assert len(partitioner._hashes) <= 16384


def test_keyless_records_stay_until_a_batch_is_closed_and_visit_all() -> None:
    sticky = StickyPartitioner(random.Random(1), lambda _topic, _partition: "somebody")
    first = sticky.partition("t", 5, 0.0)
    assert all(sticky.partition("t", 5, 9.0) == first for _ in range(10))
    visits = Counter(sticky.switch("t", 5, 0.0) for _ in range(50))
    assert set(visits) == set(range(5))
    assert max(visits.values()) - min(visits.values()) <= 1


def test_keyless_records_leave_out_partitions_that_nobody_leads() -> None:
    led = {1, 3, 4}
    sticky = StickyPartitioner(random.Random(1), lambda _, p: "somebody" if p in led else None)
    visits = Counter(sticky.switch("t", 5, 0.0) for _ in range(30))
    assert visits == {1: 10, 3: 10, 4: 10}
    led.clear()
    assert {sticky.switch("t", 5, 0.0) for _ in range(5)} == set(range(5))


def test_as_many_batches_as_partitions_go_to_all_of_them_whatever_came_before() -> None:
    """Otherwise one large call misses some partitions and writes twice as much to others."""
    for seed in range(20):
        sticky = StickyPartitioner(random.Random(seed), lambda _topic, _partition: "somebody")
        for _ in range(seed):
            sticky.switch("t", 4, 0.0)
        begun = sticky.partition("t", 4, 0.0)
        assert {begun, *(sticky.switch("t", 4, 0.0) for _ in range(3))} == set(range(4))


def test_records_that_are_waited_for_stay_with_a_partition_for_a_moment() -> None:
    sticky = StickyPartitioner(random.Random(1), lambda _topic, _partition: "somebody")
    sticky.switch("t", 5, 7.0)
    assert sticky.may_stay("t", 7.0 + STAY / 2)
    assert not sticky.may_stay("t", 7.0 + STAY)


@pytest.mark.parametrize("chosen", [-1, 3, 1.0, "1"])
def test_a_users_choice_that_is_no_partition_is_refused(chosen: object) -> None:
    with pytest.raises(ValueError, match="not one of 3 partitions"):
        key_partitioner(lambda *_: chosen).partition(b"key", 3)
