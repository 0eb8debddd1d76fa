"""``pegel monitor`` and ``make monitor``: their files, and how their processes start and stop."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.request
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import psutil
import pytest
import yaml
from click.testing import CliRunner

from dev.support.prometheus import ALERTMANAGER_FILE, RULES, tool
from dev.support.waiting import wait_until
from grafana.programs import ROOT
from pegel.runtime.networks.free_ports import Ports
from pegel_deploy.local_cluster.layout import PASSWORD_FILE, Layout, NodeLayout
from pegel_deploy.monitor import command, configuration, grafana_settings, programs, stack
from pegel_deploy.monitor.logins import PageLogin
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch
from tests.grafana.theatre import QUICK_MARKS


@pytest.fixture
def stopped_cluster(tmp_path, monkeypatch):
    """The data directory of a `pegel up` with two nodes, in the current directory."""
    monkeypatch.chdir(tmp_path)
    directory = tmp_path / "pegel-data"
    directory.mkdir()
    Layout("id", {1: NodeLayout((1, 2, 3)), 2: NodeLayout((4, 5, 6))}).save(directory)
    return directory


def run(*arguments):
    return CliRunner().invoke(command.monitor, arguments)


def targets_in(folder):
    config = yaml.safe_load((folder / configuration.PROMETHEUS_FILE).read_text())
    jobs = {job["job_name"]: job for job in config["scrape_configs"]}
    jobs["alertmanager"] = config["alerting"]["alertmanagers"][0]
    return {name: job["static_configs"][0]["targets"] for name, job in jobs.items()}


@pytest.mark.usefixtures("stopped_cluster")
def test_docker_desktop_needs_no_host_network_and_publishes_only_on_loopback(tmp_path):
    done = run("--compose", "out", "--docker", "desktop", "--app", "http://shop:8000/")
    assert done.exit_code == 0, done.output
    assert targets_in(tmp_path / "out") == {
        "pegel": ["host.docker.internal:3", "host.docker.internal:6"],
        "pegel-clients": ["shop:8000"],
        "pegel-bench": ["host.docker.internal:9310"],
        "alertmanager": ["alertmanager:9393"],
    }
    services = yaml.safe_load((tmp_path / "out" / "compose.yml").read_text())["services"]
    assert services["grafana"]["environment"]["PEGEL_PROMETHEUS_URL"] == "http://prometheus:9090"
    for service in services.values():
        assert "network_mode" not in service
        assert [port.split(":")[0] for port in service["ports"]] == ["127.0.0.1"]
        assert all((tmp_path / "out" / v.split(":")[0]).exists() for v in service["volumes"])
        assert all(volume.endswith(":ro,z") for volume in service["volumes"]), "for SELinux"
    assert len(list(tmp_path.glob("out/dashboards/*.json"))) == 9


@pytest.mark.usefixtures("stopped_cluster")
@pytest.mark.parametrize(
    ("system", "kernel", "dockerd", "kind"),
    [
        ("linux", "6.1.0-37-amd64", None, "Engine"),
        ("linux", "5.15.167.4-microsoft-standard-WSL2", None, "Desktop"),
        ("linux", "5.15.167.4-microsoft-standard-WSL2", "/usr/bin/dockerd", "Engine"),
        ("darwin", "24.1.0", None, "Desktop"),
    ],
)
def test_the_kind_of_docker_is_guessed(monkeypatch, system, kernel, dockerd, kind):
    monkeypatch.setattr(sys, "platform", system)
    monkeypatch.setattr(command.platform, "release", lambda: kernel)
    monkeypatch.setattr(shutil, "which", lambda _name: dockerd)
    assert f"for Docker {kind} " in run("--compose", "out").output


@pytest.mark.usefixtures("stopped_cluster")
def test_the_files_can_be_written_again_unless_one_was_edited(tmp_path):
    assert [run("--compose", "out").exit_code for _ in range(2)] == [0, 0]
    (tmp_path / "out" / "compose.yml").write_text("edited")
    assert "is not empty" in run("--compose", "out").output
    assert (tmp_path / "out" / "compose.yml").read_text() == "edited"


@pytest.mark.usefixtures("stopped_cluster")
@pytest.mark.parametrize(
    ("docker", "given", "target"),
    [
        ("engine", "localhost:7", "localhost:7"),
        ("desktop", "localhost:7", "host.docker.internal:7"),
        ("desktop", "https://alerts.example/team", "alerts.example"),
    ],
)
def test_containers_keep_a_history_and_use_another_alertmanager(tmp_path, docker, given, target):
    words = ["--docker", docker, "--history", "a: $b", "--alertmanager", given]
    assert run("--compose", "out", *words).exit_code == 0
    assert targets_in(tmp_path / "out")["alertmanager"] == [target]
    services = yaml.safe_load((tmp_path / "out" / "compose.yml").read_text())["services"]
    assert list(services) == ["prometheus", "grafana"]
    prometheus = services["prometheus"]
    _, volume = prometheus["volumes"]
    assert volume["source"] == f"{tmp_path}/a: $$b"
    assert f"--storage.tsdb.path={volume['target']}" in prometheus["command"]
    assert prometheus["user"].startswith(f"{(tmp_path / 'a: $b').stat().st_uid}:")


@pytest.mark.usefixtures("stopped_cluster")
def test_the_path_of_the_alertmanagers_api_is_not_doubled(tmp_path):
    url = "http://127.0.0.1:7/team/api/v2/alerts"
    assert run("--compose", "out", "--alertmanager", url).exit_code == 0
    assert 'path_prefix: "/team"' in (tmp_path / "out" / configuration.PROMETHEUS_FILE).read_text()


def test_only_one_monitor_at_a_time_uses_a_history(tmp_path, monkeypatch):
    def monitor():
        return run("--node", "127.0.0.1:2", "--history", str(tmp_path / "history"))

    for name in "prometheus_program", "_wait_for_cluster", "_run":
        monkeypatch.setattr(command, name, Mock())
    with closing(command._lock_history(tmp_path / "history")):
        assert "another `pegel monitor` uses" in monitor().output
        command._run.assert_not_called()
    assert monitor().exit_code == 0


def test_the_exporter_gets_the_client_properties(tmp_path, monkeypatch):
    (file := tmp_path / "client.properties").write_text("bootstrap.servers=127.0.0.1:1")
    assert "--command-config needs --node" in run("-F", str(file)).output
    for name in "prometheus_program", "_wait_for_cluster", "_run":
        monkeypatch.setattr(command, name, Mock())
    assert run("-F", str(file), "--node", "127.0.0.1:2").exit_code == 0
    processes, cluster = Mock(), command._run.call_args.args[0]
    processes.output_of.return_value = ""
    next(stack.Stack(processes, tmp_path, configuration.PORTS, Mock()).start(cluster))
    words = processes.start.call_args.args[1]
    assert "127.0.0.1:1" in words
    assert words[-2:] == ["--command-config", str(file)]


def test_the_exporter_cannot_get_its_properties_from_a_pipe():
    reading, writing = os.pipe()
    with open(writing, "w") as pipe:
        pipe.write("bootstrap.servers=127.0.0.1:1")
    with open(reading):
        assert "a regular file" in run("-F", f"/dev/fd/{reading}", "--node", "127.0.0.1:2").output


@pytest.mark.parametrize(
    ("log", "told"),
    [("", "no broker has responded"), ("cannot read the cluster's state: refused", "refused")],
)
def test_an_exporter_without_data_is_quoted(tmp_path, log, told):
    processes = Mock()
    processes.wait_for_page.return_value = False
    processes.output_of.return_value = f"serving\n{log}"
    cluster = stack.Cluster(configuration.Targets(["127.0.0.1:2"]), "127.0.0.1:1")
    lines = stack.Stack(processes, tmp_path, configuration.PORTS, Mock()).start(cluster)
    next(lines)
    assert told in next(lines)[1]


@pytest.mark.usefixtures("stopped_cluster")
@pytest.mark.parametrize("mistake", ["--history=file/x", "--alertmanager=:secret@localhost:7"])
def test_a_mistake_leaves_no_files_that_block_the_next_attempt(tmp_path, mistake):
    (tmp_path / "file").touch()
    assert run("--compose", "out", mistake).exit_code != 0
    assert run("--compose", "out", "--history", "out/history").exit_code == 0


def test_a_password_is_readable_in_the_container_but_not_by_other_users(stopped_cluster, tmp_path):
    (stopped_cluster / PASSWORD_FILE).write_text("secret\n")
    assert run("--compose", "out", "--docker", "engine").exit_code == 0
    assert targets_in(tmp_path / "out")["pegel"] == ["127.0.0.1:3", "127.0.0.1:6"]
    password = tmp_path / "out" / "prometheus" / "password"
    assert password.read_text() == "secret"
    modes = [path.stat().st_mode & 0o777 for path in (password, *password.parents[:2])]
    assert modes == [0o644, 0o755, 0o700]


@pytest.mark.usefixtures("stopped_cluster")
@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        ([], "apt install prometheus"),
        (["--data-dir", "elsewhere", "--compose", "out"], "run `pegel up` in this directory"),
        (["--compose", "."], "is not empty"),
        (["--node", "9098"], "has no host"),
        (["-b", "kafka:9092"], "--bootstrap needs --node"),
        (["--docker", "desktop"], "--docker needs --compose"),
    ],
)
def test_a_mistake_is_reported_with_what_to_do(monkeypatch, arguments, advice):
    monkeypatch.setattr(programs, "find", lambda _name: None)
    done = run(*arguments)
    assert done.exit_code != 0
    assert advice in done.output


@pytest.mark.prometheus
@pytest.mark.parametrize("alertmanager", ["127.0.0.1:4", None])
def test_promtool_accepts_the_configuration(tmp_path: Path, alertmanager: str | None) -> None:
    targets = configuration.Targets(
        ["[::1]:1"], alertmanager=alertmanager, login=PageLogin('a"b', "c")
    )
    configuration.write(tmp_path, configuration.program_files(targets))
    done = subprocess.run(
        [tool("promtool"), "check", "config", str(tmp_path / configuration.PROMETHEUS_FILE)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert f"{len(list(RULES.glob('*.yml')))} rule files found" in done.stdout


@contextmanager
def responding(response: bytes) -> Iterator[str]:
    """Yield the address of a server that sends this response once."""

    def serve() -> None:
        with server.accept()[0] as connection:
            connection.recv(4096)
            connection.sendall(response)

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{server.getsockname()[1]}"


@pytest.fixture
def nothing_starts(monkeypatch):
    monkeypatch.setattr(programs, "find", lambda name: name)
    monkeypatch.setattr(stack, "port_problem", lambda _port: "")
    monkeypatch.setattr(command, "_run", lambda *_: None)


@pytest.mark.ci
@pytest.mark.usefixtures("nothing_starts")
@pytest.mark.parametrize("response", [b"", b"not HTTP\n", b"HTTP/1.0 200 OK\r\n\r\n<html>"])
def test_another_program_is_not_taken_for_a_node(response, monkeypatch):
    monkeypatch.setattr(command, "time", Mock(sleep=Mock(side_effect=KeyboardInterrupt)))
    with responding(response) as address:
        done = run("--node", address)
    assert done.exit_code == 1
    assert "http.listener" in done.output


@pytest.mark.usefixtures("nothing_starts")
def test_the_monitor_waits_until_a_cluster_exists_and_responds(tmp_path, monkeypatch):
    pages, started = {}, Mock()
    steps = iter(
        [
            lambda: None,
            lambda: Layout("id", {1: NodeLayout((1, 2, 3))}).save(tmp_path),
            lambda: pages.update({"http://127.0.0.1:3/healthz": b'{"status": "ok"}'}),
        ]
    )
    monkeypatch.setattr(command, "time", Mock(sleep=lambda _: next(steps)()))
    monkeypatch.setattr(command, "fetch", pages.get)
    monkeypatch.setattr(command, "speaks_tls", AsyncMock(return_value=False))
    monkeypatch.setattr(command, "_run", started)
    done = run("--data-dir", str(tmp_path))
    assert done.exit_code == 0, done.output
    assert done.output.count("there is no cluster") == done.output.count("no node responds") == 1
    assert started.call_args.args[0].targets.nodes == ["127.0.0.1:3"]


@pytest.mark.usefixtures("nothing_starts")
def test_one_wrong_address_among_the_nodes_is_named(monkeypatch):
    monkeypatch.setattr(command, "fetch", {"http://a:1/healthz": b'{"status": "ok"}'}.get)
    done = run("--node", "a:1,b:2")
    assert done.exit_code == 0
    assert "no node responds at b:2;" in done.output


@pytest.mark.process
def test_the_log_of_a_program_that_failed_is_still_there_after_ctrl_c(tmp_path, monkeypatch):
    def press_ctrl_c(*_, **__):
        raise KeyboardInterrupt

    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(programs, "find", {"grafana": shutil.which("false")}.get)
    monkeypatch.setattr(stack.Stack, "_start_prometheus", lambda *_: ("", ""))
    monkeypatch.setattr(Processes, "watch", press_ctrl_c)
    targets = configuration.Targets([], login=PageLogin("admin", "secret"))
    command._run(stack.Cluster(targets, None), {"grafana": 0})
    left = {path.name for path in tmp_path.glob("pegel-monitor-*/*")}
    assert left == {"grafana.ini", "grafana.log"}


@pytest.mark.parametrize("health", [b"ok", None])
def test_an_exporter_that_reaches_no_broker_is_reported(tmp_path, monkeypatch, health):
    monkeypatch.setattr(programs, "find", lambda _name: None)
    monkeypatch.setattr(Processes, "start", lambda *_: None)
    monkeypatch.setattr("pegel_deploy.monitor.processes._POLL_SECONDS", 0)
    monkeypatch.setattr("pegel_deploy.monitor.processes.fetch", lambda _url: health)
    started = stack.Stack(Processes(tmp_path, lambda: False), tmp_path, {"exporter": 1}, Ports())
    told = started.start(stack.Cluster(configuration.Targets([]), "typo:9092"))
    assert next(told)[0] == "exporter"
    assert ("check typo:9092" in next(told)[1]) == (health is None)


def start_with_prometheus_that_refuses(word, complaint, folder, monkeypatch):
    """Return what the user is told, and the alerts that Prometheus has accepted."""
    program, ready = folder / "old-prometheus", folder / "ready"
    program.write_text(
        f"#!/bin/sh\nif grep -rqE '^[^#]*{word}' {folder}/prometheus/rules; then\n"
        f"echo 'level=error err=\"{complaint}\"'; echo 'errors occurred'; exit 1; fi\n"
        f"touch {ready}; exec sleep 600\n"
    )
    program.chmod(0o755)
    monkeypatch.setattr(programs, "find", {"prometheus": str(program)}.get)
    monkeypatch.setattr(stack, "fetch", lambda _url: None)
    monkeypatch.setattr("pegel_deploy.monitor.processes.fetch", lambda _: ready.exists() or None)
    processes = Processes(folder, lambda: False)
    started = stack.Stack(processes, folder, {"prometheus": 1}, Ports())
    try:
        told = [text for _, text in started.start(stack.Cluster(configuration.Targets([]), None))]
    finally:
        processes.stop()
    assert not processes.has_failures
    return " ".join(told), alerts_in(folder / "prometheus" / "rules")


def alerts_in(folder):
    groups = yaml.safe_load((folder / "alerts.yml").read_text())["groups"]
    return [rule for group in groups for rule in group["rules"]]


UNKNOWN_FIELD = "field keep_firing_for not found in type rulefmt.RuleNode"


@pytest.mark.process
def test_an_older_prometheus_gets_all_alerts_without_keep_firing(tmp_path, monkeypatch):
    refusal = "keep_firing_for", UNKNOWN_FIELD
    told, alerts = start_with_prometheus_that_refuses(*refusal, tmp_path, monkeypatch)
    assert "older than 2.42, so keep_firing_for is left out" in told
    assert alerts == [
        {key: value for key, value in alert.items() if key != "keep_firing_for"}
        for alert in alerts_in(RULES)
    ]


@pytest.mark.process
def test_a_newer_prometheus_gets_the_alerts_as_they_are(tmp_path, monkeypatch):
    told, alerts = start_with_prometheus_that_refuses("no_such_word", "", tmp_path, monkeypatch)
    assert "left out" not in told
    assert alerts == alerts_in(RULES)


@pytest.mark.process
@pytest.mark.parametrize(("complaint", "is_old"), [(UNKNOWN_FIELD, True), ("disk full", False)])
def test_only_an_old_prometheus_is_blamed_for_its_age(complaint, is_old, tmp_path, monkeypatch):
    with pytest.raises(MonitorError, match=complaint) as raised:
        start_with_prometheus_that_refuses("last_over_time", complaint, tmp_path, monkeypatch)
    assert ("2.26 or newer" in raised.value.message) == is_old


@pytest.mark.process
def test_a_program_that_fails_is_quoted_with_its_cause(tmp_path):
    script = "echo 'level=error err=\"field x not found\"'; echo 'see the errors above'; exit 3"
    with Ports() as free:
        ready = f"http://127.0.0.1:{free.find(1)[0]}/"
        with pytest.raises(MonitorError, match=r"(?s)status 3.*field x not found"):
            Processes(tmp_path, lambda: False).start("Prometheus", ["sh", "-c", script], ready)


def test_a_default_port_moves_only_if_it_is_in_use(monkeypatch):
    monkeypatch.setattr(programs, "find", lambda name: name)
    monkeypatch.setattr(stack, "port_problem", lambda port: "in use" * (port == 9090))
    cluster = stack.Cluster(configuration.Targets([]), "kafka:9092")
    assert stack.choose_ports(cluster, {}) == configuration.PORTS | {"prometheus": 0}
    with pytest.raises(MonitorError, match="--prometheus-port"):
        stack.choose_ports(cluster, {"prometheus": 9090})


@pytest.mark.usefixtures("stopped_cluster")
def test_containers_can_avoid_the_port_of_an_installed_prometheus(tmp_path):
    assert run("--compose", "out", "--prometheus-port", "9089").exit_code == 0
    assert "9090" not in (tmp_path / "out" / "compose.yml").read_text()


def test_grafana_gets_its_own_files_and_finds_its_bundled_plugins(tmp_path):
    home = tmp_path / "home"
    for folder in "public", "data/plugins-bundled/prometheus":
        (home / folder).mkdir(parents=True)
    *_, option, file = grafana_settings.prepare(str(home / "bin" / "grafana"), tmp_path)
    assert option == "--config"
    paths = dict(line.split(" = ") for line in Path(file).read_text().splitlines()[1:])
    assert set(paths) == {"data", "logs", "plugins", "provisioning", "bundled_plugins"}
    assert all(Path(path).is_relative_to(tmp_path) for path in paths.values())
    variables = grafana_settings.environment("a:1", "b:2", str(ROOT / "grafana" / "dashboards"))
    assert Path(variables["GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH"]).is_file()


@pytest.mark.nightly
@pytest.mark.process
@pytest.mark.prometheus
def test_a_grafana_that_fails_does_not_end_prometheus(tmp_path, monkeypatch):
    found = {"prometheus": tool("prometheus"), "grafana": shutil.which("false")}
    monkeypatch.setattr(programs, "find", found.get)
    processes = Processes(tmp_path, lambda: False)
    cluster = stack.Cluster(configuration.Targets([], benches=()), None)
    try:
        with Ports() as free:
            ports = dict.fromkeys(configuration.PORTS, 0)
            told = dict(stack.Stack(processes, tmp_path, ports, free).start(cluster))
        assert "did not start" in told["Grafana"]
        ready = told["Prometheus"].split()[0] + "-/ready"
        processes.start("Grafana", ["sleep", "1"], ready)
        assert "Grafana has ended" in next(processes.watch(needed="Prometheus"))
        assert fetch(ready)
    finally:
        processes.stop()


# -- all of it


@dataclass(frozen=True)
class Running:
    process: subprocess.Popen[str]
    addresses: dict[str, list[str]]  # by the text before them
    temporary: Path


@contextmanager
def monitor(directory: Path) -> Iterator[Running]:
    """Runs ``make monitor`` on free ports, as from a terminal: in its own process group."""
    temporary = directory / "tmp"
    temporary.mkdir()
    ports = " ".join(
        f"--{name}-port 0" for name in ("base", "prometheus", "alertmanager", "exporter", "grafana")
    )
    process = subprocess.Popen(
        # The environment of this test, whatever its name.
        [
            "make",
            f"VENV={sys.prefix}",
            "-o",
            f"{sys.prefix}/.installed",
            "monitor",
            f"ARGS={ports} --data-dir {directory / 'data'}",
        ],
        cwd=ROOT,
        env={**os.environ, "TMPDIR": str(temporary)},
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )
    try:
        assert process.stdout is not None
        told: dict[str, list[str]] = {}
        for line in iter(process.stdout.readline, ""):
            if line.startswith("Ctrl-C"):
                break
            name, _, rest = line.partition(" ")
            told[name] = re.findall(r"https?://[^\s,)]+", rest)
        assert {"cluster", "nodes", "exporter", "Prometheus", "Alertmanager"} <= set(told)
        yield Running(process, told, temporary)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGTERM)
            process.wait(60)


def read(url: str) -> Any:
    with urllib.request.urlopen(url, timeout=10) as answer:
        return json.load(answer)


def ends(running: Running, how: signal.Signals, group: bool) -> None:
    """Checks that nothing is left: no process, no listener, no file."""
    started = psutil.Process(running.process.pid).children(recursive=True)
    assert len(started) >= 7  # itself, the cluster and its nodes, exporter, two of Prometheus
    (os.killpg if group else os.kill)(running.process.pid, how)
    running.process.wait(60)
    _, alive = psutil.wait_procs(started, timeout=10)
    assert not alive
    assert not list(running.temporary.iterdir())
    for url in (one for told in running.addresses.values() for one in told):
        with pytest.raises(OSError, match="refused"):
            urllib.request.urlopen(url, timeout=5)


class TestRuns:
    pytestmark = QUICK_MARKS

    def test_everything_starts_and_ends_with_sigterm(self, tmp_path: Path) -> None:
        with monitor(tmp_path) as running:
            addresses = running.addresses
            prometheus, alerts = addresses["Prometheus"]
            for page in (prometheus, alerts):  # for humans
                with urllib.request.urlopen(page, timeout=10) as answer:
                    assert b"<html" in answer.read()

            def up() -> dict[str, int]:
                found: dict[str, int] = {}
                for target in read(f"{prometheus}api/v1/targets")["data"]["activeTargets"]:
                    job = target["labels"]["job"]
                    found[job] = found.get(job, 0) + (target["health"] == "up")
                return found

            wait_until(
                lambda: up().items() >= {("pegel", 3), ("pegel-exporter", 1)},
                "all targets are up",
                pause=0.1,
            )
            assert up().keys() == {"pegel", "pegel-exporter", "pegel-bench"}
            self._rules_are_ours(prometheus)
            self._alertmanager_is_known(prometheus, addresses["Alertmanager"][0])
            for node in addresses["nodes"]:
                assert read(f"{node}readyz") == {"ready": True}
            with urllib.request.urlopen(addresses["exporter"][0], timeout=10) as answer:
                assert b"kafka_brokers 3" in answer.read()
            ends(running, signal.SIGTERM, group=False)  # from a supervisor: to make only

    def _rules_are_ours(self, prometheus: str) -> None:
        wanted = {
            group["name"]: len(group["rules"])
            for path in RULES.glob("*.yml")
            for group in yaml.safe_load(path.read_text())["groups"]
        }
        groups = read(f"{prometheus}api/v1/rules")["data"]["groups"]
        assert {group["name"]: len(group["rules"]) for group in groups} == wanted

        def healthy() -> bool:
            groups = read(f"{prometheus}api/v1/rules")["data"]["groups"]
            return {rule["health"] for group in groups for rule in group["rules"]} == {"ok"}

        wait_until(healthy, "every rule was evaluated", pause=0.1)

    def _alertmanager_is_known(self, prometheus: str, address: str) -> None:
        def known() -> list[str]:
            found = read(f"{prometheus}api/v1/alertmanagers")["data"]["activeAlertmanagers"]
            return [one["url"] for one in found]

        wait_until(lambda: known() == [f"{address}api/v2/alerts"], "Prometheus knows it", pause=0.1)
        told = yaml.safe_load(read(f"{address}api/v2/status")["config"]["original"])
        ours = yaml.safe_load(ALERTMANAGER_FILE.read_text())
        assert told["route"]["receiver"] == ours["route"]["receiver"]
        assert len(told["inhibit_rules"]) == len(ours["inhibit_rules"])

    def test_ctrl_c_ends_it(self, tmp_path: Path) -> None:
        with monitor(tmp_path) as running:
            ends(running, signal.SIGINT, group=True)  # to all processes of the terminal

    def test_ctrl_c_while_it_starts_ends_it(self, tmp_path: Path) -> None:
        """As soon as the first of its processes exists."""
        with subprocess.Popen(
            [
                sys.executable,
                "-m",
                "grafana.monitor",
                "--base-port=0",
                "--data-dir",
                str(tmp_path / "data"),
            ],
            cwd=ROOT,
            env={**os.environ, "TMPDIR": str(tmp_path)},
            stdout=subprocess.PIPE,
        ) as process:
            me = psutil.Process(process.pid)
            wait_until(lambda: bool(me.children()), "the cluster is being started", pause=0.1)
            started = me.children(recursive=True)
            process.send_signal(signal.SIGINT)
            assert process.stdout is not None
            assert process.stdout.read() == b""
            assert process.wait(60) == 0
        _, alive = psutil.wait_procs(started, timeout=10)
        assert not alive
        assert not list(tmp_path.glob("pegel-monitor-*"))

    def test_a_port_in_use_is_named_and_ends_the_rest(self, tmp_path: Path) -> None:
        with socket.create_server(("127.0.0.1", 0)) as other:
            port = other.getsockname()[1]
            options = "--base-port=0", f"--exporter-port={port}", f"--data-dir={tmp_path / 'data'}"
            done = subprocess.run(
                [sys.executable, "-m", "grafana.monitor", *options],
                cwd=ROOT,
                env={**os.environ, "TMPDIR": str(tmp_path)},
                capture_output=True,
                text=True,
                check=False,
            )
        assert done.returncode == 1
        assert re.search(rf"port {port} cannot be used .*--exporter-port", done.stderr)
