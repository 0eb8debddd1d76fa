"""The time for which a connection is not read, because its client is over a quota."""

from __future__ import annotations

import asyncio
from collections.abc import Callable


class Throttle:
    """The pauses of one connection.

    Attributes:
        timer: set during a pause.
        began_at, ended_at: of the latest pause, by the clock ``now``. Requests that arrived before
            the pause have waited for it as well.
    """

    __slots__ = ("_now", "_until", "began_at", "ended_at", "timer")

    def __init__(self, now: Callable[[], float]) -> None:
        self.timer: asyncio.TimerHandle | None = None
        self.began_at = self.ended_at = 0.0
        self._now = now
        self._until = 0.0  # when the current pause ends

    def pause(self, seconds: float, on_over: Callable[[], None]) -> None:
        """Begin a pause, or extend the current one; call ``on_over`` when the pause ends."""
        now = self._now()
        until = now + seconds
        if self.timer is None:
            self.began_at = now
        elif self._until >= until:
            return
        else:
            self.timer.cancel()
        self.timer = asyncio.get_running_loop().call_later(seconds, self._end, on_over)
        self._until = until

    def _end(self, on_over: Callable[[], None]) -> None:
        self.timer, self.ended_at = None, self._now()
        on_over()

    def seconds_since(self, arrived: float) -> float:
        """How long the latest pause has delayed a request that ``arrived`` at this time."""
        return self.ended_at - max(self.began_at, arrived) if self.ended_at > arrived else 0.0

    def close(self) -> None:
        if self.timer is not None:
            self.timer.cancel()
