"""One timer for a deadline that is usually postponed."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.runtime.pauses import paused_for
from pegel.runtime.ticks import EARLY_MAX

# If a timer fires more than this many seconds late, the event loop or the process was stalled.
STOOD_STILL = 0.050
READ_FIRST = 0.001


class DeadlineTimer:
    """Calls ``on_due`` at the earliest deadline that was set.

    Postponing the deadline does not move the timer, so ``on_due`` may be called too early.

    If the event loop was stalled, the call is delayed until the loop has had a chance to read its
    sockets. This is needed because uvloop runs expired timers before it reads. Without the delay, a
    peer could count as silent while its message is waiting in a socket.
    """

    def __init__(self, monotonic: Callable[[], float], on_due: Callable[[], None]) -> None:
        self._monotonic = monotonic
        self._on_due = on_due
        self._handle: asyncio.TimerHandle | None = None
        # The deadline of ``_handle``. It is kept here because some uvloop handles cannot report
        # their time.
        self._at = float("inf")
        self._has_read = False

    def arm(self, deadline: float) -> None:
        """Make sure that ``on_due`` is called by ``deadline``; an earlier deadline is kept."""
        if self._handle is not None:
            if self._at <= deadline:
                return
            self._handle.cancel()
        self._at, self._has_read = deadline, False
        self._handle = asyncio.get_running_loop().call_at(deadline + EARLY_MAX, self._fire)

    def cancel(self) -> None:
        if self._handle is not None:
            self._handle.cancel()
            self._handle = None

    def _fire(self) -> None:
        if not self._has_read and paused_for(self._monotonic(), self._at, STOOD_STILL):
            self._has_read = True
            self._handle = asyncio.get_running_loop().call_later(READ_FIRST, self._fire)
            return
        self._handle = None
        self._on_due()
