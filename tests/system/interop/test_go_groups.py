"""franz-go in consumer groups with the protocol of Kafka 4, while the coordinator and a leader
are killed."""

from __future__ import annotations

import shutil
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest

import pegel
from dev.support.waiting import wait_until
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster

pytestmark = [
    pytest.mark.interop,
    pytest.mark.process,
    pytest.mark.nightly,  # Go brings the client from its index
    pytest.mark.skipif(not shutil.which("go"), reason="there is no go here"),
]

PATIENCE = 180.0
PARTITIONS = 4
RECORDS = 400


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> Path:
    built = tmp_path_factory.mktemp("go") / "member"
    folder = Path(__file__).parent / "groups_go"
    subprocess.run(["go", "build", "-o", str(built), "."], cwd=folder, check=True)
    return built


class Member:
    """``read`` and ``done`` list partitions and offsets in the order of its output."""

    def __init__(self, program: Path, cluster: LocalCluster, kind: str) -> None:
        self.read: list[tuple[int, int]] = []
        self.done: list[tuple[int, int]] = []
        self._process = subprocess.Popen(
            [program, cluster.bootstrap, "t", kind, kind],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._listener = threading.Thread(target=self._listen)
        self._listener.start()

    def _listen(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            what, partition, offset = line.split()
            getattr(self, what).append((int(partition), int(offset)))

    def end(self) -> None:
        assert self._process.stdin is not None
        self._process.stdin.close()
        assert self._process.wait(PATIENCE) == 0
        self._listener.join()


@pytest.fixture
def client() -> Iterator[tuple[LocalCluster, pegel.Client]]:
    with LocalCluster(brokers=3) as cluster, pegel.Client(cluster.bootstrap) as client:
        client.create_topic("t", partitions=PARTITIONS)
        client.admin.alter_config(
            ConfigResourceType.GROUP, "share", {"share.auto.offset.reset": "earliest"}
        )
        yield cluster, client


@pytest.mark.parametrize("kind", ["consumer", "share"])
def test_no_record_is_lost_while_the_coordinator_is_killed_with_franz_go(
    client: tuple[LocalCluster, pegel.Client], program: Path, kind: str
) -> None:
    cluster, pegel_client = client
    members = [Member(program, cluster, kind) for _ in range(2)]

    def done() -> set[tuple[int, int]]:
        return {place for member in members for place in member.done}

    try:
        for number in range(RECORDS):
            pegel_client.send("t", b"%d" % number, partition=number % PARTITIONS)
        wait_until(lambda: len(done()) >= RECORDS, "the records are read", pause=0.05)
        group = pegel_client.admin.describe_groups([kind])[kind]
        assert group.type == kind
        before = done()
        cluster.kill(group.coordinator)
        for number in range(RECORDS):
            pegel_client.send("t", b"%d" % number, partition=number % PARTITIONS)
        wait_until(lambda: len(done()) >= 2 * RECORDS, "the group goes on", pause=0.05)
    finally:
        for member in members:
            member.end()
    assert len(done()) == 2 * RECORDS
    read = [place for member in members for place in member.read]
    assert all(read.count(place) == 1 for place in before), "done, and read again"
