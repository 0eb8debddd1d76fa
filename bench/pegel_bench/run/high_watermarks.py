"""Follows a topic's high watermarks during a load: with acks=0 and 1, no response shows them."""

from __future__ import annotations

import contextlib
import statistics
import threading
import time
from collections.abc import Iterable
from itertools import pairwise

from pegel.errors import PegelError
from pegel_bench.load.blocking_client import Address, BlockingClient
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
        by_leader: dict[Address, list[int]] = {}
        is_last = False
        with contextlib.closing(BlockingClient(spec.bootstrap)) as client:
            while not is_last:
                is_last = self._stopped.is_set()
                try:
                    if not by_leader:
                        leaders = client.leaders(spec.topic, spec.partitions, wait=0.0)
                        for partition, leader in enumerate(leaders):
                            by_leader.setdefault(leader, []).append(partition)
                    self._sample(client, by_leader.values())
                except (OSError, PegelError):  # the load itself reports a failure that lasts
                    by_leader = {}
                self._stopped.wait(pause)

    def _sample(self, client: BlockingClient, shares: Iterable[list[int]]) -> None:
        """Ask each leader for its share of the partitions. Raises OSError, PegelError."""
        total, answered_at = 0.0, [time.perf_counter()]
        for partitions in shares:
            total += sum(client.end_offsets(self._spec.topic, partitions).values())
            answered_at.append(time.perf_counter())
        at = statistics.fmean(answered_at[1:])  # busy leaders respond long after each other
        # A new leader's high watermark may be lower at first.
        known = self._samples[-1][1] if self._samples else total
        if any(later - earlier > _STALLED_AFTER for earlier, later in pairwise(answered_at)):
            at = answered_at[-1]
            self._samples.append((at - PROGRESS_EVERY, known))
        self._samples.append((at, max(total, known)))
