"""A check that runs in the background until it has nothing left to do."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from pegel.runtime.scheduling.timeouts import end_tasks, time_limit

# Minimum and maximum seconds between two rounds.
PAUSE_MIN, PAUSE_MAX = 0.05, 10.0


class RetriedCheck:
    """Calls ``check`` after each ``wake``, and again for as long as it returns False."""

    def __init__(self, name: str, check: Callable[[], Awaitable[bool]]) -> None:
        self._name = name
        self._check = check
        self._woken = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._is_closed = False

    def wake(self) -> None:
        self._woken.set()
        if not self._is_closed and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self._run(), name=self._name)

    async def _run(self) -> None:
        pause = PAUSE_MIN
        while True:
            self._woken.clear()
            if await self._check() and not self._woken.is_set():
                return
            await asyncio.sleep(PAUSE_MIN)
            with suppress(TimeoutError):
                async with time_limit(pause):
                    await self._woken.wait()
            pause = min(2 * pause, PAUSE_MAX)

    async def close(self) -> None:
        self._is_closed = True
        await end_tasks([] if self._task is None else [self._task])
