"""Measures a rate over several time windows, like Apache Kafka does for quotas.

Pure. What was recorded counts until its window is too old. So after a pause, a client can use the
allowance of all windows at once, and is then throttled until the average over all of them is low
enough.
"""

from __future__ import annotations

from array import array
from typing import NamedTuple

# Numbers per window: when it started, when something was last recorded, and the amount.
_FIELDS = 3
_LEAST_SECONDS = 0.001


class Windows(NamedTuple):
    """The time windows of a rate.

    ``quota.window.num``, including the current window, and ``quota.window.size.seconds``.
    """

    number: int = 11
    seconds: float = 1.0

    @property
    def span(self) -> float:
        return self.number * self.seconds


class RateMeter:
    """Recent activity of a client, or of several that share a quota. Times: monotonic seconds."""

    __slots__ = ("_current", "_numbers", "_total", "_windows")

    def __init__(self, windows: Windows) -> None:
        self._windows = windows
        self._numbers = array("d")  # one array, as there may be ten thousand meters
        self._current = 0
        self._total = 0.0  # over all stored windows, including expired ones

    def record(self, now: float, amount: float) -> None:
        numbers, at = self._numbers, self._current
        if not numbers:
            numbers.extend((now, now, 0.0))
        elif now - numbers[at] >= self._windows.seconds:
            # One window more than is measured: the oldest may reach into the measured time.
            at = (at + _FIELDS) % ((self._windows.number + 1) * _FIELDS)
            if at == len(numbers):
                numbers.extend((now, now, 0.0))
            else:
                self._total -= numbers[at + 2]
                numbers[at], numbers[at + 2] = now, 0.0
            self._current = at
        numbers[at + 1] = now
        numbers[at + 2] += amount
        self._total += amount

    def is_surely_within(self, limit: float) -> bool:
        """A quick check without reading each window; if False, use ``measure``."""
        number, seconds = self._windows
        return self._total <= limit * (number - 1) * seconds

    def measure(self, now: float) -> tuple[float, float]:
        """The average rate per second, and the number of seconds it covers."""
        count, seconds = self._windows
        total, oldest = 0.0, now
        numbers = self._numbers
        for at in range(0, len(numbers), _FIELDS):
            if now - numbers[at + 1] < self._windows.span:
                total += numbers[at + 2]
                oldest = min(oldest, numbers[at])
        elapsed = now - oldest
        # A client that has just started was idle before, which lowers the average.
        elapsed += max(0, count - 1 - int(elapsed / seconds)) * seconds
        elapsed = max(elapsed, _LEAST_SECONDS)
        return total / elapsed, elapsed

    def is_over(self, now: float) -> bool:
        """Whether nothing that was recorded counts any more."""
        return not self._numbers or now - self._numbers[self._current + 1] >= self._windows.span


def wait_until_within(rate: float, limit: float, elapsed: float) -> float:
    """Seconds of inactivity until ``rate``, an average over ``elapsed``, falls to ``limit``."""
    return max(0.0, (rate - limit) / limit * elapsed)
