"""Transactions of Python's clients: ``… python_clients CLIENT BOOTSTRAP TOPIC``."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Protocol

import aiokafka
import confluent_kafka
import kafka
from kafka.structs import ConsumerGroupMetadata, OffsetAndMetadata

import pegel

LONG_MS = 60_000


class Producer(Protocol):
    """The tested operations of a transactional producer, which has begun a transaction."""

    def begin(self) -> None: ...
    def write(self, value: bytes) -> None: ...
    def offsets(self) -> None: ...
    def end(self, *, commit: bool) -> None: ...
    def close(self) -> None: ...


Open = Callable[[str, str, str, int], Producer]


def scenarios(open_one: Open, bootstrap: str, topic: str) -> None:
    @contextmanager
    def begun(name: str, timeout_ms: int = LONG_MS) -> Iterator[Producer]:
        producer = open_one(bootstrap, topic, f"{topic}-{name}", timeout_ms)
        try:
            producer.begin()
            yield producer
        finally:
            with suppress(Exception):  # of records that were reported already
                producer.close()

    def commit() -> None:
        with begun("commit") as producer:
            producer.write(b"commit")
            producer.end(commit=True)
            producer.begin()
            producer.write(b"commit")
            producer.end(commit=True)

    def abort() -> None:
        with begun("abort") as producer:
            producer.write(b"abort")
            producer.end(commit=False)

    def offsets() -> None:
        with begun("offsets") as producer:
            producer.write(b"offsets")
            producer.offsets()
            producer.end(commit=True)

    def late() -> None:
        with begun("late", 1_000) as producer:
            producer.write(b"late")
            time.sleep(4.0)
            producer.end(commit=True)

    def replaced() -> None:
        with begun("replaced") as producer:
            producer.write(b"replaced")
            with begun("replaced"):
                pass
            producer.end(commit=True)

    def too_long() -> None:
        with begun("long", 2_000_000):
            pass

    tell("commit", commit)
    tell("abort", abort)
    tell("offsets", offsets)
    tell("too late", late)
    tell("replaced", replaced)
    tell("timeout above the maximum", too_long)


def tell(what: str, step: Callable[[], None]) -> None:
    said = "ok"
    try:
        step()
    except confluent_kafka.KafkaException as error:
        said = error.args[0].name()
    except Exception as error:
        said = type(error).__name__
    print(f"{what}\t{said}", flush=True)


class _Confluent:
    def __init__(self, bootstrap: str, topic: str, name: str, timeout_ms: int) -> None:
        self._bootstrap, self._topic = bootstrap, topic
        self._producer = confluent_kafka.Producer(
            {
                "bootstrap.servers": bootstrap,
                "transactional.id": name,
                "log_level": 0,
                "transaction.timeout.ms": timeout_ms,
                "message.timeout.ms": min(timeout_ms, LONG_MS),
            }
        )
        self._producer.init_transactions(30)

    def begin(self) -> None:
        self._producer.begin_transaction()

    def write(self, value: bytes) -> None:
        for partition in (0, 1):
            self._producer.produce(self._topic, value, partition=partition)
        self._producer.flush(30)

    def offsets(self) -> None:
        consumer = confluent_kafka.Consumer(
            {
                "bootstrap.servers": self._bootstrap,
                "group.id": self._topic,
                "log_level": 0,
            }
        )
        place = confluent_kafka.TopicPartition(self._topic, 0, 1)
        self._producer.send_offsets_to_transaction([place], consumer.consumer_group_metadata(), 30)
        consumer.close()

    def end(self, *, commit: bool) -> None:
        if commit:
            self._producer.commit_transaction(30)
        else:
            self._producer.abort_transaction(30)

    def close(self) -> None:
        self._producer.flush(5)


class _KafkaPython:
    def __init__(self, bootstrap: str, topic: str, name: str, timeout_ms: int) -> None:
        self._topic = topic
        self._producer = kafka.KafkaProducer(
            bootstrap_servers=bootstrap, transactional_id=name, transaction_timeout_ms=timeout_ms
        )
        self._producer.init_transactions()

    def begin(self) -> None:
        self._producer.begin_transaction()

    def write(self, value: bytes) -> None:
        for partition in (0, 1):
            self._producer.send(self._topic, value, partition=partition).get(30)

    def offsets(self) -> None:
        place = kafka.TopicPartition(self._topic, 0)
        group = ConsumerGroupMetadata(self._topic, -1, "", None)
        self._producer.send_offsets_to_transaction({place: OffsetAndMetadata(1, "", -1)}, group)

    def end(self, *, commit: bool) -> None:
        if commit:
            self._producer.commit_transaction()
        else:
            self._producer.abort_transaction()

    def close(self) -> None:
        self._producer.close(timeout=5)


class _Aiokafka:
    def __init__(self, bootstrap: str, topic: str, name: str, timeout_ms: int) -> None:
        self._topic = topic
        self._run = _loop.run_until_complete
        self._producer = self._run(self._start(bootstrap, name, timeout_ms))

    async def _start(self, bootstrap: str, name: str, timeout_ms: int) -> Any:
        producer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=bootstrap, transactional_id=name, transaction_timeout_ms=timeout_ms
        )
        await producer.start()
        return producer

    def begin(self) -> None:
        self._run(self._producer.begin_transaction())

    def write(self, value: bytes) -> None:
        for partition in (0, 1):
            self._run(self._producer.send_and_wait(self._topic, value, partition=partition))

    def offsets(self) -> None:
        place = aiokafka.TopicPartition(self._topic, 0)
        self._run(self._producer.send_offsets_to_transaction({place: 1}, self._topic))

    def end(self, *, commit: bool) -> None:
        producer = self._producer
        self._run(producer.commit_transaction() if commit else producer.abort_transaction())

    def close(self) -> None:
        self._run(asyncio.wait_for(self._producer.stop(), 5))


class _Pegel:
    def __init__(self, bootstrap: str, topic: str, name: str, timeout_ms: int) -> None:
        self._topic = topic
        self._client = pegel.Client(bootstrap)
        self._consumer: pegel.Consumer | None = None
        self._producer = self._client.producer(
            transactional_id=name, transaction_timeout=timeout_ms / 1000
        )
        try:
            self._producer.__enter__()
        except BaseException:
            self._client.close()
            raise

    def begin(self) -> None:
        self._producer.begin_transaction(self._consumer)

    def write(self, value: bytes) -> None:
        for partition in (0, 1):
            self._producer.send(self._topic, value, partition=partition)

    def offsets(self) -> None:
        self._consumer = self._client.consumer(
            partitions=[(self._topic, 0)], group=self._topic, offset_reset="earliest"
        )
        next(self._consumer)
        self._producer.commit_transaction()
        self._producer.begin_transaction(self._consumer)

    def end(self, *, commit: bool) -> None:
        if commit:
            self._producer.commit_transaction()
        else:
            self._producer.abort_transaction()

    def close(self) -> None:
        self._producer.close()
        self._client.close()


OPEN: dict[str, Open] = {
    "confluent-kafka": _Confluent,
    "kafka-python": _KafkaPython,
    "aiokafka": _Aiokafka,
    "pegel": _Pegel,
}
_loop = asyncio.new_event_loop()

if __name__ == "__main__":
    scenarios(OPEN[sys.argv[1]], sys.argv[2], sys.argv[3])
