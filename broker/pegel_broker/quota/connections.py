"""Limits the rate of new connections, in total and per IP address (KIP-612).

Pure. Connections from an address that exceeds its rate are rejected. If the total rate is exceeded,
new connections wait for their turn, as in the queue of a paused acceptor.
"""

from __future__ import annotations

from collections import OrderedDict

from pegel_broker.quota.rate import RateMeter, Windows, wait_until_within

# Addresses that are measured at a time; beyond that, the least recently active one is dropped.
MAX_ADDRESSES = 10_000
# Maximum wait in seconds for a new connection; if the queue is longer, it is rejected.
MAX_QUEUE = 10.0
# A limit of 0 allows one connection per window.
_LEAST_RATE = 1e-9


class ConnectionRates:
    """Decides whether a new connection is within the limits.

    Times are monotonic seconds, limits are connections per second.
    """

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._all = RateMeter(windows)
        self._next_turn = float("-inf")
        # Least recently connected first.
        self._addresses: OrderedDict[str, RateMeter] = OrderedDict()

    def __len__(self) -> int:
        return len(self._addresses)

    def admits(self, now: float, address: str, limit: float) -> bool:
        """Whether this address may open another connection; if so, counts it."""
        meter = self._addresses.get(address)
        if meter is None:
            self.forget(now)
            if len(self._addresses) >= MAX_ADDRESSES:
                self._addresses.popitem(last=False)
            meter = self._addresses[address] = RateMeter(self._windows)
        meter.record(now, 1)
        if meter.measure(now)[0] > limit:
            meter.record(now, -1)
            return False
        self._addresses.move_to_end(address)
        return True

    def delay(self, now: float, limit: float) -> float | None:
        """Seconds until a new connection is served; None if too many are waiting."""
        turn = max(now, self._next_turn)
        if turn - now > MAX_QUEUE:
            return None
        self._all.record(turn, 1)
        rate, elapsed = self._all.measure(turn)
        wait = wait_until_within(rate, max(limit, _LEAST_RATE), elapsed)
        self._next_turn = turn + min(wait, self._windows.seconds)
        return self._next_turn - now

    def forget(self, now: float) -> None:
        """Drop addresses without recent connections."""
        while self._addresses:
            address = next(iter(self._addresses))
            if not self._addresses[address].is_over(now):
                return
            del self._addresses[address]
