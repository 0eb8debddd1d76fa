"""Starts the exporter, Alertmanager, Prometheus and Grafana, and says where they are."""

from __future__ import annotations

import os
import re
import socket
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.runtime.processes.own_programs import module_command
from pegel_deploy.monitor import (
    built_in_rules,
    configuration,
    grafana_settings,
    own_files,
    programs,
)
from pegel_deploy.monitor.configuration import Targets
from pegel_deploy.monitor.discovery import Finder
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch

_WITHOUT_KEEP_FIRING = (
    "older than 2.42, so keep_firing_for is left out of the alerts:",
    "they may end during a restart or a failover, and fire again",
)
_TOO_OLD = "The rules need Prometheus 2.26 or newer, and 2.42 for all features; or use --compose"
# An exporter that logs in to the cluster prints its address with a login for visitors.
_EXPORTER_LOGIN = re.compile(r"serving http://(?P<user_info>\w+:(?P<token>[\w-]+)@)")


@dataclass(frozen=True, slots=True)
class Cluster:
    """What is monitored. ``access`` has the environment variables with which a command logs in.

    ``find_nodes`` keeps the nodes of ``targets`` up to date. ``command_config`` is the path of
    the exporter's client.properties.
    """

    targets: Targets
    bootstrap: str | None
    access: Mapping[str, str] = field(default_factory=dict)
    find_nodes: Finder = lambda scraped: scraped
    command_config: str | None = None


def prometheus_program() -> str:
    """Raises MonitorError."""
    if program := programs.find("prometheus"):
        return program
    raise MonitorError(
        "Prometheus is not installed. Get it with `apt install prometheus` or `brew install "
        "prometheus`, or use containers: pegel monitor --compose pegel-monitoring"
    )


def port_problem(port: int) -> str:
    """Return why nothing can listen on this port, or an empty string."""
    try:
        socket.create_server((HOST, port)).close()
    except OSError as error:
        return os.strerror(error.errno or 0)
    return ""


def choose_ports(cluster: Cluster, given: Mapping[str, int]) -> dict[str, int]:
    """Return the port of each program: the given one, else the default if that is free, else 0.

    Raises MonitorError if a given port is in use: another program would answer in our place.
    """
    ports = {**configuration.PORTS, **given}
    for name, port in ports.items():
        if name == "alertmanager" and cluster.targets.alertmanager:
            continue
        is_needed = cluster.bootstrap if name == "exporter" else programs.find(name)
        if port and is_needed and (reason := port_problem(port)):
            if name in given:
                raise MonitorError(
                    f"port {port} cannot be used ({reason}): choose another with --{name}-port"
                )
            ports[name] = 0
    return ports


class Stack:
    """``ports`` are by the name of the program in lower case; 0 picks a free one.

    Attributes:
        prometheus: its address, once it has started.
    """

    def __init__(
        self,
        processes: Processes,
        folder: Path,
        ports: Mapping[str, int],
        free: Ports,
        history: Path | None = None,
    ) -> None:
        self._processes = processes
        self._folder = folder
        self._ports = ports
        self._free = free
        self._history = history or folder / "prometheus-data"
        self.prometheus = ""

    def start(self, cluster: Cluster) -> Iterator[tuple[str, str]]:
        """Yields each program's name, and where it is or why it is not. Raises MonitorError."""
        targets = cluster.targets
        configuration.write(self._folder, configuration.program_files(targets))
        if cluster.bootstrap is not None:
            exporter = self._start_exporter(cluster.bootstrap, cluster)
            login = _EXPORTER_LOGIN.search(self._processes.output_of("exporter"))
            user_info, token = login.group("user_info", "token") if login else ("", "")
            targets = replace(targets, exporters=[exporter], exporter_token=token)
            yield "exporter", f"http://{user_info}{exporter}/metrics"
            if not self._processes.wait_for_page(f"http://{exporter}/healthz", attempts=15):
                yield "", self._exporter_problem(cluster.bootstrap)
        if alertmanager := targets.alertmanager:
            is_silent = fetch(f"{alertmanager}/-/ready") is None
            about = f"{alertmanager}/ (yours{', but it does not respond' * is_silent})"
        else:
            alertmanager, about = self._start_alertmanager()
        yield "Alertmanager", about
        targets = replace(targets, alertmanager=alertmanager)
        (self.prometheus, about), notes = self._start_prometheus_of_any_age(targets)
        yield "Prometheus", about
        yield from (("", note) for note in notes)
        yield "Grafana", self._start_grafana(self.prometheus)

    def _address(self, name: str) -> str:
        return f"{HOST}:{self._ports[name] or self._free.find(1)[0]}"

    def _start_exporter(self, bootstrap: str, cluster: Cluster) -> str:
        address = self._address("exporter")
        command = module_command("pegel", "exporter", "-b", bootstrap, "--listen", address)
        if cluster.command_config:
            command += ["--command-config", cluster.command_config]
        self._processes.start("exporter", command, f"http://{address}/", cluster.access)
        return address

    def _exporter_problem(self, bootstrap: str) -> str:
        """The exporter's own reason, such as a wrong password, if it has printed one yet."""
        lines = reversed(self._processes.output_of("exporter").splitlines())
        silence = f"no broker has responded yet: check {bootstrap}"
        return next((line for line in lines if "cannot read the cluster" in line), silence)

    def _start_alertmanager(self) -> tuple[str | None, str]:
        program = programs.find("alertmanager")
        if program is None:
            return None, "not installed, so only Prometheus shows the alerts"
        command, obstacle = programs.in_its_place(program)
        if obstacle:
            return None, f"not started: {obstacle}"
        address = self._address("alertmanager")
        command += [
            f"--config.file={self._folder / configuration.ALERTMANAGER_FILE}",
            f"--web.listen-address={address}",
            f"--storage.path={self._folder / 'alertmanager-data'}",
            "--cluster.listen-address=",
            "--log.level=warn",
        ]
        try:
            self._processes.start("Alertmanager", command, f"http://{address}/-/ready")
        except MonitorError as error:
            return None, error.message
        return address, f"http://{address}/"

    def _start_prometheus_of_any_age(
        self, targets: Targets
    ) -> tuple[tuple[str, str], Sequence[str]]:
        """Return what ``_start_prometheus`` does, and lines that say what the rules had to lose.

        Prometheus' own complaint decides, because some builds do not know their version.
        """
        try:
            return self._start_prometheus(targets), ()
        except MonitorError:
            if "field keep_firing_for not found" not in self._processes.output_of("Prometheus"):
                raise
        rules = built_in_rules.files(targets.without_alerts, keep_firing=False)
        configuration.write(self._folder, rules)
        try:
            return self._start_prometheus(targets), _WITHOUT_KEEP_FIRING
        except MonitorError as error:
            raise MonitorError(f"{error.message}\n{_TOO_OLD}") from None

    def _start_prometheus(self, targets: Targets) -> tuple[str, str]:
        file = self._folder / configuration.PROMETHEUS_FILE
        file.write_text(configuration.prometheus_yml(targets, discovers=True), "utf-8")
        nodes = configuration.nodes_json(targets.nodes)
        (self._folder / configuration.NODES_FILE).write_text(nodes)
        address = self._address("prometheus")
        program, obstacle = programs.in_its_place(prometheus_program())
        command = [
            "nohup",  # SIGHUP reloads the rules, and must not end a script around Prometheus
            *program,
            f"--config.file={file}",
            f"--web.listen-address={address}",
            f"--storage.tsdb.path={self._history}",
            "--log.level=warn",
        ]
        try:
            self._processes.start("Prometheus", command, f"http://{address}/-/ready")
        except MonitorError as error:  # The user has to correct the rule file, not its copy.
            copies = str(file.with_name(own_files.RULES))
            message = error.message.replace(copies, own_files.RULES)
            if targets.jobs and f"parsing YAML file {file}" in message:
                message += f"\nThat file ends with your jobs: correct them in {own_files.JOBS}"
            raise MonitorError(message) from None
        # Debian's build has its pages under /classic, and reports a missing one with status 200.
        for alerts in f"http://{address}/alerts", f"http://{address}/classic/alerts":
            if b"<html" in (fetch(alerts) or b""):
                return address, f"http://{address}/ (alerts: {alerts})"
        return address, f"http://{address}/ (API only: {obstacle or 'its web pages are missing'})"

    def _start_grafana(self, prometheus: str) -> str:
        program = programs.find("grafana")
        if program is None:
            return "not installed: get it from grafana.com, or use --compose"
        command = grafana_settings.prepare(program, self._folder)
        address = self._address("grafana")
        dashboards = str(self._folder / "dashboards")
        environment = grafana_settings.environment(address, prometheus, dashboards)
        try:
            self._processes.start("Grafana", command, f"http://{address}/api/health", environment)
        except MonitorError as error:
            return error.message
        return f"http://{address}/"
