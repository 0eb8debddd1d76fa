"""Pegel's own client."""

from __future__ import annotations

from typing import Any

import pegel
from pegel.testing.suite.kafka import Kafka


def settings(kafka: Kafka, group: str | None = None) -> dict[str, Any]:
    return kafka.pegel()


def write(settings: dict[str, Any], todo: list[bytes]) -> None:
    with pegel.Client(**settings) as client, client.producer() as producer:
        for order in list(todo):
            producer.send("orders", order)
            todo.remove(order)


def handle(settings: dict[str, Any], bills: dict[int, bytes]) -> None:
    with (
        pegel.Client(**settings) as client,
        client.consumer(
            "orders",
            group="billing",
            offset_reset="earliest",
            commit="manual",
            heartbeat_interval=0.2,
        ) as consumer,
    ):
        for order in consumer:
            bills[order.offset] = order.value or b""
            consumer.commit()


def work(settings: dict[str, Any], bills: dict[int, bytes]) -> None:
    with pegel.Client(**settings) as client, client.queue("orders", group="billing") as queue:
        for order in queue:
            bills[order.offset] = order.value or b""


def transform(settings: dict[str, Any], transactional_id: str) -> None:
    with (
        pegel.Client(**settings) as client,
        client.producer(transactional_id=transactional_id) as producer,
        client.consumer(
            "orders", group="billing", offset_reset="earliest", heartbeat_interval=0.2
        ) as consumer,
    ):
        for batch in consumer.batches():
            with producer.transaction(consumer):
                producer.send_many("bills", batch.values)
