"""Writers of numbered records, which check the log and its offsets afterwards.

They differ only in who writes: the test's own client, one in a thread, or librdkafka. All are
idempotent and use acks=all, and a failed write fails the test.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from typing import Any, NamedTuple, Self

import confluent_kafka

import pegel
from dev.support.waiting import until, wait_until
from dev.support.writer import Record, Writer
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


class _Numbered(Writer):
    """``partitions`` is the number of partitions, or a finished load that this one continues."""

    def __init__(
        self,
        topic: str,
        partitions: int | _Numbered,
        pace: Pace,
        value: Callable[[int, int], bytes] = numbered,
    ) -> None:
        super().__init__(self._number(pace, value), pace.pause)
        self._topic = topic
        if isinstance(partitions, int):
            self._next: list[int] = [0] * partitions
            self._foreign: list[Sent] = []
        else:
            self._next, self._foreign = partitions.sent, partitions._foreign
            self.records, self.acknowledged = partitions.records, partitions.acknowledged.copy()

    @property
    def sent(self) -> list[int]:
        """The number of acknowledged records in each partition."""
        return [self.acknowledged[self._topic, number] for number in range(len(self._next))]

    def expect(self, value: bytes, partition: int = 0) -> None:
        """Expect a value that another client has written."""
        self._foreign.append(Sent(value, "another", (self._topic, partition), 0, acknowledged=True))

    async def findings(self, client: pegel.AsyncClient) -> list[str]:
        """Read the topic, and return what is lost, duplicated, moved, reordered or unexpected."""
        history = History()
        for order, one in enumerate(self.records):
            sent = history.send(Sent(one.value or b"", "load", (one.topic, one.partition), order))
            sent.acknowledged, sent.offset = one.is_acknowledged, one.offset
        for sent in self._foreign:
            history.send(sent)
        places = [(self._topic, partition) for partition in range(len(self._next))]
        await read_final(client, history, places, PATIENCE)
        return judge(history).lines

    def _number(self, pace: Pace, value: Callable[[int, int], bytes]) -> Iterator[list[Record]]:
        while True:
            portion = []
            for partition, (first, sent) in enumerate(zip(self._next, self.sent, strict=True)):
                if first - sent < pace.in_flight:
                    self._next[partition] += pace.burst
                    for number in range(first, self._next[partition]):
                        portion.append(Record(self._topic, partition, value(partition, number)))
            yield portion

    def _has_reached(self, goal: int) -> bool:
        self.check()
        return sum(self.sent) >= goal

    def _check_complete(self) -> None:
        assert self._has_reached(sum(self._next)), "records are neither acknowledged nor failed"


class Load(_Numbered):
    """Writes through the test's own client during an ``async with`` block."""

    def __init__(self, client: pegel.AsyncClient, topic: str, partitions: int | _Numbered) -> None:
        super().__init__(topic, partitions, BATCHES)
        self._client, self._stopped = client, threading.Event()

    async def __aenter__(self) -> Self:
        self._task = asyncio.create_task(self.write(self._client, self._stopped))
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._stopped.set()
        await self._task
        if kind is None:
            self._check_complete()

    async def more(self, count: int) -> None:
        """Wait for so many acknowledgements, beyond those of the records in flight."""
        await until(partial(self._has_reached, sum(self._next) + count), "writes go on", pause=0.01)


class ThreadedLoad(_Numbered):
    """Writes from a thread during a ``with`` or ``async with`` block; ``options`` go to its client.

    The block begins once writes succeed.
    """

    def __init__(
        self,
        bootstrap: str,
        topic: str,
        partitions: int | _Numbered = 1,
        options: Mapping[str, Any] | None = None,
        *,
        pace: Pace = STREAM,
        value: Callable[[int, int], bytes] = numbered,
    ) -> None:
        super().__init__(topic, partitions, pace, value)
        self._writing = self.writing(bootstrap, **(options or {}))

    def __enter__(self) -> Self:
        with ExitStack() as running:
            self._check_thread = running.enter_context(self._writing)
            self.more(20)
            self._running = running.pop_all()
        return self

    def __exit__(self, *exception: Any) -> None:
        self._running.__exit__(*exception)
        if exception[0] is None:
            self._check_complete()

    async def __aenter__(self) -> Self:
        return await asyncio.to_thread(self.__enter__)

    async def __aexit__(self, *exception: Any) -> None:
        await asyncio.to_thread(self.__exit__, *exception)

    def more(self, count: int) -> None:
        """Wait for so many acknowledgements, beyond those of the records in flight."""
        goal = sum(self._next) + count

        def has_reached() -> bool:
            self._check_thread()
            return self._has_reached(goal)

        wait_until(has_reached, "writes go on")

    def assert_nothing_lost(self, bootstrap: str, **options: Any) -> None:
        """Check the topic with a new client of Pegel, outside of an event loop."""

        async def read() -> list[str]:
            async with pegel.AsyncClient(bootstrap, **options) as client:
                return await self.findings(client)

        findings = asyncio.run(read())
        assert not findings, "\n".join(findings[:20])


class ConfluentLoad(ThreadedLoad):
    """Writes with librdkafka and its default retries."""

    longest_write = 0.0  # seconds

    def _write_in_thread(
        self, bootstrap: str, options: dict[str, Any], stopped: threading.Event
    ) -> None:
        def on_delivery(record: Record, error: object, message: confluent_kafka.Message) -> None:
            self._settle(record, error, message.offset())
            self.longest_write = max(self.longest_write, message.latency() or 0.0)

        settings = {"enable.idempotence": True, "linger.ms": 0, **options}
        producer = confluent_kafka.Producer({"bootstrap.servers": bootstrap, **settings})
        while not stopped.wait(self._pause):
            for one in next(self._portions):
                self.records.append(one)
                report = partial(on_delivery, one)
                producer.produce(one.topic, one.value, partition=one.partition, on_delivery=report)
            producer.poll(0.005)
        producer.flush(PATIENCE)
