"""What a killed process started ends as well."""

from __future__ import annotations

import subprocess
import sys

import pytest

from pegel.runtime.processes.tether import Tether

pytestmark = pytest.mark.process

KILLED = """
import os, signal, subprocess
from pegel.runtime.processes.tether import Tether

asleep = subprocess.Popen(["sleep", "600"], start_new_session=True)
tether = Tether(asleep.pid)
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_a_process_ends_with_who_started_it_even_if_that_was_killed() -> None:
    """The sleeper holds the pipe open for as long as it lives."""
    with subprocess.Popen([sys.executable, "-c", KILLED], stdout=subprocess.PIPE) as killed:
        killed.communicate()
    assert killed.returncode < 0


def test_nothing_happens_once_the_tether_is_cut() -> None:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        tether = Tether(process.pid)
        tether.cut()
        tether.cut()
        assert process.communicate(b"alive")[0] == b"alive"
    assert process.returncode == 0
