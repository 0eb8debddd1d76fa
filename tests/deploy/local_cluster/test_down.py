"""``pegel down`` stops the ``pegel up`` of its folder, and no other process."""

import json
import os
import shutil
import signal
import subprocess
import sys
from contextlib import closing
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from dev.support.waiting import wait_until
from pegel import Client
from pegel.runtime.disks.disk import RealDisk
from pegel_deploy.local_cluster import down
from pegel_deploy.local_cluster.directory_lock import FILE, is_asked_to_stop


def run(directory):
    return CliRunner().invoke(down.down, [f"--data-dir={directory}"], catch_exceptions=False)


@pytest.mark.process
def test_the_cluster_has_stopped_when_the_command_ends(tmp_path):
    command = [sys.executable, "-m", "pegel", "up", f"--data-dir={tmp_path}", "--brokers=1"]
    command += ["--base-port=0", "--json", "--until-eof"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as up:
        assert b"bootstrap" in up.stdout.readline()
        assert run(tmp_path).output.startswith("stopped")
        assert RealDisk().lock_holder(str(tmp_path / "node-1/node.lock")) is None
        assert up.wait() == 0
    assert not is_asked_to_stop(tmp_path)


@pytest.mark.process
def test_the_process_whose_id_is_in_the_file_is_left_alone(tmp_path, monkeypatch):
    monkeypatch.setattr(down, "STOP_TIMEOUT", 0.0)
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
        with closing(RealDisk().lock(str(tmp_path / FILE))):
            (tmp_path / FILE).write_text(f"{other.pid}\n")  # as from another container
            unheard = run(tmp_path)
            assert (unheard.exit_code, "has not stopped" in unheard.output) == (1, True)
        stale = run(tmp_path)
        assert (stale.exit_code, stale.output.startswith("no `pegel up`")) == (0, True)
    assert other.returncode == 0


def test_a_wrong_folder_is_an_error(tmp_path):
    done = run(tmp_path / "typo")
    assert (done.exit_code, "--data-dir" in done.output) == (1, True)


@pytest.mark.process
def test_a_node_of_another_container_is_an_error_and_gets_no_signal(tmp_path, monkeypatch):
    """A script would otherwise go on to delete the node's files."""
    monkeypatch.setattr(down, "NODES_WAIT", 0.0)
    (tmp_path / FILE).touch()
    (lock := tmp_path / "node-4/node.lock").parent.mkdir()
    with (
        subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other,
        closing(RealDisk().lock(str(lock))),
    ):
        lock.write_text(f"{other.pid}\n")
        done = run(tmp_path)
    assert (done.exit_code, "node-4 runs as another user" in done.output) == (1, True)
    assert other.returncode == 0


@pytest.mark.process
def test_without_proc_only_a_process_with_the_lock_file_counts_as_the_node(tmp_path, monkeypatch):
    monkeypatch.setattr(down, "sys", SimpleNamespace(platform="darwin"))
    with (
        subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other,
        closing(RealDisk().lock(str(lock := tmp_path / "node.lock"))),
    ):
        assert not down._has_open(other.pid, lock)
        assert down._has_open(os.getpid(), lock) or not shutil.which("lsof")


def _up_detached(directory, *options):
    command = [sys.executable, "-m", "pegel", "up", "--detach", f"--data-dir={directory}"]
    command += ["--base-port=0", *options]
    return subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)


@pytest.mark.process
def test_a_detached_cluster_serves_and_stops_with_a_node_that_was_started_by_hand(tmp_path):
    try:
        started = _up_detached(tmp_path, "--brokers=2", "--json", "--topic=orders")
        assert started.returncode == 0, started.stderr
        ready = json.loads(started.stdout)
        with Client(ready["bootstrap"]) as client:
            assert client.send("orders", b"1").offset == 0
        assert "`pegel down --data-dir" in _up_detached(tmp_path).stderr
        os.kill(ready["nodes"][1]["pid"], signal.SIGKILL)
        wait_until(lambda: "to start it again" in (tmp_path / "up.log").read_text())
        command = [sys.executable, "-m", "pegel", "server", "--json", "--until-eof", "--config"]
        command.append(str(tmp_path / "node-2/server.properties"))
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as node:
            assert node.stdout.readline()
            assert "stopped `pegel up` and node-2;" in run(tmp_path).output
            assert node.wait() == 0
    finally:
        assert run(tmp_path).exit_code == 0


@pytest.mark.process
def test_a_detached_cluster_that_cannot_start_fails_with_the_reason(tmp_path):
    (tmp_path / "node-1").mkdir()
    (tmp_path / "node-1/log").write_text("a file in place of the folder")
    failed = _up_detached(tmp_path, "--brokers=1")
    assert run(tmp_path).output.startswith("no `pegel up`")
    assert (failed.returncode, failed.stdout) == (1, "")
    assert "node 1" in failed.stderr
