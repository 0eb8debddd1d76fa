"""The writer of all test load: it writes in the background, and remembers each record's outcome."""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from functools import partial
from typing import Any

import pegel
from dev.support.background import TIMEOUT, in_background
from dev.support.losses import Values, grouped, losses
from pegel.testing import ClusterError


@dataclass(slots=True)
class Record:
    """The checks need each value but a tombstone to be unique in its topic."""

    topic: str
    partition: int
    value: bytes | None
    key: bytes | None = None
    is_acknowledged: bool = False
    offset: int | None = None


class Writer:
    """Writes each list of records that ``portions`` yields, ``pause`` seconds apart.

    The first error ends the writer, because a client has to retry by itself. With ``goes_on``,
    errors are only noted, and a producer that fails is replaced. With ``aborts``, each portion is a
    transaction, which is aborted if that function says so. The ``options`` are the producer's.

    Attributes:
        records: those that may be in the log, in order; also those whose outcome is unknown.
        acknowledged: the number of records that have to be in the log, by topic and partition.
    """

    def __init__(
        self,
        portions: Iterator[Sequence[Record]],
        pause: float,
        aborts: Callable[[], bool] | None = None,
        *,
        goes_on: bool = False,
        **options: Any,
    ) -> None:
        self.records: list[Record] = []
        self.acknowledged = Counter[tuple[str, int]]()
        self._portions, self._pause, self._aborts = portions, pause, aborts
        self._goes_on = goes_on
        self._options: dict[str, Any] = {"delivery_timeout": TIMEOUT, **options}
        self._errors: list[object] = []

    def writing(self, bootstrap: str, **options: Any) -> AbstractContextManager[Callable[[], None]]:
        """Write from a thread during a block, as ``in_background`` describes.

        The ``options`` are the client's. A later block continues. A block in which nothing was
        acknowledged fails, because it could not show any loss.
        """

        def work(stopped: threading.Event) -> None:
            before = self.acknowledged.total()
            self._write_in_thread(bootstrap, options, stopped)
            self.check()
            if self.acknowledged.total() == before:
                raise ClusterError(f"no record was acknowledged (last errors: {self._errors[-5:]})")

        return in_background(work)

    async def write(self, client: pegel.AsyncClient, stopped: threading.Event) -> None:
        """Write until ``stopped`` is set, and then wait for the outcomes. Call ``check`` next."""
        send = self._send if self._aborts is None else self._send_as_transaction
        while self._may_write(stopped):
            try:
                async with client.producer(**self._options) as producer:
                    while self._may_write(stopped):
                        await send(producer, next(self._portions))
                        await asyncio.sleep(self._pause)
                    await producer.flush()
            except pegel.PegelError as error:
                self._errors.append(error)
                await asyncio.sleep(self._pause)

    def check(self) -> None:
        """Raise ClusterError if an error has ended the writer."""
        if self._errors and not self._goes_on:
            raise ClusterError(f"writes have failed: {self._errors[:5]}")

    def count(self, topic: str) -> int:
        """The number of acknowledged records."""
        return sum(n for (name, _), n in list(self.acknowledged.items()) if name == topic)

    def losses(self, topic: str, found: Values[int], *, is_compacted: bool = False) -> list[str]:
        """Check the values that were read from a topic or from a copy of it, by partition.

        Aborted records must be absent. Those with an unknown outcome may be, and so may any record
        of a compacted topic.
        """
        present = {value for values in found.values() for value in values}
        expected = grouped(
            (one.partition, one.value)
            for one in self.records
            if one.topic == topic and one.value is not None
            if one.value in present or (one.is_acknowledged and not is_compacted)
        )
        return losses(topic, expected, found)

    def _may_write(self, stopped: threading.Event) -> bool:
        return not stopped.is_set() and (self._goes_on or not self._errors)

    def _write_in_thread(
        self, bootstrap: str, options: dict[str, Any], stopped: threading.Event
    ) -> None:
        async def write() -> None:
            async with pegel.AsyncClient(bootstrap, **options) as client:
                await self.write(client, stopped)

        asyncio.run(write())

    async def _send(self, producer: pegel.AsyncProducer, portion: Sequence[Record]) -> None:
        def on_delivery(record: Record, error: object, where: pegel.RecordMetadata | None) -> None:
            self._settle(record, error, None if where is None else where.offset)

        self.records += portion
        for one in portion:
            await _queue(producer, one, on_delivery=partial(on_delivery, one))

    async def _send_as_transaction(
        self, producer: pegel.AsyncProducer, portion: Sequence[Record]
    ) -> None:
        assert self._aborts is not None
        await producer.begin_transaction()
        for one in portion:
            await _queue(producer, one)
        await producer.flush()
        if self._aborts():
            await producer.abort_transaction()
            return
        self.records += portion
        await producer.commit_transaction()
        for one in portion:
            self._settle(one, None, None)

    def _settle(self, record: Record, error: object, offset: int | None) -> None:
        if error is None:
            record.is_acknowledged, record.offset = True, offset
            self.acknowledged[record.topic, record.partition] += 1
        else:
            self._errors.append(error)


async def _queue(producer: pegel.AsyncProducer, record: Record, **options: Any) -> None:
    await producer.send_soon(
        record.topic, record.value, key=record.key, partition=record.partition, **options
    )
