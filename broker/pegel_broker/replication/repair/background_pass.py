"""Reads every replica of this broker now and then, slowly, to find damage that nobody reads."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable

from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.timeouts import time_limit
from pegel_broker.log.log_check import LogCheck
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.replication.repair.journal import Journal, Progress

_log = logging.getLogger("pegel.broker")

# The pace. A step is followed by the longest of the pauses that these limits ask for, so the
# processor time stays low for large batches, small batches and small logs alike.
BYTES_PER_SECOND, BATCHES_PER_SECOND, STEPS_PER_SECOND = 8 << 20, 1_000, 16
# Seconds between saves of the progress, and from the broker's start to its first check.
SAVE_INTERVAL = START_DELAY = 60.0
_EMPTY_LOGS_AT_ONCE = 100


class BackgroundPass:
    """Begins a pass every ``interval_ms()``, unless that is negative."""

    def __init__(
        self, clock: Clock, logs: LogManager, journal: Journal, interval_ms: Callable[[], int]
    ) -> None:
        self._clock = clock
        self._logs = logs
        self._journal = journal
        self._interval_ms = interval_ms
        self._changed = asyncio.Event()
        self._check: LogCheck | None = None
        self._started_at = self._saved_at = clock.monotonic()

    def on_configs_changed(self) -> None:
        self._changed.set()

    async def run(self) -> None:
        while True:
            await self._wait_until_due()
            await self._pass()
            await self._rest(0, 0)

    async def _wait_until_due(self) -> None:
        while (seconds := self._due_in()) is None or seconds > 0:
            self._changed.clear()
            with contextlib.suppress(TimeoutError):
                async with time_limit(seconds and max(seconds, 1 / STEPS_PER_SECOND)):
                    await self._changed.wait()

    def _due_in(self) -> float | None:
        """Return the seconds until checking may begin or go on; None if it is turned off."""
        interval, progress = self._interval_ms() / 1000, self._journal.progress
        if interval < 0:
            return None
        after_start = self._started_at + min(interval, START_DELAY) - self._clock.monotonic()
        age = (self._clock.wall_ms() - progress.began_ms) / 1000
        # A negative age means that the clock was wrong, which must not put the pass off.
        is_due = progress.topic is not None or age < 0
        return after_start if is_due else max(after_start, interval - age)

    async def _pass(self) -> None:
        journal = self._journal
        if journal.progress.topic is None:
            journal.progress = Progress(self._clock.wall_ms(), journal.progress.completed_ms, "")
        began_ms, completed_ms, topic, partition, offset = journal.progress
        resumed = topic or "", partition
        keys = [(log.topic, log.partition) for log in self._logs.logs()]
        for number, key in enumerate(keys, 1):
            log = self._logs.get(*key)
            if log is not None and key >= resumed and log.damage is None:
                journal.progress = Progress(began_ms, completed_ms, *key)
                start = offset if key == resumed else 0
                self._check = LogCheck(log, self._rest, start, skips_rewritten=True)
                await self._check.run()
                self._check = None
            if number % _EMPTY_LOGS_AT_ONCE == 0:
                await self._rest(0, 0)
        journal.progress = Progress(began_ms, self._clock.wall_ms())
        await journal.save()
        _log.info(Event("logs_checked", replicas=len(keys)))

    async def _rest(self, size: int, batches: int) -> None:
        journal, now = self._journal, self._clock.monotonic()
        if self._check is not None:
            journal.progress = journal.progress._replace(offset=self._check.offset)
            if now >= self._saved_at + SAVE_INTERVAL:
                self._saved_at = now
                await journal.save()
        pause = max(size / BYTES_PER_SECOND, batches / BATCHES_PER_SECOND, 1 / STEPS_PER_SECOND)
        await asyncio.sleep(pause)
        if self._interval_ms() < 0:
            await self._wait_until_due()
