"""Each kind of command that the manual shows for any cluster, on its own.

``dev.compatibility`` reports them one by one, as old releases support only some. The pages
themselves are followed in ``tests/system/manual``.
"""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
import uuid
from collections.abc import Iterator

import pytest

from dev.compatibility.releases import RELEASES, running
from dev.support.processes import WAIT
from pegel import PegelError, TopicPartition
from pegel.admin.types import ConfigResourceType
from pegel.testing import LocalCluster
from tests.client.suite.conftest import System
from tests.client.suite.flavours import connect

pytestmark = [pytest.mark.process, pytest.mark.long]

COMMANDS = [
    "pegel topics create orders --partitions 6 --replication 3 --config min.insync.replicas=2",
    "pegel topics describe orders",
    "pegel topics alter orders --set retention.ms=3600000 --unset cleanup.policy",
    "pegel topics grow orders --partitions 12",
    "pegel topics trim orders --before-time 2d --execute",
    "pegel topics trim orders --partition 0 --before-offset 1200 --execute",
    "pegel topics delete orders",
    "pegel produce orders",
    "pegel produce orders --json-lines",
    "pegel consume orders --since 10m --with-keys",
    "pegel consume orders --group billing --from-beginning",
    "pegel consume '^orders' --from-beginning --exit-at-end --json",
    "pegel consume orders --since 1m --exit-at-end --committed",
    "pegel explain orders 0",
    "pegel explain --group billing",
    "pegel groups describe billing",
    "pegel groups reset-offsets billing --to-earliest --execute",
    "pegel groups delete billing",
    "pegel explain --group workers",
    "pegel groups describe workers",
    "pegel groups configs workers --set share.auto.offset.reset=earliest",
    "pegel groups reset-offsets workers --to-earliest --execute",
    "pegel transactions list --open",
    "pegel transactions describe billing-1",
    "pegel transactions abort billing-1",
    "pegel transactions hanging orders --abort",
    "pegel users add alice",
    "pegel rights allow alice write 'orders-*'",
    "pegel rights allow alice read orders --group billing",
    "pegel rights allow registry write --transaction _schemas",
    "pegel rights allow backup alter --cluster",
    "pegel rights explain alice delete orders",
    "pegel quotas set --client-id report --time 25%",
    "pegel quotas set --each-user --write 1MB/s",
    "pegel quotas list",
    "pegel cluster health",
    "pegel cluster quorum",
    "pegel cluster events --last 20",
    "pegel cluster balance",
    "pegel cluster balance --execute --limit 20MB/s",
    "pegel cluster moves",
    "pegel cluster moves --limit 5MB/s",
    "pegel cluster moves --cancel",
    "pegel cluster elect",
    "pegel cluster features",
    "pegel cluster features downgrade state.version 0 --unsafe",
    "pegel cluster features downgrade share.version 0",
    "pegel cluster features downgrade group.version 0",
    "pegel cluster features downgrade transaction.version 0",
]
_ENDLESS = re.compile(r"pegel consume (?!.*--exit-at-end)")
_LOWERED = re.compile(r"features downgrade (\S+)")
# The history of the metadata, locks, and a limit that ends with its moves.
_ONLY_PEGEL = re.compile(r"cluster events|state\.version|moves --limit")
_HEALTH = "pegel cluster health"  # its exit code says how the cluster is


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


@pytest.mark.parametrize("command", COMMANDS)
def test_command(system: System, command: str, request: pytest.FixtureRequest) -> None:
    if system.name != "pegel" and _ONLY_PEGEL.search(command):
        pytest.skip("this command needs what only Pegel has")
    if "pegel rights" in command:
        system = request.getfixturevalue("guarded")
    topic, group = f"orders-{uuid.uuid4().hex[:12]}", f"billing-{uuid.uuid4().hex[:12]}"
    if re.search("orders|billing", command) and "topics create" not in command:
        _prepare(system, topic, group)
    if "workers" in command:
        _begin_to_work(system, topic, group)
    if "pegel transactions" in command:
        with connect("sync", system.bootstrap) as client:
            client.producer(transactional_id=f"{group}-1").begin_transaction()
    if "moves --limit" in command:
        _begin_to_move(system, topic)
    command = command.replace("orders", topic).replace("billing", group).replace("workers", group)
    command = command.replace("--replication 3", f"--replication {system.replication}")
    command = command.replace("replicas=2", f"replicas={min(2, system.replication)}")
    _run(system, _ENDLESS.sub("pegel consume --exit-at-end ", command))
    if lowered := _LOWERED.search(command):  # other commands need the feature
        _run(system, f"pegel cluster features upgrade {lowered[1]}")


def _run(system: System, command: str) -> None:
    done = subprocess.run(
        [sys.executable, "-m", *shlex.split(command)],
        input='{"value": "10 euros"}\n',  # a record, and as good as any password
        env={**os.environ, "PEGEL_BOOTSTRAP": system.bootstrap},
        capture_output=True,
        text=True,
        timeout=WAIT,
        check=False,
    )
    assert done.returncode in ({0, 1} if command == _HEALTH else {0}), done.stderr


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
