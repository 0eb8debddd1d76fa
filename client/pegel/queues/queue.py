"""A topic as a work queue: a loop over the jobs for one worker of a share group.

A job is accepted only on evidence that it was done. Otherwise, the job is released.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from types import TracebackType

from pegel.cluster.ending import AFTER_ANY_EXCEPTION, closing, leave_block
from pegel.cluster.outbox import Results
from pegel.cluster.overlapping_closes import OverlappingCloses
from pegel.cluster.owners import current_owner
from pegel.errors import ClosedError, ConcurrentReadError, PegelError
from pegel.queues.dead_letters import describe_error, describe_failed_send
from pegel.queues.iterators import BY_HAND, AsyncJobIterator
from pegel.queues.job import Job, Outcome, describe_outcome
from pegel.queues.lock_keeper import AcquiredJob
from pegel.queues.supply import JobSupply
from pegel.runtime.scheduling.timeouts import retrieve

_log = logging.getLogger("pegel.consumer")

_UNFINISHED = "the loop ended before it asked for the next job, and job.accept() was not called"


class Queue:
    """Jobs from topics, which any number of workers share.

    Loop over it to get the jobs. An example::

        async with client.queue("jobs", group="workers") as queue:
            async for job in queue:
                await work(job.value)

    A job is done when the loop comes back for the next one. If the loop ends early, by ``break``,
    ``return`` or an exception, the job is released and delivered again, unless you have called
    ``job.accept()``. ``job.release()`` releases it too, and ``job.reject()`` makes it a dead
    letter. The lock of a long-running job is renewed.

    Do not hand jobs to other tasks or threads, because they would count as done too early. To run
    several jobs at a time, use ``client.work``.
    """

    def __init__(self, supply: JobSupply, *, prefetch: int) -> None:
        self._supply = supply
        self._prefetch = prefetch
        self._current: AcquiredJob | None = None  # being worked on
        self._loop = BY_HAND  # the loop that has the current job
        self._event_loop: asyncio.AbstractEventLoop | None = None  # None: it was never used
        self._results: Results | None = None  # of the latest job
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
        return await self._next_job(BY_HAND)

    async def _next_job(self, loop: object) -> Job:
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
            if self._results is not None:
                self._results.on_read(current_owner())
            await self._finish(came_back=self._loop in (loop, BY_HAND))
            await self._settle_earlier_sends()
            self._loop = loop
            self._current = await self._begin_next()
            self._results = self._supply.results_of(current_owner())
            return self._current.job
        finally:
            self._is_reading = False

    async def _settle_earlier_sends(self) -> None:
        """Wait for the loop's sends, so that the next job does not fail for one of them."""
        if self._stopped:
            return
        if self._results is None:  # before the first job, failures are left for ``flush``
            await self._supply.results_of(current_owner()).settle()
        elif (error := await self._supply.wait_for_output(self._results)) is not None:
            _log.warning("%s", describe_failed_send(error))  # that job was not accepted anyway
        self._results = None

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

    async def _doubt(self, held: AcquiredJob, came_back: bool) -> str:
        """Return why the job may not be done, or "" if it is done."""
        if not (came_back or held.job.is_accepted):
            return _UNFINISHED
        assert self._results is not None
        try:
            waiting = self._supply.wait_for_output(self._results, is_closing=self._closes.has_begun)
            failure = await waiting
        except asyncio.CancelledError:
            self._current = held  # the next call decides
            raise
        return "" if failure is None else describe_failed_send(failure)

    async def _finish(self, *, came_back: bool, error: BaseException | None = None) -> None:
        """Decide what became of the current job; the next request tells the broker."""
        held, self._current = self._current, None
        if held is None:
            return
        job, supply = held.job, self._supply
        why = describe_outcome(job)
        if job.outcome is Outcome.ACCEPT and (doubt := await self._doubt(held, came_back)):
            job.outcome, why = Outcome.RELEASE, doubt
            if error is None:
                _log.warning("the job %s is released: %s", job.origin, why)
        job.is_settled = True
        if error is not None:
            why = job.reason or describe_error(error)
        is_used_up = supply.is_last_delivery(held)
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

        The current job is released too, unless it has been accepted or rejected.

        Raises:
            PegelError: the brokers did not confirm the last jobs, which may be delivered again.
                While an exception is being handled, or after a cancellation, that is only logged.
        """
        with closing("the queue", logs=AFTER_ANY_EXCEPTION):
            await self._close()

    async def _close_with_client(self) -> None:
        await self.close()

    async def _close(self, *, error: BaseException | None = None) -> None:
        await self._closes.run(partial(self._end, error), self._supply.timeout)

    def _on_dropped(self) -> None:
        self._closing = asyncio.create_task(self._close(), name="close a queue")
        self._closing.add_done_callback(retrieve)

    async def _end(self, error: BaseException | None) -> None:
        is_stopped, self._stopped = self._stopped, True  # a loop that waits for jobs ends
        last = self._current
        was_lost = last is not None and last.is_lost
        try:
            await self._finish(came_back=False, error=error)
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
