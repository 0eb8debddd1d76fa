"""The purgatory: delayed produce, fetch and other operations, with one timer for all."""

from __future__ import annotations

import asyncio
from collections import Counter
from heapq import heappop, heappush
from typing import ClassVar

from pegel.protocol.mypyc_support import mypyc_attr
from pegel.runtime.ticks import EARLY_MAX

# Finished operations are removed from the heap once there are more than this many of them and they
# also outnumber the operations that are still waiting.
_SWEEP_AT = 1_024


@mypyc_attr(allow_interpreted_subclasses=True)
class DelayedOperation:
    """A waiting operation. At the deadline, ``on_timeout`` runs unless ``done`` is already set."""

    __slots__ = ("deadline", "done")
    kind: ClassVar[str] = "other"

    def __init__(self, deadline: float) -> None:
        self.deadline = deadline
        self.done = False

    def on_timeout(self) -> None:
        raise NotImplementedError


class Purgatory:
    """Calls an operation's ``on_timeout`` if it is not done by its deadline (in loop time).

    ``on_timeout`` may be called slightly before the deadline, because event loop timers may fire
    early. Waiting for the exact deadline would cost a second wake-up each time.

    Attributes:
        loop: the event loop. It is cached for code that runs on every request, because in Python
            3.11 ``asyncio.get_running_loop`` makes a system call.
    """

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self._heap: list[tuple[float, int, DelayedOperation]] = []
        self._sequence = 0
        self._record_errors = 0
        self._finished = 0
        self._timer: asyncio.TimerHandle | None = None
        # The time at which ``_timer`` fires. It is kept here because some uvloop handles cannot
        # report their time.
        self._timer_at = float("inf")

    def __len__(self) -> int:
        return len(self._heap) - self._finished

    def by_kind(self) -> Counter[str]:
        """Number of waiting operations of each kind; safe to call from another thread."""
        return Counter([entry[2].kind for entry in self._heap.copy() if not entry[2].done])

    def add(self, operation: DelayedOperation) -> None:
        self._sequence += 1
        heappush(self._heap, (operation.deadline, self._sequence, operation))
        if self._timer is None or operation.deadline < self._timer_at:
            self._arm(operation.deadline)

    def finished(self, record_errors: int = 0) -> None:
        """Note that an operation is done. Call this for each one that ends before its deadline.

        The operation stays in the heap until its deadline, or until enough finished operations have
        piled up for a bulk removal. ``record_errors`` is the number of invalid records that its
        result names. They can take a megabyte, so they bring that removal forward.
        """
        self._finished += 1
        self._record_errors += record_errors
        is_crowded = self._finished > _SWEEP_AT and self._finished * 2 > len(self._heap)
        if is_crowded or self._record_errors > _SWEEP_AT:
            self._heap = sorted(entry for entry in self._heap if not entry[2].done)
            self._finished = self._record_errors = 0

    def _arm(self, deadline: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self.loop.call_at(deadline, self._expire)
        self._timer_at = deadline

    def _expire(self) -> None:
        self._timer = None
        now = self.loop.time() + EARLY_MAX
        heap = self._heap
        while heap and (heap[0][2].done or heap[0][0] <= now):
            operation = heappop(heap)[2]
            if operation.done:
                self._finished = max(0, self._finished - 1)
            else:
                operation.done = True
                operation.on_timeout()
        if heap:
            self._arm(heap[0][0])

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._heap.clear()
