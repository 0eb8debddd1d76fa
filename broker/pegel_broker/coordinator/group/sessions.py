"""Tracks each group member's last heartbeat, and whether its connection has closed."""

from __future__ import annotations

from collections import OrderedDict
from typing import NamedTuple

from pegel.runtime.clock import Clock

# ``_OF_PEER_MAX`` limits how many members are remembered for one connection. ``_LOST_MAX`` limits
# how many members are remembered after their connections have been lost. The oldest members are
# forgotten first.
_OF_PEER_MAX = 1_000
_LOST_MAX = 10_000
Owner = tuple[str, str]


class Session(NamedTuple):
    """The timing of a member's session, in seconds.

    Attributes:
        silence: the time since the member's last heartbeat.
        left: the time until the group removes the member. It is None while the member waits for a
            response, for example during a rebalance.
        interval: the time between two heartbeats, or 0 if the member chooses its own interval.
    """

    silence: float
    left: float | None
    interval: float

    @classmethod
    def of(
        cls, now: float, deadline: float | None, timeout_ms: int, interval_ms: int = 0
    ) -> Session:
        if deadline is None:
            return cls(0.0, None, interval_ms / 1000)
        left = max(deadline - now, 0.0)
        return cls(max(timeout_ms / 1000 - left, 0.0), left, interval_ms / 1000)


class MemberConnections:
    """Tracks the connection that each member used most recently.

    When a process is killed, its connections close at once, but its members' sessions continue
    until they time out. Members are identified by group id and member id.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._peers: dict[Owner, str] = {}
        # ``_members`` and ``_lost`` both store the time of each member's first request.
        # ``_members`` has one mapping for each open connection, and ``_lost`` has the members whose
        # connection has closed.
        self._members: dict[str, OrderedDict[Owner, float]] = {}
        self._lost: OrderedDict[Owner, float] = OrderedDict()

    def heard(self, group_id: str, member_id: str, peer: str) -> None:
        """Note that the member has sent a request through the connection ``peer``."""
        owner = group_id, member_id
        before = self._peers.get(owner)
        if before == peer:
            return
        began = self._lost.pop(owner, None)
        if before is not None:
            began = self._members[before].pop(owner)
            del self._peers[owner]
        members = self._members.setdefault(peer, OrderedDict())
        members[owner] = self._clock.monotonic() if began is None else began
        self._peers[owner] = peer
        # A client may get a new member id at every join, so one connection can collect the ids of
        # many members that have left. Forget the oldest id.
        if len(members) > _OF_PEER_MAX:
            oldest, _ = members.popitem(last=False)
            del self._peers[oldest]

    def on_disconnected(self, peer: str) -> None:
        for owner, began in self._members.pop(peer, {}).items():
            del self._peers[owner]
            self._lost[owner] = began
        while len(self._lost) > _LOST_MAX:
            self._lost.popitem(last=False)

    def is_lost(self, group_id: str, member_id: str) -> bool:
        """Whether the member's connection has closed, and the member has sent nothing since."""
        return (group_id, member_id) in self._lost

    def age(self, group_id: str, member_id: str) -> float | None:
        """Return the seconds since the member's first request to this broker; None if unknown."""
        owner = group_id, member_id
        peer = self._peers.get(owner)
        began = self._lost.get(owner) if peer is None else self._members[peer][owner]
        return None if began is None else self._clock.monotonic() - began
