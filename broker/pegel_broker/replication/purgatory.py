"""The purgatory: delayed produce, fetch and other operations, with one timer for all."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any

from pegel.runtime.ticks import EARLY_MAX

# Sweep finished entries out of the heap once there are this many and they outnumber the live ones.
_SWEEP_AT = 1_024


class DelayedOperation:
    """A delayed operation. ``on_timeout`` runs once, unless ``done`` was set before."""

    __slots__ = ("deadline", "done")
    kind = "other"

    def __init__(self, deadline: float) -> None:
        self.deadline = deadline
        self.done = False

    def on_timeout(self) -> None:
        raise NotImplementedError


class PromptFuture(asyncio.Future[Any]):
    """A future that calls its one listener immediately, not in the next turn of the event loop.

    The listener runs in the middle of the code that sets the result, and must not raise.
    """

    listener: Callable[[asyncio.Future[Any]], None] | None = None

    def set_result(self, result: object) -> None:
        super().set_result(result)
        self._tell()

    def set_exception(self, exception: type | BaseException) -> None:
        super().set_exception(exception)
        self._tell()

    def _tell(self) -> None:
        if self.listener is not None:
            self.listener(self)


class Purgatory:
    """Calls ``on_timeout`` of each operation that is not done by its deadline (loop time).

    The call may come early by as much as an event loop timer may fire early: waiting for the rest
    would cost one more wake-up each time.

    Attributes:
        loop: the event loop, cached for code that runs on every request: in Python 3.11 asking
            asyncio for it is a system call.
    """

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self._heap: list[tuple[float, int, DelayedOperation]] = []
        self._sequence = 0
        self._finished = 0
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = float("inf")  # not every uvloop handle can tell its time

    def __len__(self) -> int:
        return len(self._heap) - self._finished

    def by_kind(self) -> Counter[str]:
        """Number of waiting operations of each kind; safe to call from another thread."""
        return Counter(entry[2].kind for entry in self._heap.copy() if not entry[2].done)

    def add(self, operation: DelayedOperation) -> None:
        self._sequence += 1
        heappush(self._heap, (operation.deadline, self._sequence, operation))
        if self._timer is None or operation.deadline < self._timer_at:
            self._arm(operation.deadline)

    def finished(self) -> None:
        """Call when an added operation is done.

        Its entry is removed at its deadline or in a sweep.
        """
        self._finished += 1
        if self._finished > _SWEEP_AT and self._finished * 2 > len(self._heap):
            self._heap = sorted(entry for entry in self._heap if not entry[2].done)
            self._finished = 0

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
