"""Implements ``flush.ms`` for all logs of a directory, with a single timer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable


class FlushTimer:
    """Calls each log's ``sync`` function when a sync of that log is due.

    The timer tells logs apart by their ``sync`` functions, so a log must always pass the same
    function.
    """

    def __init__(self) -> None:
        self._due: dict[Callable[[], None], float] = {}
        self._timer: asyncio.TimerHandle | None = None
        # The time at which the timer fires. It is stored here because some uvloop handles cannot
        # report it.
        self._timer_at = float("inf")
        self._loop = asyncio.get_running_loop()

    def within(self, seconds: float, sync: Callable[[], None]) -> None:
        """Call ``sync`` within ``seconds``, unless an earlier call is already scheduled."""
        now = self._loop.time()
        due = min(self._due.get(sync, now + seconds), now + seconds)
        self._due[sync] = due
        if self._timer is None or due < self._timer_at:
            if self._timer is not None:
                self._timer.cancel()
            self._arm(due)

    def forget(self, sync: Callable[[], None]) -> None:
        self._due.pop(sync, None)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _arm(self, due: float) -> None:
        self._timer = self._loop.call_at(due, self._on_due)
        self._timer_at = due

    def _on_due(self) -> None:
        now = self._loop.time()
        self._timer = None
        for sync in [sync for sync, due in self._due.items() if due <= now]:
            del self._due[sync]
            sync()
        if self._due:
            self._arm(min(self._due.values()))
