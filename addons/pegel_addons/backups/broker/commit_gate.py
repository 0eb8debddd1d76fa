"""Delays the commits of transactions for a moment, while a backup reads the ends of all logs."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from pegel_broker.handlers.services import BrokerService


class CommitGate(BrokerService):
    """Each pause ends by itself, so a backup that is killed cannot block producers.

    Attributes:
        passing: the commits that have passed the gate, and have no response yet.
    """

    def __init__(self) -> None:
        self.passing = 0
        self._pauses: dict[int, asyncio.TimerHandle] = {}
        self._is_open = asyncio.Event()
        self._is_open.set()

    def pause(self, pause_id: int, seconds: float) -> None:
        """Start a pause, or change how long it still lasts."""
        if (timer := self._pauses.get(pause_id)) is not None:
            timer.cancel()
        loop = asyncio.get_running_loop()
        self._pauses[pause_id] = loop.call_later(seconds, self._end, pause_id)
        self._is_open.clear()

    def _end(self, pause_id: int) -> None:
        del self._pauses[pause_id]
        if not self._pauses:
            self._is_open.set()

    @asynccontextmanager
    async def commit(self) -> AsyncIterator[None]:
        """Wait for the end of all pauses, and count the commit until the block ends."""
        await self._is_open.wait()
        self.passing += 1
        try:
            yield
        finally:
            self.passing -= 1
