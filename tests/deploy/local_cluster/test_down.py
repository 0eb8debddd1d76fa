"""``pegel down`` stops the ``pegel up`` of its folder, and no other process."""

import subprocess
import sys
from contextlib import closing

import pytest
from click.testing import CliRunner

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
            assert (unheard.exit_code, "press Ctrl-C" in unheard.output) == (1, True)
        stale = run(tmp_path)
        assert (stale.exit_code, stale.output.startswith("no `pegel up`")) == (0, True)
    assert other.returncode == 0


def test_a_wrong_folder_is_an_error(tmp_path):
    done = run(tmp_path / "typo")
    assert (done.exit_code, "--data-dir" in done.output) == (1, True)


def test_a_node_that_keeps_running_is_an_error(tmp_path, monkeypatch):
    """A script would otherwise go on to delete the node's files."""
    monkeypatch.setattr(down, "NODES_WAIT", 0.0)
    monkeypatch.setattr(down, "others", lambda directory: {"node-4": 1234})
    (tmp_path / FILE).touch()
    done = run(tmp_path)
    assert (done.exit_code, "kill 1234 stops it" in done.output) == (1, True)
