"""Each shared cluster has files of its own, and takes only those with it."""

import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from pegel.testing.suite.shared_cluster.home import ClusterHome, ClusterSpec, join


@pytest.fixture(autouse=True)
def own_temporary_folder(monkeypatch):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:  # a socket needs a short path
        monkeypatch.setattr(tempfile, "tempdir", folder)
        yield


def test_only_equal_clusters_are_shared():
    changes = [{}, {"brokers": 1}, {"settings": {"a": "1"}}, {"version": "4.0"}, {"owner": "me"}]
    assert len({ClusterSpec(**change).key for change in changes}) == len(changes)
    assert ClusterSpec(keep=5).key == ClusterSpec().key


def test_a_folder_is_used_only_if_the_path_of_the_socket_fits():
    room = 100 - len(str(ClusterHome("").socket))
    assert ClusterHome("k" * room).root.parent == Path(tempfile.gettempdir())
    assert ClusterHome("k" * (room + 1)).root.parent == Path("/tmp")


def test_a_cluster_locks_and_removes_only_its_own_files():
    ours, theirs = ClusterHome("ours"), ClusterHome("theirs")
    with ours.locked() as first, ours.locked(wait=False) as second, theirs.locked() as other:
        assert (first, second, other) == (True, False, True)
        assert ours.root.stat().st_mode & 0o777 == 0o700
        for home in ours, theirs:
            (home.data / "node").mkdir(parents=True)
        ours.socket.touch()
        for _ in range(2):
            ours.remove()
        assert sorted(os.listdir(ours.root)) == ["theirs", "theirs.lock"]
        theirs.remove()
    assert not ours.root.exists()


def test_a_new_server_begins_without_the_remains_of_a_killed_one(monkeypatch):
    wanted = ClusterSpec(brokers=2, settings={"a": "1"}, keep=5)
    home = ClusterHome(wanted.key)
    (home.data / "remains").mkdir(parents=True)
    home.socket.touch()
    listeners = []

    def start(command, *, pass_fds, stdout, stderr, **options):
        server = [sys.executable, "-P", "-m", "pegel.testing.suite.cluster_server"]
        assert command == [*server, wanted.key, str(pass_fds[0]), "2", "", "a=1"]
        assert stdout.name == stderr.name == str(home.data / "keeper.log")
        # The server outlives this process, its terminal and its working directory.
        assert options == {
            "stdin": subprocess.DEVNULL,
            "check": True,
            "cwd": "/",
            "start_new_session": True,
        }
        listeners.append(socket.socket(fileno=os.dup(pass_fds[0])))

    monkeypatch.setattr(subprocess, "run", start)
    monkeypatch.setattr(
        "pegel.testing.suite.shared_cluster.home.Membership.ask", lambda _, **wish: wish
    )
    for _ in range(2):
        membership, wish = join(wanted)
        membership.close()
        assert wish == {"do": "join", "keep": 5}
    (listener,) = listeners
    listener.close()
    assert os.listdir(home.data) == ["keeper.log"]
