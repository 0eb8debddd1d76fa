"""Chooses how many records to return at once, from the time the reader took for the last ones."""

from __future__ import annotations

# Small batches are joined as long as the reader is expected to take at most so many seconds for
# them: until it is back, nothing is committed, and a rebalance waits.
_LONGEST = 1.0
# The expectation may be wrong, so it grows in steps.
_GROWTH = 4


class BatchSizer:
    """Estimates how many records the reader processes in a second. Times are in seconds.

    Attributes:
        wanted: small batches are joined up to this many records.
    """

    __slots__ = ("_taken", "_taken_at", "wanted")

    def __init__(self) -> None:
        self.wanted = self._taken = 0
        self._taken_at = 0.0

    def on_taken(self, records: int, now: float) -> None:
        """The reader gets so many records."""
        self._taken, self._taken_at = records, now

    def on_back(self, now: float) -> None:
        """The reader asks for more; it may do so repeatedly."""
        taken, self._taken = self._taken, 0
        if taken:
            per_second = taken / max(now - self._taken_at, 1e-9)
            self.wanted = min(max(self.wanted, _GROWTH * taken), int(per_second * _LONGEST))
