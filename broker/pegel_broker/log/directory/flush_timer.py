"""Implements ``flush.ms`` for all logs of a directory, with a single timer."""

from __future__ import annotations

from collections.abc import Callable

from pegel.runtime.scheduling.alarm import Alarm


class FlushTimer:
    """Calls each log's ``sync`` function when a sync of that log is due.

    The timer tells logs apart by their ``sync`` functions, so a log must always pass the same
    function.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._due: dict[Callable[[], None], float] = {}
        self._alarm = Alarm(now)

    def within(self, seconds: float, sync: Callable[[], None]) -> None:
        """Call ``sync`` within ``seconds``, unless an earlier call is already scheduled."""
        latest = self._now() + seconds
        due = self._due[sync] = min(self._due.get(sync, latest), latest)
        self._alarm.set(due, self._on_due)

    def forget(self, sync: Callable[[], None]) -> None:
        self._due.pop(sync, None)

    def stop(self) -> None:
        self._alarm.cancel()

    def _on_due(self) -> None:
        now = self._now()
        for sync in [sync for sync, due in self._due.items() if due <= now]:
            del self._due[sync]
            sync()
        if self._due:
            self._alarm.set(min(self._due.values()), self._on_due)
