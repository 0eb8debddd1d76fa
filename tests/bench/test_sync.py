"""``pegel bench --sync`` syncs each write, and says what the disk's flush takes."""

import json
import subprocess
import sys

import pytest
from click.testing import CliRunner

from pegel_bench.cli import bench


def test_a_contradicting_topic_setting_is_refused():
    result = CliRunner().invoke(bench, ["--sync", "--topic-config", "flush.messages=10"])
    assert result.exit_code == 2
    assert "--sync means flush.messages=1" in result.output


@pytest.mark.ci
@pytest.mark.process
def test_a_run_syncs_its_topics_and_measures_the_disk():
    options = "latency --sync --brokers 1 --acks all --seconds 0.2 --warm-up 0 --json"
    command = [sys.executable, "-m", "pegel", "bench", *options.split()]
    report = json.loads(subprocess.check_output(command))
    assert "flush_ms" in report["setup"]
    assert report["targets"]["pegel"]["durability"] == "every acknowledged batch is synced"
