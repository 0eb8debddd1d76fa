"""Detects replication that waited for a periodic check instead of being woken up."""

from __future__ import annotations

from pegel.testing import LocalCluster
from pegel_bench.chaos.finding import Finding

# The leader's log event, in text and in JSON.
_EVENT = "missed_wakeup"


def missed_wakeups(cluster: LocalCluster) -> list[Finding]:
    """A finding for each node that has logged one: writes may have been delayed by seconds."""
    found = []
    for node_id in cluster.nodes:
        lines = [line for line in cluster.log_of(node_id).splitlines() if _EVENT in line]
        if lines:
            found.append(
                Finding("late", f"node {node_id} has missed {len(lines)} wake-ups: {lines[0]}")
            )
    return found
