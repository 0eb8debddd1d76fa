"""One group with consumers of all clients, including ours: members join, leave, crash and return.

Every member reports what it read and committed, so the result can be checked: no record is skipped,
and none is read again that was committed before.
"""

from __future__ import annotations

import json
import signal
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest

from dev.support.kafka_jars import CLASSPATH
from dev.support.waiting import wait_until
from pegel import Client
from pegel.sync.consumer import Consumer
from pegel.testing import LocalCluster
from tests.system.interop.members import HEARTBEAT_MS, SESSION_MS

pytestmark = [pytest.mark.long, pytest.mark.interop, pytest.mark.process]
PARTITIONS = 6
# The timestamps of other members are in milliseconds.
SLACK_MS = 5.0


@dataclass
class Member:
    """A consumer process and its output."""

    name: str
    process: subprocess.Popen[str]
    reads: list[tuple[float, int, list[int]]] = field(default_factory=list)
    commits: list[tuple[float, int, int]] = field(default_factory=list)
    other: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self) -> None:
        assert self.process.stdout is not None
        for line in self.process.stdout:
            try:
                self._take(json.loads(line))
            except (ValueError, KeyError):
                self.other.append(line)

    def _take(self, said: dict[str, object]) -> None:
        if said.get("name") is not None:  # Kafka's own verifiable consumer
            at = float(said["timestamp"])  # type: ignore[arg-type]
            for p in said.get("partitions") or []:  # type: ignore[attr-defined]
                if said["name"] == "records_consumed":
                    offsets = list(range(p["minOffset"], p["maxOffset"] + 1))
                    self.reads.append((at, p["partition"], offsets))
            if said["name"] == "offsets_committed" and said["success"]:
                for o in said["offsets"]:  # type: ignore[attr-defined]
                    self.commits.append((at, o["partition"], o["offset"]))
            return
        at = float(said["at"])  # type: ignore[arg-type]
        for partition, offsets in said.get("read", {}).items():  # type: ignore[attr-defined]
            self.reads.append((at, int(partition), offsets))
        for partition, offset in said.get("committed", {}).items():  # type: ignore[attr-defined]
            self.commits.append((at, int(partition), offset))
        if "refused" in said:
            self.other.append(str(said))

    @property
    def count(self) -> int:
        return sum(len(offsets) for _, _, offsets in self.reads)

    def crash(self) -> None:
        self.process.kill()
        self.process.wait()

    def leave(self) -> None:
        self.process.send_signal(signal.SIGTERM)
        assert self.process.wait(180) in {0, 143}, "".join(self.other[-20:])


class Party:
    """The group, and the producer of its records."""

    def __init__(self, bootstrap: str, client: Client) -> None:
        self.bootstrap, self.client = bootstrap, client
        self.topic, self.group = (f"mixed-{uuid.uuid4().hex[:10]}" for _ in range(2))
        client.create_topic(self.topic, partitions=PARTITIONS, replication=3)
        self.members: list[Member] = []
        self.sent = 0
        self._stop = threading.Event()
        self._feeder = threading.Thread(target=self._feed)
        self._feeder.start()

    def _feed(self) -> None:
        while not self._stop.is_set():
            for partition in range(PARTITIONS):
                self.client.send_many(self.topic, [b"x"] * 5, partition=partition)
            self.sent += 5
            self._stop.wait(0.05)

    def join(self, library: str, instance: str | None = None, protocol: str = "classic") -> Member:
        """kafka-python and aiokafka have only the classic protocol."""
        command = [
            sys.executable,
            "-m",
            "tests.system.interop.members",
            library,
            self.bootstrap,
            self.topic,
            self.group,
            protocol,
            *([instance] if instance else []),
        ]
        if library == "java":
            command = [
                "java",
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-Xmx256m",
                "-cp",
                CLASSPATH,
                "org.apache.kafka.tools.VerifiableConsumer",
                "--bootstrap-server",
                self.bootstrap,
                "--topic",
                self.topic,
                "--group-id",
                self.group,
                "--reset-policy",
                "earliest",
                "--group-protocol",
                protocol,
            ]
            if protocol == "classic":  # its heartbeats come every three seconds
                command += ["--session-timeout", str(2 * SESSION_MS)]
        process = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        member = Member(library, process)
        self.members.append(member)
        return member

    def state(self) -> str:
        said = [(m.name, m.count, m.process.poll(), m.other[-5:]) for m in self.members]
        return f"{said}, {self.missing()}"

    def all_read_more(self, *members: Member) -> None:
        before = [m.count for m in members]
        wait_until(
            lambda: all(m.count > b for m, b in zip(members, before, strict=True)),
            self.state,
            pause=0.02,
        )

    def read(self) -> set[tuple[int, int]]:
        return {(p, o) for m in self.members for _, p, offsets in m.reads for o in offsets}

    def missing(self) -> str:
        everything = {(p, o) for p in range(PARTITIONS) for o in range(self.sent)}
        left = sorted(everything - self.read())
        group = self.client.admin.describe_group(self.group)
        owners = [(m.client_id, m.instance_id, [p for _, p in m.partitions]) for m in group.members]
        ends = {p: max((o for q, o in left if q == p), default=None) for p in range(PARTITIONS)}
        starts = {p: min((o for q, o in left if q == p), default=None) for p in range(PARTITIONS)}
        return (
            f"{len(left)} of {len(everything)} not read, {starts} to {ends}; {group.state} {owners}"
        )

    def judge(self) -> None:
        """Stops the producer, waits until the rest is read, and checks all output."""
        self._stop.set()
        self._feeder.join()
        expected = {(p, o) for p in range(PARTITIONS) for o in range(self.sent)}
        wait_until(lambda: self.read() >= expected, self.state, pause=0.02)
        for m in self.members:
            if m.process.poll() is None:
                m.leave()
        commits = [(at, p, offset, m.name) for m in self.members for at, p, offset in m.commits]
        for m in self.members:
            for at, partition, offsets in m.reads:
                for when, where, offset, who in commits:
                    if where == partition and when < at - SLACK_MS:
                        assert offsets[0] >= offset, (
                            f"{m.name} read {partition}:{offsets[0]} although {who} had committed "
                            f"{offset} {at - when:.0f} ms before"
                        )

    def close(self) -> None:
        self._stop.set()
        self._feeder.join()
        for m in self.members:
            if m.process.poll() is None:
                m.crash()
            assert m.process.stdout is not None
            m.process.stdout.close()


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    settings = {
        "group.initial.rebalance.delay.ms": "0",
        "group.min.session.timeout.ms": "1000",
        "offsets.topic.num.partitions": "4",
    }
    with LocalCluster(brokers=3, settings=settings) as cluster:
        yield cluster


@pytest.fixture
def party(cluster: LocalCluster) -> Iterator[Party]:
    with Client(cluster.bootstrap) as client:
        party = Party(cluster.bootstrap, client)
        try:
            yield party
        finally:
            party.close()


def _play(party: Party, others: list[str]) -> None:
    """Members join one after another, one crashes, one leaves, and a static one restarts."""
    ours = party.join("pegel", instance="ours")
    party.all_read_more(ours)
    joined = [party.join(library) for library in others]
    party.all_read_more(ours, *joined)
    described = party.client.admin.describe_group(party.group)
    assert described.assignor == "range"
    assert len(described.members) == 1 + len(joined)

    joined[0].crash()
    party.all_read_more(ours, *joined[1:])
    generation_before = len(party.client.admin.describe_group(party.group).members)
    joined[-1].leave()
    party.all_read_more(ours, *joined[1:-1])

    ours.crash()  # and returns before its session expires: no other member notices
    again = party.join("pegel", instance="ours")
    party.all_read_more(again)
    late = party.join(others[0])
    party.all_read_more(again, late)
    assert generation_before >= 2
    party.judge()


def test_python_clients_in_one_group(party: Party) -> None:
    _play(party, ["confluent", "kafka-python", "aiokafka"])


@pytest.mark.java
def test_kafkas_java_consumer_in_one_group_with_them(party: Party) -> None:
    _play(party, ["java", "confluent", "java"])


@pytest.mark.nightly
@pytest.mark.java
@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_kafkas_java_consumer_while_the_coordinator_is_killed(
    cluster: LocalCluster, party: Party, protocol: str
) -> None:
    """It also leads some of the partitions."""
    members = [party.join("java", protocol=protocol) for _ in range(2)]
    party.all_read_more(*members)
    described = party.client.admin.describe_group(party.group)
    assert described.type == protocol
    cluster.kill(described.coordinator)
    try:
        party.all_read_more(*members)
        party.judge()
    finally:
        cluster.restart(described.coordinator)


@pytest.mark.nightly
@pytest.mark.parametrize("library", ["confluent", "pegel"])
def test_members_restart_one_by_one_with_the_other_protocol_and_back(
    party: Party, library: str
) -> None:
    """The producer never stops. The group changes its type with the first member, and back with the
    last one."""
    members = [party.join(library) for _ in range(3)]
    party.all_read_more(*members)
    types = [party.client.admin.describe_group(party.group).type]
    for protocol in ("consumer", "classic"):
        for _ in range(3):
            members.pop(0).leave()
            members.append(party.join(library, protocol=protocol))
            party.all_read_more(*members)
            types.append(party.client.admin.describe_group(party.group).type)
    assert types == ["classic", *["consumer"] * 5, "classic"]
    party.judge()


@pytest.mark.nightly
def test_librdkafka_while_coordinators_and_leaders_are_killed(
    cluster: LocalCluster, party: Party
) -> None:
    """Each broker in turn, first the coordinator; all of them lead some of the partitions."""
    members = [party.join("confluent", protocol="consumer") for _ in range(3)]
    party.all_read_more(*members)
    described = party.client.admin.describe_group(party.group)
    assert described.type == "consumer"
    first = described.coordinator
    for node_id in (first, *sorted(cluster.nodes.keys() - {first})):
        cluster.kill(node_id)
        try:
            party.all_read_more(*members)
        finally:
            cluster.restart(node_id)
        party.all_read_more(*members)
    party.judge()


@pytest.mark.nightly
def test_our_client_shares_partitions_with_librdkafka_by_every_assignor(
    cluster: LocalCluster,
) -> None:
    """librdkafka supports all except ``sticky``; whichever member leads, each record goes to one
    of them."""
    from confluent_kafka import Consumer as Confluent

    for name in ("range", "roundrobin", "cooperative-sticky"):
        with Client(cluster.bootstrap) as client:
            topic = f"assignor-{uuid.uuid4().hex[:10]}"
            client.create_topic(topic, partitions=4, replication=1)
            theirs = Confluent(
                {
                    "bootstrap.servers": cluster.bootstrap,
                    "group.id": topic,
                    "partition.assignment.strategy": name,
                    "session.timeout.ms": SESSION_MS,
                    "heartbeat.interval.ms": HEARTBEAT_MS,
                    "auto.offset.reset": "earliest",
                }
            )
            theirs.subscribe([topic])
            with client.consumer(
                topic,
                group=topic,
                assignors=[name],
                heartbeat_interval=HEARTBEAT_MS / 1000,
                offset_reset="earliest",
                max_wait=0.05,
            ) as ours:
                try:
                    _both_have_two(ours, theirs)
                finally:
                    theirs.close()


def _both_have_two(ours: Consumer, theirs: object) -> None:
    deadline = time.monotonic() + 180
    while True:
        theirs.poll(0.05)  # type: ignore[attr-defined]
        ours.next_batch(timeout=0.05)
        shares = [
            {p.partition for p in ours.assignment},
            {p.partition for p in theirs.assignment()},
        ]  # type: ignore[attr-defined]
        if [len(s) for s in shares] == [2, 2] and not shares[0] & shares[1]:
            return
        assert time.monotonic() < deadline, shares
