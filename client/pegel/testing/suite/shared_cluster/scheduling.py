"""Schedules tests: many can use the cluster at once, or one can break it alone. Pure."""

from __future__ import annotations

from collections import deque
from typing import Literal

Wish = Literal["use", "break"]


class Scheduler:
    """Grants turns on the cluster in the order of requests.

    A user who wants to break the cluster gives up its current turn. So two such users never wait
    for each other, and what one breaks is healed before the next begins.
    """

    def __init__(self) -> None:
        self.users: set[int] = set()
        self.breaker: int | None = None
        self._waiting: deque[tuple[int, Wish]] = deque()

    def ask(self, who: int, wish: Wish) -> None:
        """Request a turn; call ``grant`` next. Who already breaks the cluster keeps its turn."""
        if self.breaker != who:
            self.users.discard(who)
            self._waiting.append((who, wish))

    def end(self, who: int) -> bool:
        """``who`` is done with the cluster, or is gone. Returns whether it was breaking it."""
        self.users.discard(who)
        self._waiting = deque(entry for entry in self._waiting if entry[0] != who)
        broke = self.breaker == who
        if broke:
            self.breaker = None
        return broke

    def grant(self) -> list[int]:
        """Everybody whose turn starts now."""
        begun: list[int] = []
        while self._waiting and self.breaker is None:
            who, wish = self._waiting[0]
            if wish == "break":
                if self.users:
                    break
                self.breaker = who
            else:
                self.users.add(who)
            self._waiting.popleft()
            begun.append(who)
        return begun
