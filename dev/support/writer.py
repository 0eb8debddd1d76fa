"""Writes batches in the background, remembers the outcome of each, and verifies what is read."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Any, NamedTuple

import pegel
from dev.support.background import TIMEOUT, in_background
from dev.support.losses import Values, grouped, losses
from pegel.testing import ClusterError


class Batch(NamedTuple):
    """Records for one partition. ``losses`` needs each value but a tombstone to be unique."""

    topic: str
    partition: int
    values: Sequence[bytes | None]
    keys: Sequence[bytes] | None = None


class Writer:
    """Writes each list of batches that ``portions`` yields, ``pause`` seconds apart.

    With ``aborts``, each portion is a transaction, which is aborted if that function says so, and
    a producer that fails is replaced. Without it, the first error ends the writer, unless
    ``goes_on`` is set. The ``options`` are those of the producer.

    Attributes:
        acknowledged: the batches that have to be in the log.
    """

    def __init__(
        self,
        portions: Iterator[Sequence[Batch]],
        pause: float,
        aborts: Callable[[], bool] | None = None,
        *,
        goes_on: bool = False,
        **options: Any,
    ) -> None:
        self.acknowledged: list[Batch] = []
        self._portions, self._pause, self._aborts = portions, pause, aborts
        self._goes_on, self._options = goes_on, options
        # The batches that may be in the log, in order: also those whose outcome is unknown.
        self._allowed: list[Batch] = []
        self._last_error: pegel.PegelError | None = None

    def writing(self, client: pegel.Client) -> AbstractContextManager[Callable[[], None]]:
        """Write during a block, as ``in_background`` describes. A later block continues.

        A block in which nothing was acknowledged fails, because it could not show any loss.
        """
        return in_background(partial(self._write, client))

    def count(self, topic: str) -> int:
        """The number of acknowledged records."""
        return sum(len(batch.values) for batch in self.acknowledged if batch.topic == topic)

    def losses(self, topic: str, found: Values[int], *, is_compacted: bool = False) -> list[str]:
        """Check the values that were read from a topic or from a copy of it, by partition.

        Aborted records must be absent. Those with an unknown outcome may be, and so may any record
        of a compacted topic.
        """
        needed = {value for values in found.values() for value in values}
        if not is_compacted:
            needed |= {value for _, value in _records(self.acknowledged, topic)}
        expected = grouped(pair for pair in _records(self._allowed, topic) if pair[1] in needed)
        return losses(topic, expected, found)

    def _write(self, client: pegel.Client, stopped: threading.Event) -> None:
        before = len(self.acknowledged)
        write = self._write_plainly if self._aborts is None else self._write_transactions
        write(client, stopped)
        if len(self.acknowledged) == before:
            raise ClusterError(f"no record was acknowledged (last error: {self._last_error})")

    def _write_plainly(self, client: pegel.Client, stopped: threading.Event) -> None:
        with client.producer(delivery_timeout=TIMEOUT, **self._options) as producer:
            while not stopped.wait(self._pause):
                portion = next(self._portions)
                self._allowed += portion
                try:
                    _send(producer, portion)
                except pegel.PegelError as error:
                    if not self._goes_on:
                        raise
                    self._last_error = error
                else:
                    self.acknowledged += portion

    def _write_transactions(self, client: pegel.Client, stopped: threading.Event) -> None:
        while not stopped.is_set():
            try:
                with client.producer(transactional_id="writer", compression="lz4") as producer:
                    while not stopped.wait(self._pause):
                        self._write_transaction(producer)
            except pegel.PegelError as error:
                self._last_error = error
                stopped.wait(self._pause)

    def _write_transaction(self, producer: pegel.Producer) -> None:
        assert self._aborts is not None
        portion = next(self._portions)
        producer.begin_transaction()
        _send(producer, portion)
        if self._aborts():
            producer.abort_transaction()
        else:
            self._allowed += portion
            producer.commit_transaction()
            self.acknowledged += portion


def _send(producer: pegel.Producer, portion: Sequence[Batch]) -> None:
    pending = [
        producer.send_many_soon(topic, values, keys=keys, partition=partition)
        for topic, partition, values, keys in portion
    ]
    for batch in pending:
        batch.result()


def _records(batches: Sequence[Batch], topic: str) -> Iterator[tuple[int, bytes]]:
    """The partition and value of each record of the topic, except tombstones."""
    for batch in batches:
        if batch.topic == topic:
            yield from ((batch.partition, value) for value in batch.values if value is not None)
