"""What the consumers among the programs have in common."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

_IDLE_POLLS = 15


class Orders:
    """The records of a consumer, as a loop; an error ends the program, and so does long silence."""

    def __init__(self, consumer: Consumer) -> None:
        self._consumer = consumer

    def __iter__(self) -> Iterator[Message]:
        idle = 0
        while idle < _IDLE_POLLS:
            order = self._consumer.poll(1.0)
            idle += 1
            if order is None:
                continue
            if order.error():
                raise KafkaException(order.error())
            idle = 0
            yield order

    def commit(self, order: Message) -> None:
        self._consumer.commit(order, asynchronous=False)

    def store(self, order: Message) -> None:
        self._consumer.store_offsets(order)

    def work(self, seconds: float) -> None:
        """Long work, during which the consumer still says that it is there."""
        places = self._consumer.assignment()
        self._consumer.pause(places)
        ends = time.monotonic() + seconds
        while time.monotonic() < ends:
            assert self._consumer.poll(0.1) is None
        self._consumer.resume(places)


@contextmanager
def orders(consumer: Consumer) -> Iterator[Orders]:
    consumer.subscribe(["orders"])
    try:
        yield Orders(consumer)
    finally:
        consumer.close()


def is_last(order: Message) -> bool:
    return order.value() == b"3"


def bill(settings: dict[str, Any], order: Message) -> None:
    """Write a bill, and know that it is there."""
    failed: list[KafkaError] = []
    producer = Producer(
        {
            "bootstrap.servers": settings["bootstrap.servers"],
            "client.id": "till",
            "enable.idempotence": True,
        }
    )
    producer.produce(
        "bills", order.value(), on_delivery=lambda error, _: failed.append(error) if error else None
    )
    producer.flush()
    if failed:
        raise KafkaException(failed[0])
