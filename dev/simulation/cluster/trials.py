"""Faults that some seeds add once the cluster is healthy again, each with a promise of its own."""

from __future__ import annotations

from collections.abc import Callable

from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.progress import readable_ends, readers_behind
from dev.simulation.cluster.workload import MAIN

# Runs the cluster until the given simulated time.
Advance = Callable[[float], None]

# Of so many seeds in a row, one has each trial.
PERIOD = 6
# Simulated seconds after which a new leader has records that the old one lacks.
REPLACED_AFTER = 5.0
FOLLOWED_WITHIN = 20.0
# Simulated seconds after a stall within which a wrongly expired session would be acted on.
SETTLED_AFTER = 3.0


def cut_off_leader(cluster: Cluster, advance: Advance) -> None:
    """While a leader is cut off from the nodes, but not from clients, consumers keep up."""
    leader = cluster.nodes[cluster.image().topics_by_name[MAIN].partitions[0].leader].name
    others = [machine.name for machine in cluster.nodes.values() if machine.name != leader]
    paths = [path for other in others for path in ((leader, other), (other, leader))]
    cluster.note(f"TRIAL {leader} is cut off from the other nodes")
    for path in paths:
        cluster.network.cut(*path)
    advance(cluster.now + REPLACED_AFTER)
    ends, deadline = readable_ends(cluster, ()), cluster.now + FOLLOWED_WITHIN
    while behind := readers_behind(cluster, ends, groups=False):
        if cluster.now > deadline:
            cluster.fail(f"a consumer stays with a leader that is cut off: {behind[0]}")
            break
        advance(cluster.now + 0.1)
    for path in paths:
        cluster.network.mend(*path)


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
        if state.leader == state.preferred_leader and not state.reassigning
    }


def has_cut_off_leader(seed: int) -> bool:
    return seed % PERIOD == 5


def has_stall(seed: int) -> bool:
    return seed % PERIOD == 2
