"""A command started from the preloaded process behaves like the one that users start."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.process, pytest.mark.ci]

COMMAND = [sys.executable, "-m", "pegel"]


def _both(*arguments: str, **how: object) -> subprocess.CompletedProcess[str]:
    """The output of both variants, which must be identical."""
    warm, cold = (
        subprocess.run(
            [*COMMAND, *arguments],
            capture_output=True,
            text=True,
            timeout=300,
            check=False,
            executable=program,
            **how,
        )
        for program in (None, sys.executable)
    )
    assert (warm.returncode, warm.stdout, warm.stderr) == (
        cold.returncode,
        cold.stdout,
        cold.stderr,
    )
    return warm


def test_both_print_the_same(tmp_path: Path) -> None:
    assert _both("--version").stdout.startswith("pegel, version")
    assert "python -m pegel topics" in _both("topics").stderr
    assert _both("topics", "list", "-b", "nowhere:no").returncode == 2
    environment = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", "PEGEL_BOOTSTRAP": "x:no"}
    assert "'x:no'" in _both("topics", "list", env=environment, cwd=tmp_path).stderr


def test_the_process_inherits_directory_umask_and_session(tmp_path: Path) -> None:
    before = os.umask(0o027)
    try:
        up = subprocess.Popen(
            [*COMMAND, "up", "--brokers", "1", "--base-port", "0", "--data-dir", "here"],
            cwd=tmp_path,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
    finally:
        os.umask(before)
    with up:
        assert up.stdout is not None
        ready, session = up.stdout.readline(), os.getsid(up.pid)
        up.kill()
    assert ready.startswith("1 broker ready")
    assert session == up.pid
    assert (tmp_path / "here").stat().st_mode & 0o777 == 0o750
    assert up.returncode == -signal.SIGKILL


@pytest.mark.linux("all start as for users")
def test_environment_variables_of_the_interpreter_apply() -> None:
    said = subprocess.run(
        [*COMMAND, "--version"],
        env=os.environ | {"PYTHONVERBOSE": "1"},
        capture_output=True,
        text=True,
        timeout=300,
        check=True,
    )
    assert "import 'pegel'" in said.stderr
