"""Clients that write numbered records all the time, and check them afterwards.

They differ only in who writes: the test's own client, one in a thread, or librdkafka. All are
idempotent and use acks=all. A failed write fails the test, because a client has to retry by itself.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple, Self

import confluent_kafka

import pegel
from dev.support.waiting import until, wait_until
from pegel.testing.delivery import History, Sent, judge
from pegel_bench.chaos.load import read_final

PATIENCE = 180.0


class Pace(NamedTuple):
    """A partition gets ``burst`` records every ``pause`` seconds, up to ``in_flight`` at a time."""

    burst: int
    pause: float
    in_flight: int


# This pace leaves CPU time for what runs beside it.
BATCHES = Pace(burst=10, pause=0.02, in_flight=10)
# With this pace, a fault meets several requests in flight.
STREAM = Pace(burst=1, pause=0.001, in_flight=8)


def numbered(partition: int, number: int) -> bytes:
    return b"%d:%d" % (partition, number)


class _Records:
    """Numbers the records of a load, and remembers what became of each.

    With a completed load as ``partitions``, this one continues its numbers and its history.

    Attributes:
        sent: the number of acknowledged records in each partition.
    """

    def __init__(
        self,
        topic: str,
        partitions: int | _Records,
        pace: Pace,
        value: Callable[[int, int], bytes] = numbered,
    ) -> None:
        if isinstance(partitions, int):
            self.sent: list[int] = [0] * partitions
            self._history: History = History()
        else:
            self.sent, self._history = list(partitions.sent), partitions._history
        self._topic, self._pace, self._value = topic, pace, value
        self._next = list(self.sent)
        self._errors: list[object] = []
        self._stop = threading.Event()

    def expect(self, value: bytes, partition: int = 0) -> None:
        """Expect a value that another client has written."""
        self._history.send(Sent(value, "another", (self._topic, partition), 0, acknowledged=True))

    async def findings(self, client: pegel.AsyncClient) -> list[str]:
        """Read the topic, and return what is lost, duplicated, moved, reordered or unexpected."""
        places = [(self._topic, partition) for partition in range(len(self.sent))]
        await read_final(client, self._history, places, PATIENCE)
        return judge(self._history).lines

    def _due(self) -> Iterator[Sent]:
        """Yield the records to send before the next pause."""
        for partition, first in enumerate(self._next):
            if first - self.sent[partition] < self._pace.in_flight:
                self._next[partition] += self._pace.burst
                for number in range(first, self._next[partition]):
                    value = self._value(partition, number)
                    yield self._history.send(Sent(value, "load", (self._topic, partition), number))

    def _settle(self, record: Sent, error: object, offset: int | None) -> None:
        if error is None:
            record.offset, record.acknowledged = offset, True
            self.sent[record.place[1]] += 1
        else:
            self._errors.append(error)

    def _has_reached(self, goal: int) -> bool:
        assert not self._errors, self._errors[:5]
        return sum(self.sent) >= goal

    def _check_complete(self) -> None:
        assert self._has_reached(sum(self._next)), "records are neither acknowledged nor failed"

    async def _write_with(self, client: pegel.AsyncClient) -> None:
        def on_delivery(record: Sent, error: object, where: pegel.RecordMetadata | None) -> None:
            self._settle(record, error, None if where is None else where.offset)

        try:
            async with client.producer() as producer:
                while not self._stop.is_set():
                    for record in self._due():
                        await producer.send_soon(
                            self._topic,
                            record.value,
                            partition=record.place[1],
                            on_delivery=partial(on_delivery, record),
                        )
                    await asyncio.sleep(self._pace.pause)
                await producer.flush()
        except pegel.PegelError as error:
            self._errors.append(error)


class Load(_Records):
    """Writes through the test's own client during an ``async with`` block."""

    def __init__(self, client: pegel.AsyncClient, topic: str, partitions: int | _Records) -> None:
        super().__init__(topic, partitions, BATCHES)
        self._client = client

    async def __aenter__(self) -> Self:
        self._task = asyncio.create_task(self._write_with(self._client))
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._stop.set()
        await self._task
        if kind is None:
            self._check_complete()

    async def more(self, count: int) -> None:
        """Wait for so many acknowledgements, beyond those of the records in flight."""
        await until(partial(self._has_reached, sum(self._next) + count), "writes go on", pause=0.01)


class ThreadedLoad(_Records):
    """Writes from a thread during a ``with`` or ``async with`` block; ``options`` go to its client.

    The block begins once writes succeed.
    """

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        partitions: int | _Records = 1,
        options: Mapping[str, Any] | None = None,
        *,
        pace: Pace = STREAM,
        value: Callable[[int, int], bytes] = numbered,
    ) -> None:
        super().__init__(topic, partitions, pace, value)
        self._bootstrap, self._options = bootstrap, options or {}
        self._thread = threading.Thread(target=self._run, name="load", daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        try:
            self.more(20)
        except BaseException:
            self._stop.set()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._stop.set()
        if kind is None:
            self._thread.join(PATIENCE)
            assert not self._thread.is_alive(), "the load hangs"
            self._check_complete()

    async def __aenter__(self) -> Self:
        return await asyncio.to_thread(self.__enter__)

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await asyncio.to_thread(self.__exit__, kind)

    def more(self, count: int) -> None:
        """Wait for so many acknowledgements, beyond those of the records in flight."""
        wait_until(partial(self._has_reached, sum(self._next) + count), "writes go on")

    def assert_nothing_lost(self, bootstrap: str, **options: Any) -> None:
        """Check the topic with a new client of Pegel, outside of an event loop."""

        async def read() -> list[str]:
            async with pegel.AsyncClient(bootstrap, **options) as client:
                return await self.findings(client)

        findings = asyncio.run(read())
        assert not findings, "\n".join(findings[:20])

    def _run(self) -> None:
        try:
            self._write()
        except Exception as error:
            self._errors.append(error)

    def _write(self) -> None:
        async def write() -> None:
            async with pegel.AsyncClient(self._bootstrap, **self._options) as client:
                await self._write_with(client)

        asyncio.run(write())


class ConfluentLoad(ThreadedLoad):
    """Writes with librdkafka and its default retries."""

    longest_write = 0.0  # seconds

    def _write(self) -> None:
        def on_delivery(record: Sent, error: object, message: confluent_kafka.Message) -> None:
            self._settle(record, error, message.offset())
            self.longest_write = max(self.longest_write, message.latency() or 0.0)

        settings = {"enable.idempotence": True, "linger.ms": 0, **self._options}
        producer = confluent_kafka.Producer({"bootstrap.servers": self._bootstrap, **settings})
        while not self._stop.wait(self._pace.pause):
            for record in self._due():
                producer.produce(
                    self._topic,
                    record.value,
                    partition=record.place[1],
                    on_delivery=partial(on_delivery, record),
                )
            producer.poll(0.005)
        producer.flush(PATIENCE)
