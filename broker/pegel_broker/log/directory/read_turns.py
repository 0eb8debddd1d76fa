"""Limits how much the event loop reads from the page cache in one turn."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

# The loop looks at every batch in the bytes that it reads. With the smallest batches, this many
# bytes take about 15 ms. Of large batches, fetches read only the headers.
TURN_BYTES = 512 << 10
# A read of a few bytes takes as long as looking through this many.
_LEAST_BYTES = 2 << 10


class ReadTurns:
    """Counts the bytes of the current turn, and keeps the reads that have to wait for another.

    A thread would not help: it would compete with the loop for the interpreter.
    """

    __slots__ = ("_is_ending", "_spent", "_waiting")

    def __init__(self) -> None:
        self._spent = 0
        self._is_ending = False
        self._waiting: deque[Callable[[], None]] = deque()

    @property
    def is_over(self) -> bool:
        return self._spent >= TURN_BYTES

    def spend(self, size: int) -> None:
        self._spent += max(size, _LEAST_BYTES)
        if not self._is_ending:
            self._is_ending = True
            asyncio.get_running_loop().call_soon(self._next_turn)

    def defer(self, read: Callable[[], None]) -> None:
        """Call ``read`` in a later turn that is not over yet."""
        assert self._is_ending
        self._waiting.append(read)

    def _next_turn(self) -> None:
        self._spent, self._is_ending = 0, False
        while self._waiting and not self.is_over:
            self._waiting.popleft()()
        # New reads get an allowance of their own, so a small one need not wait for a whole replay.
        self._spent = 0
