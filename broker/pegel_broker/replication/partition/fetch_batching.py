"""Groups the records for a follower into at most 100 frames a second, if nobody is waiting.

With acks=0 or 1 and no consumer at the end of the log, it does not matter exactly when a follower
gets the records. A response for each batch would cost the brokers more than the append, mostly for
wake-ups.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from pegel.runtime import Clock

BATCHING_SECONDS = 0.010
# Records that total at least this many bytes are sent at once, because holding them back to form a
# larger response would save nothing.
ENOUGH_BYTES: Final = 64 * 1024


class FetchBatching:
    """Decides, for one follower, whether and until when the leader may delay records."""

    __slots__ = ("_clock", "_held", "_loop", "_over_at", "_timer")

    def __init__(self, clock: Clock, loop: asyncio.AbstractEventLoop) -> None:
        self._clock = clock
        self._loop = loop
        self._over_at = float("-inf")
        self._held = False
        self._timer: asyncio.TimerHandle | None = None

    def hold(self, on_over: Callable[[], None]) -> bool:
        """Try to delay the follower's records, and call ``on_over`` when the delay ends.

        If the previous records were sent long enough ago, nothing is delayed and the result is
        False.
        """
        if self._timer is None:
            left = self._over_at - self._clock.monotonic()
            if left <= 0:
                return False
            self._timer = self._loop.call_later(left, self._on_timer, on_over)
        self._held = True
        return True

    def on_sent(self) -> None:
        """Note that records were sent, including any that were held back."""
        self._held = False
        self._over_at = self._clock.monotonic() + BATCHING_SECONDS

    def _on_timer(self, on_over: Callable[[], None]) -> None:
        self._timer = None
        if self._held:
            self._over_at = float("-inf")
            on_over()

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
