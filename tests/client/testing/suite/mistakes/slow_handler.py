"""Works longer than max.poll.interval.ms between two polls: the group takes it for dead."""

import time
from typing import Any

from confluent_kafka import Consumer

from tests.client.testing.suite.mistakes.shop import is_last, orders

FAULTS = ["coordinator-moves"]
SAID = "shop did not call poll() for 6 s (max.poll.interval.ms)"
WORK_SECONDS = 8.0
IMPATIENT = {
    "enable.auto.commit": False,
    "max.poll.interval.ms": 6000,
    "session.timeout.ms": 6000,
}


def wrong(settings: dict[str, Any], database: list[bytes]) -> None:
    with orders(Consumer(settings | IMPATIENT)) as consumer:
        for order in consumer:
            if order.value() == b"2" and b"2" not in database:
                time.sleep(WORK_SECONDS)
            database.append(order.value())
            consumer.commit(order)
            if is_last(order):
                return


def right(settings: dict[str, Any], database: list[bytes]) -> None:
    with orders(Consumer(settings | IMPATIENT)) as consumer:
        for order in consumer:
            if order.value() == b"2" and b"2" not in database:
                consumer.work(WORK_SECONDS)
            if order.value() not in database:
                database.append(order.value())
            consumer.commit(order)
            if is_last(order):
                return
