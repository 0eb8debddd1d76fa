"""How long a session can be relied on, from its confirmed renewals. Pure: the time is passed in."""

from __future__ import annotations

# Shares of the time to live, counted from when the confirmed request was sent. The controllers end
# the session after all of it, by a clock that may differ by 5 %. The rest is for code that has to
# stop first.
_RENEWED_AFTER = 1 / 3
_TRUSTED = 0.8
_EXCLUSIVE = 0.95


class SessionClock:
    """Decides when a session counts as over; it stays so.

    Attributes:
        ttl: seconds after which the controllers end the session if it is not renewed.
        reason: why it is over; "" if nobody has confirmed it in time, or while it is not over.
    """

    def __init__(self, ttl: float, sent_at: float) -> None:
        self.ttl = ttl
        self.reason = ""
        self._confirmed = sent_at
        self._is_over = False

    @property
    def confirmed(self) -> float:
        """When the last request that was confirmed had been sent."""
        return self._confirmed

    @property
    def renew_at(self) -> float:
        """When to send the next renewal."""
        return self._confirmed + self.ttl * _RENEWED_AFTER

    @property
    def trusted_until(self) -> float:
        """Nobody else can own its locks before this time, nor for a fifth of ``ttl`` after it."""
        return self._confirmed + self.ttl * _TRUSTED

    def time_left(self, now: float) -> float:
        """Seconds in which nobody else can own its locks, whatever happens; 0: that is unknown."""
        return 0.0 if self.reason else max(0.0, self._confirmed + self.ttl * _EXCLUSIVE - now)

    def is_over(self, now: float) -> bool:
        """Whether its locks may be lost. Once true, it stays true."""
        if now >= self.trusted_until:
            self._is_over = True
        return self._is_over

    def on_renewed(self, sent_at: float, now: float) -> None:
        """Extend the session, unless it is over: the program may have acted on that already."""
        if not self.is_over(now):
            self._confirmed = max(self._confirmed, sent_at)

    def end(self, reason: str) -> None:
        """It is over, whatever the time."""
        if not self._is_over:
            self.reason = reason
            self._is_over = True
