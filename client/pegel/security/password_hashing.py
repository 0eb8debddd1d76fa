"""Limits the processor time for checking passwords, each of which costs milliseconds of hashing."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.runtime.processes.threads import in_thread
from pegel.runtime.scheduling.timeouts import shielded


class HashingLimiter:
    """Runs a limited number of checks at a time, off the event loop; others wait for a place.

    After each check, its place pauses, so that it is in use for at most ``share`` of the time.
    """

    def __init__(self, at_a_time: int, share: float = 1.0) -> None:
        assert 0 < share <= 1
        self._places = asyncio.Semaphore(at_a_time)
        self._rests = 1 / share - 1

    async def run(self, check: Callable[[], bool]) -> bool:
        """The result of ``check``. Cancelling ends the wait, not the thread, which still counts."""
        await self._places.acquire()
        loop = asyncio.get_running_loop()
        began = loop.time()

        def done(_: asyncio.Future[bool]) -> None:
            loop.call_later((loop.time() - began) * self._rests, self._places.release)

        running = in_thread(check)
        running.add_done_callback(done)
        return await shielded(running)
