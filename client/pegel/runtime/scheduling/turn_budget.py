"""Limits the work that many callers together begin in one turn of the event loop."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable


class TurnBudget:
    """Counts the work of the current turn in any unit, and keeps what has to wait for another.

    Noticing the end of a turn costs a callback. Work below ``negligible`` is spared that cost, and
    counts towards the next turn instead.
    """

    __slots__ = ("_is_ending", "_negligible", "_per_turn", "_spent", "_waiting")

    def __init__(self, per_turn: float, negligible: float = 0) -> None:
        self._per_turn, self._negligible = per_turn, negligible
        self._spent: float = 0
        self._is_ending = False
        self._waiting: deque[Callable[[], None]] = deque()

    @property
    def is_spent(self) -> bool:
        return self._spent >= self._per_turn

    def spend(self, amount: float) -> None:
        self._spent += amount
        if not self._is_ending and self._spent >= self._negligible:
            self._is_ending = True
            asyncio.get_running_loop().call_soon(self._next_turn)

    def defer(self, work: Callable[[], None]) -> None:
        """Call ``work`` in a later turn with some budget left. This turn's must be spent."""
        assert self._is_ending
        self._waiting.append(work)

    async def take(self) -> None:
        """Spend one unit, in a later turn if necessary."""
        if not self.is_spent:
            self.spend(1)
            return
        admitted = asyncio.Event()

        def admit() -> None:
            self.spend(1)
            admitted.set()

        self.defer(admit)
        await admitted.wait()

    def _next_turn(self) -> None:
        self._spent, self._is_ending = 0, False
        while self._waiting and not self.is_spent:
            self._waiting.popleft()()
        # New callers get a budget of their own, so a small job need not wait for a large one.
        self._spent = 0
