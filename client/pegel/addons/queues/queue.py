"""A topic as a work queue: a loop over the jobs for one worker of a share group.

A job is accepted only on evidence that it was done. Otherwise, the job is released.
"""

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from types import TracebackType

from pegel.addons.queues.dead_letters import describe_error
from pegel.addons.queues.job import Job, Outcome, describe_outcome
from pegel.addons.queues.lock_keeper import AcquiredJob
from pegel.addons.queues.loop import AsyncJobIterator, Loop, Progress
from pegel.addons.queues.supply import JobSupply
from pegel.cluster.ending import AFTER_ANY_EXCEPTION, closing, leave_block
from pegel.cluster.overlapping_closes import OverlappingCloses
from pegel.errors import ClosedError, ConcurrentReadError, PegelError
from pegel.runtime.timeouts import retrieve

_log = logging.getLogger("pegel.consumer")

_INTERRUPTED = "the loop over the queue was interrupted, probably by an exception"
_INTERCEPTED = (
    "the loop ended before it got the job, perhaps by an exception in map() or the like; loop over "
    "the queue itself, or use client.work"
)
_STILL_IN_BODY = "the loop that received it never asked for the next job"
_NOT_CLOSED = "the queue was not closed; use it in a `with` block"


class Queue:
    """Jobs from topics, which any number of workers share.

    Loop over it to get the jobs. An example::

        async with client.queue("jobs", group="workers") as queue:
            async for job in queue:
                await work(job.value)

    A job is done when the loop comes back for the next one, or is left with ``break`` or
    ``return``. An exception that ends the loop, or ``job.release()``, returns the job to the queue
    to be delivered again. After ``job.reject()``, the job is not delivered again. The lock of a
    long-running job is renewed.

    Do not hand jobs to other tasks or threads, because they would count as done too early. To run
    several jobs at a time, use ``client.work``.
    """

    def __init__(self, supply: JobSupply, *, prefetch: int) -> None:
        self._supply = supply
        self._prefetch = prefetch
        self._current: AcquiredJob | None = None  # being worked on
        self._loop = Loop()  # the loop that has the current job
        self._event_loop: asyncio.AbstractEventLoop | None = None  # None: it was never used
        self._is_reading = False
        self._stopped = False
        self._closes = OverlappingCloses("the queue", has_writes=False, has_callbacks=False)
        self._closing: asyncio.Task[None] | None = None  # after ``_on_dropped``

    def __del__(self) -> None:
        """Close the queue, or its tasks would keep its jobs locked until the process exits."""
        if self._event_loop and not self._closes.has_begun and not self._supply.is_foreign:
            with suppress(RuntimeError):  # the event loop is closed
                self._event_loop.call_soon_threadsafe(self._on_dropped)

    async def __aenter__(self) -> Queue:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await leave_block(partial(self._close, error=error), error, "the queue")

    def __aiter__(self) -> AsyncIterator[Job]:
        return AsyncJobIterator(self._next_job)

    async def __anext__(self) -> Job:
        """The next job; calling this means that the previous one is done.

        Raises:
            PegelError: the group or a topic cannot be used.
        """
        return await self._next_job(Loop())

    async def _next_job(self, loop: Loop) -> Job:
        """As ``__anext__``, for this loop."""
        if self._closes.has_begun:
            raise ClosedError("the queue is closed")
        if self._is_reading:
            raise ConcurrentReadError(
                "another loop is already reading this queue: each worker needs a queue of its own"
            )
        self._event_loop = asyncio.get_running_loop()
        self._is_reading = True
        try:
            # The body of a loop may take more jobs with ``next``.
            if (self._loop.progress, loop.progress) == (Progress.IN_BODY, Progress.UNSEEN):
                loop = self._loop
            await self._finish(doubt="" if loop is self._loop else self._doubt(""))
            self._loop = loop
            self._current = await self._begin_next()
            return self._current.job
        finally:
            self._is_reading = False

    async def _begin_next(self) -> AcquiredJob:
        supply = self._supply
        while not self._stopped:
            if not supply.fetched:
                await supply.fetch(self._prefetch)
                continue
            held = supply.fetched[0]  # it stays there if this call is cancelled
            if error := supply.why_used_up(held):
                await supply.give_up(held, error, held.job.deliveries - 1)
                _log.warning("the job %s is given up: %s", held.job.origin, error)
            elif await supply.begin(held) and not self._stopped:
                return supply.fetched.popleft()
            supply.fetched.popleft()
        raise StopAsyncIteration

    # -- what became of a job

    def _doubt(self, if_unseen: str) -> str:
        """Return why the current job may not be done, or "" if it is done."""
        match self._loop.progress:
            case Progress.LEFT_BY_BREAK:
                return ""
            case Progress.UNSEEN:
                return if_unseen
            case Progress.IN_BODY:
                return _STILL_IN_BODY
            case Progress.INTERRUPTED:
                return _INTERRUPTED
            case Progress.INTERCEPTED:
                return _INTERCEPTED

    async def _finish(self, doubt: str, error: BaseException | None = None) -> None:
        """Decide what became of the current job; the next request tells the broker."""
        held, self._current = self._current, None
        if held is None:
            return
        job, supply = held.job, self._supply
        why = describe_outcome(job)
        if job.outcome is Outcome.ACCEPT and (doubt or error is not None):
            job.outcome, why = Outcome.RELEASE, doubt
            if error is None:
                _log.warning("the job %s does not count as done: %s", job.origin, doubt)
        job.is_settled = True
        if error is not None:
            why = job.reason or describe_error(error)
        is_used_up = supply.has_dead_letters and supply.is_last_delivery(held)
        if job.outcome is Outcome.REJECT or (job.outcome is Outcome.RELEASE and is_used_up):
            try:
                await supply.give_up(held, why, job.deliveries)
            except BaseException:
                supply.give_back(held)
                raise
        else:
            supply.settle(held, job.outcome, "" if job.outcome is Outcome.ACCEPT else why)

    # -- the end

    def stop(self) -> None:
        """End the loop when it asks for the next job; safe in any thread or signal handler.

        The loop finishes its current job first. A loop that waits for jobs ends within a second.
        Closing then fails if brokers confirm nothing for 5 seconds.
        """
        self._stopped = True

    async def close(self) -> None:
        """Report the current job's outcome, release prefetched jobs, and leave the group.

        While an exception is being handled, as in a ``finally`` block, the current job does not
        count as done.

        Raises:
            PegelError: the brokers did not confirm the last jobs, which may be delivered again.
                While an exception is being handled, or after a cancellation, that is only logged.
        """
        await self._close_after(sys.exception())

    async def _close_after(self, error: BaseException | None) -> None:
        with closing("the queue", logs=AFTER_ANY_EXCEPTION):
            await self._close(error=error)

    async def _close_with_client(self) -> None:
        """Close a queue that may have been forgotten."""
        with closing("the queue", logs=AFTER_ANY_EXCEPTION):
            await self._close(if_unseen=_NOT_CLOSED)

    async def _close(self, *, error: BaseException | None = None, if_unseen: str = "") -> None:
        await self._closes.run(partial(self._end, if_unseen, error), self._supply.timeout)

    def _on_dropped(self) -> None:
        self._closing = asyncio.create_task(
            self._close(if_unseen=_NOT_CLOSED), name="close a queue"
        )
        self._closing.add_done_callback(retrieve)

    async def _end(self, if_unseen: str, error: BaseException | None) -> None:
        doubt = self._doubt(if_unseen)
        is_stopped, self._stopped = self._stopped, True  # a loop that waits for jobs ends
        last = self._current
        was_lost = last is not None and last.is_lost
        try:
            await self._finish(doubt, error)
        except PegelError as failure:
            _log.warning(
                "a job stays in the queue, because its dead letter was not written: %s", failure
            )
            raise
        finally:
            missing = await self._supply.close(is_stopped=is_stopped)
        missing += was_lost and last is not None and last.job.outcome is Outcome.ACCEPT
        if missing:
            raise self._supply.not_confirmed(missing)
