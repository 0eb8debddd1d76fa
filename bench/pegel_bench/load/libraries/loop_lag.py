"""Measures how long a client library blocks the event loop of its program."""

from __future__ import annotations

import asyncio
import time

_PERIOD = 0.001


class LoopLagMeter:
    """Sets a timer for every millisecond, and records the longest delay.

    Counts the processor time of the event loop's thread: other programs on the machine would add
    to any other.

    Attributes:
        longest: seconds.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self.longest = 0.0
        self._used = 0.0
        self._timer: asyncio.TimerHandle | None = None

    def begin(self) -> None:
        self._used = time.thread_time()
        self._timer = self._loop.call_later(_PERIOD, self._on_time)

    def _on_time(self) -> None:
        self._look()
        self.begin()

    def _look(self) -> None:
        self.longest = max(self.longest, time.thread_time() - self._used - _PERIOD)

    def end(self) -> None:
        """Stop; a loop that never came to the timer stood still until now."""
        self._look()
        if self._timer is not None:
            self._timer.cancel()
