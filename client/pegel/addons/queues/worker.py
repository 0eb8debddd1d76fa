"""A worker that calls a function for each job, several at a time: ``client.work``.

A job that has failed stays locked by this worker until its next attempt. So attempts are not
limited by the group's deliveries, and a delivery after the first means that a worker has lost the
job. It may have been killed by any of the jobs that it ran at the time; therefore, a job runs alone
in its last delivery, and becomes a dead letter only if it ends that worker too.
"""

from __future__ import annotations

import asyncio
import heapq
import itertools
import logging
import math
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Any, Protocol

from pegel.addons.queues.handler import Failure, Handler
from pegel.addons.queues.job import Outcome
from pegel.addons.queues.lock_keeper import AcquiredJob
from pegel.addons.queues.supply import JobSupply
from pegel.addons.queues.work_options import WorkOptions
from pegel.errors import ClosedError, PegelError, TopicNotFoundError
from pegel.runtime.plurals import counted, span
from pegel.runtime.sigterm import SIGTERM
from pegel.runtime.timeouts import BroadcastEvent, end_tasks
from pegel.runtime.untrusted_text import visible

_log = logging.getLogger("pegel.worker")

# Seconds between looks at whether to stop. While jobs run, a request for more waits no longer
# either: their outcomes and next attempts have to wait for it.
_LOOK = 0.1
# Seconds before the cluster is asked again after an error.
_RETRY = 1.0
# Jobs that wait for their next attempt: the renewal of their locks has to fit into one request.
WAITING_MAX = 4_000
# Threads that are still running after their timeouts.
STUCK_MAX = 100


class StopEvent(Protocol):
    """A ``threading.Event`` or an ``asyncio.Event``."""

    def is_set(self) -> bool: ...


@dataclass(slots=True, eq=False)
class _Work:
    """A job, and how often it has failed in this worker."""

    held: AcquiredJob
    failures: int = 0


class Worker:
    """Runs a function for each job of a queue, with retries.

    ``prepare`` is called before the group is joined.
    """

    def __init__(
        self,
        supply: JobSupply,
        handler: Handler,
        options: WorkOptions,
        *,
        prepare: Callable[[], Awaitable[None]],
        stop: StopEvent | None,
        random: Random,
    ) -> None:
        self._supply = supply
        self._handler = handler
        self._options = options
        self._prepare = prepare
        self._stop = stop
        self._random = random
        self._now = asyncio.get_running_loop().time
        self._ready: deque[_Work] = deque()
        # A heap, by the time of the next attempt and then by the order of the failures.
        self._waiting: list[tuple[float, int, _Work]] = []
        self._order = itertools.count()
        self._running: set[_Work] = set()
        # Attempts, and dead letters that are being written.
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._changed = BroadcastEvent()
        self._is_stopping = False
        self._is_aborted = False  # the jobs in progress are given back
        self._error: BaseException | None = None  # why it stops, if nobody has asked it to
        self._ended = asyncio.Event()

    async def run(self) -> None:
        """Work until it is stopped, and then finish the jobs in progress. Raises PegelError."""
        with SIGTERM.watched():
            try:
                await self._until_stopped(self._dispatch())
                await self._finish()
            finally:
                self._is_stopping = self._is_aborted = True
                try:
                    await end_tasks(self._tasks)
                    self._handler.threads.close()
                    await self._supply.close()
                finally:
                    self._ended.set()
        if self._error is not None:
            raise self._error

    async def _close_with_client(self) -> None:
        """Give back the jobs in progress: without the client, their functions may fail."""
        self._fail(ClosedError("the client was closed while it worked on jobs"))
        self._is_aborted = True
        for task in self._tasks:
            task.cancel()
        await self._ended.wait()

    # -- stopping

    def _is_stopped(self) -> bool:
        if SIGTERM.has_come or (self._stop is not None and self._stop.is_set()):
            self._is_stopping = True
        return self._is_stopping

    def _fail(self, error: BaseException) -> None:
        self._is_stopping = True
        self._error = self._error or error

    async def _until_stopped(self, work: Coroutine[Any, Any, None]) -> None:
        """It may be waiting for a cluster that is down."""
        task = self._spawn(work)
        while not self._is_stopped():
            await asyncio.wait([task], timeout=_LOOK)
        await end_tasks([task])

    async def _finish(self) -> None:
        """Other workers get the jobs that wait at once, and not only after the longest one here."""
        if self._running:
            _log.info("stopping after %s in progress", counted(len(self._running), "job"))
        while self._tasks:
            self._take_fetched()
            for work in [*self._ready, *(work for _, _, work in self._waiting)]:
                self._supply.give_back(work.held)
                work.held.keeper.tell_soon()
            self._ready.clear()
            self._waiting.clear()
            await self._wait_for_change()

    # -- choosing what to do

    async def _dispatch(self) -> None:
        await self._insist(self._prepare)
        while not self._is_stopped():
            self._take_fetched()
            while self._waiting and self._waiting[0][0] <= self._now():
                self._ready.append(heapq.heappop(self._waiting)[2])
            self._start_ready()
            if self._ready or not self._free_slots() or len(self._waiting) >= WAITING_MAX:
                await self._wait_for_change()
            else:
                await self._insist(self._fetch)

    def _take_fetched(self) -> None:
        self._ready += map(_Work, self._supply.fetched)
        self._supply.fetched.clear()

    def _free_slots(self) -> int:
        if any(self._supply.is_last_delivery(work.held) for work in self._running):
            return 0
        return self._options.concurrency - len(self._running)

    def _start_ready(self) -> None:
        while self._ready:
            work = self._ready[0]
            must_be_alone = self._supply.is_last_delivery(work.held)
            if self._supply.is_used_up(work.held):
                self._spawn(self._give_up(work, partial(self._supply.give_up_lost, work.held)))
            elif self._free_slots() and not (must_be_alone and self._running):
                self._running.add(work)
                self._spawn(self._attempt(work))
            else:
                return
            self._ready.popleft()

    async def _fetch(self) -> None:
        within = _LOOK if self._running else math.inf
        if self._waiting:
            within = min(within, max(self._waiting[0][0] - self._now(), 0.0))
        await self._supply.fetch(max(self._free_slots(), self._options.prefetch), within)

    async def _wait_for_change(self) -> None:
        with suppress(TimeoutError):
            await self._changed.wait(_LOOK)

    async def _insist(self, call: Callable[[], Awaitable[None]]) -> None:
        """A worker outlasts an outage of the cluster. Raises PegelError: waiting will not help."""
        while True:
            try:
                return await call()
            except PegelError as error:
                if not error.retriable or isinstance(error, TopicNotFoundError):
                    raise
                _log.warning("%s; trying again", error)
            if self._is_stopped():
                return None
            await asyncio.sleep(_RETRY)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work, name="work on jobs")
        self._tasks[task] = None
        task.add_done_callback(self._on_done)
        return task

    def _on_done(self, task: asyncio.Task[None]) -> None:
        del self._tasks[task]
        if not task.cancelled() and (error := task.exception()) is not None:
            self._fail(error)
        self._changed.notify_all()

    # -- a job

    async def _attempt(self, work: _Work) -> None:
        held = work.held
        try:
            if not await self._supply.begin(held):
                return
            failure = await self._handler.attempt(held.job, work.failures)
        finally:
            self._running.remove(work)
            self._changed.notify_all()
        if self._is_aborted:  # the function may have caught its cancellation, and returned
            return
        if failure is None:
            self._supply.settle(held, Outcome.ACCEPT)
            held.keeper.tell_soon()
        else:
            await self._on_failure(work, failure)

    async def _on_failure(self, work: _Work, failure: Failure) -> None:
        work.failures += 1
        held, attempts = work.held, self._options.attempts
        self._supply.pause(held)
        self._check_threads()
        what = f"the job {held.job.origin} has failed (attempt {work.failures} of {attempts})"
        why = visible(failure.text)  # errors often quote the job
        if failure.is_final or work.failures == attempts:
            _log.error("%s, and is given up: %s", what, why, exc_info=failure.error)
            await self._give_up(
                work, partial(self._supply.give_up, held, failure.text, work.failures)
            )
            return
        pause = self._options.pause(work.failures, self._random)
        _log.warning("%s, and is tried again in %s: %s", what, span(pause), why)
        heapq.heappush(self._waiting, (self._now() + pause, next(self._order), work))

    async def _give_up(self, work: _Work, reject: Callable[[], Awaitable[None]]) -> None:
        await self._insist(reject)
        work.held.keeper.tell_soon()

    def _check_threads(self) -> None:
        stuck = self._handler.threads.busy - len(self._running)
        if stuck >= STUCK_MAX:
            text = (
                f"{stuck} calls of the worker's function are still running after their timeouts, "
                "and only the end of the process ends their threads. Give what they wait for a "
                "timeout of its own"
            )
            self._fail(PegelError(text))
