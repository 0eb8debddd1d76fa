"""Tests that begin with what another has prepared, and return to it."""

from __future__ import annotations

import pytest
from confluent_kafka import Consumer, Producer

import pegel
from pegel.admin.types import ConfigResourceType
from pegel.testing.suite.kafka import Kafka

pytestmark = pytest.mark.process

prepared: list[Kafka] = []


def shop(kafka: Kafka) -> None:
    prepared.append(kafka)
    kafka.topic("orders", partitions=2, config={"retention.ms": 10**11})
    with pegel.Client(**kafka.pegel()) as client:
        client.send("orders", b"1", key=b"k", partition=1, headers=(("h", b"v"),), timestamp=1234)
        client.send("orders", b"2", partition=1)
        client.admin.alter_group_offsets("billing", {("orders", 1): 1})


@pytest.mark.parametrize("number", range(2))
def test_every_test_begins_with_what_was_prepared_once(kafka: Kafka, number: int) -> None:
    kafka.topic("before")
    kafka.start_with(shop)
    assert len(prepared) == 1
    one, two = kafka.read("orders")
    assert (one.key, one.value, one.headers, one.timestamp) == (b"k", b"1", (("h", b"v"),), 1234)
    assert (one.partition, two.partition, two.value) == (1, 1, b"2")
    with pegel.Client(**kafka.pegel()) as client:
        assert [topic.name for topic in client.admin.list_topics()] == ["orders"]
    consumer = Consumer(kafka.confluent_kafka(group="billing"))
    consumer.subscribe(["orders"])
    assert consumer.poll(60).value() == b"2"
    consumer.close()
    assert not kafka.deliveries.problems
    kafka.write("orders", b"%d" % number)  # which the next one does not see


def test_what_happens_in_a_block_is_undone(kafka: Kafka) -> None:
    topic = kafka.topic("orders")
    topic.write(b"1")
    producer = Producer(kafka.confluent_kafka(enable_idempotence=True))
    with kafka.snapshot() as before:
        producer.produce("orders", b"2")
        assert producer.flush(60) == 0
        kafka.topic("bills")
        assert len(topic.read()) == 2
    assert [order.value for order in topic.read()] == [b"1"]
    producer.produce("orders", b"3")  # a client that was there goes on
    assert producer.flush(60) == 0
    assert [order.value for order in topic.read()] == [b"1", b"3"]
    kafka.restore(before)
    assert [order.value for order in topic.read()] == [b"1"]
    kafka.topic("bills")


def test_workers_of_a_queue_go_on_where_they_were(kafka: Kafka) -> None:
    kafka.topic("jobs").write(b"1", b"2")
    with pegel.Client(**kafka.pegel()) as client:
        begin = {"share.auto.offset.reset": "earliest"}
        client.admin.alter_config(ConfigResourceType.GROUP, "workers", begin)
        with client.queue("jobs", group="workers") as queue:
            next(queue).accept()
        with kafka.snapshot(), client.queue("jobs", group="workers") as queue:
            job = next(queue)
            assert job.value == b"2"
            job.accept()
        with client.queue("jobs", group="workers") as queue:
            assert next(queue).value == b"2"
