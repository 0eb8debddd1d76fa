"""``pegel soak`` with real nodes, for a few seconds; and whether it detects problems."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import pytest

from dev.support.processes import WAIT
from dev.support.waiting import wait_until
from pegel.testing import ClusterError
from pegel_bench.soak.run import Options, Soak

pytestmark = [pytest.mark.nightly, pytest.mark.process]


def test_restarts_and_short_retention_lose_nothing() -> None:
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pegel",
            "soak",
            "--minutes",
            "0.2",
            "--restart-every",
            "3",
            "--keep-mib",
            "2",
            "--churn",
            "100",
            "--json",
        ],
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    found = json.loads(done.stdout)
    assert found["findings"] == []
    assert found["restarts"] >= 1
    assert found["compared"] >= 1
    assert (found["deleted_partitions"], found["short_lived_consumers"]) == (100, 10)
    assert min(found["acknowledged"], found["updated"], found["topics_passed"], found["jobs"]) > 0


def test_ctrl_c_prints_the_results_so_far_and_leaves_nothing_behind(tmp_path: Path) -> None:
    running = subprocess.Popen(
        [sys.executable, "-m", "pegel", "soak", "--data-dir", str(tmp_path)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    wait_until(lambda: any(tmp_path.rglob("soak-log-0/*.log")), "the log is there")
    running.send_signal(signal.SIGINT)
    out, said = running.communicate(timeout=WAIT)
    assert running.returncode == 130, out + said
    assert "0 findings" in out
    assert said.splitlines()[1:] == ["interrupted before everything that was written had been read"]


class Noticed(Exception):
    """Ends a soak when the problem is detected: a slow machine needs longer."""


def test_leaked_connections_are_detected(tmp_path: Path) -> None:
    """More and more connections to the first node are opened, as by a faulty client."""
    ends = threading.Event()
    kept: list[socket.socket] = []

    def leak() -> None:
        properties = tmp_path / "node-1" / "server.properties"
        while not ends.wait(0.05):
            if soak.outcome.lives:
                lines = properties.read_text().splitlines()
                settings = dict(line.split("=", 1) for line in lines if "=" in line)
                port = int(settings["listeners"].split(",")[0].rpartition(":")[2])
                with contextlib.suppress(OSError):  # the run is over
                    kept.append(socket.create_connection(("127.0.0.1", port)))

    def look(_: str) -> None:
        if any("grows: node 1" in x and "open files" in x for x in soak.outcome.grown):
            raise Noticed

    soak = Soak(
        Options(seconds=100.0, warm_up=0.5, restart_every=200.0, data_dir=str(tmp_path)),
        say=lambda _: None,
        status=look,
    )
    thread = threading.Thread(target=leak)
    thread.start()
    try:
        with pytest.raises(Noticed):
            soak.run()
    finally:
        ends.set()
        thread.join()
        for connection in kept:
            connection.close()
    assert not soak.outcome.counts.findings.lines


def test_a_node_that_exits_unexpectedly_is_detected(tmp_path: Path) -> None:
    """The others continue without it, and no client notices."""

    def kill(_: str) -> None:
        with contextlib.suppress(ProcessLookupError):  # it may take a while to end
            os.kill(soak.outcome.lives[0].pid, signal.SIGKILL)

    soak = Soak(Options(seconds=60.0, data_dir=str(tmp_path)), say=lambda _: None, status=kill)
    with pytest.raises(ClusterError, match="node 1 ended by itself"):
        soak.run()
    assert soak.outcome.findings == ["ended by itself: node 1"]
