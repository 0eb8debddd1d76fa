"""Brokers that are near the number of replicas that their memory holds. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from pegel.admin.types import NodeDescription, TopicDescription
from pegel.text.plurals import counted
from pegel_tools.health.judging.problem import Health, Problem

# The alert PegelReplicasNearLimit has the same threshold.
_NEAR_SHARE = 0.8


def _replica_counts(topics: Iterable[TopicDescription]) -> Counter[int]:
    return Counter(broker for topic in topics for p in topic.partitions for broker in p.replicas)


def full_brokers(nodes: Sequence[NodeDescription], topics: Iterable[TopicDescription]) -> set[int]:
    """The brokers to which the controller gives no more replicas."""
    held = _replica_counts(topics)
    return {n.node_id for n in nodes if n.is_cordoned or 0 <= n.replicas_max <= held[n.node_id]}


def capacity_problems(
    nodes: Sequence[NodeDescription], topics: Iterable[TopicDescription]
) -> list[Problem]:
    """Every partition still works, so these are notes, which hold up no rolling restart."""
    held, found = _replica_counts(topics), []
    for node in nodes:
        count, most = held[node.node_id], node.replicas_max
        if most < 0 or count <= _NEAR_SHARE * most:
            continue
        consequence = "it gets no more" if count >= most else "beyond that, new ones are refused"
        text = (
            f"broker {node.node_id} has {counted(count, 'replica')}, and its bound is {most:,}: "
            f"{consequence}"
        )
        remedy = (
            "delete topics, give it more memory (and raise broker.replicas.max, if you have set "
            "that), or add brokers and run pegel cluster balance"
        )
        about = {"broker": node.node_id, "n": count, "replicas_max": most}
        found.append(Problem(Health.HEALTHY, text, remedy, "many replicas", about))
    return found
