"""Apache Kafka's tools for operators: each has an answer, in the words that it has for Kafka.

The same requests without a JVM are in ``tests/broker/handlers/test_admin_answers.py``.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

import pegel
from pegel.testing import LocalCluster
from tests.system.interop.java_tools import ADMIN_TIMEOUT_S, TOOLS, command

CONFIGS = "org.apache.kafka.tools.ConfigCommand"
REASSIGN = f"{TOOLS}.reassign.ReassignPartitionsCommand"

pytestmark = [pytest.mark.interop, pytest.mark.java, pytest.mark.process, pytest.mark.nightly]


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=2) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.admin.create_topic("t", partitions=2, replication=2)
            with client.producer() as producer:
                for n in range(100):
                    producer.send("t", f"record {n}".encode(), partition=n % 2)
        yield cluster


def run(cluster: LocalCluster, main: str, *arguments: str) -> tuple[int, str]:
    """The exit status and the whole output."""
    done = subprocess.run(
        command(main, "--bootstrap-server", cluster.bootstrap, *arguments),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=ADMIN_TIMEOUT_S,
        check=False,
    )
    return done.returncode, done.stdout


@pytest.mark.parametrize(
    ("main", "arguments", "told"),
    [
        (CONFIGS, "--describe --entity-type users", ""),
        (CONFIGS, "--describe --entity-type clients", ""),
        (f"{TOOLS}.ClientMetricsCommand", "--list", ""),
        (f"{TOOLS}.TransactionsCommand", "list", "TransactionalId\tCoordinator"),
        (f"{TOOLS}.TransactionsCommand", "describe-producers --topic t --partition 0", "Producer"),
        (f"{TOOLS}.FeatureCommand", "describe", "FinalizedVersionLevel: 4.1"),
        (f"{TOOLS}.LogDirsCommand", "--describe --topic-list t", '"partition":"t-0"'),
        (f"{TOOLS}.MetadataQuorumCommand", "describe --replication", "Leader"),
        (f"{TOOLS}.GetOffsetShell", "--topic t", "t:0:50\nt:1:50"),
        (f"{TOOLS}.consumer.group.ConsumerGroupCommand", "--list", ""),
    ],
)
def test_each_tool_gets_its_response(
    cluster: LocalCluster, main: str, arguments: str, told: str
) -> None:
    status, printed = run(cluster, main, *arguments.split())
    assert status == 0, printed
    assert told in printed
    assert "Exception" not in printed


@pytest.mark.parametrize(
    ("main", "arguments", "why"),
    [
        ("AclCommand", "--list", "No Authorizer is configured on the broker"),
        ("DelegationTokenCommand", "--describe --command-config /dev/null", "not allowed on PLAIN"),
        ("FeatureCommand", "upgrade --feature streams.version=1", "only supports version 0"),
        ("consumer.group.ConsumerGroupCommand", "--describe --group no", "Group no not found."),
    ],
)
def test_missing_topics_and_groups_are_reported(
    cluster: LocalCluster, main: str, arguments: str, why: str
) -> None:
    _, printed = run(cluster, f"{TOOLS}.{main}", *arguments.split())
    assert why in printed


def test_a_reassignment_is_rolled_back_and_leaves_no_throttle(
    cluster: LocalCluster, tmp_path: Path
) -> None:
    moves = tmp_path / "moves.json"
    partitions = [{"topic": "t", "partition": 0, "replicas": [2]}]
    moves.write_text(json.dumps({"version": 1, "partitions": partitions}))
    plan = ("--reassignment-json-file", str(moves))
    status, printed = run(cluster, REASSIGN, *plan, "--execute", "--throttle", "1000000")
    assert status == 0, printed
    before = next(line for line in printed.splitlines() if line.startswith('{"version"'))
    assert (
        "throttled.rate=1000000"
        in run(cluster, CONFIGS, "--describe", "--entity-type", "brokers")[1]
    )
    # As the tool advises: its output contains the rollback plan, with the replicas' log
    # directories.
    moves.write_text(before)
    status, printed = run(
        cluster, REASSIGN, *plan, "--execute", "--additional", "--throttle", "2000000"
    )
    assert status == 0, printed
    assert "Successfully started moving log directory" in printed
    status, printed = run(cluster, REASSIGN, *plan, "--cancel")
    assert status == 0, printed
    assert "Clearing broker-level throttles on brokers 1,2" in printed
    assert "throttled" not in run(cluster, CONFIGS, "--describe", "--entity-type", "brokers")[1]


def test_identical_replicas_are_recognized(cluster: LocalCluster) -> None:
    """The tool reads from leaders and followers, as replica -2, and never exits by itself."""
    tool = subprocess.Popen(
        command(
            f"{TOOLS}.ReplicaVerificationTool",
            "--broker-list",
            cluster.bootstrap,
            "--topics-include",
            "t",
            "--report-interval-ms",
            "100",
        ),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    try:
        assert tool.stdout is not None
        lines = (line for line in tool.stdout if "max lag is" in line)
        assert any(
            "max lag is 0 for partition t-" in line and "offset 50" in line for line in lines
        )
    finally:
        tool.kill()
        tool.wait()
