"""``kafka-configs`` changes, describes and resets settings as with Apache Kafka."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator

import pytest

from dev.support.kafka_jars import CLASSPATH
from pegel.testing import LocalCluster
from tests.system.interop.drivers.confluent import Confluent

JAVA = shutil.which("java")
TIMEOUT_S = 60.0

pytestmark = [pytest.mark.interop, pytest.mark.java, pytest.mark.process, pytest.mark.nightly]


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with LocalCluster(brokers=1) as cluster:
        Confluent(cluster.bootstrap).create_topic("t", 1, 1)
        yield cluster


def _configs(cluster: LocalCluster, line: str) -> tuple[int, str]:
    """The exit status and output of ``kafka-configs``."""
    assert JAVA is not None
    done = subprocess.run(
        [
            JAVA,
            "-XX:TieredStopAtLevel=1",
            "-XX:+UseSerialGC",
            "-Xmx256m",
            "-cp",
            CLASSPATH,
            "org.apache.kafka.tools.ConfigCommand",
            "--bootstrap-server",
            cluster.bootstrap,
            *line.split(),
        ],
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        check=False,
    )
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("entity", "setting", "synonyms", "unknown"),
    [
        (
            "topics --entity-name t",
            "retention.ms=7200000",
            "DYNAMIC_TOPIC_CONFIG:retention.ms=7200000",
            "Topics have no setting nope",
        ),
        (
            "brokers --entity-name 1",
            "log.retention.ms=5000000",
            (
                "DYNAMIC_BROKER_CONFIG:log.retention.ms=5000000, "
                "DEFAULT_CONFIG:log.retention.hours=168"
            ),
            "",
        ),
        (
            "brokers --entity-default",
            "message.max.bytes=2000000",
            "DYNAMIC_DEFAULT_BROKER_CONFIG:message.max.bytes=2000000",
            "",
        ),
    ],
)
def test_a_setting_is_changed_described_and_reset(
    cluster: LocalCluster, entity: str, setting: str, synonyms: str, unknown: str
) -> None:
    """The expected lines are those that the tool prints with Apache Kafka 4.3, which also
    accepts unknown broker settings."""
    told = f"  {setting} sensitive=false synonyms={{{synonyms}}}"
    change, describe = f"--alter --entity-type {entity}", f"--describe --entity-type {entity}"
    status, output = _configs(cluster, f"{change} --add-config {setting}")
    assert (status, output.startswith("Completed updating")) == (0, True), output
    assert told in _configs(cluster, describe)[1].splitlines()
    status, output = _configs(cluster, f"{change} --delete-config {setting.partition('=')[0]}")
    assert status == 0, output
    assert told not in _configs(cluster, describe)[1].splitlines()
    status, output = _configs(cluster, f"{change} --add-config nope=1")
    assert (status, unknown in output) == (1 if unknown else 0, True), output
