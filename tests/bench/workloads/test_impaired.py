"""``pegel bench impaired`` injects each fault, and finds every record afterwards."""

import json
import subprocess
import sys

import pytest


@pytest.mark.process
@pytest.mark.nightly
def test_each_fault_gets_a_row_with_all_records():
    command = [sys.executable, "-m", "pegel", "bench", "impaired", "--seconds", "3", "--json"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    rows = json.loads(done.stdout)["rows"]
    assert [row["case"]["fault"] for row in rows] == ["nothing", "no-majority", "slow-broker"]
    assert all(row["verified"] and row["figures"]["acknowledged"] for row in rows)
