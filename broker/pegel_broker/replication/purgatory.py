"""The purgatory: delayed produce, fetch and other operations, with one timer for all."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable
from heapq import heappop, heappush
from typing import ClassVar

from pegel.protocol.mypyc_support import mypyc_attr
from pegel.runtime.scheduling.alarm import Alarm

# The deadlines of finished operations are removed from the heap once there are more than this many
# of them and they also outnumber the operations that are still waiting.
_SWEEP_AT = 1_024


@mypyc_attr(allow_interpreted_subclasses=True)
class DelayedOperation:
    """A waiting operation. At the deadline, ``on_timeout`` runs unless ``done`` is already set."""

    __slots__ = ("deadline", "done", "ticket")
    kind: ClassVar[str] = "other"

    def __init__(self, deadline: float) -> None:
        self.deadline = deadline
        self.done = False
        self.ticket = 0  # identifies the operation in the purgatory

    def on_timeout(self) -> None:
        raise NotImplementedError


class Purgatory:
    """Calls an operation's ``on_timeout`` if it is not done by its deadline.

    Attributes:
        now: the clock of all deadlines, in seconds.
        loop: the event loop. It is cached for code that runs on every request, because in Python
            3.11 ``asyncio.get_running_loop`` makes a system call.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self.now = now
        self.loop = asyncio.get_running_loop()
        self._waiting: dict[int, DelayedOperation] = {}
        # The heap has deadlines and tickets, so that it keeps no finished operation in memory.
        self._heap: list[tuple[float, int]] = []
        self._ticket = 0
        self._alarm = Alarm(now)

    def __len__(self) -> int:
        return len(self._waiting)

    def by_kind(self) -> Counter[str]:
        """Number of waiting operations of each kind; safe to call from another thread."""
        return Counter([each.kind for each in self._waiting.copy().values() if not each.done])

    def add(self, operation: DelayedOperation) -> None:
        self._ticket = operation.ticket = self._ticket + 1
        self._waiting[operation.ticket] = operation
        heappush(self._heap, (operation.deadline, operation.ticket))
        if operation.deadline < self._alarm.at:  # saves a call for most operations
            self._alarm.set(operation.deadline, self._expire)

    def finished(self, operation: DelayedOperation) -> None:
        """Forget an operation. Call this for each one that ends before its deadline."""
        waiting = self._waiting
        waiting.pop(operation.ticket, None)
        if len(self._heap) - len(waiting) > max(_SWEEP_AT, len(waiting)):
            self._heap[:] = sorted([(each.deadline, each.ticket) for each in waiting.values()])

    def _expire(self) -> None:
        now, heap = self.now(), self._heap
        while heap and (heap[0][1] not in self._waiting or heap[0][0] <= now):
            operation = self._waiting.pop(heappop(heap)[1], None)
            if operation is not None and not operation.done:
                operation.done = True
                operation.on_timeout()
        if heap:
            self._alarm.set(heap[0][0], self._expire)

    def close(self) -> None:
        self._alarm.cancel()
        self._heap.clear()
        self._waiting.clear()
