"""A group of eight librdkafka consumers while its coordinator fails, with real processes."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable

import pytest
from confluent_kafka import (
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewTopic

from dev.support.load import ConfluentLoad, Pace
from dev.support.waiting import wait_until
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.interop, pytest.mark.nightly]

PATIENCE = 180.0
MEMBERS = 8
GROUP, TOPIC = "workers", "work"
PACE = Pace(burst=1, pause=0.05, in_flight=8)
MOVING = {
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError._TRANSPORT,
}

PROTOCOLS: dict[str, dict[str, object]] = {
    "classic": {
        "partition.assignment.strategy": "range",
        "session.timeout.ms": 10_000,
        "heartbeat.interval.ms": 500,
    },
    "consumer": {"group.protocol": "consumer"},
}


def librdkafka(bootstrap: str, **more: object) -> dict[str, object]:
    # Its messages about dead brokers do not belong in the test's output.
    return {"bootstrap.servers": bootstrap, "log_level": 0, **more}


class Member(threading.Thread):
    """Consumes, and commits each record that it has processed; counts its assignments."""

    def __init__(self, bootstrap: str, number: int, protocol: str) -> None:
        super().__init__(name=f"member-{number}")
        self.taken: dict[int, list[int]] = {}
        self.committed: dict[int, int] = {}
        self.assignments = 0
        self.assigned: set[int] = set()
        self.failures: list[str] = []
        self._consumer = Consumer(
            librdkafka(
                bootstrap,
                **{
                    "group.id": GROUP,
                    "auto.offset.reset": "earliest",
                    "enable.auto.commit": False,
                    **PROTOCOLS[protocol],
                },
            )
        )
        self._stop_now = threading.Event()

    def _on_assign(self, _consumer: Consumer, _partitions: list[TopicPartition]) -> None:
        self.assignments += 1

    def run(self) -> None:
        self._consumer.subscribe([TOPIC], on_assign=self._on_assign)
        while not self._stop_now.is_set():
            record = self._consumer.poll(0.1)
            self.assigned = {p.partition for p in self._consumer.assignment()}
            if record is None or record.error() is not None:
                continue
            self.taken.setdefault(record.partition(), []).append(record.offset())
            self._commit(record)
        self._consumer.close()

    def _commit(self, record: Message[bytes, bytes]) -> None:
        try:
            (done,) = self._consumer.commit(message=record, asynchronous=False)
        except KafkaException as error:
            self.failures.append(str(error))  # the next commit covers it
        else:
            self.committed[done.partition] = done.offset

    def finish(self) -> None:
        self._stop_now.set()
        self.join(PATIENCE)


def coordinator(bootstrap: str) -> int:
    """The group's coordinator; -1 while it moves.

    A new client asks each time, because librdkafka's admin client remembers an old one.
    """
    admin = AdminClient(librdkafka(bootstrap))
    try:
        described = admin.describe_consumer_groups([GROUP])[GROUP].result(PATIENCE)
    except KafkaException as error:
        if error.args[0].code() not in MOVING:
            raise
        return -1
    return int(described.coordinator.id)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_the_coordinator_is_killed_while_a_group_of_eight_consumes_with_librdkafka(protocol):
    _run(protocol, _kill_and_check)


def test_a_pause_of_all_nodes_and_a_rolling_restart_cause_no_rebalance_and_no_repeat():
    _run("classic", _pause_and_restart)


def _run(protocol, disturb):
    with LocalCluster(brokers=3) as cluster:
        admin = AdminClient(librdkafka(cluster.bootstrap))
        topic = NewTopic(TOPIC, MEMBERS, 3, config={"min.insync.replicas": "2"})
        admin.create_topics([topic])[TOPIC].result(PATIENCE)
        writer = ConfluentLoad(cluster.bootstrap, TOPIC, MEMBERS, {"log_level": 0}, pace=PACE)
        members = [Member(cluster.bootstrap, n, protocol) for n in range(MEMBERS)]
        for member in members:
            member.start()
        try:
            with writer:
                _wait_for_commits(members)
                disturb(cluster, writer, members)
        finally:
            for member in members:
                member.finish()
        writer.assert_nothing_lost(cluster.bootstrap)
        for partition in range(MEMBERS):
            assert _taken(members, partition) >= set(range(max(_taken(members, partition))))


def _taken(members: list[Member], partition: int) -> set[int]:
    return {offset for m in members for offset in m.taken.get(partition, [])}


def _went_on(writer: ConfluentLoad, members: list[Member]) -> Callable[[], bool]:
    """Whether new records have been processed in every partition."""
    targets = [sent + PACE.in_flight + 20 for sent in writer.sent]
    return lambda: all(
        max(_taken(members, p), default=-1) >= target for p, target in enumerate(targets)
    )


def _wait_for_commits(members):
    wait_until(
        lambda: all(len(m.assigned) == 1 for m in members), "each has a partition", pause=0.05
    )
    wait_until(
        lambda: all(m.assigned <= m.committed.keys() for m in members),
        "each has committed",
        pause=0.05,
    )


def _pause_and_restart(cluster, writer, members):
    assignments = [m.assignments for m in members]
    for node in cluster.nodes:
        cluster.pause(node)
    time.sleep(1.6)  # longer than a lease
    for node in cluster.nodes:
        cluster.resume(node)
    wait_until(_went_on(writer, members), "work goes on after the pause", pause=0.05)
    assert [failure for m in members for failure in m.failures] == []
    for node in cluster.nodes:
        cluster.terminate(node)
        cluster.restart(node)
        wait_until(_went_on(writer, members), "work goes on after a restart", pause=0.05)
    assert [m.assignments for m in members] == assignments
    assert all(len(set(read)) == len(read) for m in members for read in m.taken.values())


def _kill_and_check(cluster: LocalCluster, writer: ConfluentLoad, members: list[Member]) -> None:
    assignments = [m.assignments for m in members]
    before = {p: m.committed[p] for m in members for p in m.assigned}
    assert len(before) == MEMBERS
    killed = coordinator(cluster.bootstrap)
    cluster.kill(killed)
    wait_until(_went_on(writer, members), "work goes on", pause=0.05)
    wait_until(
        lambda: coordinator(cluster.bootstrap) not in {killed, -1},
        "another coordinates",
        pause=0.05,
    )
    reader = Consumer(librdkafka(cluster.bootstrap, **{"group.id": GROUP}))
    wanted = [TopicPartition(TOPIC, p) for p in range(MEMBERS)]
    for found in reader.committed(wanted, PATIENCE):
        assert found.offset >= before[found.partition], "a committed offset is gone"
    reader.close()
    # The new coordinator knows the generation: no member has to rejoin.
    assert [m.assignments for m in members] == assignments
    cluster.restart(killed)
    wait_until(lambda: coordinator(cluster.bootstrap) == killed, "it coordinates again", pause=0.05)
    wait_until(_went_on(writer, members), "work goes on after its return", pause=0.05)
    assert [m.assignments for m in members] == assignments
