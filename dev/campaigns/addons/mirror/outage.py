"""Two sites write and mirror each other over a bad link.

Each site is a network namespace with three brokers; the mirror runs at the edge, for both
directions. Brokers and the mirror are killed at random, and then the link is down. Afterwards each
side must have every committed record of the other once and in order. Needs root on Linux.
"""

from __future__ import annotations

import argparse
import re
import sys
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from random import Random

from dev.campaigns.addons.mirror.link import Link
from dev.campaigns.addons.mirror.sites import HOSTS, conduct_on_hosts, start_sites
from dev.campaigns.addons.mirror.topics import (
    check_command,
    check_copies,
    create_topics,
    new_writer,
)
from dev.campaigns.runner import PEGEL, Fault, Program, http_request, say, until
from pegel_bench.chaos.lan import Lan

METRICS_PORT = 9309


def records_copied(lan: Lan) -> list[int]:
    """By the running mirror, on each of the two routes."""
    try:
        page = http_request(f"http://{lan.address(HOSTS['edge'])}:{METRICS_PORT}/metrics")
    except OSError:  # the mirror is starting
        return [0, 0]
    counts = re.findall(rb"^pegel_mirror_records_total\S+ (\d+)", page, re.MULTILINE)
    return list(map(int, counts)) or [0, 0]


def until_flowing(lan: Lan) -> float:
    """Return the seconds until both routes have committed more records."""
    began, before = time.monotonic(), records_copied(lan)

    def both_flow() -> bool:
        return all(now > earlier for now, earlier in zip(records_copied(lan), before, strict=True))

    until(both_flow, "both routes flow", timeout=600)
    return time.monotonic() - began


def campaign(lan: Lan, options: argparse.Namespace, folder: Path) -> list[str]:
    rng = Random(options.seed)
    link = Link(lan, *HOSTS.values(), options.delay / 1000, options.loss / 100, options.seed)
    writers = {name: new_writer(rng.getrandbits(32)) for name in HOSTS}

    def kill(victim: Program) -> None:
        Fault("kill", Program.kill, Program.start, partial(rng.uniform, 0, 3)).strike(victim)
        time.sleep(rng.uniform(5, 10))

    with ExitStack() as stack:
        sites = start_sites(lan, 3, folder, stack)
        edge, centre = sites.values()
        time.sleep(2)  # brokers are listed before they can take replicas

        def command(name: str, *words: str) -> list[str]:
            route = [edge.argument, centre.argument, "--both-ways"]
            return lan.command(HOSTS["edge"], [*PEGEL, "mirror", name, *route, *words])

        with ExitStack() as writing:
            for name, site in sites.items():
                create_topics(site.client)
                writing.enter_context(writers[name].writing(site.bootstrap))
            run = command("run", "--listen", f"0.0.0.0:{METRICS_PORT}")
            mirror = stack.enter_context(Program(run, folder / "mirror.log"))
            until_flowing(lan)
            for turn in range(options.kills):
                kill(rng.choice([[mirror], edge.nodes, centre.nodes][turn % 3]))
            for seconds in options.down:
                until_flowing(lan)
                say(f"the link is down for {seconds:g} s")
                link.is_up, ends = False, time.monotonic() + seconds
                if seconds >= 100:
                    for victim in (rng.choice(edge.nodes), rng.choice(centre.nodes), mirror):
                        kill(victim)
                time.sleep(max(0, ends - time.monotonic()))
                link.is_up = True
                say(f"the link is back; both routes flow after {until_flowing(lan):.1f} s")
        return [
            *check_command(command("check", "--timeout", "60")),
            *check_command(command("status")),
            *check_copies(writers["edge"], edge.client, centre.client, "edge."),
            *check_copies(writers["centre"], centre.client, edge.client, "centre."),
        ]


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kills", type=int, default=12, help="while the link is up")
    parser.add_argument("--down", type=float, nargs="*", default=[150, 30], help="seconds, each")
    sys.exit(conduct_on_hosts(campaign, parser, delay=20))
