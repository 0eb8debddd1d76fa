"""Tells a disk that hangs from one that is slow, by how long its queues wait for an operation."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import TypeVar

from pegel.runtime.disks.disk import DiskQueue, DiskResult
from pegel.runtime.disks.progress import run_watched

T = TypeVar("T")


class WatchedQueue:
    """A ``DiskQueue`` that knows for how long it has been waiting for the disk.

    The wait begins anew with each call that returns, and with each report of ``progress.py``.
    If the queue's work ``may_wait``, the watch begins only with its first call: until then, the
    queue may lack a thread, which says nothing about the disk.
    """

    def __init__(
        self, queue: DiskQueue, now: Callable[[], float], *, may_wait: bool = False
    ) -> None:
        self._queue = queue
        self._now = now
        self._is_watched = not may_wait
        self._unfinished = 0
        # When the current wait began. It lies in the future while a large sync has extra time.
        self._since = 0.0

    def stalled_seconds(self) -> float:
        """Return for how long no operation has returned; 0 if the queue is idle."""
        is_waiting = self._unfinished and self._is_watched
        return max(0.0, self._now() - self._since) if is_waiting else 0.0

    def submit(self, call: Callable[[], T]) -> asyncio.Future[T]:
        future: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self.run(call, lambda outcome: outcome.settle(future))
        return future

    def run(self, call: Callable[[], T], done: Callable[[DiskResult[T]], None]) -> None:
        if not self._unfinished:
            self._since = self._now()
        self._unfinished += 1
        self._queue.run(partial(self._call, call), partial(self._answer, done))

    def close(self) -> None:
        self._queue.close()

    def _call(self, call: Callable[[], T]) -> T:
        if not self._is_watched:
            self._since, self._is_watched = self._now(), True
        try:
            return run_watched(call, self._extend)
        finally:
            self._since = self._now()  # The next call does not inherit this one's extra time.

    def _answer(self, done: Callable[[DiskResult[T]], None], outcome: DiskResult[T]) -> None:
        self._unfinished -= 1
        self._extend(0.0)
        done(outcome)

    def _extend(self, seconds: float) -> None:
        self._since = max(self._since, self._now()) + seconds
