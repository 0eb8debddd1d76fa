"""Transactions of librdkafka while their coordinators are killed, with real processes.

Every transaction is visible completely or not at all; a confirmed commit is visible.
"""

from __future__ import annotations

import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from pegel.protocol.partitioning import partition_for
from pegel.testing import LocalCluster
from pegel.testing.atomicity import Ledger, TransactionOutcome, judge

pytestmark = [pytest.mark.process, pytest.mark.interop, pytest.mark.nightly]

TOPIC, PARTITIONS = "ledger", 4
PATIENCE = 180.0
STATE, STATE_PARTITIONS = "__transaction_state", 50


def librdkafka(bootstrap: str, **more: object) -> dict[str, object]:
    # Its messages about dead brokers do not belong in the test's output.
    return {"bootstrap.servers": bootstrap, "log_level": 0, **more}


class Writer(threading.Thread):
    """Writes one transaction after another: a record with its number to each partition."""

    def __init__(self, bootstrap: str, name: str, ledger: Ledger) -> None:
        super().__init__(name=name)
        self.commits = 0
        self._ledger = ledger
        self.failures: list[str] = []
        self._address = bootstrap
        self._stop_now = threading.Event()

    def run(self) -> None:
        number = 0
        producer = self._begin()
        while not self._stop_now.is_set():
            number += 1
            transaction = self._ledger.begin(f"{self.name}-{number}")
            try:
                producer.begin_transaction()
                for partition in range(PARTITIONS):
                    value = f"{transaction.name}/{partition}".encode()
                    transaction.written[value] = TOPIC, partition
                    producer.produce(TOPIC, value, partition=partition)
                if number % 5 == 0:
                    producer.flush(PATIENCE)
                    self._insist(producer.abort_transaction)
                    transaction.outcome = TransactionOutcome.ABORTED
                else:
                    transaction.outcome = TransactionOutcome.UNKNOWN
                    self._insist(producer.commit_transaction)
                    transaction.outcome = TransactionOutcome.COMMITTED
                    self.commits += 1
            except KafkaException as error:
                if error.args[0].txn_requires_abort():
                    self._insist(producer.abort_transaction)
                    transaction.outcome = TransactionOutcome.ABORTED
                else:  # its outcome is unknown: an application would restart its process
                    producer = self._begin()

    def _begin(self) -> Producer:
        producer = Producer(librdkafka(self._address, **{"transactional.id": self.name}))
        self._insist(producer.init_transactions)
        return producer

    def _insist(self, step: object) -> None:
        assert callable(step)
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                step(10.0)
                return
            except KafkaException as error:
                if not error.args[0].retriable() or time.monotonic() > deadline:
                    self.failures.append(str(error))
                    raise

    def finish(self) -> None:
        self._stop_now.set()
        self.join(PATIENCE)


def read_into(ledger: Ledger, bootstrap: str) -> None:
    """Add all records that a read_committed consumer gets, to the end."""
    consumer = Consumer(
        librdkafka(
            bootstrap,
            **{
                "group.id": "judge",
                "isolation.level": "read_committed",
                "enable.auto.commit": False,
                "enable.partition.eof": True,
            },
        )
    )
    consumer.assign([TopicPartition(TOPIC, number, 0) for number in range(PARTITIONS)])
    ledger.final = {(TOPIC, number): [] for number in range(PARTITIONS)}
    ended, deadline = set(), time.monotonic() + PATIENCE
    while len(ended) < PARTITIONS:
        assert time.monotonic() < deadline, "an open transaction holds readers up"
        message = consumer.poll(0.2)
        if message is None:
            continue
        if message.error():
            ended.add(message.partition())
            continue
        value = message.value()
        assert value is not None
        ledger.final[TOPIC, message.partition()].append((message.offset(), value))
    consumer.close()


def test_transactions_are_atomic_while_their_coordinators_are_killed() -> None:
    with LocalCluster(brokers=3) as cluster:
        admin = AdminClient(librdkafka(cluster.bootstrap))
        admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])[TOPIC].result()
        ledger = Ledger()
        writers = [Writer(cluster.bootstrap, name, ledger) for name in ("one", "two", "three")]
        for writer in writers:
            writer.start()
        for writer in writers:
            before = writer.commits
            deadline = time.monotonic() + PATIENCE
            while writer.commits < before + 5:  # it works with the current leaders
                assert time.monotonic() < deadline, writer.failures
                assert writer.is_alive(), writer.failures
                time.sleep(0.01)
            node = cluster.leader_of(STATE, partition_for(writer.name, STATE_PARTITIONS))
            cluster.kill(node)
            cluster.restart(node)
        for writer in writers:
            writer.finish()
            assert not writer.failures
            assert not writer.is_alive()
        read_into(ledger, cluster.bootstrap)
        assert judge(ledger).findings == {}
