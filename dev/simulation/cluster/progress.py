"""After the last repair, producers and consumers must make progress.

A cluster that recovers only after some timeout has missed a notification, or is waiting for a
connection that the network has given up.
"""

from __future__ import annotations

from collections.abc import Container, Mapping

import pegel
from dev.simulation.cluster.cluster import Cluster
from dev.simulation.cluster.workload import FAST, MAIN
from pegel.testing.delivery import Place, Sent
from pegel_broker.replication.options import ReplicationOptions
from pegel_broker.replication.partition.partition import Leader

# Simulated seconds to the acknowledgement, from the last repair or from sending.
WRITTEN_WITHIN = 2.0
# A follower that does not know that its connection is broken leaves the ISR after this long.
SILENCE = ReplicationOptions().silence_max


def is_repaired(cluster: Cluster) -> bool:
    """Whether every node that faults had stopped or paused is running again, to stay."""
    return all(
        machine.node is not None and machine.node.ready.is_set() and not machine.stopping
        for machine in cluster.nodes.values()
    )


async def write_one(cluster: Cluster, client: pegel.AsyncClient, partition: int) -> None:
    """Write a record with acks=all; its outcome is recorded in the history."""
    place = MAIN, partition
    value = f"after the repair/{partition}/0/".encode()
    sent = cluster.history.send(Sent(value, "after the repair", place, 0))
    written = await client.send(MAIN, value, partition=partition)
    sent.acknowledged, sent.offset = True, written.offset


def readable_ends(cluster: Cluster, lost: Container[Place]) -> dict[Place, int]:
    """The current end of each partition for consumers; excludes ``lost`` and empty ones."""
    ends: dict[Place, int] = {}
    for _, replica in cluster.replica():
        core = replica.core
        place = core.topic, core.partition
        if isinstance(core.state, Leader) and core.topic in {MAIN, FAST} and place not in lost:
            ends[place] = max(ends.get(place, 0), core.high_watermark)
    return {place: end for place, end in sorted(ends.items()) if end}


def readers_behind(cluster: Cluster, ends: Mapping[Place, int], *, groups: bool) -> list[str]:
    """Which consumers have not read up to these ends yet; with ``groups``, also the group."""
    history, found = cluster.history, []
    for reader in sorted({reader for reader, _ in history.reads}):
        for place, end in ends.items():
            reached = history.read_to(reader, place)
            if reached < end:
                found.append(f"{reader} has read {place[0]}-{place[1]} to {reached} of {end}")
    if groups and history.group_reads:
        for place, end in ends.items():
            reached = max(history.group_reads.get(place, ()), default=-1) + 1
            if place[0] == MAIN and reached < end:
                found.append(f"the group has read {place[0]}-{place[1]} to {reached} of {end}")
    return found
