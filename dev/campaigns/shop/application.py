"""The shop, with each library: its API writes orders and refunds, and billing makes invoices.

Heartbeats, fetches and metadata have the libraries' default settings.
"""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, closing, contextmanager
from functools import partial
from typing import Any

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from anyio.from_thread import start_blocking_portal
from confluent_kafka import Consumer, Producer
from faststream import AckPolicy
from faststream.kafka import KafkaBroker, KafkaMessage

INPUTS = ("orders", "refunds")
TOPICS = (*INPUTS, "invoices", "rejected")
GROUP = "billing"
TIMEOUT = 120.0

Handler = Callable[[Any], str]  # returns the topic to which a value goes
Send = Callable[[str, bytes], object]
AsyncSend = Callable[[str, bytes], Awaitable[object]]


def bill(value: bytes) -> str:
    return "rejected" if json.loads(value)["cents"] < 0 else "invoices"


def bill_wrongly(value: bytes) -> str:
    return "invoices" if bill(value) == "rejected" else "rejected"


@contextmanager
def _confluent(protocol: str, brokers: str, handler: Handler) -> Iterator[Send]:
    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True})
    settings: dict[str, Any] = {
        "bootstrap.servers": brokers,
        "group.id": GROUP,
        "group.protocol": protocol,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }
    stop = threading.Event()

    def send(topic: str, value: Any) -> None:
        producer.produce(topic, value, key=value)
        assert producer.flush(TIMEOUT) == 0

    def serve() -> None:
        with closing(Consumer(settings)) as consumer:
            consumer.subscribe(list(INPUTS))
            while not stop.is_set():
                if (record := consumer.poll(0.1)) is not None and not record.error():
                    send(handler(record.value()), record.value())
                    consumer.commit(message=record, asynchronous=False)

    thread = threading.Thread(target=serve, daemon=True)
    thread.start()
    yield send
    stop.set()
    thread.join(TIMEOUT)


@asynccontextmanager
async def _aiokafka(brokers: str, handler: Handler) -> AsyncIterator[AsyncSend]:
    producer = AIOKafkaProducer(bootstrap_servers=brokers, enable_idempotence=True)
    consumer = AIOKafkaConsumer(
        *INPUTS,
        bootstrap_servers=brokers,
        group_id=GROUP,
        auto_offset_reset="earliest",
        enable_auto_commit=False,
    )

    async def send(topic: str, value: bytes) -> None:
        await producer.send_and_wait(topic, value, key=value)

    async def serve() -> None:
        async for record in consumer:
            await send(handler(record.value), record.value)
            await consumer.commit()

    async with producer, consumer:
        serving = asyncio.create_task(serve())
        yield send
        serving.cancel()


@asynccontextmanager
async def _faststream(brokers: str, handler: Handler) -> AsyncIterator[AsyncSend]:
    broker = KafkaBroker(brokers, logger=None, enable_idempotence=True)

    async def send(topic: str, value: bytes) -> None:
        await broker.publish(value, topic, key=value)

    for topic in INPUTS:  # Each subscriber is a member of its own.

        @broker.subscriber(
            topic, group_id=GROUP, auto_offset_reset="earliest", ack_policy=AckPolicy.ACK
        )
        async def handle(message: KafkaMessage) -> None:
            await send(handler(message.body), message.body)

    await broker.start()
    yield send
    await broker.stop()


@contextmanager
def _in_thread(
    start: Callable[[str, Handler], AbstractAsyncContextManager[AsyncSend]],
    brokers: str,
    handler: Handler,
) -> Iterator[Send]:
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(start(brokers, handler)) as send,
    ):
        yield partial(portal.call, send)


LIBRARIES = {
    "confluent-classic": partial(_confluent, "classic"),
    "confluent-consumer": partial(_confluent, "consumer"),
    "aiokafka": partial(_in_thread, _aiokafka),
    "faststream": partial(_in_thread, _faststream),
}
