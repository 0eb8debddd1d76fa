"""Consume, transform, produce: each record counts once, whatever is killed in between."""

from __future__ import annotations

import math
import threading
import time
from contextlib import suppress

import pytest

import pegel
from dev.support.processes import WAIT, until_in_sync
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.ci]

BATCHES, RECORDS = 90, 10
NAME = "billing-1"


class Service(threading.Thread):
    """The loop in the manual, in a thread; ``done`` are the batches that it has committed."""

    def __init__(self, bootstrap: str) -> None:
        super().__init__(daemon=True)
        self.done = 0
        self.aborted = 0
        self.error: BaseException | None = None
        self.doing = "begins"
        self.obstacle = lambda: ""
        self._address = bootstrap
        self._ends = False
        # Without a limit, a slow restart would let the service use up its input.
        self.limit: float = 0
        self.start()

    def run(self) -> None:
        try:
            with (
                pegel.Client(self._address) as client,
                client.producer(transactional_id=NAME) as producer,
                client.consumer(
                    "sales",
                    group="billing",
                    offset_reset="earliest",
                    isolation="read_committed",
                    heartbeat_interval=0.1,
                    max_records=RECORDS,
                ) as consumer,
            ):
                self.obstacle = producer.obstacle
                while not self._ends:
                    if self.done >= self.limit:
                        time.sleep(0.01)
                        continue
                    self.doing = "reads"
                    batch = consumer.next_batch(timeout=0.1)
                    if batch is not None:
                        self._work(producer, consumer, batch)
        except BaseException as error:
            self.error = error

    def _work(
        self, producer: pegel.Producer, consumer: pegel.Consumer, batch: pegel.ConsumerBatch
    ) -> None:
        try:
            self.doing = "begins a transaction"
            with producer.transaction(consumer):
                self.doing = "writes"
                producer.send_many("invoices", batch.values, keys=batch.values)
                self.doing = "commits"
            self.done += 1
        except pegel.TransactionAbortedError as error:
            if not error.retriable:
                raise
            self.aborted += 1

    def more(self, batches: int) -> None:
        """Waits until so many more are committed."""
        wanted = self.done + batches
        self.limit = wanted + 6
        try:
            wait_until(lambda: self.done >= wanted or self.error is not None, f"{batches} more")
        except AssertionError as late:
            late.add_note(f"after {self.done}, {self.doing}: {self.obstacle()}")
            raise
        if self.error is not None:
            raise self.error

    def finish(self) -> None:
        self._ends = True
        self.join(WAIT)
        assert not self.is_alive()


def test_exactly_once_while_leaders_coordinators_and_the_application_are_replaced() -> None:
    settings = {"transaction.state.log.num.partitions": "3", "offsets.topic.num.partitions": "3"}
    with (
        LocalCluster(settings=settings) as cluster,
        pegel.Client(cluster.bootstrap) as client,
    ):
        for topic in ("sales", "invoices"):
            client.create_topic(topic, partitions=3, replication=3)
        values = [b"%d" % i for i in range(BATCHES * RECORDS)]
        for i in range(BATCHES):
            client.send_many("sales", values[i * RECORDS : (i + 1) * RECORDS], partition=i % 3)

        def replace(node: int) -> None:
            cluster.kill(node)
            service.more(8)
            cluster.restart(node)
            until_in_sync(cluster, "invoices")

        service = Service(cluster.bootstrap)
        service.more(5)
        replace(cluster.leader_of("invoices", 0))
        (known,) = client.admin.describe_transactions([NAME]).values()
        replace(known.coordinator)
        service.more(5)
        before, service = service, Service(cluster.bootstrap)
        before.limit = math.inf
        service.more(5)
        wait_until(lambda: not before.is_alive(), "the one before is fenced")
        assert isinstance(before.error, pegel.ProducerFencedError)
        service.limit = math.inf

        found: list[bytes | None] = []
        with client.consumer(
            "invoices", offset_reset="earliest", isolation="read_committed"
        ) as reader:
            while len(found) < len(values):
                with suppress(pegel.ConnectionFailedError):
                    batch = reader.next_batch(timeout=WAIT)
                    assert batch is not None, f"{len(found)} of {len(values)}"
                    found += batch.values
            service.finish()
            assert service.error is None
            assert reader.next_batch(timeout=0.5) is None
        assert sorted(found) == sorted(values)
