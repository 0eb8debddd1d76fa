"""One timer for a deadline that is usually postponed."""

from __future__ import annotations

from collections.abc import Callable
from math import inf

from pegel.runtime.scheduling.alarm import Alarm
from pegel.runtime.scheduling.pauses import paused_for

# If a timer fires more than this many seconds late, the event loop or the process was stalled.
STOOD_STILL = 0.050
READ_FIRST = 0.001


class DeadlineTimer:
    """Calls ``on_due`` at the earliest deadline that was set.

    Postponing the deadline does not move the timer, so ``on_due`` may be called too early.

    If the event loop was stalled, the call is delayed until the loop has had a chance to read its
    sockets. This is needed because uvloop runs expired timers before it reads. Without the delay, a
    peer could count as silent while its message is waiting in a socket.

    Attributes:
        reads_first: set this to False while others wait for the call. A starved process may need
            as long for that extra iteration as for the stalled one.
    """

    def __init__(self, monotonic: Callable[[], float], on_due: Callable[[], None]) -> None:
        self.reads_first = True
        self._monotonic = monotonic
        self._on_due = on_due
        self._alarm = Alarm(monotonic)
        self._deadline = 0.0  # the one that the alarm was set for
        self._awake_at = inf  # A running process looks at the timer again by this time.

    def arm(self, deadline: float) -> None:
        """Make sure that ``on_due`` is called by ``deadline``; an earlier deadline is kept."""
        if deadline < self._deadline or self._alarm.at == inf:
            self._deadline = self._awake_at = deadline
            self._alarm.set(deadline, self._fire)

    def take_pause(self, now: float) -> float:
        """Return the seconds for which the timer is overdue. No pause is returned twice."""
        seconds = paused_for(now, self._awake_at, STOOD_STILL)
        self._awake_at = max(self._awake_at, now)
        return seconds

    def cancel(self) -> None:
        self._alarm.cancel()

    def _fire(self) -> None:
        now = self._monotonic()
        if self.reads_first and paused_for(now, self._deadline, STOOD_STILL):
            self._alarm.set(now + READ_FIRST, self._on_due)
        else:
            self._on_due()
