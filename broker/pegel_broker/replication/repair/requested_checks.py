"""Checks of single replicas at full speed, for an operator or for another broker."""

from __future__ import annotations

import asyncio

from pegel.protocol.messages.check_replica import Verdict
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_broker.log.checking.segment_check import at_full_speed
from pegel_broker.log.log_check import LogCheck
from pegel_broker.log.partition_log import PartitionLog

CHECKS_AT_ONCE = 4


class RequestedChecks:
    """Runs the checks, and remembers the latest one of each log."""

    def __init__(self) -> None:
        self._latest: dict[PartitionLog, tuple[LogCheck, asyncio.Task[bool]]] = {}
        self._turns = asyncio.Semaphore(CHECKS_AT_ONCE)

    def start(self, log: PartitionLog) -> asyncio.Task[bool]:
        """Begin a check, unless one is running. Returns the task of that check."""
        if log not in self._latest or self._latest[log][1].done():
            check = LogCheck(log, at_full_speed)
            self._latest[log] = check, asyncio.create_task(self._run(log, check), name="log-check")
        return self._latest[log][1]

    def verdict(self, log: PartitionLog) -> tuple[Verdict, int]:
        """Return what is known about the log, and how many bytes its latest check has read."""
        if log.finding is not None:
            return Verdict.DAMAGED, 0
        if log not in self._latest:
            self.start(log)
        check, task = self._latest[log]
        # Old metadata may still name a copy as the leader, but no other log may give way to it.
        if not task.done() or log.state.is_copy:
            return Verdict.CHECKING, check.checked_bytes
        is_intact = not task.cancelled() and task.result()  # A shutdown cancels checks.
        return Verdict.INTACT if is_intact else Verdict.UNKNOWN, check.checked_bytes

    def forget_deleted(self) -> None:
        self._latest = {
            log: latest
            for log, latest in self._latest.items()
            if not (log.deleted and latest[1].done())
        }

    async def _run(self, log: PartitionLog, check: LogCheck) -> bool:
        async with self._turns:
            known = log.damage
            is_intact = await check.run()
        if is_intact and log.damage is known:
            log.forget_damage()
        return is_intact

    async def close(self) -> None:
        await end_tasks([task for _, task in self._latest.values()])
