"""Follows a topic's high watermarks during a load: with acks=0 and 1, no response shows them."""

from __future__ import annotations

import contextlib
import threading
import time

from pegel.errors import PegelError
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.control import PROGRESS_EVERY
from pegel_bench.load.spec import Load

# With many partitions, samples are rarer, so that they add little to the brokers' load.
_PARTITIONS_PER_SECOND = 400
# Seconds without a response after which the leaders count as stalled, not as busy.
_STALLED_AFTER = 1.0
_LAST_SAMPLE_WAIT = 3.0


class HighWatermarks:
    """Takes samples in a thread, from ``start`` until ``stop``."""

    def __init__(self, spec: Load) -> None:
        self._spec = spec
        self._samples: list[tuple[float, float]] = []
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="high watermarks", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        """Ask for a last sample."""
        self._stopped.set()

    def samples(self) -> list[tuple[float, float]]:
        """After ``stop``, return (``time.perf_counter()``, sum of the high watermarks)."""
        self._thread.join(_LAST_SAMPLE_WAIT)
        return list(self._samples)

    def _follow(self) -> None:
        spec = self._spec
        pause = max(PROGRESS_EVERY, spec.partitions / _PARTITIONS_PER_SECOND)
        has_leaders = is_last = False
        with contextlib.closing(BlockingClient(spec.bootstrap)) as client:
            while not is_last:
                is_last = self._stopped.is_set()
                try:
                    if not has_leaders:
                        client.leaders(spec.topic, spec.partitions, wait=0.0)
                    ends = client.end_offsets(spec.topic, range(spec.partitions))
                except (OSError, PegelError):  # the load itself reports a failure that lasts
                    has_leaders = False
                else:
                    has_leaders = True
                    self._add(sum(ends.values()), pause)
                self._stopped.wait(pause)

    def _add(self, total: float, pause: float) -> None:
        now = time.perf_counter()
        if self._samples:
            before, known = self._samples[-1]
            total = max(total, known)  # a new leader's high watermark may be lower at first
            if now - before > pause + _STALLED_AFTER:
                self._samples.append((now - pause, known))
        self._samples.append((now, total))
