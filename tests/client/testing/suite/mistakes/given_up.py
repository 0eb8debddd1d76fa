"""A job that cannot be done is released each time, until nobody gets it any more."""

from collections.abc import Callable
from typing import Any

from confluent_kafka import AcknowledgeType, Message

from tests.client.testing.suite.mistakes.accepts_first import _close, _worker
from tests.client.testing.suite.mistakes.shop import bill

FAULTS = ["duplicate-delivery"]
SAID = "orders-0: '2' at 1 is not done, and no worker of billing gets it any more"
ENDLESS = True


def _work(
    settings: dict[str, Any],
    database: list[bytes],
    on_failure: Callable[[Message], AcknowledgeType],
) -> None:
    consumer = _worker(settings)
    try:
        while True:
            for job in consumer.poll(0.2):
                if job.error() is not None:
                    continue
                if job.value() == b"2":  # there is no such customer
                    consumer.acknowledge(job, on_failure(job))
                    continue
                if job.value() not in database:
                    database.append(job.value())
                consumer.acknowledge(job)
            consumer.commit_sync(10)
    finally:
        _close(consumer)


def wrong(settings: dict[str, Any], database: list[bytes]) -> None:
    _work(settings, database, lambda _job: AcknowledgeType.RELEASE)


def right(settings: dict[str, Any], database: list[bytes]) -> None:
    aside: set[int] = set()

    def put_aside(job: Message) -> AcknowledgeType:
        if job.offset() not in aside:
            bill(settings, job)  # for somebody to look at
            aside.add(job.offset())
        return AcknowledgeType.REJECT

    _work(settings, database, put_aside)
