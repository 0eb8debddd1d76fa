"""What both engines get: three brokers that fail, a steady input, and an exact comparison."""

from __future__ import annotations

import shutil
import threading
import time
from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Message,
    Producer,
    TopicPartition,
)

import pegel
from dev.campaigns.runner import TIMEOUT, bring_back, say, until
from dev.support.background import in_background
from pegel.testing import ClusterError, LocalCluster

SMALL_JVM = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
KEYS = 50
PARTITIONS, GROWN_PARTITIONS = 3, 5
# The input is this old, as in a backfill. Flink copies the timestamps to its output.
INPUT_AGE_MS = 3_600_000
_RECORDS_AT_ONCE, _FEED_INTERVAL = 10, 0.2
_DOWN_SECONDS = 4.0


def require(*programs: str) -> None:
    """Raises ClusterError if one of these programs is not on the PATH."""
    if missing := [name for name in programs if not shutil.which(name)]:
        raise ClusterError(f"install a JDK (17 or newer) and Maven; {missing[0]} is missing")


def numbers(*bounds: int) -> list[str]:
    return [str(number) for number in range(*bounds)]


class Feeder:
    """Writes the numbers from 0 on, about 50 a second; ``written`` counts them by partition."""

    def __init__(self, producer: Producer, topic: str) -> None:
        self.topic = topic
        self.count = 0
        self.written: Counter[int | None] = Counter()
        self._producer = producer
        self._running = ExitStack()
        self._running.enter_context(in_background(self._feed))

    def _feed(self, stopped: threading.Event) -> None:
        while not stopped.wait(_FEED_INTERVAL):
            at_ms = time.time_ns() // 1_000_000 - INPUT_AGE_MS
            for number in range(self.count, self.count + _RECORDS_AT_ONCE):
                value, key = str(number), str(number % KEYS)
                self._producer.produce(
                    self.topic, value, key, timestamp=at_ms, on_delivery=self._on_delivery
                )
            self.count += _RECORDS_AT_ONCE
            self._producer.poll(0)

    def _on_delivery(self, error: KafkaError | None, message: Message) -> None:
        self.written[message.partition()] += error is None

    def stop(self) -> None:
        self._running.close()

    def finish(self) -> list[str]:
        """Stop, and return all values. Raises ClusterError if some were not written."""
        self.stop()
        self._producer.flush(TIMEOUT)
        if self.written.total() != self.count:
            raise ClusterError(f"{self.written.total():,} of {self.count:,} inputs were written")
        return numbers(self.count)


class Reader:
    """Collects the committed values of a topic."""

    def __init__(self, consumer: Consumer) -> None:
        self._consumer = consumer
        self._values: list[str] = []

    def values(self, wait: float = 0.1) -> list[str]:
        """Read for ``wait`` more seconds, and return all values so far."""
        for record in self._consumer.consume(100_000, wait):
            if not record.error() and (value := record.value()):
                self._values.append(value.decode())
        return self._values


class Stage:
    """A cluster with its clients. ``findings`` has the comparisons that have failed."""

    def __init__(self, cluster: LocalCluster, stack: ExitStack) -> None:
        self.cluster = cluster
        self.admin = stack.enter_context(pegel.Client(cluster.bootstrap)).admin
        self.findings: list[str] = []
        self._stack = stack
        self._settings = {"bootstrap.servers": cluster.bootstrap, "log_level": 0}

    def create(
        self, topic: str, partitions: int = PARTITIONS, config: Mapping[str, str] | None = None
    ) -> str:
        config = {"min.insync.replicas": "2", **(config or {})}
        self.admin.create_topic(topic, partitions=partitions, replication=3, config=config)
        return topic

    def producer(self, settings: Mapping[str, object]) -> Producer:
        return Producer({**self._settings, "enable.idempotence": True, **settings})

    def feeder(self, topic: str) -> Feeder:
        finds_new_partitions = {
            "topic.metadata.refresh.interval.ms": 2_000,
            "metadata.max.age.ms": 900_000,
        }
        feeder = Feeder(self.producer(finds_new_partitions), topic)
        self._stack.callback(feeder.stop)
        return feeder

    def reader(self, topic: str) -> Reader:
        consumer = Consumer({**self._settings, "group.id": "check", "enable.auto.commit": False})
        self._stack.callback(consumer.close)
        consumer.assign([TopicPartition(topic, n, OFFSET_BEGINNING) for n in range(PARTITIONS)])
        return Reader(consumer)

    def grow(self, feeder: Feeder) -> None:
        """Add partitions to the input, and wait until each has records."""
        self.admin.grow_topic(feeder.topic, GROWN_PARTITIONS)
        added = range(PARTITIONS, GROWN_PARTITIONS)
        until(lambda: all(feeder.written[n] for n in added), "the new partitions have input")

    def kill_leader(self, topic: str) -> None:
        node_id = self.cluster.leader_of(topic, 0)
        say(f"killing broker {node_id}, which leads {topic}-0")
        self.cluster.kill(node_id)
        time.sleep(_DOWN_SECONDS)
        bring_back(self.cluster, node_id)

    def restart_in_turn(self) -> None:
        say("restarting each broker in turn")
        for node_id in self.cluster.nodes:
            self.cluster.terminate(node_id)
            bring_back(self.cluster, node_id)

    def kill_all(self) -> None:
        say("killing all brokers")
        self.cluster.kill_all()
        self.cluster.restart(*self.cluster.nodes)
        until(self._is_in_sync, "all replicas are in sync")

    def _is_in_sync(self) -> bool:
        partitions = [p for t in self.admin.list_topics(internal=True) for p in t.partitions]
        return all(len(one.isr) == len(one.replicas) for one in partitions)

    def compare(self, what: str, found: Iterable[Hashable], wanted: Iterable[Hashable]) -> None:
        """Note a finding unless ``found`` has exactly what is ``wanted``, in any order."""
        if finding := difference(found, wanted):
            self.findings.append(f"{what}: {finding}")
        say(f"{'WRONG' if finding else 'exact'}: {what}")


def difference(found: Iterable[Hashable], wanted: Iterable[Hashable]) -> str:
    """Describe how two collections differ; empty if they are equal, and not both empty."""
    got, expected = Counter(found), Counter(wanted)
    if expected and got == expected:
        return ""
    missing, extra = (expected - got).total(), (got - expected).total()
    return f"{expected.total():,} wanted, {missing:,} missing, {extra:,} extra"


@contextmanager
def three_brokers() -> Iterator[Stage]:
    with LocalCluster(brokers=3) as cluster, ExitStack() as stack:
        yield Stage(cluster, stack)
