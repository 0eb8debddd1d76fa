"""The one place where a deadline becomes a timer of the event loop.

``Clock.monotonic`` and the event loop's clock have different origins. They drift further apart
whenever the machine sleeps, because some loops count the sleep and others do not. So a loop is
only ever told how long to wait, never until when.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from math import inf

from pegel.runtime.scheduling.ticks import EARLY_MAX, last_tick

# The longest wait, in seconds. A loop that does not count a sleep of the machine resumes its waits
# afterwards, so a deadline that passed during the sleep is noticed up to this much later.
WAIT_MAX = 1.0


class Alarm:
    """One timer for the earliest of many deadlines, in seconds of the clock ``now``.

    Attributes:
        at: the deadline for which the alarm is set, or infinity.
    """

    __slots__ = ("_handle", "_now", "at")

    def __init__(self, now: Callable[[], float]) -> None:
        self.at = inf
        self._now = now
        self._handle: asyncio.TimerHandle | None = None

    def set(self, deadline: float, on_due: Callable[[], None]) -> None:
        """Call ``on_due`` once the deadline has passed, unless the alarm is set no later already.

        Only the loop keeps ``on_due``, so an alarm forms no reference cycle with its owner.
        """
        if deadline < self.at:
            if self._handle is not None:
                self._handle.cancel()
            self.at = deadline
            self._wait(self._now(), on_due)

    def cancel(self) -> None:
        if self._handle is not None:
            self._handle.cancel()
        self._handle, self.at = None, inf

    def _wait(self, now: float, on_due: Callable[[], None]) -> None:
        seconds = self.at - now
        if seconds > WAIT_MAX:
            seconds = last_tick(now, WAIT_MAX) - now  # when a node wakes up anyway
        elif seconds > 0:
            seconds += EARLY_MAX
        self._handle = asyncio.get_running_loop().call_later(seconds, self._on_timer, on_due)

    def _on_timer(self, on_due: Callable[[], None]) -> None:
        if (now := self._now()) < self.at:
            self._wait(now, on_due)
        else:
            self._handle, self.at = None, inf
            on_due()
