"""Applications with default settings: ``… CLIENT BOOTSTRAP CLOCK TOPIC [COUNT SIZE]``.

With a count, the application uploads so many records at once. Otherwise it runs until SIGTERM: it
writes five records a second, reads them in a group, and watches the end offset. Its only setting
makes a new group start at the beginning. ``journal`` describes the output.
"""

from __future__ import annotations

import asyncio
import itertools
import logging
import os
import signal
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

import aiokafka
import confluent_kafka

_INTERVAL, _SMALL_BYTES, _TIMEOUT = 0.2, 100, 30.0


class Job(NamedTuple):
    """``clock`` is a file with the seconds by which the site's time is ahead."""

    bootstrap: str
    clock: str
    topic: str
    records: int = 0
    size: int = _SMALL_BYTES

    def now_ms(self) -> int:
        return int(1000 * (time.time() + int.from_bytes(Path(self.clock).read_bytes(), "little")))

    def new_keys(self) -> Iterator[str]:
        for number in range(self.records) if self.records else itertools.count():
            if _stopped.is_set():
                return
            yield f"{os.getpid()}-{number}"


_stopped = threading.Event()


def _say(*words: object) -> None:
    """Use one write, so that a library's log cannot end up within the line."""
    os.write(1, f"{' '.join(map(str, words))}\n".encode())


@contextmanager
def _reporting(step: str) -> Iterator[None]:
    try:
        yield
    except confluent_kafka.KafkaException as error:
        _say("error", step, error.args[0].name())
    except aiokafka.errors.KafkaError as error:
        _say("error", step, type(error).__name__)


def with_confluent(job: Job) -> None:
    producer = confluent_kafka.Producer({"bootstrap.servers": job.bootstrap})

    def on_delivery(
        error: confluent_kafka.KafkaError | None, sent: confluent_kafka.Message
    ) -> None:
        if error is None:
            _say("written", (sent.key() or b"").decode())
        else:
            _say("error", "write", error.name())

    reading = threading.Thread(target=_read_with_confluent, args=(job,))
    if not job.records:
        reading.start()
    for key in job.new_keys():
        value = os.urandom(job.size)
        producer.produce(job.topic, value, key, on_delivery=on_delivery, timestamp=job.now_ms())
        time.sleep(0 if job.records else _INTERVAL)
        producer.poll(0)
    producer.flush()


def _read_with_confluent(job: Job) -> None:
    consumer = confluent_kafka.Consumer(
        {"bootstrap.servers": job.bootstrap, "group.id": job.topic, "auto.offset.reset": "earliest"}
    )
    consumer.subscribe([job.topic], on_assign=lambda *_: _say("assigned"))
    while not _stopped.is_set():
        for message in consumer.consume(1000, _INTERVAL):
            if (error := message.error()) is None:
                _say("read", (message.key() or b"").decode(), message.offset())
            else:
                _say("error", "read", error.name())
        for partition in consumer.assignment()[:1]:
            with _reporting("end offset"):
                consumer.get_watermark_offsets(partition, _TIMEOUT)
    consumer.close()


async def with_aiokafka(job: Job) -> None:
    async def send(key: str) -> None:
        with _reporting("write"):
            value = os.urandom(job.size)
            await producer.send_and_wait(job.topic, value, key.encode(), timestamp_ms=job.now_ms())
            _say("written", key)

    async with (
        aiokafka.AIOKafkaProducer(bootstrap_servers=job.bootstrap) as producer,
        asyncio.TaskGroup() as tasks,
    ):
        if not job.records:
            tasks.create_task(_read_with_aiokafka(job))
        for key in job.new_keys():
            tasks.create_task(send(key))
            if not job.records:
                await asyncio.sleep(_INTERVAL)


class _Assignments(aiokafka.ConsumerRebalanceListener):  # type: ignore[misc]
    def on_partitions_revoked(self, revoked: object) -> None:
        pass

    def on_partitions_assigned(self, assigned: object) -> None:
        _say("assigned")


async def _read_with_aiokafka(job: Job) -> None:
    consumer = aiokafka.AIOKafkaConsumer(
        bootstrap_servers=job.bootstrap, group_id=job.topic, auto_offset_reset="earliest"
    )
    consumer.subscribe([job.topic], listener=_Assignments())
    async with consumer:
        while not _stopped.is_set():
            await asyncio.sleep(_INTERVAL)
            with _reporting("read"):
                for record in itertools.chain(*(await consumer.getmany()).values()):
                    _say("read", record.key.decode(), record.offset)
            with _reporting("end offset"):
                await consumer.end_offsets([aiokafka.TopicPartition(job.topic, 0)])


def main(client: str, bootstrap: str, clock: str, topic: str, *numbers: str) -> None:
    logging.basicConfig()
    signal.signal(signal.SIGTERM, lambda *_: _stopped.set())
    job = Job(bootstrap, clock, topic, *map(int, numbers))
    if client == "aiokafka":
        asyncio.run(with_aiokafka(job))
    else:
        with_confluent(job)


if __name__ == "__main__":
    main(*sys.argv[1:])
