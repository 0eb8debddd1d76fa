"""Measures clients against their quotas on this broker, and determines how long to throttle them.

Pure. Each broker enforces the quotas independently, as in Apache Kafka.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

from pegel.metrics import counter
from pegel_broker.quota.rate import RateMeter, Windows, wait_until_within
from pegel_controller.metadata.quotas import (
    CONSUMER_BYTE_RATE,
    CONTROLLER_MUTATION_RATE,
    IP,
    PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
    Limit,
    limit_of,
    shortened,
)

KINDS = (PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE, REQUEST_PERCENTAGE, CONTROLLER_MUTATION_RATE)
# Clients that are measured at a time. Beyond that, the least recently active one is dropped, so
# that a client which changes its id with each request cannot use up the broker's memory.
MAX_METERS = 20_000
# Cached results of looking up a quota. Unlike meters, they outlast their clients.
MAX_LOOKUPS = 5_000
# Maximum throttle time for one request, however small the quota is.
MAX_WAIT = 3_600.0
# Clients that exceed their quota by this factor are logged, ...
FAR_ABOVE = 2.0
# ... each only once in this many seconds, and at most so many of them.
LOG_INTERVAL = 60.0
MAX_LOGGED = 10
_NEVER = float("-inf")


class Throttle(NamedTuple):
    """A client must be throttled. ``tell``: it far exceeds its quota, which should be logged."""

    seconds: float
    kind: str
    rate: float
    limit: Limit
    tell: bool


class ThrottledClient(NamedTuple):
    """A throttled client; ``user`` or ``client_id`` is None if the quota applies to the other.

    ``rate`` is the average above ``limit`` that caused it; the current rate may already be lower.
    """

    kind: str
    user: str | None
    client_id: str | None
    rate: float
    limit: float
    seconds_left: float


@dataclass(slots=True)
class ThrottleCounters:
    """Totals since the start, for one kind of quota."""

    requests: int = counter(
        "quota_throttled_requests_total", "Requests after which a client was throttled."
    )
    seconds: float = counter(
        "quota_throttle_seconds_total", "Throttle time, added up over all requests."
    )


class _Client:
    """All clients that share a quota."""

    __slots__ = ("limit", "logged_at", "meter", "rate", "waits_until")

    def __init__(self, windows: Windows) -> None:
        self.meter = RateMeter(windows)
        self.waits_until = _NEVER
        self.rate = self.limit = 0.0  # when the current throttle time was set
        self.logged_at = _NEVER


class ClientQuotas:
    """The quotas and the measured rates of a broker's clients.

    ``active``: there are client quotas; otherwise, nothing else has to be called.
    """

    def __init__(self, windows: Windows) -> None:
        self.windows = windows
        self.active = False
        self.counters = {kind: ThrottleCounters() for kind in KINDS}
        self.not_logged = 0
        self._limits: Mapping[str, str] = {}
        self._found: dict[tuple[str, str, str], Limit | None] = {}
        # Least recently used first.
        self._clients: OrderedDict[tuple[str, str | None, str | None], _Client] = OrderedDict()
        self._logged = 0
        self._logged_since = _NEVER

    def __len__(self) -> int:
        return len(self._clients)

    def set_limits(self, limits: Mapping[str, str]) -> None:
        """Use the quotas from the metadata, starting with the next request."""
        if limits is self._limits:
            return
        self._limits = limits
        self._found.clear()
        self.active = any(not name.startswith(f"{IP}=") for name in limits)
        if not self.active:
            self._clients.clear()

    def limit(self, kind: str, user: str, client_id: str) -> Limit | None:
        """The quota that applies to a client; None if there is none of this kind."""
        asked = (kind, user, shortened(client_id))
        try:
            return self._found[asked]
        except KeyError:
            if len(self._found) >= MAX_LOOKUPS:
                self._found.clear()
            found = self._found[asked] = limit_of(self._limits, *asked)
            return found

    def most_at_once(self, kind: str, user: str, client_id: str) -> float:
        """The most that can be used at once without throttling, even after a long pause."""
        limit = self.limit(kind, user, client_id)
        if limit is None:
            return float("inf")
        return limit.rate * max(1, self.windows.number - 1) * self.windows.seconds

    def charge(
        self, now: float, kind: str, user: str, client_id: str, amount: float
    ) -> Throttle | None:
        """Record the use of ``amount``: bytes, or percent of a second. None: within the quota."""
        limit = self.limit(kind, user, client_id)
        if limit is None:
            return None
        client = self._client(now, kind, limit)
        client.meter.record(now, amount)
        if client.meter.is_surely_within(limit.rate):
            return None
        rate, elapsed = client.meter.measure(now)
        if rate <= limit.rate:
            return None
        # For request time, clients get some in each window, so no request is throttled for longer.
        longest = self.windows.seconds if kind == REQUEST_PERCENTAGE else MAX_WAIT
        seconds = min(wait_until_within(rate, limit.rate, elapsed), longest)
        if now + seconds > client.waits_until:
            client.waits_until, client.rate, client.limit = now + seconds, rate, limit.rate
        self.count(kind, seconds)
        tell = rate >= FAR_ABOVE * limit.rate and self._may_tell(now, client)
        return Throttle(seconds, kind, rate, limit, tell)

    def count(self, kind: str, seconds: float) -> None:
        """Count a throttled request, whether throttled by this broker or by the controller."""
        counters = self.counters[kind]
        counters.requests += 1
        counters.seconds += seconds

    def _client(self, now: float, kind: str, limit: Limit) -> _Client:
        key = (kind, limit.user, limit.client_id)
        client = self._clients.get(key)
        if client is None:
            self.forget(now, most=2)
            if len(self._clients) >= MAX_METERS:
                self._clients.popitem(last=False)
            client = self._clients[key] = _Client(self.windows)
        else:
            self._clients.move_to_end(key)
        return client

    def forget(self, now: float, most: int = MAX_METERS) -> None:
        """Drop clients without any recent activity; starting over makes no difference for them.

        Examines at most ``most`` of them. Clients still being throttled are kept, so that they can
        be listed.
        """
        for _ in range(min(most, len(self._clients))):
            key = next(iter(self._clients))
            client = self._clients[key]
            if not client.meter.is_over(now):
                return
            if client.waits_until > now:
                self._clients.move_to_end(key)
            else:
                del self._clients[key]

    def throttled(self, now: float) -> list[ThrottledClient]:
        """Throttled clients, longest first."""
        found = [
            ThrottledClient(
                kind, user, client_id, client.rate, client.limit, client.waits_until - now
            )
            for (kind, user, client_id), client in self._clients.items()
            if client.waits_until > now
        ]
        return sorted(found, key=lambda one: -one.seconds_left)

    def _may_tell(self, now: float, client: _Client) -> bool:
        if now - client.logged_at < LOG_INTERVAL:
            return False
        client.logged_at = now
        if now - self._logged_since >= LOG_INTERVAL:
            self._logged_since, self._logged = now, 0
        if self._logged >= MAX_LOGGED:
            self.not_logged += 1
            return False
        self._logged += 1
        return True
