"""An edge site and a centre, each in a network namespace of its own."""

from __future__ import annotations

import argparse
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pegel
from dev.campaigns.addons.mirror.topics import SETTINGS
from dev.campaigns.runner import PEGEL, Program, conduct, until
from pegel_bench.chaos.lan import Lan, why_not

HOSTS = {"edge": 1, "centre": 2}


class Site(NamedTuple):
    """``argument`` names the site for ``pegel mirror``."""

    argument: str
    bootstrap: str
    nodes: list[Program]
    client: pegel.Client


def start_sites(lan: Lan, brokers: int, folder: Path, stack: ExitStack) -> dict[str, Site]:
    """Return once both sites serve; ``stack`` stops them."""
    sites = {name: _start_site(lan, name, brokers, folder, stack) for name in HOSTS}

    def have_all_brokers() -> bool:
        clusters = (site.client.admin.describe_cluster(timeout=600) for site in sites.values())
        return all(len(cluster.brokers) == brokers for cluster in clusters)

    until(have_all_brokers, "the sites have all their brokers")
    return sites


def _start_site(lan: Lan, name: str, brokers: int, folder: Path, stack: ExitStack) -> Site:
    address, node_ids = lan.address(HOSTS[name]), range(1, brokers + 1)
    replicas = {"default.replication.factor": brokers, "min.insync.replicas": min(2, brokers)}
    common = [f"--set={key}={value}" for key, value in {**SETTINGS, **replicas}.items()]
    common += ["--controllers", ",".join(f"{n}@{address}:{9100 + n}" for n in node_ids)]
    nodes = []
    for n in node_ids:
        own = ["--node-id", str(n), "--listen", f"{address}:{9000 + n}"]
        own += ["--data-dir", str(folder / f"{name}-{n}")]
        command = lan.command(HOSTS[name], [*PEGEL, "server", *own, *common])
        nodes.append(stack.enter_context(Program(command, folder / f"{name}-{n}.log")))
    bootstrap = ",".join(f"{address}:{9000 + n}" for n in node_ids)
    client = stack.enter_context(pegel.Client(bootstrap))
    return Site(f"{name}={bootstrap}", bootstrap, nodes, client)


def conduct_on_hosts(
    campaign: Callable[[Lan, argparse.Namespace, Path], list[str]],
    parser: argparse.ArgumentParser,
    *,
    delay: float,
) -> int:
    """Add the link's options to the parser, and run the campaign; returns the exit code."""
    parser.add_argument("--delay", type=float, default=delay, help="ms in each direction")
    parser.add_argument("--loss", type=float, default=1, help="percent of the packets")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if reason := why_not():
        parser.error(f"it {reason}")
    lan = Lan.enter()
    for host in HOSTS.values():
        lan.add(host)
    return conduct(partial(campaign, lan, options))
