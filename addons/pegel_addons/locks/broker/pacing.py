"""Keeps reads and watches of shared state from taking over the event loop.

Heartbeats and elections of partition leaders need several of its iterations each. Work is counted
in entries of a response, of which each takes about 3 µs; unlike time, that is the same in each run.
"""

from __future__ import annotations

import asyncio
from heapq import heappop, heappush
from itertools import count

from pegel.runtime.clock import Clock
from pegel_addons.locks.controller.pacing import ELECTION_PAUSE

# What a response costs besides its entries, and how many bytes, or entries that are only passed,
# cost as much as one.
RESPONSE_COST = 30
BYTES_PER_ENTRY = 1_000
LOOKED_AT_PER_ENTRY = 10
# The work of one iteration of the event loop. A read of more entries than this is large.
SLICE = 500
# Large reads follow each other at this rate, which leaves five sixths of the time to others.
LARGE_PER_SECOND = 50_000
# Seconds after a pause in which there is no other: a link may break again and again.
BETWEEN_PAUSES = 0.250


def cost_of(entries: int = 0, size: int = 0, looked_at: int = 0) -> int:
    """The cost of a response with so many entries and bytes."""
    return RESPONSE_COST + entries + size // BYTES_PER_ENTRY + looked_at // LOOKED_AT_PER_ENTRY


class SmallReadPacing:
    """Limits the work for small reads and watches to one slice per iteration of the event loop.

    Await ``turn``, do the work without waiting, and then ``charge`` it.

    Those that wait keep their order; a newcomer can only overtake those of the current slice.
    """

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._paused_until = float("-inf")
        self._used = 0
        self._tickets = count()
        self._waiting: list[tuple[int, asyncio.Future[None]]] = []

    async def turn(self) -> None:
        if self._used < SLICE and not self._waiting:
            return
        loop, ticket = asyncio.get_running_loop(), next(self._tickets)
        while True:
            if not self._waiting:
                loop.call_soon(self._next_slice)
            waiter: asyncio.Future[None] = loop.create_future()
            heappush(self._waiting, (ticket, waiter))
            await waiter
            if self._used < SLICE:  # or those before it have needed all of the slice
                return

    def charge(self, cost: int) -> None:
        self._used += cost

    def pause(self) -> None:
        """A node may have died: leave the processor to the election of new leaders."""
        now = self._clock.monotonic()
        if now >= self._paused_until + BETWEEN_PAUSES:
            self._paused_until, self._used = now + ELECTION_PAUSE, SLICE

    def _next_slice(self) -> None:
        if (left := self._paused_until - self._clock.monotonic()) > 0:
            asyncio.get_running_loop().call_later(left, self._begin_slice)
        else:
            self._begin_slice()

    def _begin_slice(self) -> None:
        self._used = 0
        for _ in range(min(len(self._waiting), SLICE // RESPONSE_COST)):
            _, waiter = heappop(self._waiting)
            if not waiter.done():
                waiter.set_result(None)
        if self._waiting:
            asyncio.get_running_loop().call_soon(self._next_slice)


class LargeReadPacing:
    """Lets large reads run one at a time, each followed by a pause in proportion to its cost."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._queue = asyncio.Lock()
        self._next_at = float("-inf")

    async def turn(self) -> None:
        async with self._queue:
            await asyncio.sleep(max(0.0, self._next_at - self._clock.monotonic()))

    def charge(self, cost: int) -> None:
        self._next_at = self._clock.monotonic() + cost / LARGE_PER_SECOND
