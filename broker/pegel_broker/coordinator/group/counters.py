"""Metrics of the group coordinator on one broker."""

from __future__ import annotations

from dataclasses import dataclass, field

from pegel.metrics import Histogram, counter

# The histogram buckets for the duration of a rebalance. A rebalance lasts until the slowest member
# has learned of it, which takes one or two heartbeat intervals.
REBALANCE_SECONDS = (0.01, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0)


@dataclass(slots=True)
class GroupCounters:
    """The totals since startup, and the current number of classic groups in each state.

    The values can be read at any time. Each field made with ``counter`` is a metric.
    """

    # This counts the rebalances of classic groups. For groups that use the protocol of KIP-848,
    # each new group epoch counts as a rebalance.
    rebalances: int = counter("group_rebalances_total", "Rebalances started.")
    offset_commits: int = counter("offset_commits_total", "Offset commits, counted per partition.")
    # Counts the members whose session timed out. Such a member usually learns of its removal only
    # when its next request gets UNKNOWN_MEMBER_ID. That error alone does not show the cause,
    # because members that were evicted or have left get it too.
    heartbeat_expirations: int = counter(
        "group_heartbeat_expirations_total",
        "Members removed because they sent no heartbeats.",
    )
    expired_offsets: int = counter(
        "offsets_expired_total", "Committed offsets removed because of their age."
    )
    evicted: int = counter(
        "group_evictions_total", "Members removed because they did not take part in a rebalance."
    )
    # The seconds from a rebalance's first membership change to its committed assignment.
    rebalance_duration: Histogram = field(default_factory=lambda: Histogram(REBALANCE_SECONDS))
    groups_by_state: dict[str, int] = field(
        default_factory=lambda: dict.fromkeys(
            ("Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"), 0
        )
    )

    def created(self, state: str) -> None:
        self.groups_by_state[state] += 1

    def forgotten(self, state: str) -> None:
        self.groups_by_state[state] -= 1

    def move(self, old: str, new: str) -> None:
        self.groups_by_state[old] -= 1
        self.groups_by_state[new] += 1
