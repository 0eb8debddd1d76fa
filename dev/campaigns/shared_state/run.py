"""A cluster whose nodes are killed, paused and restarted while programs use its shared state."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from contextlib import AsyncExitStack
from functools import partial
from random import Random

import pegel
from dev.campaigns.shared_state.programs import Programs, programs_at
from pegel.testing import LocalCluster
from pegel_bench.chaos.hosts import HostsCluster
from pegel_bench.chaos.wakeups import missed_wakeups

CLIENTS = 3
# Seconds: between two faults, and how long each lasts. Controllers elect another one after half a
# second or so, and brokers are fenced after two.
_CALM, _FAULT = 1.0, 4.0


_CLOCK_OFF_MS = 600_000

# What begins a fault of a node, and what ends it.
Fault = tuple[Callable[[int], object], Callable[[int], object]]


def faults_of(cluster: LocalCluster) -> Mapping[str, Fault]:
    """By name; hosts can fail in more ways than processes."""
    faults: dict[str, Fault] = {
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
    return faults


async def break_nodes(cluster: LocalCluster, seconds: float, rng: Random) -> list[str]:
    """One after the other, at least one; every other fault hits the active controller."""
    ends = time.monotonic() + seconds
    possible, faults = faults_of(cluster), list[str]()
    while not faults or time.monotonic() < ends:
        await asyncio.sleep(rng.uniform(0, 2 * _CALM))
        node = rng.choice(sorted(cluster.nodes))
        if rng.random() < 0.5:
            node = await asyncio.to_thread(cluster.active_controller, 60)
        fault = rng.choice([*possible])
        faults.append(f"{fault} {node}")
        begin, end = possible[fault]
        await asyncio.to_thread(begin, node)
        await asyncio.sleep(rng.uniform(0, _FAULT))
        await asyncio.to_thread(end, node)
    return faults


async def play(cluster: LocalCluster, seconds: float, seed: int) -> tuple[Programs, list[str]]:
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
    programs.mistakes += missed_wakeups(cluster)
    return programs, faults
