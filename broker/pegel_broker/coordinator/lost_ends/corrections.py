"""The corrections that a broker has made, for its log and for ``pegel cluster health``."""

from __future__ import annotations

import logging
from collections import deque

from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event

_log = logging.getLogger("pegel.broker")

# Seconds after the latest correction for which heartbeats report corrections.
REPORTED_FOR = 86_400.0
# How many corrections a heartbeat describes, and the length of each: clients choose the names.
DESCRIBED_MAX, LENGTH_MAX = 5, 400


class Corrections:
    """Counts the recent corrections, and keeps descriptions of the latest."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._count = 0
        self._latest: deque[str] = deque(maxlen=DESCRIBED_MAX)
        self._added_at = 0.0

    def add(self, partition: str, what: str) -> None:
        _log.warning(Event("corrected", partition=partition, what=what))
        self._count += 1
        self._latest.append(f"in {partition}, {what}"[:LENGTH_MAX])
        self._added_at = self._clock.monotonic()

    def recent(self) -> tuple[int, tuple[str, ...]]:
        """Return the number of corrections, and the latest descriptions."""
        if self._count and self._clock.monotonic() > self._added_at + REPORTED_FOR:
            self._count = 0
            self._latest.clear()
        return self._count, tuple(self._latest)
