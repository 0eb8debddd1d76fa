"""The commands in the manual that work with any cluster, run by a shell as written."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest

from dev.compatibility.releases import RELEASES, running
from pegel import AsyncClient, PegelError, TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster
from pegel_tools.addons.locks.waiting import lock_queues
from tests.client.suite.conftest import System
from tests.client.suite.flavours import connect
from tests.client.suite.manual import COMMANDS

pytestmark = [pytest.mark.process, pytest.mark.long]

_TOPIC = re.compile(r"\b(orders(?!\.)|numbers|payments|reports|TOPIC)\b")
_ENDLESS = re.compile(r"pegel consume (?!.*--exit-at-end)")
_MIRRORED = re.compile(r"\S+\.internal\b|\bheartbeats\b")  # topics of MirrorMaker
_LOWERED = re.compile(r"features downgrade (\S+)")
# Locks, the history of the metadata, a limit that ends with its moves, and dead letters, which
# Apache Kafka has from 4.4 on.
_ONLY_PEGEL = re.compile(
    r"pegel (locks|state|cluster events) |fencing\.lock|state\.version|moves --limit|dlq\.jobs"
)
_HEALTH = "pegel cluster health"  # its exit code says how the cluster is
_LINES = 12_400  # more than an import in the manual skips


@pytest.fixture(scope="module")
def guarded(system: System) -> Iterator[System]:
    """Users need rights to run them; without authentication, everything is allowed."""
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
    }
    if system.name == "pegel":
        with LocalCluster(brokers=1, settings=settings) as cluster:
            yield System("pegel", cluster.bootstrap)
    else:
        with running(RELEASES[0], settings) as served:
            yield System("kafka", served.bootstrap)


@pytest.fixture
def owner(system: System) -> Iterator[str]:
    """The session of a program that has a lock."""

    async def first() -> int:
        async with AsyncClient(system.bootstrap) as client:
            return (await lock_queues(client, 60))[0].places[0].session_id

    with connect("sync", system.bootstrap) as client, client.lock("nightly-report"):
        yield f"{asyncio.run(first()):x}"


@pytest.mark.parametrize("command", COMMANDS)
def test_command(
    system: System, command: str, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    if system.name != "pegel" and _ONLY_PEGEL.search(command):
        pytest.skip("this command needs what only Pegel has")
    if "pegel rights" in command:
        system = request.getfixturevalue("guarded")
    topic, group = f"orders-{uuid.uuid4().hex[:12]}", f"billing-{uuid.uuid4().hex[:12]}"
    if (_TOPIC.search(command) and "topics create" not in command) or "billing" in command:
        _prepare(system, topic, group)
    if mirrored := _MIRRORED.findall(command):
        with connect("sync", system.bootstrap) as client:
            for name in mirrored:
                client.create_topic(name, partitions=1, replication=system.replication)
    if "dlq.jobs" in command and "topics create" not in command:
        with connect("sync", system.bootstrap) as client:
            own = {"errors.deadletterqueue.group.enable": True}
            client.create_topic(f"dlq.{topic}", replication=system.replication, config=own)
    command = command.replace("dlq.jobs", "dlq.TOPIC")
    if "workers" in command:
        _begin_to_work(system, topic, group)
    if "pegel transactions" in command:
        with connect("sync", system.bootstrap) as client:
            client.producer(transactional_id=f"{group}-1").begin_transaction()
    if "pegel locks end" in command:
        command = command.replace("25a02dab6f28d47d", request.getfixturevalue("owner"))
    if "moves --limit" in command:
        _begin_to_move(system, topic)
    command = _TOPIC.sub(topic, command).replace("billing", group).replace("PARTITION", "0")
    command = command.replace("workers", group)
    command = command.replace("--replication 3", f"--replication {system.replication}")
    command = command.replace("replicas=2", f"replicas={min(2, system.replication)}")
    command = _ENDLESS.sub("pegel consume --exit-at-end ", command).replace(" --follow", "")
    if lowered := _LOWERED.search(command):  # other commands need the feature
        command = f"set -e\n{command}\npegel cluster features upgrade {lowered[1]}"
    (tmp_path / "orders.jsonl").write_text('{"value": "10 euros"}\n' * _LINES)
    for user in ("alice", "admin"):
        (tmp_path / f"{user}.password").write_text("a secret\n")
    (tmp_path / "write-report").write_text("#!/bin/sh\n")
    (tmp_path / "write-report").chmod(0o700)
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-o", "pipefail", "-c", command],
        cwd=tmp_path,
        input="a new password\n",
        env={**os.environ, "PATH": path, "PEGEL_BOOTSTRAP": system.bootstrap},
        capture_output=True,
        text=True,
        timeout=300,
        check=False,
    )
    if "--send-back --job" in command:  # the command's own tests send real letters back
        assert (done.returncode, "no letter for it waits" in done.stderr) == (1, True)
        return
    assert done.returncode in ({0, 1} if _HEALTH in command else {0}), done.stderr


def _begin_to_work(system: System, topic: str, group: str) -> None:
    """Creates a share group that has processed a record."""
    with connect("sync", system.bootstrap) as client:
        beginning = {"share.auto.offset.reset": "earliest"}
        try:
            client.admin.alter_config(ConfigResourceType.GROUP, group, beginning)
        except PegelError as error:
            pytest.skip(f"this system has no share groups: {error}")
        client.create_topic(topic, partitions=1, replication=system.replication)
        client.send(topic, b"a job")
        with client.queue(topic, group=group) as queue:
            next(queue)


def _prepare(system: System, topic: str, group: str) -> None:
    """Writes records to its first partition, and lets a group read them."""
    with connect("sync", system.bootstrap) as client:
        client.create_topic(topic, partitions=3, replication=system.replication)
        with client.producer(idempotent=False) as producer:
            producer.send_many(topic, [b"%d" % i for i in range(1500)], partition=0)
        with client.consumer(topic, group=group, offset_reset="earliest") as consumer:
            consumer.next_batch()
            consumer.commit()


def _begin_to_move(system: System, topic: str) -> None:
    """Copies a replica of 5 MB at one byte per second, so that it moves until the limit changes."""
    with connect("sync", system.bootstrap) as client:
        limit = {"reassignment.throttled.rate": 1}
        client.admin.alter_config(ConfigResourceType.BROKER, "", limit)
        client.admin.create_topic(topic, assignment={0: [1]})
        for _ in range(10):
            client.send_many(topic, [bytes(1000)] * 500, partition=0)
        client.admin.alter_reassignments({TopicPartition(topic, 0): [2]})
