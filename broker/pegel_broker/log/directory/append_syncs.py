"""Syncs the appended batches of a directory's logs, apart from the queue that writes them.

So a sync delays only the log that has asked for it. The logs that ask while the queues are busy
share the next round; see ``log/phases.py``.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from functools import partial
from itertools import islice
from typing import Protocol

from pegel.runtime import World
from pegel.runtime.disk import DiskResult
from pegel.runtime.disk_retry import RetryingDiskQueue
from pegel_broker.log.phases import LOGS_AT_ONCE, Phases, run_all

_log = logging.getLogger("pegel.broker")

# Each queue runs one round at a time. With several, a log need not wait for the end of a round
# that has just begun, or that has a log with much to sync.
QUEUES = tuple(f"log-sync-{number}" for number in range(4))


class SyncedLog(Protocol):
    """What a round needs from a log. The calls come from the event loop."""

    def take_sync(self) -> Callable[[], Phases[None]]:
        """Return the work that syncs all batches that are written now."""
        ...

    def on_synced(self) -> None:
        """Note that the work from ``take_sync`` is done."""
        ...


class AppendSyncs:
    """The rounds of one directory.

    Args:
        on_synced: as in ``run_together``.
        observe: called for each synced log, with the seconds that its round took.
        on_failed: called if a sync has failed. It has to call ``stop``.
    """

    def __init__(
        self,
        world: World,
        queues: Sequence[RetryingDiskQueue],
        *,
        on_synced: Callable[[], None],
        observe: Callable[[float], None],
        on_failed: Callable[[BaseException], None],
    ) -> None:
        self._disk = world.disk
        self._now = world.clock.monotonic
        self._on_synced = on_synced
        self._observe = observe
        self._on_failed = on_failed
        self._free = list(reversed(queues))
        self._waiting: dict[SyncedLog, None] = {}
        self._is_stopped = False
        self._loop = asyncio.get_running_loop()

    def request(self, log: SyncedLog) -> None:
        """Sync ``log`` in the next round. The log must not ask again before its ``on_synced``."""
        if not self._waiting:
            self._loop.call_soon(self._begin_rounds)
        self._waiting[log] = None

    def stop(self) -> None:
        """Begin no further round, and report no further sync to the logs."""
        self._is_stopped = True
        self._waiting.clear()

    def _begin_rounds(self) -> None:
        while self._waiting and self._free and not self._is_stopped:
            logs = list(islice(self._waiting, LOGS_AT_ONCE))
            for log in logs:
                del self._waiting[log]
            queue = self._free.pop()
            sync = partial(self._sync, [log.take_sync() for log in logs])
            queue.insist(sync, partial(self._on_round_ended, queue, logs))

    def _sync(self, works: list[Callable[[], Phases[None]]]) -> float:
        """Run a round, and return how many seconds it took."""
        began = self._now()
        run_all(self._disk, [begin() for begin in works], self._on_synced)
        return self._now() - began

    def _on_round_ended(
        self, queue: RetryingDiskQueue, logs: list[SyncedLog], outcome: DiskResult[float]
    ) -> None:
        self._free.append(queue)
        if outcome.error is not None:
            self._on_failed(outcome.error)
        if self._is_stopped:
            return
        seconds = outcome.result()
        for log in logs:
            self._observe(seconds)
            try:
                log.on_synced()
            except Exception:  # An error in one log's callback must not affect the others.
                _log.exception("a callback after a sync failed")
        self._begin_rounds()
