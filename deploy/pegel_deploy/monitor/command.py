"""``pegel monitor``: its options, and how it finds the cluster."""

from __future__ import annotations

import asyncio
import os
import platform
import re
import shlex
import shutil
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click
from click.core import ParameterSource

from pegel.runtime.disks.disk import Lock, LockedError, RealDisk
from pegel.runtime.networks.free_ports import Ports
from pegel.runtime.networks.network import RealNetwork
from pegel.runtime.tls.encryption import speaks_tls
from pegel.text.parsing.addresses import parse_address, write_address
from pegel_deploy.local_cluster import layout
from pegel_deploy.monitor import (
    built_in_rules,
    configuration,
    discovery,
    logins,
    own_files,
    reloading,
)
from pegel_deploy.monitor.configuration import Targets
from pegel_deploy.monitor.processes import MonitorError, Processes, fetch
from pegel_deploy.monitor.stack import (
    Cluster,
    Stack,
    choose_ports,
    port_problem,
    prometheus_program,
)
from pegel_tools.cli.shared.command_config import chosen_properties, command_config_option
from pegel_tools.cli.shared.output import echo
from pegel_tools.cli.shared.value_types import Directory

_ONLY_TLS = (
    "requires TLS, which `pegel monitor` does not use. Run Prometheus with the prometheus.yml that "
    "`pegel deploy plan` has written, or see 'Your own Prometheus' in docs/operations/monitoring.md"
)
_TLS_TIMEOUT = 2.0
_LOOK_SECONDS = 1.0


def _port_options(function: Callable[..., None]) -> Callable[..., None]:
    for name, port in reversed(configuration.PORTS.items()):
        function = click.option(
            f"--{name}-port",
            name,
            type=click.IntRange(0, 65535),
            default=port,
            show_default=True,
            help="A free port is chosen if you give 0, or if the default is in use.",
        )(function)
    return function


def _addresses(_context: click.Context, _option: click.Parameter, texts: Any) -> list[str]:
    parts = [part.strip() for text in texts for part in text.split(",")]
    if encrypted := [part for part in parts if part.startswith("https://")]:
        raise click.BadParameter(f"{encrypted[0]} {_ONLY_TLS}")
    try:
        return [
            write_address(*parse_address(part.removeprefix("http://").rstrip("/")))
            for part in parts
            if part
        ]
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def _alerts(_context: click.Context, _option: click.Parameter, texts: Any) -> list[str]:
    try:
        names = (part.strip() for text in texts for part in text.split(","))
        return list(dict.fromkeys(map(built_in_rules.alert_named, filter(None, names))))
    except ValueError as error:
        raise click.BadParameter(str(error)) from None


def _url(_context: click.Context, _option: click.Parameter, text: str | None) -> str | None:
    if text is None:
        return None
    with suppress(ValueError):
        url = urlsplit(text if "://" in text else f"http://{text}")
        is_plain = url.hostname and url.port != 0 and url.username is None and " " not in text
        if url.scheme in {"http", "https"} and is_plain:
            # Prometheus adds the path of the API itself.
            prefix = re.sub(r"/api/v\d(/alerts)?$", "", url.path.rstrip("/"))
            return f"{url.scheme}://{url.netloc}{prefix}"
    raise click.BadParameter("give HOST:PORT, or an http or https URL without a password")


@click.command()
@click.option(
    "--data-dir",
    default="pegel-data",
    show_default=True,
    type=Directory(),
    help="Data directory of the cluster, as given to `pegel up`.",
)
@click.option(
    "--node",
    "nodes",
    multiple=True,
    callback=_addresses,
    metavar="HOST:PORT",
    help="For any other cluster: the http.listener of a node. May be repeated. Name each "
    "dedicated controller; brokers are found through any node.",
)
@click.option(
    "-b",
    "--bootstrap",
    metavar="HOST:PORT,…",
    help="With --node: brokers for the exporter, which adds the lag of consumer groups.",
)
@click.option(
    "--app",
    "apps",
    multiple=True,
    callback=_addresses,
    metavar="HOST:PORT",
    help="A program that serves the metrics of Pegel's client. May be repeated.",
)
@click.option(
    "--history",
    type=Directory(path_type=Path),
    metavar="DIRECTORY",
    help="Keep Prometheus' data in this directory, so that the next start has the last 15 days.",
)
@click.option(
    "--alertmanager",
    "own_alertmanager",
    callback=_url,
    metavar="URL",
    help="Send alerts to your own Alertmanager, at this URL or HOST:PORT, and start none.",
)
@click.option(
    "--without-alert",
    "without_alerts",
    multiple=True,
    callback=_alerts,
    metavar="NAME",
    help="Turn a built-in alert off, such as PegelLagGrowing. May be repeated.",
)
@click.option(
    "--compose",
    type=Directory(path_type=Path),
    metavar="DIRECTORY",
    help="Start nothing, but write a Compose file and all configuration into this directory.",
)
@click.option(
    "--docker",
    type=click.Choice(["desktop", "engine"]),
    help="With --compose: the kind of Docker.  [default: engine on Linux, but desktop on macOS "
    "and under WSL without dockerd]",
)
@_port_options
@command_config_option(
    "With --node: a client.properties file with the brokers, SASL and TLS settings of the exporter."
)
def monitor(
    data_dir: str,
    nodes: list[str],
    bootstrap: str | None,
    apps: list[str],
    compose: Path | None,
    docker: str | None,
    history: Path | None,
    own_alertmanager: str | None,
    without_alerts: list[str],
    **ports: int,
) -> None:
    """Run Prometheus and Grafana for a cluster, with Pegel's alerts and dashboards.

    Grafana and Alertmanager are started if they are installed; if one fails, the others go on. All
    run until Ctrl-C, and keep no data without --history. Brokers that join are monitored too.
    The command waits for a cluster that has not started yet. Your own pegel-rules/*.yml,
    pegel-jobs/*.yml and pegel-dashboards/*.json are read from the current directory, and again
    whenever they change. If the nodes of --node need a login, it comes from --command-config,
    PEGEL_USER or PEGEL_TOKEN_FILE.

    \b
    pegel monitor                              for this directory's `pegel up`
    pegel monitor --node a:9098 --node b:9098  for another cluster
    pegel monitor --compose pegel-monitoring   files for `docker compose up`
    """
    file = chosen_properties()
    option = "--command-config" if file else "--bootstrap"
    if bootstrap and not nodes:
        raise click.UsageError(f"{option} needs --node: the address of each node's HTTP listener")
    if file and not os.path.isfile(file.path):
        raise click.UsageError(f"the exporter cannot read a pipe: give {option} a regular file")
    if docker and not compose:
        raise click.UsageError("--docker needs --compose")
    source_of = click.get_current_context().get_parameter_source
    given = {name: ports[name] for name in ports if source_of(name) != ParameterSource.DEFAULT}
    if compose and (bootstrap or ports["exporter"] != configuration.PORTS["exporter"]):
        raise click.UsageError(f"--compose has no exporter: remove {option} and --exporter-port")
    if compose and 0 in ports.values():
        raise click.UsageError("--compose cannot pick free ports: give their numbers")
    rules, jobs, dashboards = map(own_files.read, own_files.KINDS)
    if not compose:
        prometheus_program()
        _wait_for_cluster(nodes, Path(data_dir))
    if nodes:
        login = logins.of_nodes(nodes)
        read = partial(discovery.read_brokers, authorization=login.header if login else "")
        cluster = Cluster(
            Targets(nodes, login=login),
            bootstrap,
            find_nodes=discovery.RegisteredBrokers(nodes, read),
            command_config=file.path if file else None,
        )
    else:
        cluster = _local_cluster(Path(data_dir))
    targets = replace(
        cluster.targets,
        apps=apps,
        alertmanager=own_alertmanager,
        rules=rules,
        jobs=jobs,
        dashboards=dashboards,
        without_alerts=without_alerts,
    )
    cluster = replace(cluster, targets=targets)
    if compose:
        desktop = docker == "desktop" if docker else _has_docker_desktop()
        _write_compose(compose, cluster.targets, desktop, ports, history)
        return
    chosen = choose_ports(cluster, given)
    for name, port in ports.items():
        if chosen[name] != port:
            click.echo(f"pegel: port {port} is in use, so {name} gets another one", err=True)
    if history is None:
        _run(cluster, chosen)
        return
    with closing(_lock_history(history)):
        _run(cluster, chosen, history.absolute())


def _lock_history(history: Path) -> Lock:
    """Debian's Prometheus takes no lock by default, and two of them would damage the history."""
    try:
        history.mkdir(parents=True, exist_ok=True)
        return RealDisk().lock(str(history / "pegel-monitor.lock"))
    except LockedError:
        raise MonitorError(
            f"another `pegel monitor` uses {history}: stop it, or give --history another folder"
        ) from None
    except OSError as error:
        raise MonitorError(f"{history} cannot be used: {error.strerror}") from None


def _no_cluster_in(directory: Path) -> str:
    return (
        f"there is no cluster in {directory}: run `pegel up` in this directory, or give its "
        "--data-dir. For any other cluster, name each node with --node"
    )


def _local_cluster(directory: Path) -> Cluster:
    found = discovery.current_layout(directory)
    if found is None:
        raise MonitorError(_no_cluster_in(directory))
    nodes = discovery.listeners_of(found)
    login = logins.of_local_cluster(directory, found)
    access: dict[str, str] = {}
    if (password := directory.resolve() / layout.PASSWORD_FILE).exists():
        access |= {"PEGEL_USER": layout.ADMIN, "PEGEL_PASSWORD_FILE": str(password)}
    if (authority := directory.resolve() / layout.AUTHORITY_FILE).exists():
        access["PEGEL_TLS_CA"] = str(authority)
    return Cluster(
        Targets(nodes, login=login), found.bootstrap, access, discovery.in_directory(directory)
    )


def _has_docker_desktop() -> bool:
    """A guess. Under WSL, containers run in Docker Desktop unless an engine is installed there."""
    is_wsl = "microsoft" in platform.release().lower()
    return sys.platform != "linux" or (is_wsl and not shutil.which("dockerd"))


def _write_compose(
    folder: Path, targets: Targets, desktop: bool, ports: Mapping[str, int], history: Path | None
) -> None:
    kept = configuration.History(history.resolve(), os.getuid(), os.getgid()) if history else None
    files = configuration.compose_files(targets, desktop=desktop, ports=ports, history=kept)
    try:
        if folder.exists() and any(folder.iterdir()) and not _has_all(folder, files):
            raise MonitorError(f"{folder} is not empty: name a new directory, or remove this one")
        if history:  # Docker would create it for root
            history.mkdir(parents=True, exist_ok=True)
        configuration.write(folder, files)
    except OSError as error:
        raise MonitorError(
            f"{error.filename or folder} cannot be written: {error.strerror}"
        ) from None
    echo(f"wrote {folder}, for Docker {'Desktop' if desktop else 'Engine'} (see --docker)")
    echo(f"start it with: docker compose -f {shlex.quote(str(folder / 'compose.yml'))} up")
    echo(f"then open Grafana at http://localhost:{ports['grafana']}")
    unused = {"exporter", "alertmanager"} if targets.alertmanager else {"exporter"}
    for name, port in ports.items():
        if name not in unused and port_problem(port):
            echo(f"port {port} is in use: give --{name}-port, unless the containers already run")


def _has_all(folder: Path, files: Mapping[str, str]) -> bool:
    """Whether writing these files would change nothing."""
    paths = {folder / name: text.encode() for name, text in files.items()}
    return all(path.is_file() and path.read_bytes() == data for path, data in paths.items())


def _wait_for_cluster(nodes: Sequence[str], directory: Path) -> None:
    """Return once one of the nodes responds; without nodes, one of those in ``directory``."""
    told = ""
    while True:
        found = None if nodes else discovery.current_layout(directory)
        listeners = discovery.listeners_of(found) if found else nodes
        if not (problem := _why_not_running(listeners) if listeners else _no_cluster_in(directory)):
            return
        if problem != told:
            echo(f"pegel: waiting for the cluster, because {problem}", err=True)
        told = problem
        time.sleep(_LOOK_SECONDS)


def _why_not_running(nodes: Sequence[str]) -> str:
    """Return "" if a node responds. Raises MonitorError if the nodes require TLS."""
    # A response alone proves nothing: other programs may serve their start page for any path.
    silent = [node for node in nodes if b'"status"' not in (fetch(f"http://{node}/healthz") or b"")]
    problem = f"no node responds at {', '.join(silent)}"
    if len(silent) == len(nodes):
        for node in silent:
            if asyncio.run(_requires_tls(node)):
                raise MonitorError(f"{node} {_ONLY_TLS}")
        return (
            f"{problem}. If the cluster is running, give each node's http.listener as --node, not "
            "its port for clients"
        )
    if silent:
        click.echo(f"pegel: {problem}; monitoring starts anyway", err=True)
    return ""


async def _requires_tls(node: str) -> bool:
    with suppress(TimeoutError):
        return await asyncio.wait_for(speaks_tls(RealNetwork(), *parse_address(node)), _TLS_TIMEOUT)
    return False


def _run(cluster: Cluster, ports: Mapping[str, int], history: Path | None = None) -> None:
    stopped = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stopped.set())
    folder = Path(tempfile.mkdtemp(prefix="pegel-monitor-"))  # stays after an error, for its logs
    processes = Processes(folder, stopped.is_set)
    try:
        with suppress(KeyboardInterrupt), closing(Ports()) as free:
            echo(f"{'nodes':<14}{', '.join(f'http://{n}/' for n in cluster.targets.nodes)}")
            stack = Stack(processes, folder, ports, free, history)
            for name, where in stack.start(cluster):
                echo(f"{name:<14}{where}")
            watchers = list(_watch_own_files(cluster.targets, processes, folder, stack.prometheus))
            if cluster.targets.without_alerts:
                echo(f"{'alerts off':<14}{', '.join(cluster.targets.without_alerts)}")
            echo("Ctrl-C stops the monitoring")
            nodes = discovery.Discovery(folder, cluster.targets.nodes, cluster.find_nodes)
            for message in processes.watch(
                needed="Prometheus",
                chore=lambda: chain(nodes.refresh(), *(w.refresh() for w in watchers)),
            ):
                echo(f"pegel: {message}", err=True)
    finally:
        processes.stop()
    _clean_up(folder, keep_logs=processes.has_failures)


def _watch_own_files(
    targets: Targets, processes: Processes, folder: Path, address: str
) -> Iterator[reloading.Watcher]:
    """Name the user's files of each kind, and yield a watcher for them."""
    prometheus = reloading.Prometheus(processes, folder, address)
    # Grafana looks for changed files by itself.
    load_dashboards = partial(reloading.replace_copies, folder, configuration.OWN_DASHBOARDS)
    for title, kind, files, load in (
        ("own rules", own_files.RULES, targets.rules, prometheus.load_rules),
        ("own jobs", own_files.JOBS, targets.jobs, prometheus.load_jobs),
        ("own boards", own_files.DASHBOARDS, targets.dashboards, load_dashboards),
    ):
        echo(f"{title:<14}{own_files.described(kind, files)}")
        yield reloading.Watcher(kind, files, load)


def _clean_up(folder: Path, *, keep_logs: bool) -> None:
    data = [path for path in folder.glob("*") if path.is_dir()] if keep_logs else [folder]
    for path in data:
        shutil.rmtree(path, ignore_errors=True)
