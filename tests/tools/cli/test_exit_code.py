"""The exit code of commands."""

from __future__ import annotations

import errno
import os
import subprocess
import sys
from pathlib import Path

import pytest

from pegel_tools.cli import main as command_line

_INTERRUPTED = """
import runpy, sys
import pegel_tools.cli.main

def main():
    try:
        exec("raise KeyboardInterrupt")  # as where a signal comes while a dataclass is made
    except KeyboardInterrupt:
        sys.exit(130)

pegel_tools.cli.main.main = main
runpy.run_module("pegel", run_name="__main__")
"""


@pytest.mark.process
def test_ctrl_c_determines_the_exit_code_of_code_run_from_text_too(
    tmp_path: Path,
) -> None:
    (tmp_path / "interrupted.py").write_text(_INTERRUPTED)
    done = subprocess.run([sys.executable, "-m", "interrupted"], cwd=tmp_path, check=False)
    assert done.returncode == 130


def test_a_full_disk_is_reported_in_one_line(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def fill(**_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), "pegel-data/node-1")

    monkeypatch.setattr(command_line.pegel, "main", fill)
    with pytest.raises(SystemExit, match="1"):
        command_line.main()
    told = "pegel: pegel-data/node-1 cannot be written: No space left on device\n"
    assert capsys.readouterr().err == told
