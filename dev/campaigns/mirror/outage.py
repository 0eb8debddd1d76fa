"""Two sites write and mirror each other over a bad link: ``python -m dev.campaigns.mirror.outage``.

Each site is a network namespace with three brokers; the mirror runs at the edge, for both
directions. Brokers and the mirror are killed at random, and then the link is down. Afterwards each
side must have every committed record of the other once and in order. Needs root on Linux.
"""

from __future__ import annotations

import argparse
import asyncio
import random
import re
import shutil
import sys
import tempfile
import time
import urllib.request
from contextlib import AsyncExitStack
from pathlib import Path

import pegel
from dev.campaigns.mirror import programs
from dev.campaigns.mirror.link import Link
from dev.campaigns.mirror.programs import PEGEL, Program, Writer, say
from pegel_bench.chaos.lan import Lan, why_not

HOSTS = {"edge": 1, "centre": 2}
NODES = (1, 2, 3)
METRICS_PORT = 9309


def start_site(lan: Lan, name: str, folder: Path) -> tuple[str, list[Program]]:
    """Its bootstrap addresses, and its nodes."""
    host = HOSTS[name]
    address = lan.address(host)
    settings = {**programs.SETTINGS, "default.replication.factor": 3, "min.insync.replicas": 2}
    common = [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
    common += ["--controllers", ",".join(f"{n}@{address}:{9100 + n}" for n in NODES)]
    nodes = []
    for n in NODES:
        own = ["--node-id", str(n), "--listen", f"{address}:{9000 + n}"]
        own += ["--data-dir", str(folder / f"{name}-{n}")]
        command = lan.command(host, [*PEGEL, "server", *own, *common])
        nodes.append(Program(command, folder / f"{name}-{n}.log"))
    return ",".join(f"{address}:{9000 + n}" for n in NODES), nodes


def records_copied(lan: Lan) -> list[int]:
    """By the running mirror, on each route; none while it starts."""
    url = f"http://{lan.address(HOSTS['edge'])}:{METRICS_PORT}/metrics"
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as response:
            page = response.read().decode()
    except OSError:
        return []
    return [int(n) for n in re.findall(r"^pegel_mirror_records_total\S+ (\d+)", page, re.MULTILINE)]


async def until_flowing(lan: Lan, before: list[int]) -> float:
    """Seconds until both routes have committed more records."""
    began = time.monotonic()
    async with asyncio.timeout(600):
        while True:
            now = await asyncio.to_thread(records_copied, lan)
            if now and all(one > earlier for one, earlier in zip(now, before, strict=True)):
                return time.monotonic() - began
            await asyncio.sleep(0.05)


async def campaign(lan: Lan, options: argparse.Namespace, folder: Path) -> list[str]:
    rng = random.Random(options.seed)
    link = Link(lan, *HOSTS.values(), options.delay / 1000, options.loss / 100, options.seed)
    async with AsyncExitStack() as stack:
        clients, nodes, sites = {}, {}, []
        for name in HOSTS:
            bootstrap, nodes[name] = start_site(lan, name, folder)
            for node in nodes[name]:
                stack.callback(node.kill)
            sites.append(f"{name}={bootstrap}")
            clients[name] = await stack.enter_async_context(pegel.AsyncClient(bootstrap))
        for client in clients.values():
            while len((await client.admin.describe_cluster(timeout=600)).brokers) < len(NODES):
                await asyncio.sleep(0.5)
            await asyncio.sleep(2)  # they are listed before they can take replicas
            await programs.create_topics(client)
        stop, writers = asyncio.Event(), {name: Writer(rng.getrandbits(32)) for name in HOSTS}
        writing = [asyncio.create_task(writers[n].write(clients[n], stop)) for n in HOSTS]

        def command(name: str, *words: str) -> list[str]:
            return lan.command(
                HOSTS["edge"], [*PEGEL, "mirror", name, *sites, "--both-ways", *words]
            )

        mirror = Program(
            command("run", "--listen", f"0.0.0.0:{METRICS_PORT}"), folder / "mirror.log"
        )
        stack.callback(mirror.kill)
        await until_flowing(lan, [0, 0])

        async def kill(victim: Program) -> None:
            say(f"killing {victim.log.stem}")
            victim.kill()
            await asyncio.sleep(rng.uniform(0, 3))
            victim.start()
            await asyncio.sleep(rng.uniform(5, 10))

        for turn in range(options.kills):
            await kill(rng.choice([[mirror], nodes["edge"], nodes["centre"]][turn % 3]))
        for seconds in options.down:
            await until_flowing(lan, await asyncio.to_thread(records_copied, lan) or [0, 0])
            say(f"the link is down for {seconds:g} s")
            link.is_up, ends = False, time.monotonic() + seconds
            if seconds >= 100:
                for victim in (rng.choice(nodes["edge"]), rng.choice(nodes["centre"]), mirror):
                    await kill(victim)
            await asyncio.sleep(ends - time.monotonic())
            before = await asyncio.to_thread(records_copied, lan)
            link.is_up = True
            say(
                f"the link is back; both routes flow after {await until_flowing(lan, before):.1f} s"
            )
        stop.set()
        await asyncio.gather(*writing)
        faults = (
            []
            if await programs.run(*command("check", "--timeout", "60"))
            else ["`pegel mirror check` failed"]
        )
        if not await programs.run(*command("status")):
            faults.append("`pegel mirror status` failed")
        for name, other in (("edge", "centre"), ("centre", "edge")):
            faults += await programs.compare(
                writers[name], clients[name], clients[other], f"{name}."
            )
        return faults


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kills", type=int, default=12, help="while the link is up")
    parser.add_argument("--down", type=float, nargs="*", default=[150, 30], help="seconds, each")
    parser.add_argument("--delay", type=float, default=20, help="ms in each direction")
    parser.add_argument("--loss", type=float, default=1, help="percent of the packets")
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
