"""Notices what has stopped moving: replication, the controllers' quorum, a rebalance. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import NamedTuple

from pegel.admin.types import QuorumDescription
from pegel.types import CommittedOffset
from pegel_tools.health.judging.checks.groups import GroupState
from pegel_tools.health.judging.view import Row, View
from pegel_tools.health.judging.writes import awaited_replica

# The active controller hears from a majority several times a second. Without one, leases run out
# after 1.2 s, and nothing is decided any more.
LEASE_SECONDS = 1.3
# Brokers convert these times from another clock at each request.
_ROUNDING_MS = 50
# States in which a group waits for its members (those of other protocols do not wait).
_REBALANCING = {"PreparingRebalance", "CompletingRebalance"}


class Stalls(NamedTuple):
    """The partitions and followers whose replication has stopped.

    ``waiting``: by partition, the replica that has not confirmed its newest records for a while.

    ``stalled``: leaders, and followers that have stopped copying from them.
    """

    waiting: Mapping[tuple[str, int], int]
    stalled: frozenset[tuple[int, int]]


class Replication:
    """Finds partitions with records that are not committed, though their ISR should have them.

    The metadata does not show this: a replica that cannot write stays in the ISR for a while.
    An offset that stays behind for ``seconds`` stands still.
    """

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        # The high watermark of a partition that lags behind its log, or the end of a follower that
        # does, and since when it has been the same.
        self._since: dict[tuple[str, int, int], tuple[int, float]] = {}
        self._topics: Mapping[str, Mapping[int, Row]] = {}  # as they were at the last look
        # By leader and follower: when any of their partitions was last seen to be copied.
        self._copied: dict[tuple[int, int], float] = {}

    def has_stood_since(self, time: float) -> bool:
        """Whether an offset was behind at that time, and has not moved since."""
        return any(since <= time for _, since in self._since.values())

    def look(self, view: View, now: float) -> Stalls:
        last, self._since = self._since, {}
        before, self._topics = self._topics, view.topics

        def stands(key: tuple[str, int, int], offset: int) -> bool:
            known = last.get(key)
            since = known[1] if known is not None and known[0] == offset else now
            self._since[key] = offset, since
            return now - since >= self._seconds

        live = {b.id for b in view.brokers if b.answers and not b.fenced}
        waiting: dict[tuple[str, int], int] = {}
        stalled: dict[tuple[int, int], float] = {}  # since when
        for topic, rows in view.topics.items():
            old = before.get(topic, {})
            for number, row in rows.items():
                if number in old and row is not old[number]:
                    self._copied |= dict.fromkeys(_advanced(old[number], row), now)
                ends = dict(zip(row.replicas, row.ends, strict=False))
                end = ends.get(row.leader, -1)
                for replica, own in ends.items():
                    key = topic, number, replica
                    if not 0 <= own < end or not {replica, row.leader} <= live:
                        continue
                    # Out of sync, it has stopped only if it has not moved since it was in sync.
                    stopped = key in last and last[key][0] == own
                    if (replica in row.isr or stopped) and stands(key, own):
                        pair, since = (row.leader, replica), self._since[key][1]
                        stalled[pair] = max(since, stalled.get(pair, since))
                if row.high_watermark < 0 or end <= row.high_watermark:
                    continue
                if stands((topic, number, -1), row.high_watermark):
                    awaited = [r for r in row.isr if r not in row.async_replicas]
                    waiting[topic, number] = awaited_replica(row.leader, awaited, ends)
        # If others are copied, the replica itself is the problem, not the link.
        nothing = [
            pair for pair, since in stalled.items() if self._copied.get(pair, since) <= since
        ]
        return Stalls(waiting, frozenset(nothing))


def _advanced(before: Row, row: Row) -> set[tuple[int, int]]:
    """The leader, with each follower that has copied something from it in the meantime."""
    ends = dict(zip(before.replicas, before.ends, strict=False))
    return {
        (row.leader, replica)
        for replica, end in zip(row.replicas, row.ends, strict=False)
        if 0 <= ends.get(replica, -1) < end
    }


class Rebalances:
    """Finds groups that keep waiting for members to rejoin."""

    def __init__(self) -> None:
        # By group: its offsets, and since when it has been rebalancing with them. If they have
        # moved, this is another rebalance, or one during which its consumers go on.
        self._since: dict[str, tuple[list[CommittedOffset | None], float]] = {}

    def look(self, groups: Iterable[GroupState], now: float) -> list[GroupState]:
        """The groups with ``rebalancing`` filled in."""
        last, self._since = self._since, {}
        found = []
        for one in groups:
            began = now
            if one.state in _REBALANCING:
                offsets = [lag.committed for lag in one.lags]
                before, since = last.get(one.group, (None, now))
                began = since if before == offsets else now
                self._since[one.group] = offsets, began
            found.append(replace(one, rebalancing=now - began))
        return found


class Majority:
    """Whether a majority of the controllers is in contact with their leader.

    One that has lost the others still considers itself the leader for a while.
    """

    def __init__(self, now: float) -> None:
        self._heard_at = now
        self._epoch, self._latest_ms = -1, -1

    def on_quorum(self, quorum: QuorumDescription, now: float) -> None:
        others = [v.last_fetch_ms for v in quorum.voters if v.node_id != quorum.leader_id]
        needed = (len(quorum.voters) // 2 + 1) - 1  # besides the leader
        latest_ms = sorted(others, reverse=True)[needed - 1] if needed > 0 else -1
        is_new = latest_ms > self._latest_ms + _ROUNDING_MS or quorum.leader_epoch != self._epoch
        if needed <= 0 or is_new:
            self._epoch, self._latest_ms = quorum.leader_epoch, latest_ms
            self._heard_at = now

    def is_lost(self, now: float) -> bool:
        return now - self._heard_at > LEASE_SECONDS
