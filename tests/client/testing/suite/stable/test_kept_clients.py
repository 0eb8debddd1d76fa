"""Clients that an application creates once, with the address in ``kafka_env``, serve every test.

This is a sample for the first tier; ``test_applications.py`` runs the whole suites.
"""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.process

SAMPLE = [
    "test_offsets_and_groups_begin_anew",
    "test_an_open_transaction_ends_with_its_test",
    "test_its_offsets_continue_and_no_seek_or_commit_is_lost",
    "test_it_reads_once_and_without_joining_again",
    "test_it_is_empty_and_has_its_settings",
]


@pytest.mark.ci
def test_kept_clients_continue_and_no_test_sees_earlier_records(tmp_path):
    suite = shutil.copy(Path(__file__).parents[1] / "applications" / "continuity.py", tmp_path)
    command = [sys.executable, "-m", "pytest", suite, "--tb=short", "--timeout=300", "-x"]
    command += ["-o", "kafka_env=BROKERS", "-k", " or ".join(SAMPLE)]
    done = subprocess.run(command, cwd=tmp_path, text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "11 passed" in done.stdout
