"""Decides which of the coordinators that are loading may replay its next chunk."""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import count


class LoadOrder:
    """A lock that is granted to the waiting coordinator with the fewest records to replay.

    Only one coordinator replays at a time, because each replay slows down every iteration of the
    event loop, and a replicated write needs many iterations. Because the shortest replay goes
    first, a coordinator that is nearly up to date is ready at once, however many records the other
    coordinators still have to replay.
    """

    def __init__(self) -> None:
        self._is_taken = False
        self._waiting: list[tuple[int, int, asyncio.Future[None]]] = []
        self._arrivals = count()

    @asynccontextmanager
    async def turn(self, records_left: int) -> AsyncIterator[None]:
        if self._is_taken:
            granted = asyncio.get_running_loop().create_future()
            heapq.heappush(self._waiting, (records_left, next(self._arrivals), granted))
            try:
                await granted
            except asyncio.CancelledError:
                if not granted.cancelled():
                    # The lock was granted just as this task was cancelled, so it has to be passed
                    # on.
                    self._pass_on()
                raise
        self._is_taken = True
        try:
            yield
        finally:
            self._pass_on()

    def _pass_on(self) -> None:
        while self._waiting:
            _, _, granted = heapq.heappop(self._waiting)
            if not granted.cancelled():
                granted.set_result(None)
                return
        self._is_taken = False
