"""``pegel exporter`` with a cluster: its values are correct, and the same as those of
kafka_exporter."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from prometheus_client.parser import text_string_to_metric_families as read_text

import pegel
from dev.support.node import free_port
from dev.support.processes import PATIENT, WAIT
from dev.support.prometheus import tool
from dev.support.waiting import wait_until
from grafana.document import COMPARED, Compared
from pegel.testing import LocalCluster
from pegel.types import TopicPartition

pytestmark = pytest.mark.process

# A metric that kafka_exporter lacks: the lag of a group in seconds.
OURS = {
    "kafka_consumergroup_lag_records",
    "kafka_consumergroup_topic_lag_records",
    "kafka_consumergroup_current_offset_rate",
    "kafka_topic_current_offset_rate",
    "kafka_consumergroup_lag_seconds",
    "kafka_consumergroup_lag_seconds_max",
    "kafka_consumergroup_catch_up_seconds",
}
Series = dict[tuple[str, ...], float]


@pytest.fixture(scope="module")
def began() -> float:
    """No record is older."""
    return time.time()


@pytest.fixture(scope="module")
def cluster(began: float) -> Iterator[LocalCluster]:
    settings = {"group.initial.rebalance.delay.ms": "100", "offsets.topic.num.partitions": "4"}
    with LocalCluster(brokers=3, settings=settings | PATIENT) as started:
        asyncio.run(_fill(started.bootstrap))
        yield started


async def _fill(bootstrap: str) -> None:
    """Creates two topics, a group that lags on two of four partitions, and one without lag."""
    async with pegel.AsyncClient(bootstrap) as client:
        await client.create_topic("orders", partitions=4, replication=3)
        await client.create_topic("empty", partitions=2, replication=2)
        for partition in range(3):
            await client.send_many("orders", [b"x" * 50] * 300, partition=partition)
        some = [("orders", 0), ("orders", 1)]
        async with client.consumer(partitions=some, group="billing", commit="manual") as consumer:
            await consumer.commit(
                {TopicPartition("orders", 0): 100, TopicPartition("orders", 1): 0}
            )
        async with client.consumer("orders", group="audit", offset_reset="earliest") as consumer:
            left = 900
            while left:
                batch = await consumer.next_batch(timeout=WAIT)
                assert batch is not None
                left -= len(batch.offsets)
            await consumer.commit()


@contextmanager
def serving(*command: str, port: int) -> Iterator[str]:
    """Runs a program that serves ``/metrics`` at ``port``."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    url = f"http://127.0.0.1:{port}/metrics"
    try:
        wait_until(lambda: bool(_read(url)), f"{command[0]} serves", pause=0.1)
        yield url
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait(WAIT)


def _read(url: str) -> Series:
    try:
        with urllib.request.urlopen(url, timeout=10) as answer:
            text = answer.read().decode()
    except OSError:
        return {}
    return {
        (s.name, *(f"{k}={v}" for k, v in sorted(s.labels.items()))): s.value
        for family in read_text(text)
        for s in family.samples
        if s.name.startswith(("kafka_", "pegel_"))
    }


def _read_with(url: str, *wanted: str) -> Series:
    """The values, once this series is among them."""
    found: Series = {}

    def is_there() -> bool:
        nonlocal found
        found = _read(url)
        return wanted in found

    wait_until(is_there, f"{url} has {wanted}", pause=0.1)
    return found


def _exporter(bootstrap: str, port: int, *more: str) -> list[str]:
    return [
        sys.executable,
        "-m",
        "pegel",
        "exporter",
        "-b",
        bootstrap,
        "--listen",
        f"127.0.0.1:{port}",
        "--interval",
        "0.5",
        "--timeout",
        f"{WAIT}",
        *more,
    ]


def test_the_values_match_the_cluster(cluster: LocalCluster, began: float) -> None:
    port = free_port()
    with serving(*_exporter(cluster.bootstrap, port), port=port) as url:
        found = _read_with(url, "kafka_consumergroup_members", "consumergroup=billing")

    def of(name: str, *labels: str) -> float:
        return found[(name, *labels)]

    billing = ("consumergroup=billing", "topic=orders")
    assert found["kafka_brokers",] == 3
    assert of("kafka_topic_partitions", "topic=orders") == 4
    assert of("kafka_topic_partition_current_offset", "partition=0", "topic=orders") == 300
    assert of("kafka_topic_partition_in_sync_replica", "partition=0", "topic=orders") == 3
    assert of("kafka_consumergroup_lag", billing[0], "partition=0", billing[1]) == 200
    assert of("kafka_consumergroup_lag", billing[0], "partition=1", billing[1]) == 300
    assert of("kafka_consumergroup_lag_sum", *billing) == 500
    assert of("kafka_consumergroup_lag_sum", "consumergroup=audit", "topic=orders") == 0
    # The age of the records.
    assert 0 < of("kafka_consumergroup_lag_seconds_max", *billing) < time.time() - began
    assert of("kafka_consumergroup_lag_seconds_max", "consumergroup=audit", "topic=orders") == 0
    assert found["pegel_exporter_refresh_errors_total",] == 0


@pytest.mark.prometheus
def test_promtool_finds_no_problem(cluster: LocalCluster) -> None:
    port = free_port()
    with serving(*_exporter(cluster.bootstrap, port), port=port) as url:
        _read_with(url, "kafka_topic_partitions", "topic=orders")
        with urllib.request.urlopen(url, timeout=WAIT) as answer:
            page = answer.read()
    done = subprocess.run(
        [tool("promtool"), "check", "metrics"], input=page, capture_output=True, check=False
    )
    # These two are named by kafka_exporter, and have to be called so.
    said = {line for line in (done.stdout + done.stderr).decode().splitlines() if line.strip()}
    why = 'non-histogram and non-summary metrics should not have "_sum" suffix'
    assert said <= {f"kafka_consumergroup_{name}_sum {why}" for name in ("current_offset", "lag")}


def test_brokers_report_the_same_lag(cluster: LocalCluster, began: float) -> None:
    def told() -> Series:
        pages = [_read(f"http://{node.http}/metrics") for node in cluster.nodes.values()]
        return {key: value for page in pages for key, value in page.items()}

    billing, audit = (
        ("pegel_group_lag_records", f"group={group}", "topic=orders")
        for group in ("billing", "audit")
    )
    found: Series = {}

    def is_known() -> bool:
        """The coordinators may have looked while the group was still reading."""
        nonlocal found
        found = told()
        return (found.get(billing), found.get(audit)) == (500, 0) and age in found

    age = ("pegel_group_lag_seconds", "group=billing", "topic=orders")
    wait_until(is_known, "the coordinator of each has looked", pause=0.1)
    assert 0 < found[age] < time.time() - began
    assert found["pegel_group_lag_seconds", "group=audit", "topic=orders"] == 0


def test_only_requested_topics_and_groups_are_shown(cluster: LocalCluster) -> None:
    port = free_port()
    options = ("--topics", "orders", "--groups", "audit")
    with serving(*_exporter(cluster.bootstrap, port, *options), port=port) as url:
        found = _read_with(url, "kafka_topic_partitions", "topic=orders")
        labels = {label for key in found for label in key[1:]}
    assert {label for label in labels if label.startswith("topic=")} == {"topic=orders"}
    assert {x for x in labels if x.startswith("consumergroup=")} == {"consumergroup=audit"}


def test_an_unavailable_cluster_is_an_error_and_shows_no_old_values() -> None:
    port = free_port()
    nobody = f"127.0.0.1:{free_port()}"
    command = [*_exporter(nobody, port), "--timeout", "0.5"]
    with serving(*command, port=port) as url:
        found: Series = {}
        while not found.get(("pegel_exporter_refresh_errors_total",)):
            found = _read_with(url, "kafka_brokers")
        assert found["kafka_brokers",] == 0


def _public() -> str:
    """The public exporter, which neither Debian nor PyPI has as a package."""
    found = os.environ.get("PEGEL_KAFKA_EXPORTER") or shutil.which("kafka_exporter")
    if not found:
        pytest.skip(f"needs kafka_exporter {COMPARED.version}: name it in PEGEL_KAFKA_EXPORTER")
    return found


def _version(program: str) -> str:
    """Its version, by its own output or by the module from which go built it; otherwise empty."""
    for command, pattern in (
        ([program, "--version"], r"version (\d\S*)"),
        (["go", "version", "-m", program], r"^\s*mod\s+\S*/kafka_exporter\s+v(\d\S*)"),
    ):
        if shutil.which(command[0]) is None:
            continue
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        found = re.search(pattern, done.stdout + done.stderr, re.MULTILINE)
        if found:
            return found[1]
    return ""


@pytest.mark.monitoring
@pytest.mark.nightly
def test_kafka_exporter_has_the_same_values(
    cluster: LocalCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    """Nothing is written meanwhile, so every series must exist and be equal, as
    ``docs/reference/metrics.md`` says."""
    program = _public()
    theirs_port, ours_port = free_port(), free_port()
    theirs_command = [
        program,
        *(f"--kafka.server={b}" for b in cluster.bootstrap.split(",")),
        f"--web.listen-address=127.0.0.1:{theirs_port}",
    ]
    with (
        serving(*theirs_command, port=theirs_port) as theirs_url,
        serving(*_exporter(cluster.bootstrap, ours_port), port=ours_port) as ours_url,
    ):
        # Preferred leaders are still being elected in a cluster that is seconds old.
        deadline = time.monotonic() + 30
        while True:
            theirs, ours = _kafka_series(theirs_url), _kafka_series(ours_url)
            different = {
                key: (theirs.get(key), ours.get(key))
                for key in theirs.keys() | {key for key in ours if key[0] not in OURS}
                if theirs.get(key) != ours.get(key)
            }
            if not different or time.monotonic() > deadline:
                break
            time.sleep(0.5)
        assert not different
        names = {key[0] for key in theirs}
        assert names == {key[0] for key in ours} - OURS
        compared = Compared(_version(program), len(theirs), len(names))
        with capsys.disabled():
            print(
                f"\nequal to kafka_exporter {compared.version or 'of no known version'}: "
                f"{compared.series} series of {compared.names} names"
            )
        if compared.version == COMPARED.version:
            assert compared == COMPARED, "grafana/document.py says otherwise"
        assert compared.series > 60


def _kafka_series(url: str) -> Series:
    found = _read(url).items()
    return {k: v for k, v in found if k[0].startswith("kafka_") and "exporter" not in k[0]}
