"""Faults that some seeds add once the cluster is healthy again, each with a promise of its own."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.machine import NodeMachine
from dev.simulation.cluster.progress import readable_ends, readers_behind
from dev.simulation.cluster.workload import FAST, MAIN
from pegel_controller.config import async_brokers_of

# Runs the cluster until the given simulated time.
Advance = Callable[[float], None]

# Of so many seeds in a row, one has each trial.
PERIOD = 6
# Simulated seconds after which a new leader has records that the old one lacks.
REPLACED_AFTER = 5.0
FOLLOWED_WITHIN = 20.0
PAUSED_FOR = 3.5  # longer than a session
# Simulated seconds after a stall within which a wrongly expired session would be acted on.
SETTLED_AFTER = 3.0


def cut_off_leader(cluster: Cluster, advance: Advance) -> None:
    """While a leader is cut off from the nodes, but not from clients, consumers keep up."""
    paths = _cut_off(cluster, _leader_of(cluster, MAIN))
    advance(cluster.now + REPLACED_AFTER)
    ends, deadline = readable_ends(cluster, ()), cluster.now + FOLLOWED_WITHIN
    while behind := readers_behind(cluster, ends, groups=False):
        if cluster.now > deadline:
            cluster.fail(f"a consumer stays with a leader that is cut off: {behind[0]}")
            break
        advance(cluster.now + 0.1)
    for path in paths:
        cluster.network.mend(*path)


def wake_replaced_leader(cluster: Cluster) -> None:
    """A leader that was replaced during a pause finds a write with acks=1 in its socket.

    It cannot reach the other nodes. ``Observer`` checks that it does not acknowledge the write, and
    the producer must find the successor.
    """
    loop, client, _ = cluster.client("waker")

    async def write_across_the_pause() -> None:
        async with client, client.producer(acks=1, delivery_timeout=60.0) as producer:
            await producer.send(FAST, b"before the pause", partition=0)
            leader = _leader_of(cluster, FAST)
            leader.pause()
            paths = _cut_off(cluster, leader)
            cluster.scheduler.after(PAUSED_FOR, leader.resume)
            await producer.send(FAST, b"during the pause", partition=0)
            await asyncio.sleep(PAUSED_FOR)
            for path in paths:
                cluster.network.mend(*path)

    cluster.complete(loop, write_across_the_pause(), FOLLOWED_WITHIN + 2 * PAUSED_FOR)


def _leader_of(cluster: Cluster, topic: str) -> NodeMachine:
    return cluster.nodes[cluster.image().topics_by_name[topic].partitions[0].leader]


def _cut_off(cluster: Cluster, machine: NodeMachine) -> list[tuple[str, str]]:
    """Cut all paths between this node and the other nodes, and return them."""
    cluster.note(f"TRIAL {machine.name} is cut off from the other nodes")
    others = [other.name for other in cluster.nodes.values() if other is not machine]
    paths = [path for other in others for path in ((machine.name, other), (other, machine.name))]
    for path in paths:
        cluster.network.cut(*path)
    return paths


def stall_all_nodes(cluster: Cluster, advance: Advance, seconds: float) -> None:
    """If all nodes stand still together, as on a suspended laptop, no leader changes."""
    cluster.note("TRIAL all nodes stall")
    before = _settled_leaders(cluster)
    for machine in cluster.nodes.values():
        machine.pause()
    advance(cluster.now + seconds)
    for machine in cluster.nodes.values():
        machine.resume()
    advance(cluster.now + SETTLED_AFTER)
    after = _settled_leaders(cluster)
    if changed := [name for name, epoch in before.items() if after.get(name) != epoch]:
        cluster.fail(f"a stall of all nodes changes a leader: {changed[0]}")


def _settled_leaders(cluster: Cluster) -> dict[str, int]:
    """The leader epoch of each partition that has no reason to get another leader."""
    return {
        f"{name}-{number}": state.leader_epoch
        for name, topic in cluster.image().topics_by_name.items()
        for number, state in enumerate(topic.partitions)
        if state.leader
        == state.preferred_leader(async_brokers_of(cluster.image(), name, cluster.shape.settings))
        and not state.reassigning
    }


def has_cut_off_leader(seed: int) -> bool:
    return seed % PERIOD == 5


def has_stall(seed: int) -> bool:
    return seed % PERIOD == 2


def has_replaced_leader(seed: int) -> bool:
    return seed % PERIOD == 3
