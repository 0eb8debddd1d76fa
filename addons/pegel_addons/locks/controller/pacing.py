"""Lets changes of shared state wait: for the limit of their rate, and for elections."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable

from pegel.runtime.clock import Clock
from pegel_controller.raft.timer import DeadlineTimer

# Seconds. Waiting changes go on together, so that they share messages and syncs.
INTERVAL = 0.010
# After a sign that a broker is dead: enough to fence it, and for brokers to take their new roles.
ELECTION_PAUSE = 0.030
# After this, a change goes on whatever else happens, and is refused if it is above the limit.
WAIT_MAX = 0.250


class StatePacing:
    """Delays changes of shared state while a broker may have died, so that elections go first.

    Changes above the rate limit are delayed too, instead of being refused: a client that waits for
    its response costs nothing, whereas one that is refused soon asks again.

    ``allowed(now)`` returns how many changes the rate limit allows at that time.
    """

    def __init__(self, allowed: Callable[[float], int], clock: Clock) -> None:
        self._allowed = allowed
        self._clock = clock
        self._paused_until = float("-inf")
        # Oldest first, each with the time at which it has waited long enough.
        self._waiting: deque[tuple[float, asyncio.Future[None]]] = deque()
        self._released = 0  # have their turn, but have not taken it yet: none may overtake them
        self._timer = DeadlineTimer(clock.monotonic, self._release)

    def pause(self) -> None:
        """Partitions may need new leaders: leave the processors to that."""
        self._paused_until = self._clock.monotonic() + ELECTION_PAUSE

    def _is_open(self, now: float, *, is_crowded: bool) -> bool:
        """Whether a change may be decided now. One that ``is_crowded`` ignores the rate."""
        if now < self._paused_until or self._released:
            return False
        return is_crowded or (not self._waiting and self._allowed(now) > 0)

    async def turn(self, *, is_crowded: bool = False) -> None:
        """Return when a change may be decided."""
        now = self._clock.monotonic()
        if self._is_open(now, is_crowded=is_crowded):
            return
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.append((now + WAIT_MAX, waiter))
        self._timer.arm(now + INTERVAL)
        try:
            await waiter
        finally:
            if waiter.done() and not waiter.cancelled():
                self._released -= 1

    def _release(self) -> None:
        now, waiting = self._clock.monotonic(), self._waiting
        count = self._allowed(now) if now >= self._paused_until else 0
        while waiting and (count > 0 or waiting[0][0] <= now):
            _, waiter = waiting.popleft()
            if not waiter.done():
                waiter.set_result(None)
                self._released += 1
                count -= 1
        if waiting:
            self._timer.arm(now + INTERVAL)
