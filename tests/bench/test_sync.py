"""The bench measures the default syncs, says which side syncs, and what a flush takes."""

import json
import subprocess
import sys

import pytest
from click.testing import CliRunner

from pegel_bench.cli import bench
from pegel_bench.systems.durability import planned, waits_for_disk
from pegel_bench.systems.targets import Target


def test_a_contradicting_topic_setting_is_refused():
    result = CliRunner().invoke(bench, ["--sync", "--topic-config", "flush.messages=10"])
    assert result.exit_code == 2
    assert "--sync means flush.messages=1" in result.output


@pytest.mark.parametrize("option", ["--set", "--topic-config"])
def test_no_sync_does_not_overrule_a_setting_silently(option):
    result = CliRunner().invoke(bench, ["--no-sync", option, "write.caching=false"])
    assert result.exit_code == 2
    assert "--no-sync means write.caching=true" in result.output


@pytest.mark.parametrize(
    ("version", "settings", "topic_config", "syncs"),
    [
        ("Pegel", {}, {}, "acks=all waits for the disks"),
        ("Pegel", {"log.flush.interval.messages": "10000"}, {}, "acks=all waits for the disks"),
        ("Pegel", {"write.caching": "TRUE"}, {}, "writes are not synced"),
        ("Pegel", {"write.caching": "true"}, {"flush.messages": "1"}, "each write is synced"),
        ("Apache Kafka", {}, {}, "writes are not synced"),
    ],
)
def test_each_side_is_named_with_its_own_default(version, settings, topic_config, syncs):
    entries = planned(Target("t", "", version, cluster=object(), settings=settings), topic_config)
    assert entries["syncs"] == syncs
    assert waits_for_disk(entries) is (syncs != "writes are not synced")


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.parametrize(
    ("option", "syncs"),
    [
        ("", "acks=all waits for the disks"),
        ("--sync", "each write is synced"),
        ("--no-sync", "writes are not synced"),
    ],
)
def test_a_run_that_syncs_measures_the_disk(option, syncs, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    options = f"latency {option} --brokers 1 --acks all --seconds 0.2 --warm-up 0 --json"
    command = [sys.executable, "-m", "pegel", "bench", *options.split()]
    report = json.loads(subprocess.check_output(command))
    assert ("flush_ms" in report["setup"]) is (option != "--no-sync")
    assert report["setup"].get("data_folder") == (None if option == "--no-sync" else str(tmp_path))
    assert report["targets"]["pegel"]["syncs"] == syncs
