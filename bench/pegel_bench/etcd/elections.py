"""How long the election of a partition's leader takes, with and without changes of values."""

from __future__ import annotations

import asyncio
import random
import sys
import time
from asyncio.subprocess import PIPE
from collections.abc import AsyncGenerator, Sequence
from contextlib import asynccontextmanager, suppress
from itertools import product
from statistics import median

import pegel
from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.config import ClientOptions, parse_bootstrap
from pegel.errors import PegelError
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.runtime.clock import RealClock
from pegel.runtime.network import RealNetwork
from pegel.testing import LocalCluster
from pegel_bench.etcd.measures import SETTLE

WRITERS = 64
_PARTITIONS = 10
# Between questions to a broker, and until the changes that a pause had saved are used up.
_INTERVAL = 0.002
_SAVED_FOR = 2.0
_TIMEOUT = 60.0
_KILLED = {False: "another node", True: "the node of the active controller"}


async def compare(cluster: LocalCluster, rounds: int) -> str:
    """A table in Markdown. Raises PegelError."""
    times: dict[tuple[bool, int], list[float]] = {}
    for _, is_active, writers in product(range(rounds), _KILLED, (0, WRITERS)):
        taken = await election(cluster, writers, is_active=is_active)
        times.setdefault((is_active, writers), []).append(taken)
        print(f"{_KILLED[is_active]}, {writers} writers: {taken * 1000:.0f} ms", file=sys.stderr)
    lines = [f"| killed | no writers | {WRITERS} writers |", "|---|---|---|"]
    for is_active, name in _KILLED.items():
        cells = [_shown(times[is_active, writers]) for writers in (0, WRITERS)]
        lines.append(f"| {name} | {' | '.join(cells)} |")
    return "\n".join(lines)


def _shown(times: Sequence[float]) -> str:
    return f"{median(times) * 1000:.0f} ms ({min(times) * 1000:.0f} to {max(times) * 1000:.0f})"


async def election(cluster: LocalCluster, writers: int, *, is_active: bool) -> float:
    """From the death of a leader until both other brokers name the next one.

    The node is started again afterwards. ``is_active``: it is the active controller.
    """
    active = cluster.active_controller()
    leader = active if is_active else max(cluster.nodes.keys() - {active})
    others = [node for node in cluster.nodes if node != leader]
    asking = Cluster(
        parse_bootstrap(cluster.bootstrap), network=RealNetwork(), clock=RealClock(),
        rng=random.Random(), options=ClientOptions(),
    )  # fmt: skip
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
            async with _writing(cluster.bootstrap, writers):
                await asyncio.sleep(SETTLE + _SAVED_FOR)
                began = time.perf_counter()
                killing = asyncio.create_task(asyncio.to_thread(cluster.kill, leader))
                await until_led_by(others)
                taken = time.perf_counter() - began
                await killing
            cluster.restart(leader)
            await client.admin.delete_topic("elected")
    finally:
        await asking.close()
    return taken


@asynccontextmanager
async def _writing(bootstrap: str, writers: int) -> AsyncGenerator[None]:
    """In a process of their own, so that they do not delay the one that measures."""
    command = [sys.executable, "-m", __name__, bootstrap, str(writers)]
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE)
    try:
        assert process.stdout is not None
        if not await process.stdout.readline():
            raise PegelError("the writers have ended by themselves")
        yield
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()


async def _write(bootstrap: str, writers: int) -> None:
    """Ends with its standard input, so that it does not outlive the benchmark."""

    async def write(key: str) -> None:
        async with pegel.AsyncClient(bootstrap) as client:
            while True:
                with suppress(PegelError):
                    await client.state.put(key, b"x" * 100)

    tasks = [asyncio.create_task(write(f"bench/{number}")) for number in range(writers)]
    print("writing", flush=True)
    await asyncio.to_thread(sys.stdin.read)
    for task in tasks:
        task.cancel()


if __name__ == "__main__":
    asyncio.run(_write(sys.argv[1], int(sys.argv[2])))
