"""aiokafka, with what its users would write for the same tasks."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from pegel.errors import PegelError
from pegel_bench.load.access import access
from pegel_bench.load.libraries.meter import CALL, WAIT, Meter, Tasks
from pegel_bench.load.libraries.pegel_async import in_loop
from pegel_bench.load.spec import LibraryLoad


@asynccontextmanager
async def _producer(spec: LibraryLoad, meter: Meter, linger_ms: int) -> AsyncIterator[Any]:
    """A producer that has already written something; idempotent with acks=all, like ours."""
    from aiokafka import AIOKafkaProducer

    _check_plain()
    async with AIOKafkaProducer(
        bootstrap_servers=spec.bootstrap, enable_idempotence=True, linger_ms=linger_ms
    ) as producer:
        for key, value in meter.each(CALL):
            await producer.send(spec.topic, value, key=key)
        await producer.flush()
        meter.written = CALL + spec.records
        meter.begin()
        yield producer
        await producer.flush()
        meter.end(spec.records)


async def _send(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    async with _producer(spec, meter, 5) as producer:
        for key, value in meter.each(spec.records):
            await producer.send(topic, value, key=key)


async def _on_delivery(spec: LibraryLoad, meter: Meter) -> None:
    topic, on_delivery = spec.topic, meter.on_delivery
    async with _producer(spec, meter, 5) as producer:
        for key, value in meter.each(spec.records):
            (await producer.send(topic, value, key=key)).add_done_callback(on_delivery)


async def _send_and_wait(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    async with _producer(spec, meter, 0) as producer:
        for key, value in meter.each(spec.records):
            await producer.send_and_wait(topic, value, key=key)


@asynccontextmanager
async def _consumer(spec: LibraryLoad) -> AsyncIterator[Any]:
    from aiokafka import AIOKafkaConsumer

    _check_plain()
    async with AIOKafkaConsumer(
        spec.topic,
        bootstrap_servers=spec.bootstrap,
        group_id=spec.group,
        auto_offset_reset="earliest",
    ) as consumer:
        yield consumer


async def _getmany(spec: LibraryLoad, meter: Meter) -> None:
    async with _consumer(spec) as consumer:
        seen = skipped = await _several(consumer)
        meter.begin()
        while seen < spec.records:
            seen += await _several(consumer)
        meter.end(seen - skipped)


async def _several(consumer: Any) -> int:
    """Read the values of several records; returns how many. Raises PegelError: there are none."""
    found = await consumer.getmany(timeout_ms=int(WAIT * 1000), max_records=CALL)
    if not found:
        raise PegelError(f"aiokafka received no records for {WAIT:g} s")
    return sum(len([message.value for message in messages]) for messages in found.values())


async def _getone(spec: LibraryLoad, meter: Meter) -> None:
    async with _consumer(spec) as consumer:
        await consumer.getone()
        meter.begin()
        left = spec.records - 1
        async for message in consumer:
            message.value  # noqa: B018
            left -= 1
            if not left:
                break
        meter.end(spec.records - 1)


def _check_plain() -> None:
    """Raises PegelError: the brokers require more than aiokafka is set up for here."""
    if any(value is not None for value in access().values()):
        raise PegelError(
            "aiokafka cannot be measured with TLS or a login: leave it out of --client"
        )


TASKS: Tasks = {
    "send_many": in_loop(_send),
    "send_soon": in_loop(_send),
    "on_delivery": in_loop(_on_delivery),
    "send": in_loop(_send_and_wait),
    "batches": in_loop(_getmany),
    "records": in_loop(_getone),
}
