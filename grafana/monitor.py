"""Run a cluster with Prometheus and the exporter, for ``make monitor``.

If Alertmanager and Grafana are installed, it runs them too. All are configured from this folder.
"""

from __future__ import annotations

import argparse
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from grafana import configuration, programs
from pegel.runtime.free_ports import HOST, Ports
from pegel.runtime.tether import Tether

HERE = Path(__file__).resolve().parent
READY_SECONDS = 60.0
# A cluster waits 30 s itself for nodes that write to disk.
STOP_SECONDS = 40.0
CLUSTER = "the cluster"
ADMIN = "admin"


class MonitorError(Exception):
    """What did not start, or has ended, and why."""


def main() -> None:
    arguments = _arguments()
    if arguments.fetch and not all(map(programs.find, ("prometheus", "alertmanager"))):
        problem = programs.fetch()
        if problem:
            print(f"monitor: {problem}", file=sys.stderr)
    prometheus = programs.find("prometheus")
    if prometheus is None:
        sys.exit(
            "monitor: Prometheus is not installed. On Debian: make monitor FETCH=1 unpacks its "
            "package into .tools; elsewhere put prometheus on PATH, or use grafana/compose.yml"
        )
    stopped: list[int] = []
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopped.append(1))
    directory = Path(tempfile.mkdtemp(prefix="pegel-monitor-"))
    monitor = Monitor(directory, arguments, lambda: bool(stopped))
    try:
        monitor.start(prometheus)
        monitor.watch()
    except KeyboardInterrupt:
        pass
    except MonitorError as error:
        sys.exit(f"monitor: {error}; logs are in {directory}")
    finally:
        monitor.stop()
    shutil.rmtree(directory, ignore_errors=True)


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="make monitor",
        description=__doc__,
        epilog="Port 0 picks a free one. From make: make monitor ARGS='--brokers 5'.",
    )
    cluster = "as in `pegel up` [default: as in the data directory; for a new one, {}]"
    parser.add_argument("--brokers", type=int, metavar="N", help=cluster.format(3))
    parser.add_argument("--base-port", type=int, metavar="PORT", help=cluster.format(9092))
    parser.add_argument("--data-dir", default="pegel-data", help="[default: pegel-data]")
    for name, port in (
        ("prometheus", 9090),
        ("alertmanager", 9393),
        ("exporter", 9308),
        ("grafana", 3000),
    ):
        parser.add_argument(
            f"--{name}-port", type=int, default=port, metavar="PORT", help=f"[default: {port}]"
        )
    parser.add_argument(
        "--set",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="a broker setting, such as http.authentication=basic; repeatable",
    )
    parser.add_argument("--fetch", action="store_true", help="unpack Debian's packages into .tools")
    return parser.parse_args()


class Monitor:
    """The processes, by name, each with a log in ``directory``; nothing survives ``stop``.

    ``stopped`` is called repeatedly, even while processes are starting.
    """

    def __init__(
        self, directory: Path, arguments: argparse.Namespace, stopped: Callable[[], bool]
    ) -> None:
        self._directory = directory
        self._arguments = arguments
        self._stopped = stopped
        self._processes: dict[str, subprocess.Popen[Any]] = {}
        self._tethers: list[Tether] = []
        self._ports = Ports()

    def start(self, prometheus: str) -> None:
        """Everything, one after the other, and tell where it is. Raises
        KeyboardInterrupt, MonitorError."""
        arguments = self._arguments
        ready = self._start_cluster()
        nodes = [node["http"] for node in ready["nodes"]]
        exporter = self._at(arguments.exporter_port)
        self._start(
            "exporter",
            [
                sys.executable,
                "-m",
                "pegel",
                "exporter",
                "-b",
                ready["bootstrap"],
                "--listen",
                exporter,
            ],
            self._access(),
        )
        self._wait_for("exporter", f"http://{exporter}/metrics")
        alertmanager, about_alerts = self._start_alertmanager()
        address = self._at(arguments.prometheus_port)
        config = configuration.running(
            configuration.committed(),
            {"pegel": nodes, "pegel-exporter": [exporter]},
            alertmanager,
            (ADMIN, str(self._password)) if self._password.exists() else None,
        )
        path = self._directory / "prometheus.yml"
        path.write_text(configuration.text(config))
        command, bare = programs.in_its_place(prometheus)
        self._start(
            "Prometheus",
            [
                *command,
                f"--config.file={path}",
                f"--web.listen-address={address}",
                f"--storage.tsdb.path={self._directory / 'prometheus'}",
                "--log.level=warn",
            ],
        )
        self._wait_for("Prometheus", f"http://{address}/-/ready")
        about_grafana = self._start_grafana(address)
        print(f"cluster       {ready['bootstrap']}")
        print(f"nodes         {', '.join(f'http://{one}/' for one in nodes)}")
        print(f"exporter      http://{exporter}/metrics")
        alerts = _page(address, "/alerts", "/classic/alerts")
        pages = f"(alerts: {alerts})" if alerts else f"(only its API: {bare or 'it has no pages'})"
        print(f"Prometheus    http://{address}/   {pages}")
        print(f"Alertmanager  {about_alerts}")
        print(f"Grafana       {about_grafana}")
        print("Ctrl-C stops everything", flush=True)

    @property
    def _password(self) -> Path:
        """Of a cluster that was made with ``pegel up --sasl``."""
        return Path(self._arguments.data_dir).resolve() / "admin.password"

    def _access(self) -> dict[str, str]:
        """How to get in, for `pegel exporter`."""
        authority = self._password.with_name("authority.pem")
        found = {"PEGEL_USER": ADMIN, "PEGEL_PASSWORD_FILE": str(self._password)}
        return (found if self._password.exists() else {}) | (
            {"PEGEL_TLS_CA": str(authority)} if authority.exists() else {}
        )

    def watch(self) -> None:
        """Until somebody asks for the end (KeyboardInterrupt) or something ends by itself
        (MonitorError)."""
        while True:
            self._pause()
            for name, process in self._processes.items():
                if process.poll() is not None:
                    raise MonitorError(f"{name} has ended{self._last_words(name)}")

    def _at(self, port: int) -> str:
        """The address of a port, or of a free one."""
        return f"{HOST}:{port or self._ports.find(1)[0]}"

    def stop(self) -> None:
        """In the opposite order, and together."""
        self._ports.close()
        processes = list(reversed(self._processes.values()))
        for process in processes:
            if process.poll() is None:
                process.terminate()
        deadline = time.monotonic() + STOP_SECONDS
        for process in processes:
            try:
                process.wait(max(0.0, deadline - time.monotonic()))
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        for tether in self._tethers:
            tether.cut()

    def _start_cluster(self) -> dict[str, Any]:
        """What it says about itself. It ends with this process, however that ends."""
        arguments = self._arguments
        given = {"--brokers": arguments.brokers, "--base-port": arguments.base_port}
        options = [f"{name}={value}" for name, value in given.items() if value is not None]
        options += [f"--set={setting}" for setting in arguments.set]
        process = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "pegel",
                "up",
                "--json",
                "--until-eof",
                f"--data-dir={arguments.data_dir}",
                *options,
            ],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
        self._processes[CLUSTER] = process
        assert process.stdout is not None
        deadline = time.monotonic() + READY_SECONDS
        while not select.select([process.stdout], [], [], 0)[0]:
            if time.monotonic() > deadline:
                raise MonitorError("the cluster did not start, and printed nothing")
            self._pause()
        line = process.stdout.readline()
        if not line:
            raise MonitorError("the cluster did not start")
        ready: dict[str, Any] = json.loads(line)
        return ready

    def _start_alertmanager(self) -> tuple[str | None, str]:
        """Its address, if it runs, and what to tell of it."""
        program = programs.find("alertmanager")
        if program is None:
            return None, (
                "not installed: alerts are shown by Prometheus only (on Debian, make monitor "
                "FETCH=1 unpacks it)"
            )
        command, bare = programs.in_its_place(program)
        if bare:
            return None, f"not started: {bare}"
        address = self._at(self._arguments.alertmanager_port)
        self._start(
            "Alertmanager",
            [
                *command,
                f"--config.file={configuration.ALERTMANAGER}",
                f"--web.listen-address={address}",
                f"--storage.path={self._directory / 'alertmanager'}",
                "--cluster.listen-address=",
                "--log.level=warn",
            ],
        )
        self._wait_for("Alertmanager", f"http://{address}/-/ready")
        return address, f"http://{address}/   (as JSON: http://{address}/api/v2/alerts)"

    def _start_grafana(self, prometheus: str) -> str:
        """What to tell of it."""
        program = programs.find("grafana")
        if program is None:
            return "not installed: import grafana/dashboards/*.json into any Grafana"
        home = next(
            (
                p
                for p in ("/usr/share/grafana", str(Path(program).resolve().parents[1]))
                if (Path(p) / "public").is_dir()
            ),
            None,
        )
        command = [program] + (["server"] if Path(program).name == "grafana" else [])
        address = self._at(self._arguments.grafana_port)
        self._start(
            "Grafana",
            [*command, *(["--homepath", home] if home else [])],
            {
                "GF_SERVER_HTTP_ADDR": "127.0.0.1",
                "GF_SERVER_HTTP_PORT": address.rpartition(":")[2],
                "GF_PATHS_DATA": str(self._directory / "grafana"),
                "GF_PATHS_PROVISIONING": str(HERE / "provisioning"),
                "GF_AUTH_ANONYMOUS_ENABLED": "true",
                "GF_AUTH_ANONYMOUS_ORG_ROLE": "Editor",
                "GF_ANALYTICS_REPORTING_ENABLED": "false",
                "PEGEL_PROMETHEUS_URL": f"http://{prometheus}",
                "PEGEL_DASHBOARDS": str(HERE / "dashboards"),
            },
        )
        self._wait_for("Grafana", f"http://{address}/api/health")
        return f"http://{address}/dashboards"

    # -- processes

    def _start(
        self, name: str, command: Sequence[str], environment: Mapping[str, str] | None = None
    ) -> None:
        with self._log_of(name).open("wb") as log:
            self._processes[name] = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                env={**os.environ, **(environment or {})},
            )
        self._tethers.append(Tether(self._processes[name].pid))

    def _wait_for(self, name: str, url: str) -> None:
        deadline = time.monotonic() + READY_SECONDS
        while self._processes[name].poll() is None and time.monotonic() < deadline:
            # Somebody else at this port would answer too, while ours is failing.
            self._pause()
            try:
                with urllib.request.urlopen(url, timeout=2):
                    return
            except OSError:
                continue
        raise MonitorError(
            f"{name} did not start{self._last_words(name) or ', and printed nothing'}"
        )

    def _pause(self) -> None:
        if self._stopped():
            raise KeyboardInterrupt
        time.sleep(0.2)

    def _log_of(self, name: str) -> Path:
        return self._directory / f"{name.lower()}.log"

    def _last_words(self, name: str) -> str:
        if name == CLUSTER:  # on the terminal
            return ""
        lines = self._log_of(name).read_text(errors="replace").strip().splitlines()
        return f": {lines[-1]}" if lines else ""


def _page(address: str, *paths: str) -> str:
    """The address of the first that is there: Debian's Prometheus has its pages elsewhere."""
    for path in paths:
        try:
            with urllib.request.urlopen(f"http://{address}{path}", timeout=5) as answer:
                # A template that is missing is told in an answer of 200.
                if b"<html" in answer.read(1_000):
                    return f"http://{address}{path}"
        except urllib.error.HTTPError:
            continue
    return ""


if __name__ == "__main__":
    main()
