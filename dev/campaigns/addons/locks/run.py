"""A cluster whose nodes are killed, paused and restarted while programs use its shared state."""

from __future__ import annotations

import asyncio
import threading
from collections import Counter
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial
from random import Random

import pegel
from dev.campaigns.addons.locks.programs import Programs, programs_at
from dev.campaigns.runner import Fault, disturb
from pegel.testing import LocalCluster
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.wakeups import missed_wakeups

CLIENTS = 3
# Seconds: between two faults, and how long each lasts. Controllers elect another one after half a
# second or so, and brokers are fenced after two.
_CALM, _FAULT = 1.0, 4.0
_CLOCK_OFF_MS = 600_000


def faults_of(cluster: LocalCluster, rng: Random) -> list[Fault[int]]:
    """Hosts can fail in more ways than processes."""
    faults: dict[str, tuple[Callable[[int], object], Callable[[int], object]]] = {
        "kill": (cluster.kill, cluster.restart),
        "pause": (cluster.pause, cluster.resume),
        "terminate": (cluster.terminate, cluster.restart),
    }
    if isinstance(cluster, HostsCluster):
        network, clock = cluster.network, cluster.set_clock
        right = partial(clock, ahead_ms=0)

        def separate(node: int) -> None:
            network.separate([node], [min(cluster.nodes.keys() - {node})])

        def silence(node: int) -> None:
            for other in cluster.nodes.keys() - {node}:
                network.cut(node, other)

        faults |= {
            "unplug": (network.unplug, network.plug),
            "vanish": (cluster.vanish, cluster.restart),
            "cut a link of": (separate, lambda _: network.heal()),
            "let nobody hear": (silence, lambda _: network.heal()),
            "put forward the clock of": (lambda node: clock(node, _CLOCK_OFF_MS), right),
            "put back the clock of": (lambda node: clock(node, -_CLOCK_OFF_MS), right),
        }
    duration = partial(rng.uniform, 0, _FAULT)
    return [Fault(f"{name} node", begin, end, duration) for name, (begin, end) in faults.items()]


async def break_nodes(cluster: LocalCluster, seconds: float, rng: Random) -> Counter[str]:
    def choose_victim() -> int:
        """Every other fault hits the active controller."""
        node = rng.choice(sorted(cluster.nodes))
        return cluster.active_controller(60) if rng.random() < 0.5 else node

    faults, stopped = faults_of(cluster, rng), threading.Event()
    try:
        return await asyncio.to_thread(
            disturb, faults, choose_victim, seconds, rng, calm=_CALM, stopped=stopped
        )
    finally:
        stopped.set()


async def play(cluster: LocalCluster, seconds: float, seed: int) -> tuple[Programs, Counter[str]]:
    """What the programs have seen, and the faults."""
    rng = Random(seed)
    programs = Programs(rng)
    async with AsyncExitStack() as stack:
        clients = {
            f"client-{n}": await stack.enter_async_context(pegel.AsyncClient(cluster.bootstrap))
            for n in range(CLIENTS)
        }
        await clients["client-0"].state.put("ready", b"")
        addresses = {node_id: node.http for node_id, node in cluster.nodes.items()}
        if isinstance(cluster, HostsCluster):
            addresses = {}  # only known on the hosts themselves
        tasks = programs_at(programs, clients, addresses)
        try:
            faults = await break_nodes(cluster, seconds, rng)
        finally:
            ended = [task for task in tasks if task.done()]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        for task in ended:
            task.result()  # a program has failed
    programs.mistakes += map(str, missed_wakeups(cluster))
    return programs, faults
