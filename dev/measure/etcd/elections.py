"""How long the election of a partition's leader takes, with and without use of shared state."""

from __future__ import annotations

import asyncio
import random
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from itertools import count, product
from statistics import median, quantiles

import pegel
from dev.measure.etcd import loads
from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.config import ClientOptions, parse_bootstrap
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.runtime.clock import RealClock
from pegel.runtime.network import RealNetwork
from pegel.testing import LocalCluster

_PARTITIONS = 10
# Between questions to a broker, and until the changes that a pause had saved are used up.
_INTERVAL = 0.002
_SAVED_FOR = 3.0
_TIMEOUT = 60.0
# Seconds in which the writers cause several snapshots of the metadata, and between two probes.
PROBED_FOR = 90.0
_PROBE_INTERVAL = 0.01
_KILLED = {False: "a broker dies", True: "the active controller dies with it"}


async def compare(cluster: LocalCluster, rounds: int) -> str:
    """Two tables in Markdown. Raises PegelError."""
    times: dict[tuple[bool, str], list[float]] = {}
    await loads.fill(cluster.bootstrap)
    for _, is_active, load in product(range(rounds), _KILLED, loads.LOADS):
        taken = await election(cluster, load, is_active=is_active)
        times.setdefault((is_active, load), []).append(taken)
        print(f"{_KILLED[is_active]}, load {load}: {taken * 1000:.0f} ms", file=sys.stderr)
    lines = [f"| load | {' | '.join(_KILLED.values())} |", "|---|---|---|"]
    for load, name in loads.LOADS.items():
        cells = [_shown(times[is_active, load]) for is_active in _KILLED]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    lines += [
        "",
        "| load | a change of metadata | 99th percentile | longest |",
        "|---|---|---|---|",
    ]
    for load in "none", "writers":
        print(f"changes of metadata for {PROBED_FOR:.0f} s, load {load}", file=sys.stderr)
        found = await metadata_changes(cluster.bootstrap, load)
        figures = median(found), quantiles(found, n=100, method="inclusive")[-1], max(found)
        cells = [f"{figure * 1000:.0f} ms" for figure in figures]
        lines.append(f"| {loads.LOADS[load]} | {' | '.join(cells)} |")
    return "\n".join(lines)


async def metadata_changes(bootstrap: str, load: str) -> list[float]:
    """The times until all brokers have a changed setting, which takes the way of an election.

    Thousands of these find the rare pauses that a few elections would miss.
    """
    times: list[float] = []
    async with pegel.AsyncClient(bootstrap) as client, loads.running(bootstrap, load):
        await client.admin.create_topic("probed")
        await asyncio.sleep(_SAVED_FOR)
        ends, values = time.perf_counter() + PROBED_FOR, count(1_000_000)
        while (began := time.perf_counter()) < ends or len(times) < 2:
            await client.admin.alter_config("topic", "probed", {"retention.ms": next(values)})
            times.append(time.perf_counter() - began)
            await asyncio.sleep(_PROBE_INTERVAL)
        await client.admin.delete_topic("probed")
    return times


def _shown(times: Sequence[float]) -> str:
    return f"{median(times) * 1000:.0f} ms ({min(times) * 1000:.0f} to {max(times) * 1000:.0f})"


async def election(cluster: LocalCluster, load: str, *, is_active: bool) -> float:
    """From the death of a leader until both other brokers name the next one.

    It is dead when the kernel has closed its connections: before that, nobody can know.
    The node is started again afterwards. ``is_active``: it is the active controller.
    """
    active = cluster.active_controller()
    leader = active if is_active else max(cluster.nodes.keys() - {active})
    others = [node for node in cluster.nodes if node != leader]
    asking = Cluster(
        parse_bootstrap(cluster.bootstrap),
        network=RealNetwork(),
        clock=RealClock(),
        rng=random.Random(),
        options=ClientOptions(),
    )
    brokers = [Endpoint(node, *parse_bootstrap(cluster.nodes[node].client)[0]) for node in others]

    async def until_led_by(nodes: Sequence[int]) -> None:
        request = MetadataRequest(topics=None)
        for broker in brokers:
            while True:
                told = await asking.pool.ask(broker, request, MetadataResponse)
                if all(p.leader_id in nodes for topic in told.topics for p in topic.partitions):
                    break
                await asyncio.sleep(_INTERVAL)

    try:
        async with asyncio.timeout(_TIMEOUT), pegel.AsyncClient(cluster.bootstrap) as client:
            replicas = dict.fromkeys(range(_PARTITIONS), (leader, *others))
            await client.admin.create_topic("elected", assignment=replicas)
            await until_led_by([leader])
            async with loads.running(cluster.bootstrap, load):
                await asyncio.sleep(_SAVED_FOR)
                address = parse_bootstrap(cluster.nodes[leader].client)[0]
                reader, writer = await asyncio.open_connection(*address)
                killing = asyncio.create_task(asyncio.to_thread(cluster.kill, leader))
                with suppress(OSError):
                    await reader.read()
                began = time.perf_counter()
                writer.close()
                await until_led_by(others)
                taken = time.perf_counter() - began
                await killing
            cluster.restart(leader)
            await client.admin.delete_topic("elected")
    finally:
        await asking.close()
    return taken
