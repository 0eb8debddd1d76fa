"""``pegel up`` and ``pegel server`` as processes: starting, stopping, and errors that prevent a
start."""

from __future__ import annotations

import contextlib
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

import pegel
from dev.support.asking import ask_page
from dev.support.load import ThreadedLoad
from dev.support.node import free_port
from dev.support.processes import (
    PATIENT,
    WAIT,
    create,
    until_in_sync,
    view,
)
from dev.support.waiting import wait_until
from pegel.admin.types import BrokerDescription, ConfigResourceType
from pegel.runtime.networks import free_ports
from pegel.runtime.networks.free_ports import Ports
from pegel.testing import LocalCluster, ProxiedCluster
from pegel_tools.cli.main import pegel as command

pytestmark = pytest.mark.process


def _pegel(*arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs a command to its end."""
    return subprocess.run(
        [sys.executable, "-m", "pegel", *arguments],
        capture_output=True,
        text=True,
        timeout=WAIT,
        check=False,
    )


def _refusal(done: subprocess.CompletedProcess[str]) -> str:
    """The single line with which a failing command exits."""
    assert done.returncode in {1, 2}, (done.stdout, done.stderr)
    assert "Traceback" not in done.stderr
    return done.stderr.strip().splitlines()[-1]


def _is_gone(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


def _up(directory: Path, *arguments: str) -> tuple[subprocess.Popen[str], dict[str, object]]:
    process = subprocess.Popen(
        [sys.executable, "-m", "pegel", "up", "--json", "--data-dir", str(directory), *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
        executable=sys.executable,
    )
    assert process.stdout is not None
    line = process.stdout.readline()
    assert line, process.stderr.read() if process.stderr else ""
    return process, json.loads(line)


def _ports_of(ready: dict[str, Any]) -> Ports:
    """Reserves the ports of a cluster that has ended, until it is started again."""
    ports = Ports()
    for node in ready["nodes"]:
        for address in (node["client"], node["controller"], node["http"]):
            ports.hold(int(address.rpartition(":")[2]))
    return ports


@pytest.mark.ci
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_start_prints_one_ready_line_and_a_stop_is_clean(
    tmp_path: Path, number: signal.Signals
) -> None:
    process, ready = _up(tmp_path / "data", "--brokers", "3", "--base-port", "0")
    try:
        assert set(ready) == {"bootstrap", "nodes", "data_dir", "ready_seconds", "page"}
        nodes = ready["nodes"]
        assert isinstance(nodes, list)
        assert ready["bootstrap"] == ",".join(node["client"] for node in nodes)
        assert [node["id"] for node in nodes] == [1, 2, 3]
        assert all(set(n) == {"id", "pid", "client", "controller", "http"} for n in nodes)
        assert ready["data_dir"] == str(tmp_path / "data")
        assert isinstance(ready["ready_seconds"], float)
        assert not any(_is_gone(node["pid"]) for node in nodes)
        process.send_signal(number)
        out, err = process.communicate(timeout=WAIT)
        assert process.returncode == 0
        assert (out, err) == ("", "")
        assert all(_is_gone(node["pid"]) for node in nodes)
        for node_id in (1, 2, 3):
            log = (tmp_path / "data" / f"node-{node_id}" / "node.log").read_text()
            assert "ERROR" not in log
            assert "CRITICAL" not in log
    finally:
        process.kill()
        process.communicate()


@pytest.mark.ci
def test_nodes_do_not_outlive_their_parent(tmp_path: Path) -> None:
    process, ready = _up(tmp_path / "data", "--brokers", "1", "--base-port", "0")
    nodes = ready["nodes"]
    assert isinstance(nodes, list)
    process.kill()
    process.communicate()
    wait_until(lambda: _is_gone(nodes[0]["pid"]), "the node ends")


@pytest.mark.ci
def test_the_cluster_of_a_killed_test_ends_as_well(tmp_path: Path) -> None:
    program = (
        "import os, signal\n"
        "from pegel.testing import LocalCluster\n"
        f"cluster = LocalCluster(brokers=2, data_dir={str(tmp_path)!r})\n"
        "cluster.start()\n"
        "cluster.kill(2)\n"
        "print(cluster.nodes[1].pid, flush=True)\n"
        "os.kill(os.getpid(), signal.SIGKILL)\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=WAIT, check=False
    )
    pid = int(done.stdout)
    wait_until(lambda: _is_gone(pid), "the node ends")


@pytest.mark.nightly
def test_a_restart_continues_the_same_cluster(tmp_path: Path) -> None:
    with LocalCluster(brokers=3, data_dir=tmp_path) as cluster:
        create(cluster, "kept")
        addresses = {n.node_id: n.client for n in cluster.nodes.values()}
        cluster_id = view(cluster, 1)["broker"]["cluster_id"]
        with ThreadedLoad(cluster.bootstrap, "kept") as writer:
            writer.more(100)
    with LocalCluster(brokers=3, data_dir=tmp_path) as cluster:
        assert {n.node_id: n.client for n in cluster.nodes.values()} == addresses
        assert view(cluster, 1)["broker"]["cluster_id"] == cluster_id
        with ThreadedLoad(cluster.bootstrap, "kept", writer) as writer:
            writer.more(50)
        until_in_sync(cluster, "kept")
        writer.assert_nothing_lost(cluster.bootstrap)


def test_killing_the_whole_cluster_at_once_loses_nothing(tmp_path: Path) -> None:
    with LocalCluster(brokers=3, data_dir=tmp_path) as cluster:
        create(cluster, "kept")
        with ThreadedLoad(cluster.bootstrap, "kept") as writer:
            writer.more(100)
            cluster.kill_all()
            cluster.restart(*cluster.nodes)
            writer.more(100)
        until_in_sync(cluster, "kept")
        writer.assert_nothing_lost(cluster.bootstrap)


@pytest.mark.linux("nothing is held elsewhere")
@pytest.mark.nightly
@pytest.mark.parametrize("kind", [LocalCluster, ProxiedCluster])
def test_the_ports_of_a_stopped_node_stay_reserved(
    monkeypatch: pytest.MonkeyPatch, kind: type[LocalCluster]
) -> None:
    """Otherwise another cluster that starts may take them, and the node cannot return."""
    with kind(brokers=1) as cluster:
        node = cluster.nodes[1]
        cluster.kill(1)
        for address in (node.client, node.controller, node.http):
            port = int(address.rpartition(":")[2])
            monkeypatch.setattr(free_ports, "RANGE", range(port, port + 1))
            with pytest.raises(OSError, match="no 1 free ports"):
                free_ports.Ports().find(1)
        cluster.restart(1)


@pytest.mark.ci
def test_a_removed_broker_is_not_restarted(tmp_path: Path) -> None:
    up, ready = _up(tmp_path, "--brokers", "3", "--base-port", "0")
    with up:
        os.kill(ready["nodes"][2]["pid"], signal.SIGTERM)  # type: ignore[index]
        wait_until(lambda: _brokers(ready)[3].fenced, "the cluster knows that it has ended")
        removed = _pegel("cluster", "remove", "3", "-b", str(ready["bootstrap"]))
        assert removed.stdout.startswith("removed broker 3; its node still votes"), removed.stderr
        up.terminate()
        up.communicate(timeout=WAIT)
    with _ports_of(ready):
        again, ready = _up(tmp_path)
    with again:
        nodes = ready["nodes"]
        assert isinstance(nodes, list)
        assert [bool(node["client"]) for node in nodes] == [True, True, False], "the third votes"
        assert list(_brokers(ready)) == [1, 2]
        again.terminate()
        _, said = again.communicate(timeout=WAIT)
    assert f"its records stay in {tmp_path}/node-3/log until you delete them" in said


def _brokers(ready: dict[str, object]) -> dict[int, BrokerDescription]:
    with pegel.Client(str(ready["bootstrap"])) as client:
        return {broker.node_id: broker for broker in client.admin.describe_cluster().brokers}


# -- what stops a start


@pytest.mark.ci
def test_a_port_in_use_is_reported(tmp_path: Path) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        said = _refusal(_pegel("up", "--data-dir", str(tmp_path / "a"), "--base-port", str(port)))
        assert f"port {port} is in use" in said
        assert "--base-port" in said
        said = _refusal(
            _pegel(
                "server",
                "--node-id",
                "1",
                "--data-dir",
                str(tmp_path / "b"),
                "--controllers",
                f"1@127.0.0.1:{free_port()}",
                "--listen",
                f"127.0.0.1:{port}",
            )
        )
        assert f"cannot listen on 127.0.0.1:{port}" in said
        assert "choose another port" in said


@pytest.mark.ci
def test_a_second_process_on_a_directory_is_rejected_and_the_first_continues(
    tmp_path: Path,
) -> None:
    with LocalCluster(brokers=1, data_dir=tmp_path) as cluster:
        create(cluster, "kept")
        config = tmp_path / "node-1" / "server.properties"
        said = _refusal(
            _pegel(
                "server",
                "--config",
                str(config),
                "--listen",
                "127.0.0.1:0",
                "--controllers",
                f"1@127.0.0.1:{free_port()}",
                "--http",
                "127.0.0.1:0",
            )
        )
        pid = cluster.nodes[1].pid
        assert f"is used by another process, pid {pid}: stop that first (kill {pid})" in said
        log = tmp_path / "second.log"
        said = _refusal(_pegel("server", "--config", str(config), "--log-file", str(log)))
        assert said == f"pegel server: node 1 has failed; {log} says why"
        assert "is used by another process" in log.read_text()
        files = {p: p.read_bytes() for p in (config, tmp_path / "cluster.json")}
        said = _refusal(_pegel("up", "--data-dir", str(tmp_path), "--base-port", "0"))
        assert re.search(r"another `pegel up` \(pid [1-9]\d*\).*: stop it first", said)
        assert {p: p.read_bytes() for p in files} == files, "the running cluster's configuration"
        with ThreadedLoad(cluster.bootstrap, "kept") as writer:
            writer.more(20)
        writer.assert_nothing_lost(cluster.bootstrap)


@pytest.mark.ci
def test_a_cluster_on_other_ports_says_how_to_connect(tmp_path: Path) -> None:
    command = [
        sys.executable,
        "-m",
        "pegel",
        "up",
        "--brokers",
        "1",
        "--base-port",
        "0",
        "--until-eof",
        "--data-dir",
        str(tmp_path / "data"),
    ]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as running:
        assert running.stdout is not None
        ready, _, reach = (running.stdout.readline() for _ in range(3))
        running.communicate(timeout=WAIT)  # its input ends, and so does the command
    address = ready.partition("bootstrap ")[2].partition(", data")[0]
    assert reach == f"reach it: export PEGEL_BOOTSTRAP={address}\n"


@pytest.mark.ci
def test_a_cluster_that_is_stopped_at_once_kills_no_node(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "pegel", "up", "--brokers", "1", "--base-port", "0"]
    command += ["--until-eof", "--data-dir", str(tmp_path / "data")]
    ended = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=WAIT, check=False
    )
    assert (ended.returncode, ended.stderr) == (0, "")


def _page(
    cluster: LocalCluster, what: str, order: dict[str, object] | None = None
) -> dict[str, Any]:
    """The live page's response, including errors."""
    try:
        return ask_page(cluster.page, what, order)
    except urllib.error.HTTPError as error:
        found: dict[str, Any] = json.load(error)
        return found


@pytest.mark.ci
def test_the_live_page_shows_a_node_that_was_started_separately(tmp_path: Path) -> None:
    with LocalCluster(brokers=2, data_dir=tmp_path) as cluster:
        cluster.kill(2)
        wait_until(
            lambda: _page(cluster, "workshop")["nodes"] == {"1": "running", "2": "dead"}, "seen"
        )
        cluster.restart(2)  # by `pegel server`, as `pegel up` says
        assert _page(cluster, "workshop")["nodes"] == {"1": "running", "2": "running"}
        assert "is already running" in _page(cluster, "order", {"act": "start", "node": 2})["error"]
        assert "cannot be cut off" in _page(cluster, "order", {"act": "cut", "node": 2})["error"]
        assert _page(cluster, "order", {"act": "kill", "node": 2})["nodes"]["2"] == "dead"
        wait_until(lambda: not cluster.is_running(2), "it is gone")
        assert _page(cluster, "workshop")["nodes"]["2"] == "dead"
        assert _page(cluster, "order", {"act": "start", "node": 2})["nodes"]["2"] == "running"


@pytest.mark.nightly
def test_the_directory_of_another_cluster_or_node_is_rejected(tmp_path: Path) -> None:
    with LocalCluster(brokers=1, data_dir=tmp_path / "one"):
        pass
    with LocalCluster(brokers=1, data_dir=tmp_path / "other") as other:
        foreign = (tmp_path / "other" / "node-1" / "server.properties").read_text()
        del other
    config = tmp_path / "mixed.properties"
    mine = str(tmp_path / "one" / "node-1")
    config.write_text(foreign.replace(str(tmp_path / "other" / "node-1"), mine))
    before = _files(Path(mine))
    said = _refusal(_pegel("server", "--config", str(config)))
    assert "belongs to cluster" in said
    assert "use another data directory" in said
    own = (tmp_path / "one" / "node-1" / "server.properties").read_text()
    config.write_text(own.replace("node.id=1", "node.id=2").replace("1@", "2@"))
    assert "belongs to node 1" in _refusal(_pegel("server", "--config", str(config)))
    assert _files(Path(mine)) == before, "a refused start changed the data"


def _files(directory: Path) -> dict[str, bytes]:
    return {
        str(path.relative_to(directory)): path.read_bytes()
        for path in sorted(directory.rglob("*"))
        if path.is_file() and path.name != "node.lock"
    }


# If port 9092 is in use, that is reported instead.
ANYWHERE = ("--data-dir", "{}", "--base-port", "0")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (["up", "--brokers", "2", *ANYWHERE, "--set", "no.such.key=1"], "no.such.key"),
        (["up", *ANYWHERE, "--set", "num.partitions=many"], "num.partitions"),
        (["up", *ANYWHERE, "--set", "nonsense"], "KEY=VALUE"),
        (["up", "--data-dir", "{}", "--brokers", "0"], "--brokers"),
        (["up", "--data-dir", "{}", "--base-port", "65535"], "--base-port"),
        (["server", "--node-id", "1", "--data-dir", "{}"], "--controllers"),
        (["server", "--node-id", "one", "--data-dir", "{}", "--controllers", "1@h:1"], "--node-id"),
        (["server", "--node-id", "1", "--data-dir", "{}", "--controllers", "h:1"], "id@host:port"),
        (["server", "--node-id", "1", "--data-dir", "{}", "--controllers", "1@h:0"], "a port"),
        (["server", "--node-id", "2", "--data-dir", "{}", "--controllers", "1@h:1"], "node 2"),
        (["server", "--node-id", "1", "--data-dir", "{}", "--controllers", "1@h:1",
          "--roles", "king"], "roles must be"),
        (["server", "--config", "/no/such/file"], "--config"),
    ],
)  # fmt: skip
def test_usage_errors_are_a_single_line(
    tmp_path: Path, arguments: Sequence[str], said: str
) -> None:
    done = CliRunner().invoke(command, [a.format(tmp_path / "data") for a in arguments])
    assert done.exit_code == 2, (done.output, done.stderr, done.exc_info)
    assert said in done.stderr.splitlines()[-1]
    assert not done.stdout
    assert not (tmp_path / "data").exists(), "left behind"


@pytest.mark.nightly
def test_a_number_of_brokers_that_contradicts_the_directory(tmp_path: Path) -> None:
    with LocalCluster(brokers=1, data_dir=tmp_path):
        pass
    said = _refusal(_pegel("up", "--brokers", "3", "--data-dir", str(tmp_path)))
    assert "contains a cluster of 1 node," in said
    assert "--brokers 1" in said


@pytest.mark.ci
def test_the_reported_reason_for_an_exit_is_from_the_current_process(tmp_path: Path) -> None:
    """Not from an earlier start. The command exits with its last node, even after somebody has
    opened its page."""
    log = tmp_path / "node-1" / "node.log"
    log.parent.mkdir()
    log.write_text("2026-01-01 CRITICAL pegel.node: of another life\n")
    with subprocess.Popen(
        [
            sys.executable,
            "-m",
            "pegel",
            "up",
            "--brokers",
            "1",
            "--base-port",
            "0",
            "--json",
            "--data-dir",
            str(tmp_path),
        ],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as up:
        assert up.stdout is not None
        ready = json.loads(up.stdout.readline())
        (node,) = ready["nodes"]
        with urllib.request.urlopen(f"http://{ready['page']}/page/api/about", timeout=WAIT) as page:
            assert json.load(page)["workshop"]
        os.kill(node["pid"], signal.SIGKILL)
        _, said = up.communicate(timeout=WAIT)
    assert said.splitlines() == [
        f"pegel up: node 1 (pid {node['pid']}) was killed by SIGKILL",
        (
            "pegel up: all nodes have exited, so this command ends; "
            "run it again to start them with their data"
        ),
    ]


@pytest.mark.ci
def test_up_goes_on_while_a_node_runs_that_was_restarted_separately(tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:

        def start(*arguments):
            pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
            process = subprocess.Popen([sys.executable, "-m", "pegel", *arguments], **pipes)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        def kill(node):
            os.kill(node["pid"], signal.SIGKILL)
            while f"(pid {node['pid']}) was killed" not in (line := up.stderr.readline()):
                assert line

        up = start("up", "--base-port=0", "--json", f"--data-dir={tmp_path}")
        ready = json.loads(up.stdout.readline())
        first, *others = ready["nodes"]
        kill(first)
        again = start("server", "--json", f"--config={tmp_path / 'node-1' / 'server.properties'}")
        assert again.stdout.readline()
        for node in others:
            kill(node)
        with urllib.request.urlopen(f"http://{ready['page']}/page/api/about", timeout=WAIT) as page:
            assert json.load(page)["workshop"]
        assert up.poll() is None
        again.kill()
        again.wait()
        assert "all nodes have exited" in up.communicate(timeout=WAIT)[1]


@pytest.mark.ci
def test_a_killed_node_is_reported_with_the_command_that_restarts_it(tmp_path: Path) -> None:
    with subprocess.Popen(
        [
            sys.executable,
            "-m",
            "pegel",
            "up",
            "--brokers",
            "2",
            "--base-port",
            "0",
            "--json",
            "--data-dir",
            str(tmp_path),
        ],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as up:
        assert up.stdout is not None
        assert up.stderr is not None
        os.kill(json.loads(up.stdout.readline())["nodes"][1]["pid"], signal.SIGKILL)
        command = up.stderr.readline().partition("to start it again: pegel ")[2].split()
        assert command == ["server", "--config", str(tmp_path / "node-2" / "server.properties")]
        with subprocess.Popen(
            [sys.executable, "-m", "pegel", *command, "--json"],
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        ) as server:
            assert server.stdout is not None
            pid = json.loads(server.stdout.readline())["pid"]
            up.terminate()
            _, said = up.communicate(timeout=WAIT)
            server.kill()
    assert said == (
        f"pegel up: node-2 keeps running, as it was started separately: kill {pid} stops it\n"
    )


@pytest.mark.nightly
def test_errors_that_prevent_a_start_say_what_to_do(tmp_path: Path) -> None:
    with LocalCluster(brokers=1, data_dir=tmp_path):
        pass
    up = ("up", "--data-dir", str(tmp_path))
    meta = tmp_path / "node-1" / "log" / "meta.properties"
    whole = meta.read_bytes()
    meta.write_text("hi")
    said = _refusal(_pegel(*up))
    assert "line 1: 'hi' is not key=value; restore it from a backup, or create it again" in said
    lines = said.partition("with a line for each of: ")[2].split()
    assert sorted(lines)[0].encode() in whole, "its cluster.id is the right one"
    meta.write_text("\n".join(lines) + "\n")
    with LocalCluster(brokers=1, data_dir=tmp_path):
        pass
    wal = next((tmp_path / "node-1" / "raft").glob("*.wal"))
    content = bytearray(wal.read_bytes())
    content[60] ^= 0xFF
    wal.write_bytes(content)
    said = _refusal(_pegel(*up))
    assert f"{wal.name} is damaged at offset " in said
    assert "Restore this node's `raft` directory from a backup" in said


@pytest.mark.ci
@pytest.mark.linux("reads /proc")
def test_a_data_directory_that_cannot_be_created_is_explained() -> None:
    nowhere = ("--node-id", "1", "--data-dir", "/proc/nope", "--controllers", "1@127.0.0.1:1")
    said = _refusal(_pegel("server", *nowhere))
    assert (
        "/proc/nope: No such file or directory; nothing can be created there: use another" in said
    )


# -- damage


def _segment(cluster: LocalCluster, node_id: int, topic: str) -> Path:
    (found,) = cluster.nodes[node_id].data_dir.rglob(f"{topic}-0/00000000000000000000.log")
    return found


@pytest.mark.ci
def test_a_corrupt_segment_takes_only_its_replica_offline(tmp_path: Path) -> None:
    """It is within committed records: it is reported, not truncated, and nothing is lost."""
    with LocalCluster(brokers=3, data_dir=tmp_path) as cluster:
        create(cluster, "kept")
        with ThreadedLoad(cluster.bootstrap, "kept") as writer:
            writer.more(200)
        victim = cluster.leader_of("kept", 0)
        cluster.kill(victim)
        path = _segment(cluster, victim, "kept")
        data = bytearray(path.read_bytes())
        data[len(data) // 3] ^= 0xFF
        path.write_bytes(data)
        cluster.restart(victim)
        wait_until(lambda: "damaged at byte" in cluster.log_of(victim), "the damage is found")
        line = next(x for x in cluster.log_of(victim).splitlines() if str(path) in x)
        assert "offline" in line
        assert path.read_bytes() == bytes(data)
        with ThreadedLoad(cluster.bootstrap, "kept", writer) as writer:
            writer.more(50)
        assert cluster.leader_of("kept", 0) != victim
        writer.assert_nothing_lost(cluster.bootstrap)
        # The broker's other replicas are unaffected: it serves them.
        create(cluster, "another")


@pytest.mark.ci
def test_a_torn_end_is_truncated_and_fetched_again(tmp_path: Path) -> None:
    with LocalCluster(brokers=3, data_dir=tmp_path, settings=PATIENT) as cluster:
        create(cluster, "kept")
        with ThreadedLoad(cluster.bootstrap, "kept") as writer:
            writer.more(100)
        leader = cluster.leader_of("kept", 0)
        victim = next(n for n in cluster.nodes if n != leader)
        cluster.kill(victim)
        path = _segment(cluster, victim, "kept")
        whole = path.read_bytes()
        path.write_bytes(whole[:-30])
        cluster.restart(victim)
        until_in_sync(cluster, "kept")
        wait_until(
            lambda: _segment(cluster, victim, "kept").read_bytes() == whole, "it is whole again"
        )
        writer.assert_nothing_lost(cluster.bootstrap)


@pytest.mark.ci
def test_a_lost_data_directory_is_restored_from_the_other_nodes(tmp_path: Path) -> None:
    with LocalCluster(brokers=3, data_dir=tmp_path, settings=PATIENT) as cluster:
        create(cluster, "kept")
        with ThreadedLoad(cluster.bootstrap, "kept") as writer:
            writer.more(50)
        leader = cluster.leader_of("kept", 0)
        victim = next(n for n in cluster.nodes if n != leader)
        cluster.kill(victim)
        shutil.rmtree(cluster.nodes[victim].data_dir / "log")
        cluster.restart(victim)
        until_in_sync(cluster, "kept")
        whole = _segment(cluster, leader, "kept").read_bytes()
        wait_until(
            lambda: _segment(cluster, victim, "kept").read_bytes() == whole, "it is whole again"
        )
        writer.assert_nothing_lost(cluster.bootstrap)


def _readiness(address: str) -> int:
    try:
        with urllib.request.urlopen(f"http://{address}/readyz", timeout=5) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return 0


@pytest.mark.ci
def test_a_start_waits_for_a_majority_and_then_continues(tmp_path: Path) -> None:
    """One of three nodes cannot serve alone, and does not say that it is ready."""
    with LocalCluster(brokers=3, data_dir=tmp_path) as cluster:
        http = cluster.nodes[1].http
    config = tmp_path / "node-1" / "server.properties"
    alone = subprocess.Popen(
        [sys.executable, "-m", "pegel", "server", "--json", "--config", str(config)],
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    try:
        assert alone.stdout is not None
        wait_until(lambda: _readiness(http) == 503, "it lives, and is not ready")
        assert not select.select([alone.stdout], [], [], 0)[0]
        alone.send_signal(signal.SIGTERM)
        assert alone.wait(WAIT) == 0
    finally:
        alone.kill()
        alone.wait()


_STUBBORN = """
import os, signal, sys, time
from pathlib import Path
from pegel_deploy.local_cluster import supervisor

supervisor.SAME_SIGNAL = 0.0
cluster = supervisor.Supervisor(Path(sys.argv[1]), None, None, "info", "text")
ready = os.pipe()
pid = os.fork()
if pid == 0:
    signal.set_wakeup_fd(-1)
    signal.signal(signal.SIGTERM, lambda *_: os.write(1, b"asked\\n"))
    os.write(ready[1], b"x")
    while True:
        time.sleep(0.01)  # a signal that comes just before a sleep is handled after it
os.read(ready[0], 1)
cluster._children[1] = supervisor.ChildProcess(1, pid, -1)
print(pid, flush=True)
cluster._wait(None)
cluster._stop()
"""


@pytest.mark.ci
def test_a_second_ctrl_c_does_not_wait_for_a_node_that_does_not_stop(tmp_path: Path) -> None:
    process = subprocess.Popen(
        [sys.executable, "-c", _STUBBORN, str(tmp_path)],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    pid = int(process.stdout.readline())
    process.send_signal(signal.SIGINT)
    assert process.stdout.readline() == "asked\n"
    assert not _is_gone(pid)
    process.send_signal(signal.SIGINT)
    _, err = process.communicate(timeout=WAIT)
    assert "killed node 1: it did not stop" in err
    assert _is_gone(pid)


@pytest.mark.ci
def test_a_topic_without_settings_survives_its_leader(tmp_path: Path) -> None:
    with LocalCluster(brokers=3, data_dir=tmp_path) as cluster:
        with pegel.Client(cluster.bootstrap) as client:
            client.create_topic("sales")
            client.send("sales", b"10 euros")
            cluster.kill(cluster.leader_of("sales", 0))
            client.send("sales", b"20 euros")
            (partition,) = client.admin.describe_topic("sales").partitions
            assert len(partition.replicas) == 3
        page = cluster.page
    # This release writes no default, so this value was set by the user.
    properties = tmp_path / "node-1" / "server.properties"
    properties.write_text(f"{properties.read_text()}default.replication.factor=2\n")
    settings = {"min.insync.replicas": "2"}
    with (
        LocalCluster(brokers=3, data_dir=tmp_path, settings=settings) as again,
        pegel.Client(again.bootstrap) as client,
    ):
        assert again.page == page, "the address that somebody has kept"
        client.create_topic("habits")
        assert client.admin.describe_topic("habits").replication == 2
        entries = client.admin.describe_config(ConfigResourceType.TOPIC, "habits")
        assert {e.name: e.value for e in entries}["min.insync.replicas"] == "2"


@pytest.mark.ci
@pytest.mark.skipif(
    signal.getsignal(signal.SIGHUP) is signal.SIG_IGN, reason="nohup: processes ignore SIGHUP"
)
def test_sighup_reopens_a_log_file_and_ends_nodes_that_log_to_a_terminal(tmp_path: Path) -> None:
    process, ready = _up(tmp_path / "data", "--brokers", "1", "--base-port", "0")
    try:
        (node,) = ready["nodes"]  # type: ignore[misc]
        log = tmp_path / "data" / "node-1" / "node.log"
        log.rename(log.with_suffix(".1"))
        os.kill(node["pid"], signal.SIGHUP)
        wait_until(
            lambda: log.exists() and "SIGHUP" in log.read_text(), "the log file is made anew"
        )
        assert not _is_gone(node["pid"])
        process.send_signal(signal.SIGHUP)  # its terminal was closed
        out, err = process.communicate(timeout=WAIT)
        assert (process.returncode, out, err) == (0, "", "")
    finally:
        process.kill()
        process.communicate()
    config = tmp_path / "data" / "node-1" / "server.properties"
    with _ports_of(ready):
        server = subprocess.Popen(
            [sys.executable, "-m", "pegel", "server", "--json", "--config", str(config)],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            executable=sys.executable,
        )
        assert server.stdout is not None
        assert json.loads(server.stdout.readline())["id"] == 1
    server.send_signal(signal.SIGHUP)
    server.communicate(timeout=WAIT)
    assert server.returncode == 0
