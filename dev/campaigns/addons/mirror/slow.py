"""A backlog of large records crosses a very slow link.

An edge site and a centre are network namespaces with one broker each. All records must arrive once
and in order, and a small record that is written meanwhile must not wait for the whole backlog.
Needs root on Linux.
"""

from __future__ import annotations

import argparse
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from random import Random

import pegel
from dev.campaigns.addons.mirror.link import Link
from dev.campaigns.addons.mirror.sites import HOSTS, conduct_on_hosts, start_sites
from dev.campaigns.addons.mirror.topics import PARTITIONS, check_command
from dev.campaigns.runner import PEGEL, Program, say
from dev.support.losses import Values, by_partition, grouped, read_committed
from pegel_bench.chaos.lan import Lan


def values_of(client: pegel.Client, topic: str) -> Values[int]:
    if topic not in [found.name for found in client.admin.list_topics()]:
        return {}
    return by_partition(read_committed(client, topic))


def campaign(lan: Lan, options: argparse.Namespace, folder: Path) -> list[str]:
    rng, findings = Random(options.seed), []
    delay, loss, rate = options.delay / 1000, options.loss / 100, options.rate * 1000
    link = Link(lan, HOSTS["edge"], HOSTS["centre"], delay, loss, options.seed, rate)
    with ExitStack() as stack:
        sites = start_sites(lan, 1, folder, stack).values()
        edge, centre = (site.client for site in sites)
        for topic in ("images", "warnings"):
            edge.create_topic(topic, partitions=PARTITIONS)
        sent = [(number % 2, rng.randbytes(1_000_000)) for number in range(options.records)]
        for partition, value in sent:
            edge.send("images", value, partition=partition)
        images = grouped(sent)

        def command(name: str) -> list[str]:
            route = [site.argument for site in sites]
            return lan.command(HOSTS[options.at], [*PEGEL, "mirror", name, *route])

        mirror = stack.enter_context(Program(command("run"), folder / "mirror.log"))
        began, arrived, warned_after = time.monotonic(), 0, None
        while (copied := values_of(centre, "edge.images")) != images or not warned_after:
            if (count := sum(map(len, copied.values()))) > arrived:
                say(f"{count} of {options.records} large records have arrived")
                if not arrived:
                    edge.send("warnings", b"fire", partition=0)
                arrived = count
            if not warned_after and values_of(centre, "edge.warnings"):
                say(f"the small record has arrived, after {(warned_after := count)} large ones")
            mirror.check_running()
            if time.monotonic() - began > options.patience:
                findings.append(f"only {count} of {options.records} records have arrived")
                break
            time.sleep(5)
        say(f"the link has carried {link.carried / 1e6:.1f} MB for {options.records} MB of records")
        if warned_after == options.records:
            findings.append("the small record has waited for the whole backlog")
        findings += check_command([*command("status"), "--timeout", "30"])
    print(mirror.output(), end="")
    return findings


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--at", choices=list(HOSTS), default="edge", help="where the mirror runs")
    parser.add_argument("--records", type=int, default=5, help="of 1 MB each; at least 4")
    parser.add_argument("--rate", type=float, default=32, help="kB/s in each direction")
    parser.add_argument("--patience", type=float, default=1800, help="seconds for the backlog")
    sys.exit(conduct_on_hosts(campaign, parser, delay=600))
