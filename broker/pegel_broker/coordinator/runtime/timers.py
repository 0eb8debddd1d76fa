"""The deadlines of a state machine, in one heap. Pure."""

from __future__ import annotations

from collections.abc import Hashable
from heapq import heapify, heappop, heappush
from typing import Generic, TypeVar

K = TypeVar("K", bound=Hashable)

# Obsolete entries are removed from the heap once they outnumber the live entries by this much.
_SWEEP_AT = 64


class Timers(Generic[K]):
    """One deadline for each key.

    Postponing a deadline, as every heartbeat does, needs no heap operation. The old heap entry
    stays, and when it becomes due it is pushed again with the new deadline.
    """

    __slots__ = ("_deadlines", "_heap", "_queued", "_sequence")

    def __init__(self) -> None:
        self._deadlines: dict[K, float] = {}
        # For each key, the time of its earliest heap entry. That time is never later than the key's
        # deadline.
        self._queued: dict[K, float] = {}
        self._heap: list[tuple[float, int, K]] = []
        self._sequence = 0

    def __len__(self) -> int:
        return len(self._deadlines)

    def __contains__(self, key: K) -> bool:
        return key in self._deadlines

    @property
    def heap_size(self) -> int:
        return len(self._heap)

    def set(self, key: K, deadline: float) -> None:
        """Set the deadline of ``key``, replacing its previous deadline."""
        self._deadlines[key] = deadline
        queued = self._queued.get(key)
        if queued is None or deadline < queued:
            self._push(key, deadline)
            if len(self._heap) > _SWEEP_AT + 2 * len(self._deadlines):
                self._sweep()

    def deadline(self, key: K) -> float | None:
        """The deadline of ``key``, if it has one."""
        return self._deadlines.get(key)

    def cancel(self, key: K) -> None:
        self._deadlines.pop(key, None)

    def next_deadline(self) -> float | None:
        """Return a time at or before the earliest deadline, or None if the heap is empty."""
        return self._heap[0][0] if self._heap else None

    def due(self, now: float) -> list[K]:
        """Remove and return the keys whose deadline has passed, earliest first."""
        found = []
        heap = self._heap
        while heap and heap[0][0] <= now:
            at, _, key = heappop(heap)
            if self._queued.get(key) != at:
                # This entry is obsolete, because the key was pushed again with an earlier time.
                continue
            del self._queued[key]
            deadline = self._deadlines.get(key)
            if deadline is None:
                continue
            if deadline > at:
                # The deadline was postponed, so push the key again. The new entry may still become
                # due in this call.
                self._push(key, deadline)
            else:
                del self._deadlines[key]
                found.append(key)
        return found

    def _push(self, key: K, deadline: float) -> None:
        self._sequence += 1
        self._queued[key] = deadline
        heappush(self._heap, (deadline, self._sequence, key))

    def _sweep(self) -> None:
        self._queued = dict(self._deadlines)
        self._heap = [(at, n, key) for n, (key, at) in enumerate(self._queued.items())]
        self._sequence = len(self._heap)
        heapify(self._heap)
