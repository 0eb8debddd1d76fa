"""Comparison with Apache Kafka, if java and its jars are available."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from pegel_bench.systems.kafka import VERSION

pytestmark = [pytest.mark.java, pytest.mark.process, pytest.mark.nightly]


def test_one_command_measures_both_alternately() -> None:
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pegel",
            "bench",
            "throughput",
            "--compare",
            "kafka",
            "--brokers",
            "1",
            "--kafka-heap",
            "256m",
            "--acks",
            "all",
            "--partitions",
            "1",
            "--seconds",
            "3",
            "--warm-up",
            "0",
            "--first-warm-up",
            "0",
            "--rounds",
            "1",
            "--batch-bytes",
            "10000",
            "--json",
        ],
        capture_output=True,
        text=True,
        timeout=220,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    document = json.loads(done.stdout)
    assert [row["target"] for row in document["rows"]] == ["pegel", "kafka", "pegel-no-sync"]
    assert all(row["ok"] and row["verified"] for row in document["rows"])
    assert document["targets"]["kafka"]["version"].startswith(f"Apache Kafka {VERSION}")
    assert "MB/s" in {ratio["figure"] for ratio in document["ratios"]}
    assert all(float(ratio["median"]) > 0 for ratio in document["ratios"])
