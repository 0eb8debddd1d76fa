"""Syncs the segments of a directory's logs, apart from the queue that writes them.

The syncs that are requested while the queues are busy share the next step; see ``log/phases.py``.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol

from pegel.runtime import World
from pegel.runtime.disks.disk import DiskResult
from pegel.runtime.disks.progress import expect_sync
from pegel.runtime.disks.retry import RetryingDiskQueue
from pegel_broker.log.phases import Phases, run_all

_log = logging.getLogger("pegel.broker")


class SegmentSync(Protocol):
    """One sync of one log's segments. The calls come from the event loop."""

    def begin(self) -> int:
        """Choose the batches that are written now, and return how many bytes are unsynced."""
        ...

    def work(self) -> Phases[None]:
        """Sync those batches. This runs in a disk queue."""
        ...

    def on_synced(self) -> None: ...


class SegmentSyncs:
    """Runs syncs in steps, of which each queue has one at a time.

    Args:
        logs_at_once: the most logs in one step.
        on_synced: as in ``run_together``.
        on_step: called after each step, with its bytes and its seconds.
        on_failed: called if a sync has failed. It has to call ``stop``.
    """

    def __init__(
        self,
        world: World,
        queues: Sequence[RetryingDiskQueue],
        *,
        logs_at_once: int,
        on_synced: Callable[[], None],
        on_step: Callable[[int, float], None],
        on_failed: Callable[[BaseException], None],
    ) -> None:
        self._disk = world.disk
        self._now = world.clock.monotonic
        self._logs_at_once = logs_at_once
        self._on_synced = on_synced
        self._on_step = on_step
        self._on_failed = on_failed
        self._free = list(reversed(queues))
        self._waiting: deque[SegmentSync] = deque()
        self._is_stopped = False
        self._loop = asyncio.get_running_loop()

    def request(self, sync: SegmentSync) -> None:
        if not self._waiting:
            self._loop.call_soon(self._begin_steps)
        self._waiting.append(sync)

    def withdraw(self, sync: SegmentSync) -> bool:
        """Take a request back. Returns False if its sync has begun."""
        is_waiting = sync in self._waiting
        if is_waiting:
            self._waiting.remove(sync)
        return is_waiting

    def stop(self) -> None:
        """Begin no further step, and report no further sync to the logs."""
        self._is_stopped = True
        self._waiting.clear()

    def _begin_steps(self) -> None:
        waiting = self._waiting
        while waiting and self._free and not self._is_stopped:
            syncs = [waiting.popleft() for _ in range(min(len(waiting), self._logs_at_once))]
            size = sum([sync.begin() for sync in syncs])
            queue = self._free.pop()
            ended = partial(self._on_step_ended, queue, syncs, size)
            queue.insist(partial(self._sync, syncs, size), ended)

    def _sync(self, syncs: list[SegmentSync], size: int) -> float:
        """Run a step, and return how many seconds it took."""
        began = self._now()
        expect_sync(size)
        run_all(self._disk, [sync.work() for sync in syncs], self._on_synced)
        return self._now() - began

    def _on_step_ended(
        self,
        queue: RetryingDiskQueue,
        syncs: list[SegmentSync],
        size: int,
        outcome: DiskResult[float],
    ) -> None:
        self._free.append(queue)
        if outcome.error is not None:
            self._on_failed(outcome.error)
        if self._is_stopped:
            return
        self._on_step(size, outcome.result())
        for sync in syncs:
            try:
                sync.on_synced()
            except Exception:  # An error in one log's callback must not affect the others.
                _log.exception("a callback after a sync failed")
        self._begin_steps()
