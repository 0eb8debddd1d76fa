"""Finds partitions whose replicas share a rack although there are enough racks. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from pegel.admin.types import ClusterDescription, PartitionDescription, TopicDescription
from pegel.text.plurals import joined
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.writes import name_partitions


def shared_rack_problems(
    cluster: ClusterDescription, topics: Iterable[TopicDescription]
) -> list[Problem]:
    """At most one problem, however many partitions have it."""
    rack_of = {b.node_id: b.rack for b in cluster.brokers if b.rack}
    available = len(set(rack_of.values()))
    if available < 2:
        return []
    having: list[tuple[str, PartitionDescription]] = []
    shared: set[str] = set()
    for topic in sorted(topics, key=lambda one: one.is_internal):  # users' topics are named first
        for p in topic.partitions:
            used = Counter(rack_of[replica] for replica in p.replicas if replica in rack_of)
            if len(used) < min(used.total(), available):
                having.append((topic.name, p))
                shared |= {rack for rack, replicas in used.items() if replicas > 1}
    if not having:
        return []
    racks = sorted(shared)
    text = (
        f"{name_partitions(having)} {'has' if len(having) == 1 else 'have'} several replicas in "
        f"one rack ({joined(racks)}) and none in another"
    )
    about = {"partitions": len(having), "racks": racks}
    return [Problem(Health.DEGRADED, text, "pegel cluster balance", "shared rack", about)]
