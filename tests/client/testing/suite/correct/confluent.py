"""confluent-kafka."""

from __future__ import annotations

from typing import Any

from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    Producer,
    ShareConsumer,
)

from pegel.testing.suite.kafka import Kafka


def settings(kafka: Kafka, group: str | None = None) -> dict[str, Any]:
    return kafka.confluent_kafka(group)


def write(settings: dict[str, Any], todo: list[bytes]) -> None:
    producer = Producer(settings | {"enable.idempotence": True})
    errors: list[KafkaError] = []

    def on_delivery(error: KafkaError | None, order: Message) -> None:
        if error is None:
            todo.remove(order.value())
        else:
            errors.append(error)

    for order in list(todo):
        producer.produce("orders", order, on_delivery=on_delivery)
    producer.flush()
    if errors:
        raise KafkaException(errors[0])


def handle(settings: dict[str, Any], bills: dict[int, bytes]) -> None:
    consumer = Consumer(settings | {"enable.auto.commit": False})
    consumer.subscribe(["orders"])
    try:
        while True:
            order = consumer.poll(0.2)
            if order is None:
                continue
            if order.error():
                raise KafkaException(order.error())
            bills[order.offset()] = order.value()
            consumer.commit(order, asynchronous=False)
    finally:
        consumer.close()


def work(settings: dict[str, Any], bills: dict[int, bytes]) -> None:
    consumer = ShareConsumer(
        settings | {"group.id": "billing", "share.acknowledgement.mode": "explicit"}
    )
    consumer.subscribe(["orders"])
    try:
        while True:
            for order in consumer.poll(0.2):
                if order.error():
                    raise KafkaException(order.error())
                bills[order.offset()] = order.value()
                consumer.acknowledge(order)
            consumer.commit_sync(10)
    finally:
        consumer.close()


def transform(settings: dict[str, Any], transactional_id: str) -> None:
    producer = Producer(
        {"bootstrap.servers": settings["bootstrap.servers"], "transactional.id": transactional_id}
    )
    producer.init_transactions()
    consumer = Consumer(settings | {"enable.auto.commit": False})
    consumer.subscribe(["orders"])
    try:
        while True:
            order = consumer.poll(0.2)
            if order is None:
                continue
            if order.error():
                raise KafkaException(order.error())
            producer.begin_transaction()
            producer.produce("bills", order.value())
            producer.send_offsets_to_transaction(
                consumer.position(consumer.assignment()), consumer.consumer_group_metadata()
            )
            producer.commit_transaction()
    finally:
        consumer.close()
