"""The fixture's waits return only on evidence."""

from __future__ import annotations

from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition

from dev.support.waiting import wait_until
from pegel.testing.suite import faults
from pegel.testing.suite.kafka import Kafka

pytestmark = pytest.mark.process


def new_consumer(kafka: Kafka, **more: object) -> closing[Consumer]:
    return closing(Consumer(kafka.confluent_kafka(group="g", enable_auto_commit=False, **more)))


def assert_not_done(kafka: Kafka) -> None:
    with pytest.raises(TimeoutError):
        kafka.wait_until_done("g", timeout=0.01)


@pytest.mark.parametrize("topic", ["orders", "^ord.*"])
def test_a_member_of_the_consumer_protocol_has_to_commit(kafka: Kafka, topic: str) -> None:
    kafka.write("orders", b"1")
    with new_consumer(kafka, group_protocol="consumer") as consumer:
        consumer.subscribe([topic])
        record = consumer.poll(120)
        assert_not_done(kafka)
        consumer.commit(message=record, asynchronous=False)
        kafka.wait_until_done("g")


def test_a_topic_counts_before_it_is_assigned(kafka: Kafka) -> None:
    kafka.write("orders", b"1")
    kafka.write("refunds", b"1")
    with new_consumer(kafka) as second, new_consumer(kafka) as first:
        first.subscribe(["orders"])
        first.commit(message=first.poll(120), asynchronous=False)
        kafka.wait_until_done("g")
        second.subscribe(["refunds"])  # The rebalance lasts until the first member polls.
        wait_until(lambda: len(kafka.view.clients.members) == 2, "the second member is joining")
        assert_not_done(kafka)


def test_an_assigned_partition_counts_before_its_first_commit(kafka: Kafka) -> None:
    for partition in (2, 1, 0):
        kafka.write("orders", b"1", partition=partition)
    with new_consumer(kafka) as consumer:
        consumer.assign([TopicPartition("orders", 0), TopicPartition("orders", 1)])
        for record in consumer.consume(2, 120):
            assert_not_done(kafka)
            consumer.commit(message=record, asynchronous=False)
        kafka.wait_until_done("g")


def test_a_rebalance_that_nobody_hears_of_is_reported(kafka: Kafka, monkeypatch) -> None:
    monkeypatch.setattr(faults, "_REBALANCE_LOOKS", 1)
    kafka.write("orders", b"1")
    with new_consumer(kafka) as consumer:
        consumer.subscribe(["orders"])
        consumer.commit(message=consumer.poll(120), asynchronous=False)
        with kafka.coordinator("g").cut(), pytest.raises(TimeoutError):
            kafka.rebalance("g")
    assert not kafka.warnings
    kafka.expel("g")
    kafka.rebalance("g")
    kafka.expire_session("g")
    assert len(kafka.warnings) == 2
    kafka.warnings.clear()
