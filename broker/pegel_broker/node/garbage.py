"""Keeps the pauses of Python's garbage collector short, and the long ones rare."""

from __future__ import annotations

import asyncio
import gc
from collections.abc import Callable
from random import Random

from pegel.runtime.clock import Clock
from pegel.runtime.scheduling.ticks import TICK, next_tick
from pegel_broker.log.free_memory import return_free_memory, reuse_large_buffers

# A topic with a thousand partitions creates about 100,000 objects that stay. With Python's default
# thresholds, each such burst would trigger several full collections on the event loop. A collection
# takes about 1 ms for 1,000 objects, so the middle generation may not pile up either.
GC_THRESHOLDS = (5_000, 0, 1_500)
# Young objects are collected at the next beat after so many entries of the metadata log.
YOUNG_AFTER = 200
# After so many of these collections, or up to twice as many, comes a full one.
FULL_AFTER = 10_000


def prepare() -> None:
    """Call this before the node starts, while nobody is waiting for it.

    With Python's default thresholds, loading logs would cause one full collection after another.
    """
    gc.collect()
    gc.freeze()  # modules stay, so the garbage collector need not check them again
    gc.set_threshold(*GC_THRESHOLDS)
    reuse_large_buffers()


class Collector:
    """Collects young objects while the metadata changes; ``index`` returns its newest entry.

    Python collects when the number of objects has grown. But each change of shared state creates
    about five that stay for a while, and frees as many old ones. So young objects would pile up
    unnoticed, and the next collection would block the event loop for up to 0.1 s.
    """

    def __init__(self, index: Callable[[], int], random: Random) -> None:
        self._index = index
        self._collected_at = index()
        self._since_full = 0  # own collections
        self._full_after = random.randint(FULL_AFTER, 2 * FULL_AFTER)  # not on all nodes at once

    def start(self, clock: Clock) -> None:
        """Call this when the node has started; it ends with the event loop.

        Clients are being served already, so it must not look at everything that has been loaded.
        """
        gc.collect(1)
        gc.freeze()  # most of these objects stay as well
        return_free_memory()  # The large buffers of recovery are needed only once.
        self._on_beat(clock)

    def _on_beat(self, clock: Clock) -> None:
        self.collect_if_due()
        now = clock.monotonic()
        asyncio.get_running_loop().call_later(next_tick(now, TICK) - now, self._on_beat, clock)

    def collect_if_due(self) -> None:
        index = self._index()
        if abs(index - self._collected_at) < YOUNG_AFTER:
            return
        self._collected_at = index
        gc.collect(2 if self._since_full >= self._full_after else 1)
        # Python counts these towards its next full collection, and starts again after one.
        self._since_full = min(self._since_full + 1, gc.get_count()[2])
        young, middle, old = GC_THRESHOLDS
        gc.set_threshold(young, middle, old + self._since_full)
