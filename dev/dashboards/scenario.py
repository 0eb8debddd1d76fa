"""Takes a cluster with a known load through failures, while Prometheus watches."""

from __future__ import annotations

import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from prometheus_client import CollectorRegistry, MetricsHandler

import pegel
from dev.dashboards.shop import GROUP, TOPIC, Shop
from dev.dashboards.source import STEP
from dev.support.node import free_port
from dev.support.prometheus import Stack
from pegel.metrics.clients import ClientCollector
from pegel.runtime.networks.threaded_http import ThreadedHttpServer
from pegel.testing import LocalCluster

# The times of the rules are divided by this. Scrapes and dashboards are as with `pegel monitor`.
SPEED = 10
# Seconds for each phase: until its rates have settled, and its slowest alert has begun or ended.
PHASES = {"idle": 40, "steady": 65, "stuck": 115, "one-dead": 80, "all-dead": 75, "recovered": 110}
OFFSETS_PARTITIONS = 3
# A plain failover is drawn for this long, with the kill in the middle.
FAILOVER_MINUTES = 3
_WARM_UP_SECONDS = 40
_SETTINGS = {"offsets.topic.num.partitions": str(OFFSETS_PARTITIONS)}
_PEGEL = (sys.executable, "-m", "pegel")


@dataclass
class Played:
    """What happened.

    Attributes:
        ends: when each phase ended, in Unix seconds.
        targets: the address of each node in Prometheus.
        victim: the node that was killed first, which coordinated the group.
        controllers: the active controller at the end of each phase that has one.
        bench: the rows that `pegel bench --json` printed before the first phase.
    """

    ends: dict[str, int] = field(default_factory=dict)
    targets: dict[int, str] = field(default_factory=dict)
    victim: int = 0
    controllers: dict[str, int] = field(default_factory=dict)
    bench: list[dict[str, Any]] = field(default_factory=list)


def play(folder: Path) -> Played:
    """Takes eight minutes, and leaves Prometheus' data in ``folder``."""
    folder.mkdir(parents=True)
    with ExitStack() as running:
        cluster = running.enter_context(LocalCluster(3, settings=_SETTINGS))
        centre = running.enter_context(LocalCluster(1))
        routes = folder / "mirror.toml"
        routes.write_text(
            f'sites.edge.bootstrap = "{cluster.bootstrap}"\n'
            f'sites.centre.bootstrap = "{centre.bootstrap}"\n'
            'routes = [{from = "edge", to = "centre"}]\n'
        )
        bench_port, exporter, mirror = free_port(), _free_address(), _free_address()
        targets = {
            "pegel": [node.http for node in cluster.nodes.values()],
            "pegel-exporter": [exporter],
            "pegel-mirror": [mirror],
            "pegel-clients": [running.enter_context(_own_metrics())],
            "pegel-bench": [f"127.0.0.1:{bench_port}"],
        }
        running.enter_context(Stack(folder, targets, speed=SPEED, scrape_seconds=STEP))
        bench = [*_PEGEL, "bench", "--seconds=2", "--json", f"--prometheus={bench_port}"]
        played = Played(bench=json.loads(subprocess.check_output(bench))["rows"])
        running.enter_context(_serving(folder, exporter, "exporter", "-b", cluster.bootstrap))
        running.enter_context(_serving(folder, mirror, "mirror", "run", f"--routes={routes}"))
        _go_through_phases(cluster, played)
    return played


def play_failover(folder: Path) -> Played:
    """Kill one leader under a healthy load, and leave Prometheus' data in ``folder``.

    The only phase is "one-dead". Alerts wait for their real times.
    """
    half = FAILOVER_MINUTES * 60 // 2
    with LocalCluster(3, settings=_SETTINGS) as cluster:
        targets = {"pegel": [node.http for node in cluster.nodes.values()]}
        shop = Shop(cluster.bootstrap, has_refused_client=False)
        with Stack(folder, targets, scrape_seconds=STEP), shop.running():
            _wait("steady", _WARM_UP_SECONDS + half)
            victim = cluster.leader_of(TOPIC, 0)
            cluster.kill(victim)
            return Played(ends={"one-dead": _wait("one-dead", half)}, victim=victim)


@contextmanager
def recorded(folder: Path) -> Iterator[Stack]:
    """Serve what Prometheus saw in a scenario."""
    with Stack(folder, {}, scrape_seconds=STEP) as stack:
        yield stack


def _go_through_phases(cluster: LocalCluster, played: Played) -> None:
    def stay(phase: str) -> None:
        played.ends[phase] = _wait(phase, PHASES[phase])
        if phase != "all-dead":
            played.controllers[phase] = cluster.active_controller()

    played.targets = {node.node_id: node.http for node in cluster.nodes.values()}
    stay("idle")
    shop = Shop(cluster.bootstrap)
    with shop.running():
        stay("steady")
        shop.is_stuck = True
        stay("stuck")
        with pegel.Client(cluster.bootstrap) as client:
            played.victim = client.admin.describe_groups([GROUP])[GROUP].coordinator
        cluster.kill(played.victim)
        stay("one-dead")
        cluster.kill_all()
        stay("all-dead")
        cluster.restart(*cluster.nodes)
        shop.is_stuck = False
        stay("recovered")


def _wait(phase: str, seconds: int) -> int:
    """Let a phase pass, and return its end in Unix seconds, rounded down to a step."""
    print(f"{phase}: {seconds} s", flush=True)
    end = (int(time.time()) + seconds) // STEP * STEP
    time.sleep(end + 1 - time.time())
    return end


def _free_address() -> str:
    return f"127.0.0.1:{free_port()}"


@contextmanager
def _serving(logs: Path, address: str, *words: str) -> Iterator[None]:
    """Run a command that serves its metrics at this address."""
    with (
        (logs / f"{words[0]}.log").open("w") as log,
        subprocess.Popen([*_PEGEL, *words, "--listen", address], stdout=log, stderr=log) as process,
    ):
        try:
            yield
        finally:
            process.kill()


@contextmanager
def _own_metrics() -> Iterator[str]:
    registry = CollectorRegistry()
    registry.register(ClientCollector())
    server = ThreadedHttpServer(("127.0.0.1", 0), MetricsHandler.factory(registry))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        server.server_close()
