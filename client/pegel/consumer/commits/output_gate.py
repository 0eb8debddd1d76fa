"""Keeps a consumer's automatic commits behind the output that its client had accepted before.

Nothing shows which records a failed send belonged to. So after a failure among the consumer's
``Results``, nothing is committed until the program has received the error and has gone on reading.
If the error ends the program, the records are read again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable

from pegel.cluster.cluster import Cluster
from pegel.cluster.outbox import Results
from pegel.runtime.logging.limited_log import LimitedLog
from pegel.runtime.scheduling.timeouts import BroadcastEvent, end_tasks
from pegel.types import CommittedOffset, TopicPartition

_log = logging.getLogger("pegel.consumer")

# Seconds between checks whether the program has gone on after a failure.
_LOOK_AGAIN = 0.5


class OutputGate:
    """Passes positions on to ``commit`` once the earlier output is delivered. No read waits for it.

    Attributes:
        is_reading: the program is waiting in a read, so it is not handling any error.
    """

    def __init__(
        self,
        cluster: Cluster,
        results: Results,
        group: str,
        commit: Callable[[TopicPartition, CommittedOffset], None],
    ) -> None:
        self._outbox, self._group, self._commit = cluster.outbox, group, commit
        self._results = results
        self._log = LimitedLog(_log, cluster.clock)
        # The positions whose output is being awaited, and those that have come since.
        self._first: dict[TopicPartition, CommittedOffset] = {}
        self._later: dict[TopicPartition, CommittedOffset] = {}
        self._task: asyncio.Task[None] | None = None
        self._changed = BroadcastEvent()
        self.is_reading = False

    def on_reading(self) -> None:
        """The program asks for more records, and has dealt with the errors that it has got."""
        self.is_reading = True
        if self._results.have_failed:
            self._changed.notify_all()

    def add(self, tp: TopicPartition, position: CommittedOffset) -> None:
        if not (self._first or self._later or self._results.have_failed) and self._outbox.is_idle:
            self._commit(tp, position)
        else:
            self._later[tp] = position
            self._start()

    def forget(self, partitions: Iterable[TopicPartition]) -> None:
        for tp in partitions:
            self._first.pop(tp, None)
            self._later.pop(tp, None)

    async def drain(self) -> None:
        """Wait until all positions are passed on, or a failure holds them back."""
        if not (self._first or self._later):
            return
        if not self._results.have_failed:
            with self._outbox.hurried():
                await self._outbox.settle()
        if self._results.have_failed:
            self._log.warning(
                "group %r: the last records are not committed and will be read again, because "
                "a send has failed that may be their result",
                self._group,
            )
        else:
            self._first, self._later = self._first | self._later, {}
            self._pass_on_first()

    async def close(self) -> None:
        """Drop the positions that still wait."""
        self._first, self._later = {}, {}
        if self._task is not None:
            await end_tasks([self._task])

    def _start(self) -> None:
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run(), name="commit after the output")

    async def _run(self) -> None:
        while self._first or self._later:
            self._first, self._later = self._first | self._later, {}
            await self._outbox.settle()
            if self._results.have_failed:
                await self._wait_for_program()
            else:
                self._pass_on_first()

    def _pass_on_first(self) -> None:
        positions, self._first = self._first, {}
        for tp, position in positions.items():
            self._commit(tp, position)

    async def _wait_for_program(self) -> None:
        try:
            await self._changed.wait(_LOOK_AGAIN)
        except TimeoutError:
            if self.is_reading and not self._results.is_due:  # a callback has got the error
                self._results.forget()
