"""Replication throttling: KIP-73's quotas, and the automatic throttle of reassignments. Pure.

In-sync replicas are never throttled: writes wait for them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from pegel.runtime import Clock

UNLIMITED = 2**63 - 1
# A burst may use as many bytes as the quota allows in this many seconds.
BURST_SECONDS = 1.0
# Clients count as present for this many seconds after a request that wrote or read records.
PRESENCE_SECONDS = 1.0
# While clients are present, reassignments spend only a share of the time on copying records. The
# share lies between ``SHARE_MIN`` and ``SHARE_MAX``. If several brokers receive replicas at once,
# they divide that share among themselves.
SHARE_MAX = 1 / 2
SHARE_MIN = 1 / 8
SHARE_STEP = 1 / 64
FLOOR_MIN = 1 / 64
# The leader counts as busy if ``BUSY_ANSWERS`` responses in a row take ``BUSY_FACTOR`` times as
# long as its fastest response. A single slow response proves nothing.
BUSY_FACTOR = 2.0
BUSY_ANSWERS = 4
QUICKEST_WINDOW_SECONDS = 30.0
# A reassignment pauses for at most this many seconds between two fetches, no matter how long the
# fetches take.
PAUSE_MAX = 0.25
REVIEW_SECONDS = 2.0


class RateLimit:
    """A limit in bytes per second.

    A caller may ``take`` more bytes than the limit allows. ``wait`` then returns how long the
    caller has to pause to get back under the limit.
    """

    __slots__ = ("_balance", "_updated_at", "rate")

    def __init__(self, rate: int = UNLIMITED) -> None:
        assert rate > 0
        self.rate = rate
        self._balance = rate * BURST_SECONDS
        self._updated_at: float | None = None

    @property
    def limited(self) -> bool:
        return self.rate < UNLIMITED

    def set_rate(self, rate: int) -> None:
        if rate != self.rate:
            self.rate = rate
            self._balance = min(self._balance, rate * BURST_SECONDS)

    def take(self, now: float, size: int) -> None:
        """Count ``size`` bytes that were sent or received at ``now`` (seconds)."""
        if self.limited:
            self._fill(now)
            self._balance -= size

    def wait(self, now: float) -> float:
        """Return the seconds until more bytes may be sent or received; 0 if no wait is needed."""
        if not self.limited:
            return 0.0
        self._fill(now)
        return max(0.0, -self._balance / self.rate)

    def _fill(self, now: float) -> None:
        if self._updated_at is not None:
            earned = (now - self._updated_at) * self.rate
            self._balance = min(self._balance + earned, self.rate * BURST_SECONDS)
        self._updated_at = now


class ClientActivity:
    """Whether clients are writing to or reading from this broker."""

    __slots__ = ("_clock", "_present_until")

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._present_until = float("-inf")

    def on_records(self) -> None:
        """Note that a client has sent records, or is being sent some."""
        self._present_until = self._clock.monotonic() + PRESENCE_SECONDS

    def on_leader_has_clients(self, seconds: float) -> None:
        """Treat the leader's clients like this broker's own for a period of ``seconds``."""
        if seconds > 0:
            self._present_until = max(
                self._present_until, self._clock.monotonic() + min(seconds, PRESENCE_SECONDS)
            )

    def present_for(self) -> float:
        """Seconds for which clients still count as present; 0 if there are none."""
        return max(0.0, self._present_until - self._clock.monotonic())


class ReassignmentPace:
    """The automatic throttle that makes this broker's reassignments yield to clients.

    If there are no clients, a reassignment never pauses. While there are clients, the reassignment
    copies records for only a share of the time. That share adapts to the leader's response times,
    as in LEDBAT (RFC 6817). If responses take twice as long as the fastest recent one, clients are
    probably waiting too, and the share is halved. Otherwise the share grows again. A reassignment
    that spends most of its time keeping up with new records would hardly ever complete, so it gets
    a larger share even if clients have to wait.
    """

    __slots__ = ("_floor", "_receivers", "_reviewed", "_reviewed_at", "_share")

    def __init__(self) -> None:
        self._share = SHARE_MAX / 2
        self._receivers = 1
        # The smallest share of the time with which the reassignment can still complete.
        self._floor = FLOOR_MIN
        self._reviewed: tuple[int, int] | None = None
        self._reviewed_at = float("-inf")

    def on_change(self) -> None:
        """Forget the progress that ``review`` last saw, because the partitions have changed."""
        self._reviewed = None

    def pause_after(self, took: float, round_trip: float, *, busy: bool, clients: bool) -> float:
        """Adapt the pace after a fetch that returned records. Return the seconds to pause.

        Args:
            took: the total number of seconds that the fetch took.
            round_trip: the seconds that a fetch without records takes. Neither the brokers nor the
                link work during that time, so it counts as a part of the pause.
            busy: whether the leader took long to respond.
            clients: whether there are clients to make room for.
        """
        if not clients:
            return 0.0
        self._share = self._share / 2 if busy else self._share + SHARE_STEP
        self._share = min(max(self._share, SHARE_MIN), SHARE_MAX)
        share = max(self._share / self._receivers, self._floor)
        work = took - round_trip
        return min(max(0.0, work / share - took), PAUSE_MAX)

    def review_due(self, now: float) -> bool:
        return now - self._reviewed_at >= REVIEW_SECONDS

    def review(self, now: float, position: int, lag: int, receivers: int = 1) -> None:
        """Check whether the reassignment is getting closer to completion.

        Args:
            now: monotonic time in seconds.
            position: the sum of the log end offsets of all replicas being copied.
            lag: the number of records that are still to be copied.
            receivers: the number of brokers that are receiving replicas, including this one.
        """
        self._receivers = receivers
        if self._reviewed is not None:
            copied, nearer = position - self._reviewed[0], self._reviewed[1] - lag
            if nearer < copied / 2:
                self._floor = min(2 * self._floor, 1.0)
        self._reviewed, self._reviewed_at = (position, lag), now


class ResponseDelays:
    """Compares a leader's response times with its fastest recent response.

    Only responses of about the same size are compared. Time is divided into windows of
    ``QUICKEST_WINDOW_SECONDS``, and the fastest response is taken from the current window and the
    previous one. So if a leader becomes permanently slower, its new response time becomes the
    baseline.
    """

    __slots__ = ("_began_at", "_last", "_slow", "_this")

    def __init__(self) -> None:
        self._began_at = float("-inf")
        self._this: dict[int, float] = {}
        self._last: dict[int, float] = {}
        self._slow = 0  # The number of slow responses in a row.

    def is_busy(self, now: float, took: float, size: int) -> bool:
        """Record a response of ``size`` bytes; return whether several in a row were slow."""
        if now - self._began_at >= QUICKEST_WINDOW_SECONDS:
            self._began_at = now
            self._last, self._this = self._this, {}
        magnitude = size.bit_length()
        quickest = self._this[magnitude] = min(self._this.get(magnitude, took), took)
        slow = took > BUSY_FACTOR * min(quickest, self._last.get(magnitude, quickest))
        self._slow = self._slow % BUSY_ANSWERS + 1 if slow else 0
        return self._slow == BUSY_ANSWERS


# Pairs of partition and broker; None means all.
Throttled = frozenset[tuple[int, int]] | None


def throttled_by_role(values: Mapping[str, Any]) -> tuple[Throttled, Throttled]:
    """Return the replicas that a topic's config throttles as leaders, and as followers."""
    return (
        throttled_replicas(values["leader.replication.throttled.replicas"]),
        throttled_replicas(values["follower.replication.throttled.replicas"]),
    )


def throttled_replicas(entries: Iterable[str]) -> Throttled:
    """Parse ``*.replication.throttled.replicas`` into (partition, broker) pairs.

    Returns None for the wildcard ``*``.

    Entries that are not of the form ``partition:broker`` are ignored, as in Kafka; they are
    validated when the config is set.
    """
    found = set()
    for entry in entries:
        if entry == "*":
            return None
        partition, _, broker = entry.partition(":")
        if partition.isdigit() and broker.isdigit():
            found.add((int(partition), int(broker)))
    return frozenset(found)
