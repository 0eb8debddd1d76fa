"""Limits the time that one turn of the event loop spends on checking batches.

``check_if_quick`` takes about a millisecond at most, but a request can have thousands of batches,
and a compressed one may have a thousand times more records than its size suggests.
"""

from __future__ import annotations

import asyncio

# Seconds that one turn of the event loop may spend on checking batches. Further batches go to the
# worker thread, where a check costs more. Ordinary requests stay far below this limit.
TURN_SECONDS = 0.02
# Once checks have taken this many seconds, a callback is scheduled that resets the budget in the
# next turn of the event loop. The threshold spares small requests the cost of that callback.
_NOTICEABLE_SECONDS = 0.002


class CheckBudget:
    """Tracks the time spent on checking batches in this turn of the event loop.

    The total may include a little time from earlier turns.

    ``is_spent`` means that further batches have to go to the worker thread until the next turn.
    """

    __slots__ = ("_renewal", "_seconds", "is_spent")

    def __init__(self) -> None:
        self.is_spent = False
        self._seconds = 0.0
        self._renewal: asyncio.Handle | None = None

    def charge(self, seconds: float) -> None:
        """Count a check that has taken this long."""
        self._seconds += seconds
        if self._seconds >= _NOTICEABLE_SECONDS:
            self.is_spent = self._seconds >= TURN_SECONDS
            if self._renewal is None:
                self._renewal = asyncio.get_running_loop().call_soon(self._renew)

    def _renew(self) -> None:
        self.is_spent, self._seconds, self._renewal = False, 0.0, None
