"""Other clients respect their quotas, and Kafka's own tool sets them."""

from __future__ import annotations

import shutil
import subprocess
import time
from collections.abc import Callable, Iterator

import pytest
from confluent_kafka import Producer

import pegel
from dev.support.kafka_jars import CLASSPATH
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.interop, pytest.mark.process]
JAVA = shutil.which("java")
RATE = 200_000
VALUES = [bytes([65 + n % 26]) * 10_000 for n in range(60)]  # three seconds' quota


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    # A client may use the quota of two seconds at once.
    with LocalCluster(brokers=1, settings={"quota.window.num": "2"}) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.admin.create_topic("t", partitions=1, replication=1)
            client.admin.set_quota({"producer_byte_rate": RATE}, client_id="")
        yield cluster


def confluent(bootstrap: str) -> int:
    delivered, waits = [], []
    began = time.monotonic()
    producer = Producer(
        {
            "bootstrap.servers": bootstrap,
            "client.id": "confluent",
            "linger.ms": 0,
            "batch.size": 20_000,
            "throttle_cb": lambda event: waits.append(event.throttle_time),
        }
    )
    for value in VALUES:
        producer.produce("t", value, on_delivery=lambda error, _: delivered.append(error))
        producer.poll(0)
    assert producer.flush(180) == 0
    assert delivered == [None] * len(VALUES)
    # After a pause of the machine, it may not have been too fast.
    assert any(waits) or time.monotonic() - began > sum(map(len, VALUES)) / RATE - 2
    return len(delivered)


def ours(bootstrap: str) -> int:
    with pegel.Client(bootstrap) as client, client.producer(batch_bytes=20_000) as producer:
        sent = [producer.send_soon("t", value) for value in VALUES]
        producer.flush(180)
        return len(sent)


@pytest.mark.ci
@pytest.mark.parametrize("write", [confluent, ours])
def test_a_producer_stays_within_its_rate(
    cluster: LocalCluster, write: Callable[[str], int]
) -> None:
    began = time.monotonic()
    assert write(cluster.bootstrap) == len(VALUES)
    # Except for the quota of two seconds, and the five requests in flight when the first response
    # tells it to wait. A single request with everything would not wait at all.
    assert time.monotonic() - began > (sum(map(len, VALUES)) - 5 * 20_000) / RATE - 2


@pytest.mark.nightly
@pytest.mark.java
@pytest.mark.parametrize(
    ("whose", "limits"),
    [
        ("--entity-type users --entity-name alice", "producer_byte_rate=1000000.0"),
        ("--entity-type users --entity-default", "request_percentage=50.5"),
        ("--entity-type clients --entity-name app", "consumer_byte_rate=2000000.0"),
        (
            "--entity-type users --entity-name bob --entity-type clients --entity-default",
            "controller_mutation_rate=5.0",
        ),
        ("--entity-type ips --entity-name 10.1.2.3", "connection_creation_rate=7.0"),
    ],
)
def test_kafka_configs_sets_shows_and_deletes(
    cluster: LocalCluster, whose: str, limits: str
) -> None:
    def configs(*arguments: str) -> str:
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
                *whose.split(),
                *arguments,
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=60,
            check=False,
        )
        assert done.returncode == 0, done.stdout
        return done.stdout

    assert "Completed updating" in configs("--alter", "--add-config", limits)
    assert limits in configs("--describe")
    assert "Completed" in configs("--alter", "--delete-config", limits.partition("=")[0])
    assert limits not in configs("--describe")
