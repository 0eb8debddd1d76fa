import subprocess
import sys
from pathlib import Path

import pytest

HANGING = """
import threading

def test_hangs_while_cleaning_up():
    try:
        threading.Event().wait()
    finally:
        threading.Event().wait()
"""


@pytest.mark.ci
@pytest.mark.process
def test_a_test_that_outlasts_its_timeout_is_named_and_ended(tmp_path):
    (tmp_path / "test_some.py").write_text(HANGING)
    plugins = ["--disable-plugin-autoload", "-p", "pytest_timeout", "-p", "dev.support.hang_guard"]
    timeout = ["--timeout=0.5", "-o", "timeout_func_only=true"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *plugins, *timeout, tmp_path],
        cwd=Path(__file__).parents[2],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 1
    assert "test_hangs_while_cleaning_up has not ended after its timeout" in done.stderr
