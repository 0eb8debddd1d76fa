"""The fixture's waits return only on evidence."""

from __future__ import annotations

import asyncio
import threading
from contextlib import closing
from random import Random

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from dev.support.waiting import wait_until
from pegel import Client
from pegel.errors import RequestTimeoutError
from pegel.testing.suite import faults
from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.state import contents, queues
from pegel.testing.suite.verdicts import history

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
    with new_consumer(kafka) as second, new_consumer(kafka) as first:
        first.subscribe(["orders"])
        first.commit(message=first.poll(120), asynchronous=False)
        kafka.wait_until_done("g")
        kafka.write("refunds", b"1")
        second.subscribe(["refunds"])  # The rebalance lasts until the first member polls.
        wait_until(lambda: len(kafka.proxy.clients.members) == 2, "the second member is joining")
        assert_not_done(kafka)


@pytest.mark.ci
def test_a_topic_counts_before_its_subscriber_has_noticed_it(kafka: Kafka, monkeypatch) -> None:
    monkeypatch.setattr("pegel.testing.suite.kafka._JOIN_SECONDS", 0.0)
    kafka.write("orders", b"1")
    with new_consumer(kafka, topic_metadata_refresh_interval_ms=3000) as consumer:

        def process_one() -> None:
            while (record := consumer.poll(120)).error():
                pass
            consumer.commit(message=record, asynchronous=False)

        consumer.subscribe(["orders", "refunds"])
        process_one()
        kafka.wait_until_done("g")
        kafka.write("refunds", b"1")
        assert_not_done(kafka)
        process_one()
        kafka.wait_until_done("g")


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


@pytest.mark.parametrize("is_transactional", [False, pytest.param(True, marks=pytest.mark.ci)])
@pytest.mark.ci
def test_records_behind_an_open_transaction_count(kafka: Kafka, is_transactional: bool) -> None:
    def begin(name: str) -> Producer:
        producer = Producer(kafka.confluent_kafka(transactional_id=name))
        producer.init_transactions(120)
        producer.begin_transaction()
        producer.produce("orders", name.encode())
        assert producer.flush(120) == 0
        return producer

    kafka.write("orders", b"before")
    with closing(begin("open")) as producer, new_consumer(kafka) as consumer:
        consumer.subscribe(["orders"])
        consumer.commit(message=consumer.poll(120), asynchronous=False)
        kafka.wait_until_done("g")  # The transaction's own records may never be committed.
        if is_transactional:
            begin("behind").commit_transaction(120)
        else:
            kafka.write("orders", b"behind")
        with pytest.raises(TimeoutError):
            kafka.wait_until_done("g", timeout=1.5)
        producer.abort_transaction(120)
        consumer.commit(message=consumer.poll(120), asynchronous=False)
        kafka.wait_until_done("g")


@pytest.mark.ci
def test_a_member_that_starts_late_is_awaited(kafka: Kafka, monkeypatch) -> None:
    def serve(topic: str) -> None:
        with new_consumer(kafka) as consumer:
            consumer.subscribe([topic])
            record = consumer.poll(120)
            handled.append(topic)
            consumer.commit(message=record, asynchronous=False)

    monkeypatch.setattr("pegel.testing.suite.kafka._JOIN_SECONDS", 120)
    handled: list[str] = []
    kafka.write("orders", b"1")
    kafka.write("refunds", b"1")
    serve("orders")
    kafka.wait_until_done("g", timeout=0.01)  # A topic that nobody reads is no error.
    late = threading.Timer(0.5, serve, ["refunds"])
    late.start()
    kafka.wait_until_done("g")
    assert handled == ["orders", "refunds"]
    late.join()


def test_a_handler_may_write_to_its_topic_during_a_check(kafka: Kafka, monkeypatch) -> None:
    admin = kafka.session.client.admin
    group_offsets = admin.group_offsets

    async def handle_first(_admin: object, group: str) -> object:
        monkeypatch.undo()
        await asyncio.to_thread(kafka.write, "orders", b"again")
        await asyncio.to_thread(lambda: consumer.commit(message=record, asynchronous=False))
        return await group_offsets(group)

    kafka.write("orders", b"1")
    with new_consumer(kafka) as consumer:
        consumer.subscribe(["orders"])
        record = consumer.poll(120)
        monkeypatch.setattr(type(admin), "group_offsets", handle_first)
        assert_not_done(kafka)
        assert len(kafka.read("orders")) == 2


async def time_out(*_arguments: object) -> None:
    raise RequestTimeoutError("the coordinator does not respond")


def test_nothing_is_read_while_transactions_are_unknown(kafka: Kafka, monkeypatch) -> None:
    monkeypatch.setattr(contents, "own_transactions", time_out)
    monkeypatch.setattr(contents, "_ENDING_SECONDS", 0.05)
    orders = kafka.topic("orders")
    with pytest.raises(RequestTimeoutError):
        orders.read()


@pytest.mark.ci
def test_unknown_positions_of_a_share_group_are_no_result(kafka: Kafka, monkeypatch) -> None:
    def work() -> None:
        with Client(kafka.bootstrap) as client:
            client.work("jobs", lambda _job: None, group="g")

    kafka.write("jobs", b"1")
    with kafka.running(work):
        kafka.wait_until_done("g")
    monkeypatch.setattr(queues, "share_positions", time_out)
    assert_not_done(kafka)
    with pytest.raises(RequestTimeoutError):
        _ = kafka.deliveries


def test_records_that_deliveries_cannot_check_are_reported(kafka: Kafka, monkeypatch) -> None:
    monkeypatch.setattr(history, "NOTED_BYTES_MAX", 1000)
    with Client(kafka.bootstrap) as client:
        for size, warnings in [(10, 0), (2000, 1), (2000, 1)]:
            for _ in range(2):
                client.send(kafka.topic(), Random(0).randbytes(size))
            _ = kafka.deliveries
            assert len(kafka.warnings) == warnings
    kafka.warnings.clear()
