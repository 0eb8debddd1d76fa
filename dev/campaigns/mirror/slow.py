"""A backlog of large records crosses a very slow link: ``python -m dev.campaigns.mirror.slow``.

An edge site and a centre are network namespaces with one broker each. All records must arrive once
and in order, and a small record that is written meanwhile must not wait for the whole backlog.
Needs root on Linux.
"""

from __future__ import annotations

import argparse
import asyncio
import random
import shutil
import sys
import tempfile
import time
from contextlib import AsyncExitStack
from pathlib import Path

import pegel
from dev.campaigns.mirror import programs
from dev.campaigns.mirror.link import Link
from dev.campaigns.mirror.programs import PARTITIONS, PEGEL, Program, say
from pegel_bench.chaos.lan import Lan, why_not

HOSTS = {"edge": 1, "centre": 2}


def start_site(lan: Lan, name: str, folder: Path) -> tuple[str, Program]:
    address = lan.address(HOSTS[name])
    words = [word for item in programs.SETTINGS.items() for word in ("--set", "=".join(item))]
    words += ["--controllers", f"1@{address}:9101", "--node-id", "1"]
    words += ["--listen", f"{address}:9001", "--data-dir", str(folder / name)]
    command = lan.command(HOSTS[name], [*PEGEL, "server", *words])
    return f"{address}:9001", Program(command, folder / f"{name}.log")


async def values_of(client: pegel.AsyncClient, topic: str) -> list[list[bytes | None]]:
    if topic not in [found.name for found in await client.admin.list_topics()]:
        return []
    return [[r.value for r in some] for some in await programs.read_all(client, topic)]


async def campaign(lan: Lan, options: argparse.Namespace, folder: Path) -> list[str]:
    rng, faults = random.Random(options.seed), []
    delay, loss, rate = options.delay / 1000, options.loss / 100, options.rate * 1000
    link = Link(lan, HOSTS["edge"], HOSTS["centre"], delay, loss, options.seed, rate)
    async with AsyncExitStack() as stack:
        clients, sites = [], []
        for name in HOSTS:
            bootstrap, node = start_site(lan, name, folder)
            stack.callback(node.kill)
            sites.append(f"{name}={bootstrap}")
            clients.append(await stack.enter_async_context(pegel.AsyncClient(bootstrap)))
            await clients[-1].admin.describe_cluster(timeout=600)
        edge, centre = clients
        for topic in ("images", "warnings"):
            await edge.create_topic(topic, partitions=PARTITIONS)
        for number in range(options.records):
            await edge.send("images", rng.randbytes(1_000_000), partition=number % 2)
        images = await values_of(edge, "images")

        def command(name: str) -> list[str]:
            return lan.command(HOSTS[options.at], [*PEGEL, "mirror", name, *sites])

        mirror = Program(command("run"), folder / "mirror.log")
        stack.callback(mirror.kill)
        began, arrived, warned_after = time.monotonic(), 0, None
        while (copied := await values_of(centre, "edge.images")) != images or not warned_after:
            if (count := sum(map(len, copied))) > arrived:
                say(f"{count} of {options.records} large records have arrived")
                if not arrived:
                    await edge.send("warnings", b"fire", partition=0)
                arrived = count
            if not warned_after and any(await values_of(centre, "edge.warnings")):
                say(f"the small record has arrived, after {(warned_after := count)} large ones")
            if time.monotonic() - began > options.patience or mirror.process.poll() is not None:
                faults.append(f"only {count} of {options.records} records have arrived")
                break
            await asyncio.sleep(5)
        say(f"the link has carried {link.carried / 1e6:.1f} MB for {options.records} MB of records")
        if warned_after == options.records:
            faults.append("the small record has waited for the whole backlog")
        if not await programs.run(*command("status"), "--timeout", "30"):
            faults.append("`pegel mirror status` failed")
    print((folder / "mirror.log").read_text(), end="")
    return faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--at", choices=list(HOSTS), default="edge", help="where the mirror runs")
    parser.add_argument("--records", type=int, default=5, help="of 1 MB each; at least 4")
    parser.add_argument("--rate", type=float, default=32, help="kB/s in each direction")
    parser.add_argument("--delay", type=float, default=600, help="ms in each direction")
    parser.add_argument("--loss", type=float, default=1, help="percent of the packets")
    parser.add_argument("--patience", type=float, default=1800, help="seconds for the backlog")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    if reason := why_not():
        parser.error(f"it {reason}")
    lan, folder = Lan.enter(), Path(tempfile.mkdtemp(prefix="pegel-mirror-"))
    for host in HOSTS.values():
        lan.add(host)
    say(f"logs are in {folder}, and stay there after a failure")
    faults = asyncio.run(campaign(lan, options, folder))
    if not faults:
        shutil.rmtree(folder)
    return programs.conclude(faults)


if __name__ == "__main__":
    sys.exit(main())
