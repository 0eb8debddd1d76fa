"""What pytest prints of tests with the fixture ``kafka``, and how it counts them."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.process

ROOT = Path(__file__).resolve().parents[4]
SUITE = """
import pytest
from confluent_kafka import Producer

@pytest.mark.kafka_faults("answer-lost", "rebalance")
def test_careless(kafka):
    producer = Producer(kafka.confluent_kafka())
    producer.produce("orders", b"1")
    producer.flush()
    assert len(kafka.read("orders")) == 1

def test_idle(kafka):
    async def shop(): pass
    kafka.run(shop)

def test_missing_file(kafka):
    kafka.load("orders", "orders.csv")

def test_wrong_look(kafka):
    def look(request): raise ValueError("seen " + request.name)
    kafka.control("Metadata", look)
    Producer(kafka.confluent_kafka()).list_topics(timeout=60)
"""

FAILS_WITHOUT_A_FAULT = """
import pytest
from confluent_kafka import Producer

@pytest.mark.kafka_faults("write-refused", "rebalance")
@pytest.mark.parametrize("order", [b"1", b"2"])
def test_without_flush(kafka, order):
    if order == b"1":
        Producer(kafka.confluent_kafka()).produce("orders", order)
        assert kafka.deliveries.acknowledged
"""


def pytest_says(folder: Path, suite: str, *arguments: str) -> str:
    (folder / "test_it.py").write_text(suite)
    run = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-p",
            "pegel.pytest_plugin",
            "-p",
            "no:cacheprovider",
            *arguments,
        ],
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        text=True,
        capture_output=True,
        check=False,
    )
    print(run.stdout, run.stderr)
    return run.stdout


@pytest.mark.ci
def test_a_test_that_fails_without_a_fault_is_not_run_under_others(tmp_path: Path) -> None:
    said = pytest_says(tmp_path, FAILS_WITHOUT_A_FAULT)
    assert said.count("all faults") == said.count("not run: the test already fails") == 1
    assert said.count("cannot strike") == 2, "with the other order it passes"
    assert "1 failed, 1 passed, 4 skipped" in said


@pytest.mark.ci
def test_a_fault_that_never_struck_is_not_reported_as_if_it_had(tmp_path: Path) -> None:
    alone = "test_it.py::test_without_flush[write-refused-1]"
    said = pytest_says(tmp_path, FAILS_WITHOUT_A_FAULT, alone)
    assert "FAILED though the fault never struck: nothing was ever written" in said
    assert "write-refused did not strike: the test made too few Produce requests" in said
    assert "a write is refused" not in said


@pytest.mark.ci
def test_a_wrong_seed_is_told_before_a_cluster_starts(tmp_path: Path) -> None:
    for seed, why in (("-1", "0 or more, not -1"), ("x", "a number, not 'x'")):
        said = pytest_says(tmp_path, SUITE, f"--kafka-seed={seed}", "-k", "careless and calm")
        assert f"\nkafka_seed must be {why}\n" in said


@pytest.mark.ci
def test_who_waits_for_apache_kafka_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))  # without java, so it is over soon
    monkeypatch.delenv("JAVA_HOME", raising=False)
    said = pytest_says(tmp_path, "def test_it(kafka): pass", "--kafka-version=4.1.0")
    waiting, _, rest = said.partition("\nwaiting for Apache Kafka 4.1.0, which may take minutes")
    assert "collected 1 item" in waiting
    assert "Apache Kafka needs java" in rest


@pytest.mark.ci
def test_a_line_for_each_fault_and_the_cause_first(tmp_path: Path) -> None:
    said = pytest_says(tmp_path, SUITE)
    told = {line.split()[0]: line for line in said.splitlines() if line.startswith("  ")}
    assert told["calm"].endswith("s  passed")
    assert "FAILED orders-0: '1' is there 2 times, at 0 and 1" in told["answer-lost"]
    assert told["rebalance"].endswith(
        "cannot strike: the test makes no JoinGroup or ShareGroupHeartbeat request"
    )
    assert "what happened in Kafka ----------------------------\norders-0: '1' is" in said
    assert "Again: pytest 'test_it.py::test_careless[answer-lost]' --kafka-seed=0" in said
    assert "shop never ran: kafka.run(shop, …) of an async def has to be awaited" in said
    assert "Kafka ----------------------------\nValueError: seen Metadata" in said
    assert "Kafka ----------------------------\nFileNotFoundError: " in said
    assert f"{tmp_path}/orders.csv" in said
    assert "nothing was ever written" not in said
    assert "4 failed, 1 passed, 1 skipped" in said


EARLY_JOBS = """
from confluent_kafka import ShareConsumer

def test_early(kafka):
    kafka.write("orders", b"1", b"2")
    consumer = ShareConsumer({"bootstrap.servers": kafka.bootstrap, "group.id": "billing"})
    consumer.subscribe(["orders"])
    while not consumer.poll(0.2):
        pass
    consumer.close()
"""


@pytest.mark.nightly
def test_jobs_that_real_brokers_would_skip_get_a_warning_and_fail_no_test(tmp_path: Path) -> None:
    said = pytest_says(tmp_path, EARLY_JOBS, "--kafka-brokers=1", "-W", "error::UserWarning")
    assert "share group 'billing' gets 2 jobs written before its first worker started" in said
    assert "1 passed, 1 warning" in said
