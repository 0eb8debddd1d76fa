"""Producing and consuming, with every system and both clients."""

from __future__ import annotations

from collections.abc import Callable
from itertools import islice
from typing import Any

import pytest

from dev.support.processes import WAIT
from dev.support.tiers import marked
from pegel import (
    ConnectionFailedError,
    ErrorCode,
    OffsetOutOfRangeError,
    RecordTooLargeError,
    TopicNotFoundError,
    TopicPartition,
)
from pegel.producer.partitioner import murmur2
from tests.client.suite.conftest import System
from tests.client.suite.flavours import connect

pytestmark = pytest.mark.process
New = Callable[..., str]


def read(client: Any, topic: str, count: int) -> list[Any]:
    with client.consumer(topic, offset_reset="earliest") as consumer:
        return list(islice(consumer, count))


def test_a_record_is_read_as_it_was_written(client: Any, new_topic: New) -> None:
    topic = new_topic(3, retention_ms=-1)  # the timestamp is old
    headers = (("a", b"1"), ("a", None), ("b", b""))
    where = client.send(topic, b"value", key=b"key", headers=headers, timestamp=1_700_000_000_000)
    assert where == (topic, (murmur2(b"key") & 0x7FFFFFFF) % 3, 0, 1_700_000_000_000)
    (record,) = read(client, topic, 1)
    assert (record.key, record.value, record.headers) == (b"key", b"value", headers)
    assert (record.partition, record.offset, record.timestamp) == where[1:]
    client.send(topic, None, key=b"key")  # a tombstone goes to the same partition
    assert [r.value for r in read(client, topic, 2)] == [b"value", None]


@pytest.mark.parametrize("acks", marked([0, 1, "all"], pytest.mark.ci, except_for=[0]))
def test_every_acks_setting(client: Any, new_topic: New, acks: Any) -> None:
    topic = new_topic()
    values = [b"%d" % i for i in range(1000)]
    with client.producer(acks=acks) as producer:
        result = producer.send_many(topic, values)
        assert result.count == 1000
        assert (result.ranges[0].first_offset == -1) is (acks == 0)
    assert [r.value for r in read(client, topic, 1000)] == values


@pytest.mark.parametrize(
    "codec", marked(["gzip", "snappy", "lz4", "zstd"], pytest.mark.ci, except_for=["gzip"])
)
def test_every_compression_codec(client: Any, new_topic: New, codec: Any) -> None:
    topic = new_topic()
    values = [b"%d " % i * 20 for i in range(500)]
    with client.producer(compression=codec) as producer:
        producer.send_many(topic, values, keys=[b"k"] * 500)
    with client.consumer(topic, offset_reset="earliest") as consumer:
        seen: list[bytes] = []
        while len(seen) < 500:
            batch = consumer.next_batch(timeout=WAIT)
            assert len(batch.keys) == len(batch.offsets) == len(batch.timestamps) == len(batch)
            seen += batch.values
    assert seen == values


def test_no_error_of_send_soon_is_lost(client: Any, new_topic: New) -> None:
    topic = new_topic(max_message_bytes=2000)
    with client.producer(linger_ms=1) as producer:
        pending = [producer.send_soon(topic, b"%d" % i, partition=0) for i in range(100)]
        assert [p.result(timeout=WAIT).offset for p in pending] == list(range(100))
        large = producer.send_soon(topic, b"x" * 5000)
        with pytest.raises(RecordTooLargeError):
            large.result(timeout=WAIT)
        producer.send_soon(topic, b"x" * 5000)  # nobody awaits this one
        with pytest.raises(RecordTooLargeError, match="nobody awaited"):
            producer.flush()
        producer.send_soon(topic, b"small")
    assert [r.value for r in read(client, topic, 101)][-1] == b"small"


def test_seeking_pausing_and_lag(client: Any, new_topic: New) -> None:
    topic = new_topic(2, retention_ms=-1)  # the timestamps are old
    for p in (0, 1):
        client.send_many(
            topic,
            [b"%d" % i for i in range(50)],
            partition=p,
            timestamps=[1000 + i for i in range(50)],
        )
    p0, p1 = TopicPartition(topic, 0), TopicPartition(topic, 1)
    with client.consumer(topic, offset_reset="earliest") as consumer:
        consumer.pause(p1)
        seen = list(islice(consumer, 50))
        assert {r.partition for r in seen} == {0}
        assert consumer.lag(p0) == 0
        assert consumer.position(p0) == 50
        assert consumer.beginning_offsets() == {p0: 0, p1: 0}
        assert consumer.end_offsets() == {p0: 50, p1: 50}
        assert consumer.offsets_at(1020) == {p0: 20, p1: 20}
        consumer.seek(p0, 45)
        assert next(consumer).value == b"45"
        consumer.seek_to_time(1030, p0)
        assert next(consumer).value == b"30"
        consumer.seek_to_beginning(p0)
        assert next(consumer).value == b"0"
        consumer.seek_to_end(p0)
        consumer.resume(p1)
        assert next(consumer).partition == 1
        assert consumer.reached({p0: 50})


def test_a_position_outside_the_log(client: Any, new_topic: New) -> None:
    topic = new_topic()
    client.send_many(topic, [b"a", b"b"])
    with client.consumer(topic, offset_reset="none") as consumer:
        consumer.seek((topic, 0), 99)
        with pytest.raises(OffsetOutOfRangeError, match="99"):
            consumer.next_batch()
        consumer.seek((topic, 0), 1)
        assert consumer.next_batch().values == [b"b"]
    with client.consumer(topic, offset_reset="earliest") as consumer:
        consumer.seek((topic, 0), 99)
        assert consumer.next_batch().values == [b"a", b"b"]


@pytest.mark.ci
def test_topics_and_partitions_that_do_not_exist(client: Any, flavour: str, system: System) -> None:
    with pytest.raises(TopicNotFoundError, match="create_topic") as caught:
        client.send("there-is-no-such-topic", b"")
    assert caught.value.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    with pytest.raises(TopicNotFoundError), client.consumer("there-is-no-such-topic"):
        pass
    with (
        connect(flavour, "127.0.0.1:1") as nowhere,
        pytest.raises(ConnectionFailedError, match=r"127\.0\.0\.1:1"),
    ):
        nowhere.admin.list_topics(timeout=2)


def test_aborted_transactions_are_skipped(client: Any, new_topic: New, system: System) -> None:
    from confluent_kafka import Producer

    topic = new_topic()
    producer = Producer({"bootstrap.servers": system.bootstrap, "transactional.id": topic})
    producer.init_transactions(30)
    for value, commit in ((b"kept", True), (b"aborted", False), (b"kept too", True)):
        producer.begin_transaction()
        producer.produce(topic, value)
        producer.flush()
        if commit:
            producer.commit_transaction(30)
        else:
            producer.abort_transaction(30)
    with client.consumer(topic, offset_reset="earliest", isolation="read_uncommitted") as consumer:
        assert [r.value for r in islice(consumer, 3)] == [b"kept", b"aborted", b"kept too"]
    assert [r.value for r in read(client, topic, 2)] == [b"kept", b"kept too"]
