"""Describes the damaged replicas that brokers report, and how their repairs stand. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.admin.types import DamagedReplica, NodeDescription, PartitionDescription

ONLY_REPLICA = (
    "this is the only replica, so keep its files and see PegelLogCorruption in the runbook"
)


def reported_damage(
    nodes: Sequence[NodeDescription],
) -> dict[tuple[str, int], dict[int, DamagedReplica]]:
    """Return the damaged replicas by partition and broker."""
    found: dict[tuple[str, int], dict[int, DamagedReplica]] = {}
    for node in nodes:
        for replica in node.damaged:
            found.setdefault((replica.topic, replica.partition), {})[node.node_id] = replica
    return found


def with_repair(replica: DamagedReplica) -> str:
    """Return the finding, followed by the state of the repair."""
    if replica.obstacle:
        return f"{replica.finding}; its repair waits, because {replica.obstacle}"
    return f"{replica.finding}; the broker is repairing it"


def advice_on(replica: DamagedReplica, partition: PartitionDescription) -> str:
    """Return what to do about a repair that waits. A broker's advice assumes other replicas."""
    return ONLY_REPLICA if replica.advice and len(partition.replicas) == 1 else replica.advice
