"""The share group of a round: every record of its topic is a job."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Mapping, Sequence

import pegel
from pegel.errors import PegelError
from pegel.testing.delivery import Place
from pegel_bench.chaos.background import Background
from pegel_bench.chaos.finding import Finding
from pegel_bench.load.access import access
from pegel_bench.load.workers import GroupPosition, Workers, new_workers, stop

PREPARED_WITHIN = 60.0
# Time limit after the last fault until all jobs are done.
DONE_WITHIN = 90.0


class ShareGroupLoad(Background):
    """The workers of a round's share group.

    ``accepted``: how many jobs the brokers have confirmed as done.
    """

    settles_within = DONE_WITHIN

    def __init__(self, bootstrap: str, topic: str, partitions: int, seed: str) -> None:
        super().__init__()
        self._bootstrap, self._topic = bootstrap, topic
        self._partitions, self._seed = partitions, seed
        self._workers: Workers | None = None
        self._standing: GroupPosition | None = None  # at the end

    @property
    def accepted(self) -> int:
        return 0 if self._workers is None else self._workers.accepted

    async def _run(self) -> None:
        async with pegel.AsyncClient(self._bootstrap, **access()) as client:
            workers = self._workers = new_workers(
                client, self._topic, self._partitions, f"{self._topic}-workers", self._seed
            )
            await workers.prepare(PREPARED_WITHIN)
            working = asyncio.create_task(workers.work())
            await self._until_ends()
            await self._until_done(workers)
            await stop(working)

    async def _until_done(self, workers: Workers) -> None:
        until = time.monotonic() + DONE_WITHIN
        left = "the group's position is unknown"
        while left and not self._is_over:
            if time.monotonic() > until:
                self.failed = f"{left}, {DONE_WITHIN:g} s after the last record"
                return
            with contextlib.suppress(PegelError, TimeoutError):
                self._standing = await workers.standing()
                left = self._standing.left
            await asyncio.sleep(0.2)

    def findings(self, logs: Mapping[Place, Sequence[tuple[int, bytes]]]) -> list[Finding]:
        """Broken promises, once it is stopped; ``logs`` has the offsets and values of all jobs."""
        if self._workers is None or self._standing is None:
            return []
        return [Finding("jobs", line) for line in self._workers.judge(self._standing, logs)]
