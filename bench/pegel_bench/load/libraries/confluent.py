"""confluent-kafka, with what its users would write for the same tasks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from pegel.errors import PegelError
from pegel_bench.load.access import of_librdkafka
from pegel_bench.load.libraries.meter import CALL, WAIT, Meter, Tasks
from pegel_bench.load.spec import LibraryLoad


@contextmanager
def _producer(spec: LibraryLoad, meter: Meter, linger_ms: int) -> Iterator[Any]:
    """A producer that has already written something; idempotent with acks=all, like ours."""
    from confluent_kafka import Producer

    producer = Producer(
        {
            "bootstrap.servers": spec.bootstrap,
            **of_librdkafka(),
            "enable.idempotence": True,
            "linger.ms": linger_ms,
            "queue.buffering.max.messages": 2_000_000,
            "queue.buffering.max.kbytes": 1_000_000,
        }
    )
    for key, value in meter.each(CALL):
        producer.produce(spec.topic, value, key=key)
    producer.flush()
    meter.written = CALL + spec.records
    meter.begin()
    yield producer
    producer.flush()
    meter.end(spec.records)


def _produce(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    with _producer(spec, meter, 5) as producer:
        for number, (key, value) in enumerate(meter.each(spec.records)):
            producer.produce(topic, value, key=key)
            if number % 1000 == 0:
                producer.poll(0)


def _on_delivery(spec: LibraryLoad, meter: Meter) -> None:
    topic, on_delivery = spec.topic, meter.on_delivery
    with _producer(spec, meter, 5) as producer:
        for number, (key, value) in enumerate(meter.each(spec.records)):
            producer.produce(topic, value, key=key, on_delivery=on_delivery)
            if number % 1000 == 0:
                producer.poll(0)


def _produce_and_flush(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    with _producer(spec, meter, 0) as producer:
        for key, value in meter.each(spec.records):
            producer.produce(topic, value, key=key)
            producer.flush()


@contextmanager
def _consumer(spec: LibraryLoad) -> Iterator[Any]:
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

    consumer = Consumer(
        {
            "bootstrap.servers": spec.bootstrap,
            **of_librdkafka(),
            "group.id": spec.group or "unused",
            "enable.auto.commit": bool(spec.group),
            "auto.offset.reset": "earliest",
            **spec.client_settings,
        }
    )
    if spec.group:
        consumer.subscribe([spec.topic])
    else:
        partitions = range(spec.partitions)
        consumer.assign([TopicPartition(spec.topic, p, OFFSET_BEGINNING) for p in partitions])
    try:
        yield consumer
    finally:
        consumer.close()


def _consume(spec: LibraryLoad, meter: Meter) -> None:
    with _consumer(spec) as consumer:
        seen = skipped = len(_some(consumer.consume(CALL, WAIT)))
        meter.begin()
        while seen < spec.records:
            seen += len([message.value() for message in _some(consumer.consume(CALL, WAIT))])
        meter.end(seen - skipped)


def _poll(spec: LibraryLoad, meter: Meter) -> None:
    with _consumer(spec) as consumer:
        _some(consumer.poll(WAIT))
        meter.begin()
        for _ in range(spec.records - 1):
            message = consumer.poll(WAIT)
            if message is None:
                raise _nothing()
            message.value()
        meter.end(spec.records - 1)


def _some(found: Any) -> Any:
    """Raises PegelError if there is nothing. A message without content is false as well."""
    if found is None or found == []:
        raise _nothing()
    return found


def _nothing() -> PegelError:
    return PegelError(f"librdkafka received no records for {WAIT:g} s")


TASKS: Tasks = {
    "send_many": _produce,
    "send_soon": _produce,
    "on_delivery": _on_delivery,
    "send": _produce_and_flush,
    "batches": _consume,
    "records": _poll,
}
