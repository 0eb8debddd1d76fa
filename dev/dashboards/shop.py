"""A known load: a producer, a consumer that can get stuck, and a client that is refused.

Names are as long as at real sites, and client ids are the defaults of librdkafka and Java.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from threading import Event

import pegel

TOPIC, GROUP, PARTITIONS = "warehouse.orders.created", "invoice-service-consumer", 3
BATCHES_PER_SECOND, BATCH_RECORDS, RECORD_BYTES = 10, 20, 100
REFUSED_PER_SECOND = 0.25
_LARGEST_BATCH = 100_000
_MAX_BACKLOG_SECONDS = 5.0  # after an outage, the load goes on at its usual rate


class Shop:
    def __init__(self, bootstrap: str, *, has_refused_client: bool = True) -> None:
        self.is_stuck = False
        self._has_refused_client = has_refused_client
        self._bootstrap = bootstrap
        self._stopped = Event()

    @contextmanager
    def running(self) -> Iterator[None]:
        config = {"min.insync.replicas": 2, "max.message.bytes": _LARGEST_BATCH}
        with pegel.Client(self._bootstrap) as client:
            client.create_topic(TOPIC, partitions=PARTITIONS, replication=3, config=config)
        with ThreadPoolExecutor() as pool:
            tasks = [pool.submit(work) for work in (self._write, self._read)]
            if self._has_refused_client:
                tasks.append(pool.submit(self._write_too_much))
            try:
                yield
            finally:
                self._stopped.set()
        for task in tasks:
            task.result()

    def _client(self, name: str) -> pegel.Client:
        return pegel.Client(self._bootstrap, options=pegel.ClientOptions(client_id=name))

    def _repeat(self, per_second: float, work: Callable[[], object]) -> None:
        due = time.monotonic()
        while not self._stopped.wait(due - time.monotonic()):
            with suppress(pegel.PegelError):
                work()
            due = max(due + 1 / per_second, time.monotonic() - _MAX_BACKLOG_SECONDS)

    def _write(self) -> None:
        values, turns = [b"x" * RECORD_BYTES] * BATCH_RECORDS, itertools.cycle(range(PARTITIONS))
        with self._client("rdkafka") as client:
            self._repeat(
                BATCHES_PER_SECOND, lambda: client.send_many(TOPIC, values, partition=next(turns))
            )

    def _write_too_much(self) -> None:
        with self._client("producer-1") as client:
            self._repeat(REFUSED_PER_SECOND, lambda: client.send(TOPIC, bytes(_LARGEST_BATCH)))

    def _read(self) -> None:
        with (
            self._client(f"consumer-{GROUP}-1") as client,
            client.consumer(
                TOPIC, group=GROUP, offset_reset="earliest", max_poll_interval=3600
            ) as consumer,
        ):
            while not self._stopped.wait(0.2 * self.is_stuck):
                if not self.is_stuck:
                    with suppress(pegel.PegelError):
                        consumer.next_batch(timeout=0.2)
