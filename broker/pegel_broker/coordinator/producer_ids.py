"""Gets producer ids from the controller in blocks, so that most ids need no separate request."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

Allocate = Callable[[], Awaitable[tuple[int, int]]]


class ProducerIds:
    """The producer ids that this broker may hand out.

    The function ``allocate`` obtains a new block of ids, and returns the block's first id and its
    size. The function may raise an exception.
    """

    def __init__(self, allocate: Allocate) -> None:
        self._allocate = allocate
        self._next = 0
        self._end = 0
        self._lock = asyncio.Lock()

    @property
    def is_empty(self) -> bool:
        return self._next == self._end

    def take(self) -> int | None:
        """Return an unused id without waiting, or None if ``prepare`` has to be called first."""
        if self.is_empty:
            return None
        self._next += 1
        return self._next - 1

    async def prepare(self) -> None:
        """Make sure that an id is available. Errors of ``allocate`` are passed on."""
        async with self._lock:
            if self.is_empty:
                first, count = await self._allocate()
                self._next, self._end = first, first + count
