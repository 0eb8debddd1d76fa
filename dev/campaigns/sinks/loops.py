"""Five ordinary sinks, each written for Pegel's client and for confluent-kafka.

``python -m dev.campaigns.sinks.loops CLIENT LOOP BOOTSTRAP TOPIC FILE [ROWS]`` runs one, in a group
named after the file. SIGTERM stops it, and SIGUSR1 makes its database fail. With ``ROWS``, it ends
after so many, and prints the seconds from its opening to its first and to its last rows.
"""

from __future__ import annotations

import signal
import sys
import time
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import repeat
from pathlib import Path
from typing import Any

import confluent_kafka

from dev.campaigns.sinks.table import Row, Table
from pegel import Client, CommitFailedError, Consumer, TopicPartition

LOOPS = ("each_record", "each_batch", "commits_by_hand", "gathers", "own_offsets")
_BATCH, _GATHERED, _SECONDS = 1000, 5000, 1.0


class Sink(ABC):
    """What the loops of both clients share."""

    def __init__(self, bootstrap: str, topic: str, group: str, table: Table, rows: float) -> None:
        self.bootstrap, self.topic, self.group, self.table = bootstrap, topic, group, table
        self.gathered: list[Row] = []
        self._rows = rows

    @abstractmethod
    def read(self) -> list[Row]: ...

    @abstractmethod
    def commit(self) -> None: ...

    def stop(self, *_: object) -> None:
        self._rows = 0

    @property
    def goes_on(self) -> bool:
        return self.table.count < self._rows

    def store_batches(self, *, commits: bool, with_offsets: bool = False) -> None:
        while self.goes_on:
            self.table.store(self.read(), with_offsets=with_offsets)
            if commits:
                self.commit()

    def store_by_size_or_time(self) -> None:
        while self.goes_on:
            due = time.monotonic() + _SECONDS
            while len(self.gathered) < _GATHERED and time.monotonic() < due:
                self.gathered.extend(self.read())
            self.flush()

    def flush(self, *_: object) -> None:
        self.table.store(self.gathered)
        self.gathered.clear()
        self.commit()

    def forget(self, *_: object) -> None:
        self.gathered.clear()


class PegelSink(Sink):
    consumer: Consumer

    @contextmanager
    def opened(self, **options: Any) -> Iterator[None]:
        with Client(self.bootstrap) as client:
            self.consumer = client.consumer(
                self.topic, group=self.group, offset_reset="earliest", **options
            )
            yield

    def stop(self, *_: object) -> None:
        super().stop()
        self.consumer.stop()

    def read(self) -> list[Row]:
        rows: list[Row] = []
        for batch in self.consumer.next_batches(_SECONDS, max_records=_BATCH):
            rows += zip(repeat(batch.partition), batch.offsets, batch.values)
        return rows

    def commit(self) -> None:
        with suppress(CommitFailedError):
            self.consumer.commit()

    def each_record(self) -> None:
        with self.opened():
            for record in self.consumer:
                self.table.store([(record.partition, record.offset, record.value)])
                if not self.goes_on:
                    self.consumer.stop()

    def each_batch(self) -> None:
        with self.opened():
            self.store_batches(commits=False)

    def commits_by_hand(self) -> None:
        with self.opened(commit="manual"):
            self.store_batches(commits=True)

    def gathers(self) -> None:
        with self.opened(commit="manual", on_revoked=self.flush, on_lost=self.forget):
            self.store_by_size_or_time()

    def own_offsets(self) -> None:
        def seek(partitions: list[TopicPartition]) -> None:
            stored = self.table.offsets()
            for each in partitions:
                self.consumer.seek(each, stored.get(each.partition, 0))

        with self.opened(commit="none", on_assigned=seek):
            self.store_batches(commits=False, with_offsets=True)


class ConfluentSink(Sink):
    consumer: Any

    @contextmanager
    def opened(self, *, commits_itself: bool, **callbacks: Any) -> Iterator[None]:
        settings: dict[str, Any] = {
            "bootstrap.servers": self.bootstrap,
            "group.id": self.group,
            "group.protocol": "consumer",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": commits_itself,
        }
        with closing(confluent_kafka.Consumer(settings)) as self.consumer:
            self.consumer.subscribe([self.topic], **callbacks)
            yield

    def read(self) -> list[Row]:
        messages = self.consumer.consume(_BATCH, _SECONDS)
        return [(m.partition(), m.offset(), m.value()) for m in messages if not m.error()]

    def commit(self) -> None:
        with suppress(confluent_kafka.KafkaException):  # also raised if there is nothing new
            self.consumer.commit(asynchronous=False)

    def each_record(self) -> None:
        with self.opened(commits_itself=True):
            while self.goes_on:
                message = self.consumer.poll(_SECONDS)
                if message is not None and not message.error():
                    self.table.store([(message.partition(), message.offset(), message.value())])

    def each_batch(self) -> None:
        with self.opened(commits_itself=True):
            self.store_batches(commits=False)

    def commits_by_hand(self) -> None:
        with self.opened(commits_itself=False):
            self.store_batches(commits=True)

    def gathers(self) -> None:
        with self.opened(commits_itself=False, on_revoke=self.flush, on_lost=self.forget):
            self.store_by_size_or_time()

    def own_offsets(self) -> None:
        def seek(consumer: Any, partitions: list[Any]) -> None:
            stored = self.table.offsets()
            for each in partitions:
                each.offset = stored.get(each.partition, 0)
            consumer.incremental_assign(partitions)

        with self.opened(commits_itself=False, on_assign=seek):
            self.store_batches(commits=False, with_offsets=True)


CLIENTS: dict[str, type[Sink]] = {"pegel": PegelSink, "confluent": ConfluentSink}


def command(client: str, loop: str, bootstrap: str, topic: str, path: Path) -> list[str]:
    return [sys.executable, "-m", __name__, client, loop, bootstrap, topic, str(path)]


def main(client: str, loop: str, bootstrap: str, topic: str, file: str, rows: str = "inf") -> None:
    with closing(Table(Path(file))) as table:
        sink = CLIENTS[client](bootstrap, topic, Path(file).stem, table, float(rows))
        signal.signal(signal.SIGTERM, sink.stop)
        signal.signal(signal.SIGUSR1, lambda *_: setattr(table, "is_broken", True))
        began = time.monotonic()
        getattr(sink, loop)()
        print(*(moment - began for moment in table.stored_at))


if __name__ == "__main__":
    main(*sys.argv[1:])
