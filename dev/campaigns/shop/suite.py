"""The shop's own tests. All but the last depend on the billing handler."""

from __future__ import annotations

import json
import uuid
from contextlib import closing

from confluent_kafka import Consumer

from dev.campaigns.shop.application import GROUP, TIMEOUT, Send
from pegel.testing.suite.kafka import Kafka


def post(send: Send, topic: str, count: int, cents: int = 100) -> list[bytes]:
    values = [json.dumps({"id": uuid.uuid4().hex, "cents": cents}).encode() for _ in range(count)]
    for value in values:
        send(topic, value)
    return sorted(values)


def stored(kafka: Kafka, topic: str) -> list[bytes]:
    return sorted(record.value or b"" for record in kafka.read(topic))


def test_orders_are_billed(kafka: Kafka, send: Send, count: int) -> None:
    orders = post(send, "orders", count)
    kafka.wait_until_done(GROUP)
    assert stored(kafka, "invoices") == orders
    assert not kafka.deliveries.problems


def test_orders_from_elsewhere_are_billed(kafka: Kafka, send: Send, count: int) -> None:
    kafka.topic("orders", partitions=3)
    orders = post(kafka.write, "orders", count)
    kafka.wait_until_done(GROUP)
    assert stored(kafka, "invoices") == orders


def test_a_refund_follows_the_orders(kafka: Kafka, send: Send, count: int) -> None:
    orders = post(send, "orders", count)
    kafka.wait_until_done(GROUP)
    refunds = post(send, "refunds", 1)
    kafka.wait_until_done(GROUP)
    assert stored(kafka, "invoices") == sorted(orders + refunds)


def test_bad_orders_get_no_invoice(kafka: Kafka, send: Send, count: int) -> None:
    """With the broken handler, this passes if the wait returns too early."""
    post(send, "orders", count, cents=-1)
    kafka.wait_until_done(GROUP)
    assert stored(kafka, "invoices") == []


def test_a_new_consumer_sees_the_invoices(kafka: Kafka, send: Send, count: int) -> None:
    orders = post(send, "orders", count)
    with closing(Consumer(kafka.confluent_kafka(group="observer"))) as consumer:
        consumer.subscribe(["invoices", "rejected"])
        records = consumer.consume(count, TIMEOUT)
    assert {(one.topic(), one.value()) for one in records} == {("invoices", one) for one in orders}
    assert records[0].offset() == 0


def test_the_api_writes_the_orders(kafka: Kafka, send: Send, count: int) -> None:
    """This test ends without waiting for billing."""
    assert post(send, "orders", count) == stored(kafka, "orders")
