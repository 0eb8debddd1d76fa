"""Tracks followers that are cut off, full or slow: they leave the ISR early.

A broker may reach the controller but not the leader that it follows. Such a broker is not fenced,
and acks=all would wait for it until ``replica.lag.time.max.ms``. So a silent follower is removed
sooner than one that lags. Time in which the leader's own process was paused does not count as
silence.

A follower that reports a full disk is removed without any grace period. So is a slow follower,
meaning one that has delayed writes again and again (``HoldUps``).

This module is pure. Times are in seconds of the leader's monotonic clock.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pegel.runtime.pauses import Pauses
from pegel.runtime.ticks import TICK
from pegel_broker.replication.partition.probation import Probation

# The first time a follower is removed from the ISR for being silent, it may rejoin as soon as it
# has caught up. After a second removal, the follower has to wait this many seconds first. The wait
# doubles with each further removal, up to ``replica.lag.time.max.ms``.
REJOIN_PAUSE_MIN = 2.0
# The ``max_bytes`` with which a follower signals that its disk is full. Leaders that do not know
# this convention treat the fetch like any other.
NO_ROOM_BYTES = 0


@dataclass(slots=True)
class _Link:
    """What the leader knows about its link to one follower."""

    probation: Probation
    silent: bool = False
    given_up: bool = False  # whether the follower was removed from an ISR for its silence


class FollowerLinks:
    """The links between one leader and the brokers that follow it."""

    def __init__(self, silence_max: float, pause_max: float) -> None:
        """Create the links. A follower is silent after ``silence_max`` seconds without a fetch."""
        self.silence_max = silence_max
        self._pause_max = pause_max
        self._links: dict[int, _Link] = {}
        self.pauses = Pauses(TICK)  # of the leader's own process
        self.full: set[int] = set()  # The followers whose disk was full at their last fetch.
        # The slow followers, each with a description of the delays that it caused.
        self.slow: dict[int, str] = {}

    def excused_lag(self, now: float, lag_max: float) -> float:
        """Return how many seconds of a follower's lag may be due to a pause of this process."""
        return self.pauses.lasted if self.pauses.ended_within(now, lag_max) else 0.0

    def look(self, now: float, heard_at: Mapping[int, float]) -> None:
        """Update the set of silent followers.

        ``heard_at`` has the time of each follower's last fetch, or infinity if one of its fetches
        is waiting here.
        """
        for follower, heard in heard_at.items():
            if follower not in self._links:
                self._links[follower] = _Link(Probation(0.0, REJOIN_PAUSE_MIN, self._pause_max))
            link = self._links[follower]
            was_silent = link.silent
            link.silent = now - max(heard, self.pauses.awake_since) > self.silence_max
            if was_silent and not link.silent and link.given_up:
                link.probation.begin(now)
                link.given_up = False

    def is_silent(self, follower: int) -> bool:
        link = self._links.get(follower)
        return link is not None and link.silent

    def is_unsteady(self, follower: int, now: float) -> bool:
        """Whether the follower is silent, or has to stay connected longer before it may rejoin."""
        link = self._links.get(follower)
        return link is not None and (link.silent or link.probation.lasts(now))

    def on_given_up(self, follower: int) -> None:
        """Record that this follower was removed from a partition's ISR for being silent."""
        self._links[follower].given_up = True
