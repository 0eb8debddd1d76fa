"""Disk queues for tests: calls run in later turns of the event loop, or when released manually."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any, TypeVar

from pegel.runtime.disks.disk import DiskResult

T = TypeVar("T")


class LoopDiskQueue:
    """A ``DiskQueue`` without a thread: each call runs in its own turn of the event loop, in order.

    While ``held``, nothing runs, as if the disk hung. ``release()`` lets it continue.
    """

    def __init__(self, name: str = "") -> None:
        self.name = name
        self.held = False
        self.closed = False
        self.dropped = False
        self._jobs: deque[tuple[Callable[[], Any], Callable[[DiskResult[Any]], None]]] = deque()
        self._scheduled = False

    def submit(self, call: Callable[[], T]) -> asyncio.Future[T]:
        future: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self.run(call, lambda outcome: outcome.settle(future))
        return future

    def run(self, call: Callable[[], T], done: Callable[[DiskResult[T]], None]) -> None:
        if self.dropped:
            return  # the process was killed: do nothing, notify nobody
        if self.closed:
            raise RuntimeError("this disk queue is closed")
        self._jobs.append((call, done))
        self._schedule()

    def hold(self) -> None:
        self.held = True

    def release(self) -> None:
        self.held = False
        self._schedule()

    def drop(self) -> None:
        """Drop everything that is queued, as the process is killed."""
        self._jobs.clear()
        self.closed = self.dropped = True

    def close(self) -> None:
        self.closed = True
        self.held = False
        while self._jobs:  # callers are notified in a later turn of the loop, as with a thread
            call, done = self._jobs.popleft()
            asyncio.get_running_loop().call_soon(done, DiskResult(call, Exception))

    def _schedule(self) -> None:
        if self._jobs and not self._scheduled and not self.held:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._turn)

    def _turn(self) -> None:
        self._scheduled = False
        try:
            if self._jobs and not self.held:
                self._run_one()
        finally:
            self._schedule()

    def _run_one(self) -> None:
        call, done = self._jobs.popleft()
        done(DiskResult(call, Exception))


class LoopDiskQueues:
    """Creates queues and stores them by name, for ``World.new_disk_queue``."""

    def __init__(self) -> None:
        self.made: list[LoopDiskQueue] = []

    def __call__(self, name: str) -> LoopDiskQueue:
        queue = LoopDiskQueue(name)
        self.made.append(queue)
        return queue

    def drop(self) -> None:
        """Drop all queues created so far."""
        for queue in self.made:
            queue.drop()

    def hold(self, *names: str) -> None:
        for name in names:
            self.named(name).hold()

    def release(self, *names: str) -> None:
        for name in names:
            self.named(name).release()

    def named(self, name: str) -> LoopDiskQueue:
        """The latest queue with that name."""
        return next(q for q in reversed(self.made) if q.name == name)
