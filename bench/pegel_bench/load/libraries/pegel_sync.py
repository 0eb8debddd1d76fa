"""Pegel's synchronous client."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pegel
from pegel_bench.load.access import access
from pegel_bench.load.libraries.meter import CALL, Meter, Tasks
from pegel_bench.load.spec import LibraryLoad


@contextmanager
def _producer(spec: LibraryLoad, meter: Meter) -> Iterator[pegel.Producer]:
    """A producer that has already written something."""
    with pegel.Client(spec.bootstrap, **access()) as client, client.producer() as producer:
        producer.send_many(spec.topic, meter.values, keys=meter.keys)
        meter.written = CALL + spec.records
        meter.begin()
        yield producer
        producer.flush()
        meter.end(spec.records)


def _send_many(spec: LibraryLoad, meter: Meter) -> None:
    keys, values = zip(*meter.each(spec.records), strict=True)
    with _producer(spec, meter) as producer:
        producer.send_many(spec.topic, values, keys=keys if spec.lines else None)


def _send_soon(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    with _producer(spec, meter) as producer:
        for key, value in meter.each(spec.records):
            producer.send_soon(topic, value, key=key)


def _on_delivery(spec: LibraryLoad, meter: Meter) -> None:
    topic, on_delivery = spec.topic, meter.on_delivery
    with _producer(spec, meter) as producer:
        for key, value in meter.each(spec.records):
            producer.send_soon(topic, value, key=key, on_delivery=on_delivery)


def _send(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    with _producer(spec, meter) as producer:
        for key, value in meter.each(spec.records):
            producer.send(topic, value, key=key)


@contextmanager
def _consumer(spec: LibraryLoad, **options: Any) -> Iterator[pegel.Consumer]:
    with (
        pegel.Client(spec.bootstrap, **access()) as client,
        client.consumer(
            spec.topic, group=spec.group, offset_reset="earliest", **options
        ) as consumer,
    ):
        yield consumer


def _batches(spec: LibraryLoad, meter: Meter) -> None:
    """Accesses the values as a column; batches are as large as those of the other clients."""
    with _consumer(spec, max_records=CALL) as consumer:
        seen = len(next(consumer.batches()).values)
        skipped = seen
        meter.begin()
        for batch in consumer.batches():
            seen += len(batch.values)
            if seen >= spec.records:
                break
        meter.end(seen - skipped)


def _records(spec: LibraryLoad, meter: Meter) -> None:
    with _consumer(spec) as consumer:
        next(consumer)
        meter.begin()
        left = spec.records - 1
        for record in consumer:
            record.value  # noqa: B018
            left -= 1
            if not left:
                break
        meter.end(spec.records - 1)


TASKS: Tasks = {
    "send_many": _send_many,
    "send_soon": _send_soon,
    "on_delivery": _on_delivery,
    "send": _send,
    "batches": _batches,
    "records": _records,
}
