"""Apache Kafka 4.4 and Pegel write the same dead letters for the same share consumers (KIP-1191).

Both are held to ``expected``.
"""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import pytest
from confluent_kafka import AcknowledgeType, ShareConsumer

import pegel
from dev.support.kafka_jars import CLASSPATH
from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster
from pegel_bench.systems.kafka import KafkaCluster
from tests.system.interop.java_tools import JAVA

pytestmark = [pytest.mark.interop, pytest.mark.process, pytest.mark.nightly]
needs_java = [
    pytest.mark.java,
]

SETTINGS = {
    "group.share.heartbeat.interval.ms": "200",
    "group.share.min.heartbeat.interval.ms": "200",
    "share.coordinator.state.topic.num.partitions": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
    "offsets.topic.num.partitions": "1",
}
LETTER_PARTITIONS, LETTER_MAX_BYTES = 2, 2_000
REJECTED = "Offset rejected by client."
EXHAUSTED = "Offset delivery count exceeded the threshold."


class Job(NamedTuple):
    """``plan``: what a worker does at each delivery. ``why``: the message of its letter, if any."""

    partition: int
    key: bytes | None
    value: bytes | None
    plan: str
    why: str = ""


JOBS = [
    Job(0, b"k", b"done", "ACCEPT"),
    Job(0, b"k", b"rejected", "REJECT", REJECTED),
    Job(0, None, b"fails", "RELEASE RELEASE", EXHAUSTED),
    Job(1, None, b"fails once", "RELEASE ACCEPT"),
    Job(1, b"", b"rejected at last", "RELEASE REJECT", REJECTED),
    Job(2, b"only a key", None, "REJECT", REJECTED),
    Job(2, b"large", b"x" * 2 * LETTER_MAX_BYTES, "REJECT", REJECTED),
]
# In a topic of its own, because its worker leaves without a word.
ABANDONED = [Job(0, None, b"abandoned", "LEAVE LEAVE", EXHAUSTED)]


class Shift(NamedTuple):
    """A consumer that handles this many deliveries, and closes."""

    group: str
    topic: str
    deliveries: int


def java(bootstrap: str, shifts: Sequence[Shift]) -> None:
    program = Path(__file__).parent / "dead_letters" / "Worker.java"
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", CLASSPATH]
    arguments = [str(part) for shift in shifts for part in shift]
    subprocess.run([str(JAVA), *options, program, bootstrap, *arguments], check=True, timeout=WAIT)


def confluent(bootstrap: str, shifts: Sequence[Shift]) -> None:
    for group, topic, deliveries in shifts:
        settings = {"bootstrap.servers": bootstrap, "group.id": group, "log_level": 0}
        consumer = ShareConsumer({**settings, "share.acknowledgement.mode": "explicit"})
        try:
            consumer.subscribe([topic])
            _handle(consumer, deliveries)
        finally:
            consumer.close()


def _handle(consumer: ShareConsumer, deliveries: int) -> None:
    while deliveries > 0:
        for job in consumer.poll(0.2):
            deliveries -= 1
            step = dict(job.headers())["do"].decode().split()[job.delivery_count() - 1]
            if step == "LEAVE":
                return
            consumer.acknowledge(job, AcknowledgeType[step])
        consumer.commit_sync(WAIT)


@pytest.fixture(scope="module", params=["pegel", pytest.param("kafka", marks=needs_java)])
def bootstrap(request: pytest.FixtureRequest) -> Iterator[str]:
    is_kafka = request.param == "kafka"
    cluster = (
        KafkaCluster(1, SETTINGS, jars=CLASSPATH)
        if is_kafka
        else LocalCluster(1, settings=SETTINGS)
    )
    try:
        cluster.start()
        yield cluster.bootstrap
    finally:
        cluster.stop()


def expected(group: str, topic: str, jobs: Sequence[Job], *, copies: bool) -> Iterator[object]:
    """The partition, key, value and headers of each letter."""
    for at, job in enumerate(jobs):
        headers = {
            "__dlq.errors.topic": topic,
            "__dlq.errors.partition": job.partition,
            "__dlq.errors.offset": sum(other.partition == job.partition for other in jobs[:at]),
            "__dlq.errors.group": group,
            "__dlq.errors.delivery.count": len(job.plan.split()),
            "__dlq.errors.message": job.why,
        }
        is_copied = copies and len(job.value or b"") < LETTER_MAX_BYTES
        if job.why:
            yield (
                job.partition % LETTER_PARTITIONS,
                job.key if is_copied else None,
                job.value if is_copied else None,
                [(name, str(value).encode()) for name, value in headers.items()],
            )


@pytest.mark.parametrize("copies", [False, True], ids=["headers", "copies"])
@pytest.mark.parametrize("work", [confluent, pytest.param(java, marks=needs_java)])
def test_the_same_letters(
    bootstrap: str, work: Callable[[str, Sequence[Shift]], None], copies: bool
) -> None:
    group = f"{work.__name__}-{copies}"
    letters, topics = f"dlq.{group}", {f"{group}-jobs": JOBS, f"{group}-abandoned": ABANDONED}
    with pegel.Client(bootstrap) as client:
        config = {
            "errors.deadletterqueue.group.enable": True,
            "max.message.bytes": LETTER_MAX_BYTES,
        }
        client.create_topic(letters, partitions=LETTER_PARTITIONS, config=config)
        settings = {
            "share.auto.offset.reset": "earliest",
            "share.delivery.count.limit": 2,
            "errors.deadletterqueue.topic.name": letters,
            "errors.deadletterqueue.copy.record.enable": copies,
        }
        client.admin.alter_config("group", group, settings)
        for topic, jobs in topics.items():
            client.create_topic(topic, partitions=jobs[-1].partition + 1)
            for job in jobs:
                plan = [("do", job.plan.encode())]
                client.send(topic, job.value, key=job.key, partition=job.partition, headers=plan)
        first, second = topics
        deliveries = sum(len(job.plan.split()) for job in JOBS)
        work(bootstrap, [Shift(group, first, deliveries), *2 * [Shift(group, second, 1)]])
        wanted = [one for each in topics.items() for one in expected(group, *each, copies=copies)]
        found = []
        with client.consumer(letters, offset_reset="earliest") as reader:
            wait_until(
                lambda: sum(reader.end_offsets().values()) >= len(wanted), "letters are written"
            )
            ends = reader.end_offsets()
            while not reader.reached(ends):
                batch = reader.next_batch(timeout=1.0) or ()
                found += [(r.partition, r.key, r.value, list(r.headers)) for r in batch]
    assert sorted(found, key=repr) == sorted(wanted, key=repr)
