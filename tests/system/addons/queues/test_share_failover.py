"""Workers of a share group while the leader of their partition is killed: real processes, and
librdkafka's share consumer.
"""

from __future__ import annotations

import threading
import time
import uuid

import pytest
from confluent_kafka import AcknowledgeType, Producer, ShareConsumer
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourceType,
)

from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.interop, pytest.mark.ci]

PATIENCE = 180.0
JOBS = 300


class Jobs:
    """What has become of each job, by all workers together."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.taken = dict.fromkeys(range(JOBS), 0)
        self.done: set[int] = set()
        # Done as well, but the broker did not answer the acknowledgement: they may come again.
        self.unanswered: set[int] = set()
        self.again: list[int] = []
        self.first_done = threading.Event()

    def take(self, job: int) -> bool:
        """Whether it is to be done; every tenth is given back once."""
        with self.lock:
            self.taken[job] += 1
            if job in self.done:
                self.again.append(job)
            return job % 10 != 0 or self.taken[job] > 1

    def finish(self, jobs: list[int], *, confirmed: bool) -> None:
        with self.lock:
            (self.done if confirmed else self.unanswered).update(jobs)
            if self.done:
                self.first_done.set()

    @property
    def all_done(self) -> bool:
        with self.lock:
            return len(self.done | self.unanswered) == JOBS


class Worker(threading.Thread):
    def __init__(self, bootstrap: str, topic: str, jobs: Jobs) -> None:
        super().__init__(name="worker")
        self.jobs = jobs
        self.consumer = ShareConsumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": topic,
                "log_level": 0,
                "share.acknowledgement.mode": "explicit",
                "max.poll.records": 10,
            }
        )
        self.consumer.subscribe([topic])

    def run(self) -> None:
        deadline = time.monotonic() + PATIENCE
        while not self.jobs.all_done and time.monotonic() < deadline:
            accepted = []
            for message in self.consumer.poll(0.5):
                if message.error() is not None:
                    continue
                job = int(message.value())
                if self.jobs.take(job):
                    self.consumer.acknowledge(message)
                    accepted.append(job)
                else:
                    self.consumer.acknowledge(message, AcknowledgeType.RELEASE)
            results = self.consumer.commit_sync(10.0)
            self.jobs.finish(accepted, confirmed=all(error is None for error in results.values()))
        self.consumer.close()


def test_no_job_is_lost_and_none_that_is_done_comes_again() -> None:
    topic = f"jobs-{uuid.uuid4().hex[:8]}"
    with LocalCluster(brokers=3) as cluster:
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        admin.create_topics([NewTopic(topic, 1, 3)])[topic].result(PATIENCE)
        begin = ConfigEntry(
            "share.auto.offset.reset", "earliest", incremental_operation=AlterConfigOpType.SET
        )
        group = ConfigResource(ResourceType.GROUP, topic, incremental_configs=[begin])
        admin.incremental_alter_configs([group])[group].result(PATIENCE)
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        for job in range(JOBS):
            producer.produce(topic, b"%d" % job)
        assert producer.flush(PATIENCE) == 0
        jobs = Jobs()
        workers = [Worker(cluster.bootstrap, topic, jobs) for _ in range(3)]
        for worker in workers:
            worker.start()
        assert jobs.first_done.wait(PATIENCE)
        cluster.kill(cluster.leader_of(topic, 0))
        for worker in workers:
            worker.join(PATIENCE)
    assert jobs.all_done
    assert not jobs.again
