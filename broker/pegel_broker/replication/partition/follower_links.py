"""Tracks followers that are cut off, full, slow or stalled: they leave the ISR early.

A broker may reach the controller but not the leader that it follows. Such a broker is not fenced,
and acks=all would wait for it until ``replica.lag.time.max.ms``. So a silent follower is removed
sooner than one that lags. Time in which the leader's own process was paused does not count as
silence.

This module is pure. Times are in seconds of the leader's monotonic clock.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from enum import IntEnum, auto

from pegel.runtime.scheduling.pauses import Pauses
from pegel.runtime.scheduling.ticks import TICK
from pegel_controller.control.probation import Probation

# The first time a follower is removed from the ISR for being silent, it may rejoin as soon as it
# has caught up. After a second removal, the follower has to wait this many seconds first. The wait
# doubles with each further removal, up to ``replica.lag.time.max.ms``.
REJOIN_PAUSE_MIN = 2.0
# If writes have waited in vain for a follower to join, they do not wait for it again for
# ``REJOIN_PAUSE_MIN``. That pause doubles with each further failure, up to this many seconds.
UNAWAITED_MAX = 320.0
# The ``max_bytes`` with which a follower signals that its disk is full. Leaders that do not know
# this convention treat the fetch like any other.
NO_ROOM_BYTES = 0


class Trouble(IntEnum):
    """Why a live follower is kept out of the ISR before it has lagged for too long."""

    ON_PROBATION = auto()  # It has been silent repeatedly, and may not rejoin yet.
    SILENT = auto()  # It leaves once it has lacked a record for ``silence_max``.
    FULL = auto()  # Its disk is full. It leaves as soon as it lacks a record.
    SLOW = auto()  # It keeps holding up writes, and leaves when a producer waits for it.
    # A sync has taken it more than ``silence_max``. It leaves when a producer waits for a sync.
    STALLED = auto()


class FollowerLinks:
    """The links between one leader and the brokers that follow it."""

    def __init__(self, silence_max: float, pause_max: float) -> None:
        """A follower is silent after ``silence_max`` seconds without a fetch or a confirmation."""
        self.silence_max = silence_max
        self._pause_max = pause_max
        self._probations: defaultdict[int, Probation] = defaultdict(Probation)
        self._failed_joins: defaultdict[int, Probation] = defaultdict(Probation)
        self._given_up: set[int] = set()  # The silent followers that were removed from an ISR.
        self.silent: set[int] = set()
        self.pauses = Pauses(TICK)  # of the leader's own process
        self.full: set[int] = set()  # The followers whose disk was full at their last fetch.
        self.stalled: set[int] = set()
        # The slow followers, each with a description of the delays that it caused.
        self.slow: dict[int, str] = {}

    def look(self, now: float, heard_at: Mapping[int, float]) -> None:
        """Update the set of silent followers.

        ``heard_at`` has the time of each follower's last sign of life, or infinity if one of its
        fetches is waiting here, and has had no push.
        """
        awake = self.pauses.awake_since
        self.silent = {f for f, at in heard_at.items() if now - max(at, awake) > self.silence_max}
        for follower in self._given_up - self.silent:
            probation = self._probations[follower]
            doubled = max(2 * probation.seconds, REJOIN_PAUSE_MIN)
            probation.begin(now, first=0.0, relapse=min(doubled, self._pause_max))
        self._given_up &= self.silent

    def on_removed(self, followers: set[int]) -> None:
        """Record that these followers are being removed from a partition's ISR."""
        self._given_up |= followers & self.silent

    def on_join_failed(self, follower: int, now: float) -> None:
        """Record that the high watermark has waited in vain for this follower to join an ISR."""
        pause = self._failed_joins[follower]
        if not pause.lasts(now):  # Several partitions may have waited at the same time.
            pause.begin(now, first=REJOIN_PAUSE_MIN, relapse=min(2 * pause.seconds, UNAWAITED_MAX))

    def is_worth_waiting_for(self, follower: int, now: float, *, admits_slow: bool) -> bool:
        """Whether a high watermark may wait for this follower to join the ISR."""
        trouble = self.trouble(follower, now)
        is_welcome = trouble is None or (admits_slow and trouble is Trouble.SLOW)
        return is_welcome and not self._failed_joins[follower].lasts(now)

    def trouble(self, follower: int, now: float) -> Trouble | None:
        """Return the follower's state; None if it is healthy."""
        if follower in self.silent:
            return Trouble.SILENT
        if follower in self.full:
            return Trouble.FULL
        if follower in self.slow:
            return Trouble.SLOW
        if follower in self.stalled:
            return Trouble.STALLED
        return Trouble.ON_PROBATION if self._probations[follower].lasts(now) else None
