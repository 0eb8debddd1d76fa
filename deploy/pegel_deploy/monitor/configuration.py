"""The files that Prometheus, Alertmanager and Grafana read, and a Compose file for all three."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from urllib.parse import urlsplit

from pegel.text.parsing.addresses import parse_address
from pegel_deploy.files import packaged
from pegel_deploy.monitor import built_in_rules, grafana_settings, own_files
from pegel_deploy.monitor.logins import PageLogin
from pegel_deploy.monitor.processes import MonitorError

BENCH = "localhost:9310"
PORTS = {"prometheus": 9090, "grafana": 3000, "alertmanager": 9393, "exporter": 9308}
PROMETHEUS_FILE = "prometheus/prometheus.yml"
ALERTMANAGER_FILE = "prometheus/alertmanager.yml"
NODES_FILE = "prometheus/nodes.json"
# The folders with the copies of the user's files. Grafana looks for dashboards in subfolders too.
OWN_RULES, OWN_DASHBOARDS = f"prometheus/{own_files.RULES}", f"dashboards/{own_files.DASHBOARDS}"
_OWN_JOBS = f"  # The jobs of {own_files.JOBS}:\n"
_JOB_NAME = re.compile(r"""(?m)^  [- ] job_name: *["']?(.+?)["']? *(?: #.*)?$""")
_PASSWORD_FILE = "password"  # Prometheus resolves it against the folder of its configuration
# The name under which Docker Desktop's containers reach the host, including its loopback ports.
_DESKTOP_HOST = "host.docker.internal"
_LOOPBACK = {"localhost", "127.0.0.1", "::1"}
_LOOPBACK_TARGET = re.compile(r"(?<![\w.-])(localhost|127\.0\.0\.1|\[::1\])(?=:\d)")
_DISCOVERED_NODES = (
    "  - job_name: pegel",
    f"    file_sd_configs: [{{files: [{Path(NODES_FILE).name}], refresh_interval: 10s}}]",
)

_ALERTMANAGER = """\
# One receiver that keeps everything: replace it by yours.
route:
  receiver: keep
  group_by: [alertname, cluster]
  group_wait: 5s
  group_interval: 30s
  repeat_interval: 4h
receivers:
  - name: keep
inhibit_rules:
  # A cause that is known says more than what follows from it.
  - source_matchers: [alertname="PegelBrokerDown"]
    target_matchers: [alertname=~"PegelUnderReplicated|PegelFencedBrokers"]
    equal: [cluster]
  - source_matchers: [alertname="PegelRaftWithoutLeader"]
    target_matchers: [alertname="PegelNoActiveController"]
    equal: [cluster]
"""


@dataclass(frozen=True, slots=True)
class Targets:
    """The addresses that Prometheus uses, as host:port.

    Attributes:
        nodes: the HTTP listeners of the cluster's nodes.
        apps: programs that serve the metrics of Pegel's client.
        alertmanager: may also be a URL.
        login: for nodes that require authentication.
        exporter_token: for an exporter that requires authentication.
        rules, jobs, dashboards: the text of the user's own files, by name.
        without_alerts: the built-in alerts that are turned off.
    """

    nodes: Sequence[str]
    exporters: Sequence[str] = ()
    apps: Sequence[str] = ()
    benches: Sequence[str] = (BENCH,)
    alertmanager: str | None = None
    login: PageLogin | None = None
    exporter_token: str = field(default="", repr=False)
    rules: Mapping[str, str] = field(default_factory=dict)
    jobs: Mapping[str, str] = field(default_factory=dict)
    dashboards: Mapping[str, str] = field(default_factory=dict)
    without_alerts: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class History:
    """The absolute directory for the data of Prometheus' container, and the ids of its owner."""

    directory: Path
    user: int
    group: int


def nodes_json(nodes: Sequence[str]) -> str:
    """The content of ``NODES_FILE``, in the format of Prometheus' file-based discovery."""
    return json.dumps([{"targets": list(nodes), "labels": {"cluster": "local"}}]) + "\n"


def prometheus_yml(targets: Targets, *, discovers: bool = False) -> str:
    """With ``discovers``, the nodes are in ``NODES_FILE``, and they and the rules may change."""
    own = f", {own_files.RULES}/*" if targets.rules or discovers else ""
    lines = [
        "global:",
        "  scrape_interval: 5s",
        "  evaluation_interval: 5s",
        f"rule_files: [rules/*.yml{own}]",
    ]
    if targets.alertmanager is not None:
        lines += ["alerting:", "  alertmanagers:", "    - static_configs:"]
        url = urlsplit("//" * ("://" not in targets.alertmanager) + targets.alertmanager)
        lines.append(f"        - targets: {json.dumps([url.netloc])}")
        if url.scheme:
            lines.append(f"      scheme: {url.scheme}")
            lines.append(f"      path_prefix: {json.dumps(url.path or '/')}")
    lines += [
        "scrape_configs:",
        *(_DISCOVERED_NODES if discovers else _job("pegel", targets.nodes)),
    ]
    if targets.login is not None and not targets.login.user:
        lines.append(f"    authorization: {{credentials_file: {_PASSWORD_FILE}}}")
    elif targets.login is not None:
        user = json.dumps(targets.login.user, ensure_ascii=False)
        lines.append(f"    basic_auth: {{username: {user}, password_file: {_PASSWORD_FILE}}}")
    lines += _job("pegel-exporter", targets.exporters)
    if targets.exporter_token:
        lines.append(f"    authorization: {{credentials: {json.dumps(targets.exporter_token)}}}")
    lines += _job("pegel-clients", targets.apps)
    lines += ["  # Up while `pegel bench` runs.", *_job("pegel-bench", targets.benches)]
    if targets.benches:
        lines.append("    scrape_interval: 1s")  # each ack mode is measured for a few seconds only
    return with_own_jobs("\n".join(lines) + "\n", targets.jobs)


def with_own_jobs(text: str, jobs: Mapping[str, str]) -> str:
    """Replace the user's jobs in a result of ``prometheus_yml``. Raises MonitorError."""
    own = "".join(textwrap.indent(f"{each}\n", "  ") for each in jobs.values())
    text = text.partition(_OWN_JOBS)[0] + (_OWN_JOBS + own if own else "")
    names = _JOB_NAME.findall(text)
    # With --compose, only the log of a container that does not start would tell this.
    if doubled := [name for name in names if names.count(name) > 1]:
        raise MonitorError(f"two jobs have the name {doubled[0]}: rename yours in {own_files.JOBS}")
    return text


def _job(name: str, addresses: Sequence[str]) -> list[str]:
    if not addresses:
        return []
    return [
        f"  - job_name: {name}",
        "    static_configs:",
        f"      - targets: {json.dumps(list(addresses))}",
        "        labels: {cluster: local}",
    ]


def program_files(targets: Targets) -> dict[str, str]:
    """What the three programs read, by path."""
    files = {PROMETHEUS_FILE: prometheus_yml(targets), ALERTMANAGER_FILE: _ALERTMANAGER}
    if targets.login is not None:
        files[f"prometheus/{_PASSWORD_FILE}"] = targets.login.secret
    files |= built_in_rules.files(targets.without_alerts) | below(OWN_RULES, targets.rules)
    files |= below(OWN_DASHBOARDS, targets.dashboards)
    for folder in ("dashboards", "provisioning/dashboards", "provisioning/datasources"):
        files |= below(folder, packaged(folder))
    return files


def below(folder: str, files: Mapping[str, str]) -> dict[str, str]:
    """The files by their paths in this folder."""
    return {f"{folder}/{name}": text for name, text in files.items()}


def compose_files(
    targets: Targets,
    *,
    desktop: bool,
    ports: Mapping[str, int] = PORTS,
    history: History | None = None,
) -> dict[str, str]:
    """``program_files`` as containers need them, and ``compose.yml``.

    Local nodes listen on loopback. With Docker Engine, only containers in the host's network reach
    them there. Docker Desktop has no host network by default, but a name for the host. The mounts
    have the option ``z``, without which SELinux keeps containers from reading them.
    """
    if desktop:
        targets = replace(
            targets,
            nodes=_from_desktop(targets.nodes),
            exporters=_from_desktop(targets.exporters),
            apps=_from_desktop(targets.apps),
            benches=_from_desktop(targets.benches),
            jobs={n: _LOOPBACK_TARGET.sub(_DESKTOP_HOST, job) for n, job in targets.jobs.items()},
            alertmanager=targets.alertmanager and _url_from_desktop(targets.alertmanager),
        )
    alertmanager = f"{'alertmanager' if desktop else 'localhost'}:{ports['alertmanager']}"
    files = program_files(replace(targets, alertmanager=targets.alertmanager or alertmanager))
    if targets.alertmanager:
        del files[ALERTMANAGER_FILE]
    return files | {"compose.yml": _compose_yml(desktop, ports, targets.alertmanager, history)}


def _url_from_desktop(text: str) -> str:
    url = urlsplit(text)
    if url.hostname not in _LOOPBACK:
        return text
    return url._replace(
        netloc=f"{_DESKTOP_HOST}:{url.port}" if url.port else _DESKTOP_HOST
    ).geturl()


def _from_desktop(addresses: Sequence[str]) -> list[str]:
    parsed = [(address, *parse_address(address)) for address in addresses]
    return [f"{_DESKTOP_HOST}:{port}" if host in _LOOPBACK else it for it, host, port in parsed]


def _history_lines(history: History) -> str:
    """A further volume, and a user who may write there; the image's own is ``nobody``."""
    # Compose expands variables even within quotes.
    source = json.dumps(str(history.directory).replace("$", "$$"), ensure_ascii=False)
    return (
        f"      - {{type: bind, source: {source}, target: /history, bind: {{selinux: z}}}}\n"
        f'    user: "{history.user}:{history.group}"\n'
    )


def _compose_yml(
    desktop: bool, ports: Mapping[str, int], own_alertmanager: str | None, history: History | None
) -> str:
    def network(port: int) -> str:
        return f'ports: ["127.0.0.1:{port}:{port}"]' if desktop else "network_mode: host"

    listen = "0.0.0.0" if desktop else "127.0.0.1"
    prometheus, alertmanager, grafana = ports["prometheus"], ports["alertmanager"], ports["grafana"]
    source = f"{'prometheus' if desktop else 'localhost'}:{prometheus}"
    variables = grafana_settings.environment(f"{listen}:{grafana}", source, "/etc/pegel/dashboards")
    environment = "\n".join(f'      {name}: "{value}"' for name, value in variables.items())
    text = f"""\
# Grafana is at http://localhost:{grafana} (no login), Prometheus at :{prometheus}, \
Alertmanager at {own_alertmanager or f":{alertmanager}"}.
# For Docker {"Desktop" if desktop else "Engine on Linux"}; \
`pegel monitor --compose` writes this file for either kind.
services:
  prometheus:
    image: prom/prometheus:v2.55.1
    {network(prometheus)}
    volumes:
      - ./prometheus:/etc/prometheus:ro,z
{_history_lines(history) if history else ""}\
    command:
      - --config.file=/etc/{PROMETHEUS_FILE}
      - --web.listen-address={listen}:{prometheus}
"""
    if history:
        text += "      - --storage.tsdb.path=/history\n"
    if not own_alertmanager:
        text += f"""\
  alertmanager:
    image: prom/alertmanager:v0.27.0
    {network(alertmanager)}
    volumes:
      - ./{ALERTMANAGER_FILE}:/etc/alertmanager/alertmanager.yml:ro,z
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --web.listen-address={listen}:{alertmanager}
      - --cluster.listen-address=
"""
    return f"""{text}\
  grafana:
    image: grafana/grafana:11.3.0
    {network(grafana)}
    environment:
{environment}
    volumes:
      - ./provisioning:/etc/grafana/provisioning:ro,z
      - ./dashboards:/etc/pegel/dashboards:ro,z
"""


def write(folder: Path, files: Mapping[str, str]) -> None:
    """Write the files into a folder that only this user may enter. Raises OSError.

    Everything inside is readable by all, because the containers run as users of their own.
    """
    folder.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o700)
    for name, text in files.items():
        for parent in reversed(Path(name).parents[:-1]):
            (folder / parent).mkdir(exist_ok=True)
            (folder / parent).chmod(0o755)
        (folder / name).write_bytes(text.encode())
        (folder / name).chmod(0o644)
