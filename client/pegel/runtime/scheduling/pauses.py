"""Tells whether this process was paused, so that it does not blame others for their silence.

A paused process reads no messages. It notices the pause only afterwards, from a timer that fires
late. This module is pure. Times are in seconds of a monotonic clock.
"""

from __future__ import annotations


def paused_for(now: float, due: float, tolerance: float) -> float:
    """Return how late a timer for ``due`` is, or 0 if that is within the ``tolerance``."""
    return now - due if now > due + tolerance else 0.0


class Pauses:
    """Remembers the latest pause that a timer has revealed.

    Attributes:
        awake_since: when that pause ended.
        lasted: the length of that pause.
    """

    __slots__ = ("_tolerance", "awake_since", "lasted")

    def __init__(self, tolerance: float) -> None:
        self._tolerance = tolerance
        self.awake_since = float("-inf")
        self.lasted = 0.0

    def on_timer(self, now: float, due: float) -> None:
        """Check a timer that is set for ``due``, whether or not it has fired yet."""
        if seconds := paused_for(now, due, self._tolerance):
            self.awake_since, self.lasted = now, seconds

    def recent(self, now: float, seconds: float) -> float:
        """Return the length of the latest pause if it ended within ``seconds``, or else 0."""
        return self.lasted if now < self.awake_since + seconds else 0.0
