"""Transactions, with every system that supports them and both clients."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel import (
    BrokerError,
    ErrorCode,
    ProducerFencedError,
    RecordTooLargeError,
    TopicPartition,
    TransactionError,
)

pytestmark = pytest.mark.process
New = Callable[..., str]


class Broken(Exception):
    """The error raised in a transaction."""


def committed(client: Any, topic: str, count: int) -> list[bytes]:
    """The first ``count`` records of committed transactions, sorted; more would be an error."""
    values: list[bytes] = []
    with client.consumer(topic, offset_reset="earliest", isolation="read_committed") as consumer:
        while len(values) < count:
            batch = consumer.next_batch(timeout=WAIT)
            assert batch is not None, values
            values += batch.values
    return sorted(values)


def test_consume_transform_produce_exactly_once(client: Any, new_topic: New, group: str) -> None:
    source, target = new_topic(2), new_topic(3)
    keys = [b"%d" % i for i in range(100)]
    client.send_many(source, keys, keys=keys)
    turns = written = 0
    with (
        client.producer(transactional_id=group) as producer,
        client.consumer(source, group=group, offset_reset="earliest") as consumer,
    ):
        for batch in consumer.batches():
            turns += 1
            try:
                with producer.transaction(consumer):
                    producer.send_many(target, [b"x" + v for v in batch.values], keys=batch.keys)
                    if turns % 2:
                        raise Broken
            except Broken:
                continue
            written += len(batch)
            if written >= 100:
                break
        assert written == 100
        offsets = consumer.committed()
        assert sum(offset.offset for offset in offsets.values()) == 100
    assert committed(client, target, 100) == sorted(b"x" + k for k in keys)


def test_transactions_are_atomic(client: Any, new_topic: New, group: str) -> None:
    topic = new_topic(4)
    with client.producer(transactional_id=group) as producer:
        for i in range(4):
            producer.begin_transaction()
            for partition in range(4):
                producer.send_soon(topic, b"%d" % i, partition=partition)
            if i % 2:
                producer.abort_transaction()
            else:
                producer.commit_transaction()
        producer.begin_transaction()
        with pytest.raises(RecordTooLargeError):
            producer.send(topic, bytes(2 << 20))
        producer.abort_transaction()
        with producer.transaction():
            producer.send(topic, b"after")
    assert committed(client, topic, 9) == [b"0"] * 4 + [b"2"] * 4 + [b"after"]


def test_a_successor_fences_its_predecessor_and_aborts_its_transaction(
    client: Any, new_topic: New, group: str
) -> None:
    topic = new_topic()
    old = client.producer(transactional_id=group)
    old.begin_transaction()
    old.send(topic, b"lost")
    with client.producer(transactional_id=group) as new:
        with new.transaction():
            new.send(topic, b"kept")
        with pytest.raises(ProducerFencedError):
            old.send(topic, b"lost")
        with pytest.raises(ProducerFencedError, match="give each producer an id of its own"):
            old.commit_transaction()
        with new.transaction():
            new.send(topic, b"kept too")
    old.close()
    assert committed(client, topic, 2) == [b"kept", b"kept too"]


def test_invalid_use_is_explained(client: Any, new_topic: New, group: str) -> None:
    topic = new_topic()
    with client.producer(transactional_id=group) as producer:
        with pytest.raises(TransactionError, match="none is open"):
            producer.send(topic, b"outside")
        with pytest.raises(TransactionError, match="there is no transaction to commit"):
            producer.commit_transaction()
    patient = client.producer(transactional_id=group, transaction_timeout=100_000)
    with pytest.raises(BrokerError, match="more than the brokers allow") as refused:
        patient.begin_transaction()
    assert refused.value.code is ErrorCode.INVALID_TRANSACTION_TIMEOUT
    patient.close()


def test_a_transaction_can_contain_only_offsets(client: Any, new_topic: New, group: str) -> None:
    """For example, if processing a record produces none."""
    topic = new_topic()
    client.send(topic, b"1")
    with (
        client.producer(transactional_id=group) as producer,
        client.consumer(partitions=[(topic, 0)], group=group, offset_reset="earliest") as consumer,
    ):
        assert consumer.next_batch(timeout=WAIT) is not None
        with producer.transaction(consumer):
            pass
        # Brokers before Apache Kafka 2.5 do not wait for a commit that is under way.
        wait_until(lambda: [o.offset for o in consumer.committed().values()] == [1], pause=0.02)


def test_open_transactions_are_listed_and_aborted(client: Any, new_topic: New, group: str) -> None:
    topic, admin = new_topic(2), client.admin
    here = TopicPartition(topic, 1)
    client.send(topic, b"before", partition=1)
    producer = client.producer(transactional_id=group)
    producer.begin_transaction()
    producer.send_many(topic, [b"lost"] * 3, partition=1)

    (listed,) = [t for t in admin.list_transactions() if t.transactional_id == group]
    described = admin.describe_transactions([group, "nobody"])
    assert list(described) == [group]
    assert (listed.state, described[group].is_open) == ("Ongoing", True)
    assert described[group].partitions == (here,)
    held = admin.held_back([(topic, 0), here])[here]
    assert not held.hangs
    assert (held.records, held.producer.open_since_offset) == (3, 1)
    assert admin.describe_producers([here])[here]

    admin.abort_transaction(group)
    wait_until(lambda: not admin.held_back([here]), pause=0.02)
    with pytest.raises(ProducerFencedError):
        producer.commit_transaction()
    producer.close()
    with pytest.raises(BrokerError, match="no producer has this id"):
        admin.abort_transaction("nobody")
