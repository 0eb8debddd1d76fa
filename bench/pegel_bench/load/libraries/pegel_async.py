"""Pegel's client for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

import uvloop

import pegel
from pegel_bench.load.access import access
from pegel_bench.load.libraries.loop_lag import LoopLagMeter
from pegel_bench.load.libraries.meter import CALL, Meter, Tasks
from pegel_bench.load.spec import LibraryLoad

_Work = Callable[[LibraryLoad, Meter], Coroutine[Any, Any, None]]


@asynccontextmanager
async def _producer(spec: LibraryLoad, meter: Meter) -> AsyncIterator[pegel.AsyncProducer]:
    """A producer that has already written something."""
    async with (
        pegel.AsyncClient(spec.bootstrap, **access()) as client,
        client.producer() as producer,
    ):
        await producer.send_many(spec.topic, meter.values, keys=meter.keys)
        meter.written = CALL + spec.records
        meter.begin()
        yield producer
        await producer.flush()
        meter.end(spec.records)


async def _send_many(spec: LibraryLoad, meter: Meter) -> None:
    keys, values = zip(*meter.each(spec.records), strict=True)
    async with _producer(spec, meter) as producer:
        await producer.send_many(spec.topic, values, keys=keys if spec.lines else None)


async def _send_soon(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    async with _producer(spec, meter) as producer:
        for key, value in meter.each(spec.records):
            await producer.send_soon(topic, value, key=key)


async def _on_delivery(spec: LibraryLoad, meter: Meter) -> None:
    topic, on_delivery = spec.topic, meter.on_delivery
    async with _producer(spec, meter) as producer:
        for key, value in meter.each(spec.records):
            await producer.send_soon(topic, value, key=key, on_delivery=on_delivery)


async def _send(spec: LibraryLoad, meter: Meter) -> None:
    topic = spec.topic
    async with _producer(spec, meter) as producer:
        for key, value in meter.each(spec.records):
            await producer.send(topic, value, key=key)


@asynccontextmanager
async def _consumer(spec: LibraryLoad, **options: Any) -> AsyncIterator[pegel.AsyncConsumer]:
    async with (
        pegel.AsyncClient(spec.bootstrap, **access()) as client,
        client.consumer(
            spec.topic, group=spec.group, offset_reset="earliest", **options
        ) as consumer,
    ):
        yield consumer


async def _batches(spec: LibraryLoad, meter: Meter) -> None:
    """Accesses the values as a column; batches are as large as those of the other clients."""
    async with _consumer(spec, max_records=CALL) as consumer:
        seen = len((await anext(consumer.batches())).values)
        skipped = seen
        meter.begin()
        async for batch in consumer.batches():
            seen += len(batch.values)
            if seen >= spec.records:
                break
        meter.end(seen - skipped)


async def _records(spec: LibraryLoad, meter: Meter) -> None:
    async with _consumer(spec) as consumer:
        await anext(consumer)
        meter.begin()
        left = spec.records - 1
        async for record in consumer:
            record.value  # noqa: B018
            left -= 1
            if not left:
                break
        meter.end(spec.records - 1)


def in_loop(work: _Work) -> Callable[[LibraryLoad, Meter], None]:
    """A function that runs ``work`` in an event loop, the fastest that is installed."""

    async def watched(spec: LibraryLoad, meter: Meter) -> None:
        if spec.method != "send":  # its timer would cost more than the few records of that
            meter.standstill = LoopLagMeter(asyncio.get_running_loop())
        await work(spec, meter)

    def run(spec: LibraryLoad, meter: Meter) -> None:
        uvloop.run(watched(spec, meter))

    return run


TASKS: Tasks = {
    "send_many": in_loop(_send_many),
    "send_soon": in_loop(_send_soon),
    "on_delivery": in_loop(_on_delivery),
    "send": in_loop(_send),
    "batches": in_loop(_batches),
    "records": in_loop(_records),
}
