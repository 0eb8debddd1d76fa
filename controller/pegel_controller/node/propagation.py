"""Waits until every live broker has applied a metadata change."""

from __future__ import annotations

import asyncio
from bisect import insort
from collections.abc import Callable, Sequence
from contextlib import suppress
from operator import itemgetter

from pegel.runtime.scheduling.timeouts import refuse, time_limit

# Live brokers that have not applied an index.
Behind = Callable[[int], Sequence[int]]


class MetadataPropagation:
    """The requests that wait for brokers. Call ``check`` when one has applied more or is fenced."""

    def __init__(self, behind: Behind) -> None:
        self._behind = behind
        self._waiting: list[tuple[int, asyncio.Future[None]]] = []  # in the order of the indexes

    async def wait(self, index: int, timeout: float) -> None:
        """Return when every live broker has applied ``index``, or after ``timeout`` seconds.

        Raises:
            Exception: what ``fail`` was called with.
        """
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        insort(self._waiting, (index, waiter), key=itemgetter(0))
        self.check()
        try:
            with suppress(TimeoutError):
                async with time_limit(timeout):
                    await waiter
        finally:
            if waiter.cancelled():
                self._waiting = [(i, w) for i, w in self._waiting if w is not waiter]

    def check(self) -> None:
        """Look only at the first ones: who is behind an index is also behind all later ones."""
        reached = 0
        for index, waiter in self._waiting:
            if self._behind(index):
                break
            if not waiter.done():
                waiter.set_result(None)
            reached += 1
        del self._waiting[:reached]

    def fail(self, error: Exception) -> None:
        """Leadership was lost, so it will never be known who has applied what."""
        waiting, self._waiting = self._waiting, []
        for _, waiter in waiting:
            refuse(waiter, error)
