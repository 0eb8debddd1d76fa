"""Apache Kafka's own ``kafka-acls``, unmodified, and the effect of its ACLs on a client."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import pegel
from pegel.security.acl.rules import (
    Operation,
    Pattern,
    Permission,
    Resource,
    Rule,
)
from pegel.testing import LocalCluster
from tests.system.interop.java_tools import ADMIN_TIMEOUT_S, TOOLS, command

pytestmark = [pytest.mark.interop, pytest.mark.java, pytest.mark.process, pytest.mark.nightly]
O, R = Operation, Resource  # noqa: E741
Acls = Callable[[str], str]


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=1, rights=True) as cluster:
        yield cluster


@pytest.fixture
def admin(cluster: LocalCluster) -> Iterator[pegel.Client]:
    with pegel.Client(cluster.bootstrap, credentials=cluster.credentials) as client:
        yield client


@pytest.fixture
def acls(cluster: LocalCluster, tmp_path: Path) -> Acls:
    """Runs ``kafka-acls`` with a properties file, as in its manual."""
    own, file = cluster.credentials, tmp_path / "admin.properties"
    file.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required "
        f'username="{own.user}" password="{own.password}";\n'
    )

    def run(arguments: str) -> str:
        place = ("--bootstrap-server", cluster.bootstrap, "--command-config", str(file))
        done = subprocess.run(
            command(f"{TOOLS}.AclCommand", *place, *arguments.split()),
            text=True,
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=ADMIN_TIMEOUT_S,
        )
        assert done.returncode == 0, done.stdout
        assert "Exception" not in done.stdout
        return done.stdout

    return run


def rule(operation: Operation, resource: Resource, name: str, pattern: int = 3) -> Rule:
    return Rule(resource, Pattern(pattern), name, "User:alice", "*", operation, Permission.ALLOW)


def test_acls_are_added_listed_and_removed(acls: Acls, admin: pegel.Client) -> None:
    acls("--add --allow-principal User:alice --operation Read --operation Describe --topic orders")
    acls("--add --deny-principal User:bob --deny-host 10.0.0.7 --operation All --topic *")
    listed = acls("--list --topic orders --resource-pattern-type match")
    assert "principal=User:alice, host=*, operation=READ, permissionType=ALLOW" in listed
    assert "principal=User:bob, host=10.0.0.7, operation=ALL, permissionType=DENY" in listed
    acls("--remove --force --allow-principal User:alice --operation Describe --topic orders")
    assert admin.admin.rules("alice") == [rule(O.READ, R.TOPIC, "orders")]
    acls("--remove --force --topic *")
    acls("--remove --force --topic orders")
    assert admin.admin.rules() == []


def test_the_short_forms_for_producers_and_consumers(acls: Acls, admin: pegel.Client) -> None:
    acls("--add --allow-principal User:alice --producer --idempotent --topic orders")
    assert set(admin.admin.rules("alice")) == {
        rule(O.CREATE, R.TOPIC, "orders"),
        rule(O.DESCRIBE, R.TOPIC, "orders"),
        rule(O.WRITE, R.TOPIC, "orders"),
        rule(O.IDEMPOTENT_WRITE, R.CLUSTER, "kafka-cluster"),
    }
    acls("--remove --force --allow-principal User:alice --producer --idempotent --topic orders")
    assert admin.admin.rules() == []
    acls(
        "--add --allow-principal User:alice --consumer --topic ord --group bil "
        "--resource-pattern-type prefixed"
    )
    assert set(admin.admin.rules("alice")) == {
        rule(O.READ, R.TOPIC, "ord", 4),
        rule(O.DESCRIBE, R.TOPIC, "ord", 4),
        rule(O.READ, R.GROUP, "bil", 4),
    }
