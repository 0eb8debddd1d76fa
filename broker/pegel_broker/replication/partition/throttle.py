"""Replication quotas (KIP-73): their rates, and the replicas to which they apply. Pure.

In-sync replicas are never throttled: writes wait for them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

UNLIMITED = 2**63 - 1
# A burst may use as many bytes as the quota allows in this many seconds.
BURST_SECONDS = 1.0
# A throttled fetch has the bytes that its quota allows in this many seconds. With a low quota, the
# fetch has those of a whole burst, up to ``SMALL_FETCH_BYTES``.
FETCH_SECONDS = 0.1
SMALL_FETCH_BYTES = 1 << 20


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

    @property
    def fetch_bytes(self) -> int:
        """The most bytes that one fetch should have, so that the bytes are spread evenly."""
        burst = int(self.rate * BURST_SECONDS)
        return max(min(burst, SMALL_FETCH_BYTES), int(self.rate * FETCH_SECONDS))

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
