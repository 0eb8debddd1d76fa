"""Apache Kafka's own console share consumer, unmodified, while the brokers that it needs are
killed: its partition's leader, its group's coordinator, and the persister of the group's progress.
"""

from __future__ import annotations

import contextlib
import subprocess
import threading
from collections import Counter
from collections.abc import Iterator

import pytest

import pegel
from dev.support.kafka_jars import CLASSPATH
from dev.support.processes import WAIT, until_in_sync
from dev.support.waiting import wait_until
from pegel.admin.types import ConfigResourceType
from pegel.errors import PegelError
from pegel.testing import LocalCluster
from pegel.types import CommittedOffset, TopicPartition
from tests.system.interop.java_tools import JAVA

pytestmark = [pytest.mark.interop, pytest.mark.java, pytest.mark.process, pytest.mark.nightly]

JOBS = 200  # at a time
STATES = "__share_group_state"


class Worker:
    """``got`` has what the consumer printed, in order."""

    def __init__(self, cluster: LocalCluster) -> None:
        assert JAVA is not None
        self.got: list[str] = []
        self._process = subprocess.Popen(
            [
                JAVA,
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-Xmx256m",
                "-cp",
                CLASSPATH,
                "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
                "--bootstrap-server",
                cluster.bootstrap,
                "--topic",
                "jobs",
                "--group",
                "workers",
            ],
            stdout=subprocess.PIPE,
            text=True,
        )
        self._listener = threading.Thread(target=self._listen)
        self._listener.start()

    def _listen(self) -> None:
        assert self._process.stdout is not None
        self.got.extend(line.strip() for line in self._process.stdout)

    def end(self) -> None:
        self._process.terminate()
        self._process.wait(WAIT)
        self._listener.join()


@pytest.fixture
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(
        brokers=3, settings={"share.coordinator.state.topic.num.partitions": "1"}
    ) as cluster:
        yield cluster


def test_no_job_is_lost_and_none_that_is_done_comes_again(cluster: LocalCluster) -> None:
    written: list[str] = []
    with pegel.Client(cluster.bootstrap) as client:
        client.create_topic("jobs", partitions=1, replication=3)
        earliest = {"share.auto.offset.reset": "earliest"}
        client.admin.alter_config(ConfigResourceType.GROUP, "workers", earliest)

        def write() -> None:
            values = [str(len(written) + number) for number in range(JOBS)]
            client.send_many("jobs", [value.encode() for value in values])
            written.extend(values)

        workers = [Worker(cluster) for _ in range(2)]

        def got() -> Counter[str]:
            return Counter(value for worker in workers for value in worker.got)

        def is_done() -> bool:
            """Whether the group begins behind everything that was written, and all is printed."""
            with contextlib.suppress(PegelError):
                found = client.admin.group_offsets("workers").get(TopicPartition("jobs", 0))
                return found == CommittedOffset(len(written)) and got().keys() == set(written)
            return False

        try:
            for role in ("leader", "coordinator", "persister"):
                write()
                wait_until(is_done, f"all jobs are done before the {role} is killed")
                before = got()
                victim = {
                    "leader": lambda: cluster.leader_of("jobs", 0),
                    "coordinator": lambda: client.admin.describe_group("workers").coordinator,
                    "persister": lambda: cluster.leader_of(STATES, 0),
                }[role]()
                write()  # some of these are in progress when the broker dies
                cluster.kill(victim)
                write()
                wait_until(is_done, f"all jobs are done after the {role} was killed")
                cluster.restart(victim)
                until_in_sync(cluster, "jobs")
                until_in_sync(cluster, STATES)
                now = got()
                again = [value for value in before if now[value] > before[value]]
                assert not again, f"done, and delivered again after the {role} was killed"
        finally:
            for worker in workers:
                worker.end()
