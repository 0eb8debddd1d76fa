"""Clients that write numbered records all the time, and check them afterwards."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Mapping, Sequence
from itertools import cycle, islice
from types import TracebackType

import confluent_kafka

import pegel
from dev.support.losses import losses
from pegel.types import TopicPartition

PATIENCE = 180.0
BATCH = 10
PAUSE = 0.02  # seconds: without a pause, it would take the CPU time of what runs beside it
QUEUED_MAX = 50_000  # records; half of what librdkafka accepts


def numbered(partition: int, number: int) -> bytes:
    return b"%d:%d" % (partition, number)


class Load:
    """``async with Load(client, topic, partitions) as load``: acks=all to every partition.

    A failed request fails the test when the load ends: the client has to retry what it can. With
    the ``sent`` of a completed load as ``partitions``, this one continues from there.
    """

    def __init__(
        self, client: pegel.AsyncClient, topic: str, partitions: int | Sequence[int]
    ) -> None:
        self.sent = _begin(partitions)  # acknowledged, by partition
        self._client, self._topic = client, topic
        self._stop = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    async def __aenter__(self) -> Load:
        self._tasks = [asyncio.create_task(self._write(n)) for n in range(len(self.sent))]
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._stop.set()
        results = await asyncio.gather(*self._tasks, return_exceptions=True)
        if kind is None:
            failed = [r for r in results if r is not None]
            assert not failed, failed

    async def _write(self, partition: int) -> None:
        while not self._stop.is_set():
            first = self.sent[partition]
            values = [numbered(partition, first + i) for i in range(BATCH)]
            await self._client.send_many(self._topic, values, partition=partition)
            self.sent[partition] += BATCH
            await asyncio.sleep(PAUSE)

    async def acknowledged(self, more: int) -> None:
        """Waits until ``more`` further records are acknowledged."""
        goal = sum(self.sent) + more
        async with asyncio.timeout(PATIENCE):
            while sum(self.sent) < goal and not any(t.done() for t in self._tasks):
                await asyncio.sleep(0.01)

    async def missing(self, skip: int = 0) -> list[str]:
        """Lost, duplicated or reordered records, after ``skip`` other records per partition."""
        return await missing(self._client, self._topic, self.sent, skip)


async def missing(
    client: pegel.AsyncClient,
    topic: str,
    sent: Sequence[int],
    skip: int = 0,
    value: Callable[[int, int], bytes] = numbered,
) -> list[str]:
    """Partitions that do not contain ``partition:0``, ``partition:1`` … for all records that
    were sent."""
    wrong = []
    for number, count in enumerate(sent):
        read: list[bytes] = []
        partition = TopicPartition(topic, number)
        async with client.consumer(partitions=[partition], offset_reset="earliest") as consumer:
            async with asyncio.timeout(PATIENCE):
                while len(read) < skip + count:
                    batch = await consumer.next_batch(timeout=1.0)
                    read += [bytes(v or b"") for v in batch.values] if batch else []
        expected = [value(number, i) for i in range(count)]
        wrong += losses(topic, {number: expected}, {number: read[skip : skip + count]})
    return wrong


def _begin(partitions: int | Sequence[int]) -> list[int]:
    return [0] * partitions if isinstance(partitions, int) else list(partitions)


class ConfluentLoad:
    """The same with librdkafka and its default retries, for ``with`` or ``async with``.

    A thread writes to each partition in turn, idempotent, with acks=all. It rests for ``pause``
    seconds after every ``burst`` records. Any failed delivery fails the test at the end.
    """

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        partitions: int | Sequence[int],
        settings: Mapping[str, object] | None = None,
        *,
        burst: int = 1,
        pause: float = 0.0,
        value: Callable[[int, int], bytes] = numbered,
    ) -> None:
        self.sent = _begin(partitions)  # acknowledged, by partition
        self._next = list(self.sent)
        self.failed: list[str] = []
        self.longest_write = 0.0  # seconds
        self._topic, self._value = topic, value
        self._burst, self._pause = burst, pause
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._write, name="confluent-load")
        self._producer = confluent_kafka.Producer(
            {
                "bootstrap.servers": bootstrap,
                "enable.idempotence": True,
                "linger.ms": 0,
                **(settings or {}),
            }
        )

    def __enter__(self) -> ConfluentLoad:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()
        left = self._producer.flush(PATIENCE)
        assert not left, f"{left} records neither acknowledged nor failed"
        assert not self.failed, self.failed

    async def __aenter__(self) -> ConfluentLoad:
        return self.__enter__()

    async def __aexit__(self, *_: object) -> None:
        await asyncio.to_thread(self.__exit__)

    def _write(self) -> None:
        partitions = cycle(range(len(self.sent)))
        try:
            while not self._stop.wait(self._pause):
                if len(self._producer) < QUEUED_MAX:
                    for partition in islice(partitions, self._burst):
                        self._send(partition)
                self._producer.poll(0.005)
        except Exception as error:
            self.failed.append(repr(error))

    def _send(self, partition: int) -> None:
        value = self._value(partition, self._next[partition])
        self._next[partition] += 1
        self._producer.produce(self._topic, value, partition=partition, on_delivery=self._delivered)

    def _delivered(
        self, error: confluent_kafka.KafkaError | None, message: confluent_kafka.Message
    ) -> None:
        if error is not None:
            self.failed.append(str(error))
            return
        partition = message.partition()
        assert partition is not None
        self.sent[partition] += 1
        self.longest_write = max(self.longest_write, message.latency() or 0.0)

    async def missing(self, client: pegel.AsyncClient) -> list[str]:
        """Lost, duplicated or reordered records."""
        return await missing(client, self._topic, self.sent, value=self._value)
