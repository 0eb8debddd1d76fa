"""Chooses how many records to return at once, and how partitions share them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pegel.types import TopicPartition

# A partition's turn has at least so many records, because each batch has a cost of its own.
SHORTEST_RUN = 10
# Small batches are joined as long as the reader is expected to take at most so many seconds for
# them: until it is back, nothing is committed, and a rebalance waits.
_USUAL_SECONDS = 1.0
# The expectation may be wrong, so it grows in steps.
_GROWTH = 4
# So many slow batches come before the first trial of a larger one, and after a trial has failed.
_BEFORE_TRIAL, _BETWEEN_TRIALS = 3, 20
# A larger batch pays off if each of its records takes at most this share of the earlier time.
_PAYS_OFF = 0.75


class _Sample(NamedTuple):
    records: int
    seconds: float


class BatchSizer:
    """Sizes batches by the time that the reader took for the last ones. Times are in seconds.

    A slow batch does not show whether the time went into its records or into a fixed cost, such as
    an upload. So a slow reader sometimes gets twice as many records. If that pays off, batches grow
    until they take ``_GROWTH`` times as long as before the trial, or ``longest``.

    Attributes:
        per_second: about a second's work, in records.
        wanted: small batches are joined up to this many records.
    """

    def __init__(self, longest: float = float("inf")) -> None:
        self.wanted = self.per_second = self._taken = 0
        self._longest = longest
        self._taken_at = 0.0
        self._until_trial = _BEFORE_TRIAL
        self._small: _Sample | None = None  # the batch with which larger ones are compared

    def on_taken(self, records: int, now: float) -> None:
        """The reader gets so many records."""
        self._taken, self._taken_at = records, now

    def on_back(self, now: float) -> None:
        """The reader asks for more; it may do so repeatedly."""
        taken, self._taken = self._taken, 0
        if not taken:
            return
        seconds = max(now - self._taken_at, 1e-9)
        most = max(self.per_second, _GROWTH * taken)
        self.wanted = self.per_second = min(most, int(taken / seconds * _USUAL_SECONDS))
        if seconds > _USUAL_SECONDS / 2:
            allowed = min(self._longest, self._time_for_next(_Sample(taken, seconds)))
            self.wanted = max(self.wanted, min(most, int(taken * (allowed / seconds))))

    def _time_for_next(self, last: _Sample) -> float:
        """Return how long the batch after a slow one may take if every record adds to its time."""
        small = self._small
        if small is None:
            self._until_trial -= 1
            if self._until_trial > 0:
                return _USUAL_SECONDS
        if small is None or last.records * _PAYS_OFF < small.records:  # too alike to compare
            self._small = last
            return 2 * last.seconds
        if last.seconds / last.records <= _PAYS_OFF * small.seconds / small.records:
            return _GROWTH * small.seconds
        self._small, self._until_trial = None, _BETWEEN_TRIALS
        return _USUAL_SECONDS


class Shares:
    """Divides the ``records`` of one read among partitions, given how many wait in each."""

    def __init__(self, records: int, waiting: Mapping[TopicPartition, int]) -> None:
        self.records, self.taken = records, 0
        self._unserved = dict(waiting)
        self._unserved_records = sum(waiting.values())

    def claim(self, tp: TopicPartition) -> int:
        """Return an equal share of what is left, or more if the later partitions have too few."""
        self._unserved_records -= self._unserved.pop(tp, 0)
        left = self.records - self.taken
        equal = left // (len(self._unserved) + 1)
        return min(left, max(SHORTEST_RUN, equal, left - self._unserved_records))
