"""Describes the damaged replicas that brokers report, and how their repairs stand. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.admin.types import DamagedReplica, NodeDescription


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
