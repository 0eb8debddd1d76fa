"""Waits until a cluster is idle, so that earlier work does not distort a measurement.

A topic with a thousand partitions is available immediately, but its small files are written for
another half minute, with two syncs each and pauses in between.
"""

from __future__ import annotations

import time

from pegel_bench.run.fleet import Interrupt, settle
from pegel_bench.shared.processes import total_cpu_seconds
from pegel_bench.systems.targets import Target

LONGEST = 90.0
NOTE = f"the brokers were still busy {LONGEST:.0f} s after the topic was created; "
"the figures include that work"
_WINDOW = 1.0
# A cluster counts as idle up to this load above its initial one: a factor, plus CPU seconds per
# second for each broker.
_SHARE = 1.5
_EACH = 0.005


class Quiet:
    """Remembers a target's idle load; create it before sending any requests.

    Targets whose processes are unknown are not waited for.
    """

    def __init__(self, target: Target, interrupt: Interrupt) -> None:
        self._pids = list(target.pids().values())
        self._interrupt = interrupt
        self._idle = self._busy()

    def wait(self) -> bool:
        """Wait for the idle load, at most ``LONGEST`` seconds; returns whether it was reached."""
        deadline = time.monotonic() + LONGEST
        most = _SHARE * self._idle + _EACH * len(self._pids)
        while self._pids and not self._interrupt.asked:
            if self._busy() <= most:
                return True
            if time.monotonic() > deadline:
                return False
        return True

    def _busy(self) -> float:
        """CPU seconds per second, over all its processes."""
        if not self._pids:
            return 0.0
        before, began = total_cpu_seconds(self._pids), time.monotonic()
        settle(_WINDOW, self._interrupt)
        return (total_cpu_seconds(self._pids) - before) / max(time.monotonic() - began, 1e-3)
