"""Accepts a job, and then works on it: between the two it may die."""

import threading
from typing import Any

from confluent_kafka import ShareConsumer

FAULTS = ["program-dies"]
SAID = "the program died right after billing had accepted the job"
ENDLESS = True


def _worker(settings: dict[str, Any]) -> ShareConsumer:
    consumer = ShareConsumer(
        {
            "bootstrap.servers": settings["bootstrap.servers"],
            "group.id": "billing",
            "share.acknowledgement.mode": "explicit",
        }
    )
    consumer.subscribe(["orders"])
    return consumer


def _close(consumer: ShareConsumer) -> None:
    """librdkafka 2.16 never finishes closing if the first assignment arrives at that moment."""
    closing = threading.Thread(target=consumer.close, daemon=True)
    closing.start()
    closing.join(10)


def wrong(settings: dict[str, Any], database: list[bytes]) -> None:
    consumer = _worker(settings)
    try:
        while True:
            jobs = [job for job in consumer.poll(0.2) if job.error() is None]
            for job in jobs:
                consumer.acknowledge(job)
            consumer.commit_sync(10)
            database += [job.value() for job in jobs]
    finally:
        _close(consumer)


def right(settings: dict[str, Any], database: list[bytes]) -> None:
    consumer = _worker(settings)
    try:
        while True:
            for job in consumer.poll(0.2):
                if job.error() is not None:
                    continue
                if job.value() not in database:
                    database.append(job.value())
                consumer.acknowledge(job)
            consumer.commit_sync(10)
    finally:
        _close(consumer)
