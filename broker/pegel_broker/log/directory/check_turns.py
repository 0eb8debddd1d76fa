"""Lets the logs of a directory take turns when retention has to read their oldest segments.

After a start, the segments of many logs may be due at once, and each is read at full speed.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Hashable

_log = logging.getLogger("pegel.broker")


class CheckTurns:
    """Runs one check after another. No task runs while no log is waiting."""

    def __init__(self) -> None:
        self._waiting: dict[Hashable, Callable[[], Awaitable[None]]] = {}
        self._task: asyncio.Task[None] | None = None
        self._stopped = False

    def request(self, log: Hashable, check: Callable[[], Awaitable[None]]) -> None:
        """Run ``check`` in its turn. It takes the place of any waiting check of the same log."""
        if self._stopped:
            return
        self._waiting[log] = check
        if self._task is None:
            self._task = asyncio.create_task(self._run(), name="retention-check")

    async def _run(self) -> None:
        while self._waiting:
            try:
                await self._waiting.pop(next(iter(self._waiting)))()
            except Exception:  # An error in one log must not stop the retention of the others.
                _log.exception("checking a segment for retention failed")
        self._task = None

    def stop(self) -> None:
        self._stopped = True
        self._waiting.clear()
        if self._task is not None:
            self._task.cancel()
