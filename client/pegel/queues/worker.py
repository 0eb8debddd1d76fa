"""A worker that calls a function for each job, several at a time: ``client.work``.

The ``Ledger`` decides what happens to each job, a ``Caller`` runs the function, and the
``JobSupply`` talks to the brokers. A job that has failed stays locked by this worker until its next
attempt, so attempts are not limited by the group's deliveries.
"""

from __future__ import annotations

import asyncio
import logging
import math
import sys
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import replace
from functools import partial
from random import Random
from typing import Any, Protocol

from pegel.cluster.cancel_scopes import cancelled_once
from pegel.cluster.ending import cause_of, current_ending, ending_as
from pegel.cluster.outbox import Results
from pegel.cluster.owners import Owner, sending_for
from pegel.cluster.patience import Ending
from pegel.errors import ClosedError, PegelError, TopicNotFoundError
from pegel.queues.calls.caller import Caller, Failure
from pegel.queues.calls.loggers import enable_own_loggers
from pegel.queues.dead_letters import ERROR_MAX, describe_failed_send
from pegel.queues.job import Outcome
from pegel.queues.ledger import Ledger, Stage, Step, Work
from pegel.queues.lock_keeper import AcquiredJob
from pegel.queues.supply import JobSupply
from pegel.queues.work_options import WorkOptions
from pegel.runtime.processes.caller import running_callback, setting
from pegel.runtime.processes.sigterm import SIGTERM
from pegel.runtime.scheduling.timeouts import BroadcastEvent, end_tasks
from pegel.text.plurals import counted, span
from pegel.text.untrusted_text import visible

_log = logging.getLogger("pegel.worker")

# Seconds between checks for a stop. While jobs run, this also limits the wait of a fetch, because
# their outcomes and next attempts have to wait for the fetch.
_LOOK = 0.1
# Seconds for which a worker that stops waits for dead letters, once no job is running.
_LAST_LETTERS = 3.0
# Seconds before the cluster is asked again after an error.
_RETRY = 1.0
# Seconds between two warnings that the worker is full of failed jobs.
_WARN_AGAIN = 60.0
# Maximum number of calls that may keep running after their timeouts.
STUCK_MAX = 100
_STILL_RUNNING = (
    "TimeoutError: an earlier call has exceeded its timeout and has not returned, so the job was "
    "not started again"
)
_LOOP_ENDED = "the worker's event loop was shut down during the call, as by sys.exit() in a task"

_Work = Work[AcquiredJob]


class StopEvent(Protocol):
    """A ``threading.Event`` or an ``asyncio.Event``."""

    def is_set(self) -> bool: ...


class Worker:
    """Runs a function for each job of a queue, with retries."""

    def __init__(
        self,
        supply: JobSupply,
        caller: Caller,
        options: WorkOptions,
        *,
        stop: StopEvent | None,
        random: Random,
    ) -> None:
        self._supply = supply
        self._caller = caller
        self._options = options
        self._stop = stop
        self._ledger: Ledger[AcquiredJob] = Ledger(options, random)
        self._now = asyncio.get_running_loop().time
        self._overdue: set[asyncio.Task[Failure | None]] = set()
        self._is_stuck = False  # too many calls are overdue
        self._warned_at = -math.inf
        # Attempts, and dead letters that are being written.
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._changed = BroadcastEvent()
        self._is_stopping = False
        self._is_aborted = False  # the jobs in progress are given back
        self._error: BaseException | None = None  # why the worker stops, if not on request
        self._deadline: float | None = None  # of the client's ``close``
        self._ended = asyncio.Event()

    async def run(self) -> None:
        """Work until it is stopped, and then finish the jobs in progress. Raises PegelError."""
        with SIGTERM.watched(), running_callback():
            # This task is cancelled only if all tasks are, as at the end of ``asyncio.run``.
            sentinel = asyncio.create_task(asyncio.Event().wait(), name="notice the loop's end")
            try:
                await self._until_stopped(self._dispatch())
                await self._finish()
            finally:
                ending = Ending(cause_of(sys.exception() or self._error), deadline=self._deadline)
                self._is_stopping = self._is_aborted = True
                if sentinel.cancelling() and self._options.processes is None:
                    self._count_running()
                try:
                    with cancelled_once():
                        await end_tasks([sentinel, *self._tasks])
                    for call in self._overdue:
                        call.cancel()
                    with ending_as(ending), cancelled_once():
                        leaving = self._supply.close(is_stopped=True)
                        _, missing = await asyncio.gather(self._caller.close(), leaving)
                finally:  # also after another cancellation
                    self._supply.fall_silent()
                    self._ended.set()
        if self._error is not None:
            raise self._error
        if missing:
            raise self._supply.not_confirmed(missing)

    async def _close_with_client(self) -> None:
        """Give back the jobs in progress: without the client, their functions may fail."""
        self._deadline = current_ending().deadline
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
        """Run ``work`` until a stop, then cancel it: it may be waiting for a dead cluster."""
        task = self._spawn(work)
        while not self._is_stopped():
            await asyncio.wait([task], timeout=_LOOK)
        await end_tasks([task])

    async def _finish(self) -> None:
        """Wait for running jobs; release waiting jobs at once, so other workers can take them."""
        if self._ledger.running:
            _log.info("stopping after %s in progress", counted(self._ledger.running, "job"))
        self._give_back_idle()
        deadline = self._now() + _LAST_LETTERS
        while self._tasks and self._now() < deadline:
            is_working = self._ledger.running > 0
            await self._wait_for_change()
            self._give_back_idle()
            if is_working:
                deadline = self._now() + _LAST_LETTERS
        if self._tasks:
            jobs = counted(len(self._tasks), "job")
            _log.warning("giving back %s, as no dead letter was acknowledged in time", jobs)

    def _count_running(self) -> None:
        """Count a failed delivery for each running job, as one may have ended the event loop."""
        for work in self._ledger.in_calls():
            self._supply.settle(work.held, Outcome.RELEASE, _LOOP_ENDED)

    def _give_back_idle(self) -> None:
        """Release the jobs that are not in progress.

        If hanging jobs have stopped the worker, their deliveries count, so that they are eventually
        given up.
        """
        self._take_fetched()
        for work in self._ledger.idle():
            held = work.held
            if self._is_stuck and work.is_overdue:
                self._supply.settle(held, Outcome.RELEASE, work.error)
            else:
                self._supply.give_back(held)
            held.keeper.tell_soon()
            self._ledger.end(work, Stage.LOST)

    # -- choosing what to do

    async def _dispatch(self) -> None:
        await self._caller.start()
        enable_own_loggers()
        while not self._is_stopped():
            self._take_fetched()
            if self._ledger.is_full:
                self._make_room()
            for step, work in self._ledger.steps(self._now()):
                self._take_step(step, work)
            if self._ledger.wanted():
                await self._insist(self._fetch)
            else:
                await self._wait_for_change()

    def _take_fetched(self) -> None:
        supply = self._supply
        while supply.fetched:
            held = supply.fetched.popleft()
            work = self._ledger.on_delivery(
                held, is_last=supply.is_last_delivery(held), used_up=supply.why_used_up(held)
            )
            if work.stage is not Stage.READY:
                self._on_redelivery(work, held)

    def _on_redelivery(self, work: _Work, held: AcquiredJob) -> None:
        what = f"the job {held.job.origin} was delivered again"
        match work.stage:
            case Stage.ACCEPTED:
                _log.info("%s; it is done, and does not run again", what)
                self._settle(work, held, Outcome.ACCEPT)
            case Stage.REJECTED:
                _log.info("%s; it is given up, and does not run again", what)
                self._settle(work, held, Outcome.REJECT, work.error)
            case Stage.RUNNING:
                _log.info("%s; it is still running, and is not started twice", what)
                # If its lock expires once more, that must not use up its last delivery.
                if not work.must_be_alone:
                    self._supply.resume(held)
            case Stage.PAUSED:
                self._report_failure(work)

    def _make_room(self) -> None:
        self._ledger.forget_lost()
        self._supply.forget_lost()
        if self._ledger.is_full and self._now() >= self._warned_at + _WARN_AGAIN:
            self._warned_at = self._now()
            _log.warning("too many jobs are waiting for a retry, so no new ones are fetched")

    def _take_step(self, step: Step, work: _Work) -> None:
        match step:
            case Step.CALL:
                self._spawn(self._attempt(work))
            case Step.SKIP:
                self._on_failure(work, Failure(_STILL_RUNNING))
            case Step.GIVE_UP:
                _log.error("the job %s is given up: %s", work.held.job.origin, visible(work.error))
                self._spawn(self._give_up(work))

    async def _fetch(self) -> None:
        within = _LOOK if self._ledger.running or self._overdue else math.inf
        if (due := self._ledger.next_due()) is not None:
            within = min(within, max(due - self._now(), 0.0))
        await self._supply.fetch(max(self._ledger.wanted(), 1), within)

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
        if task.cancelled():
            if not self._is_stopping:
                self._fail(PegelError("other code has cancelled a background task of this worker"))
                self._is_aborted = True
        elif (error := task.exception()) is not None:
            self._fail(error)
        self._changed.notify_all()

    # -- a job

    async def _attempt(self, work: _Work) -> None:
        if not await self._begin(work):
            self._ledger.end(work, Stage.LOST)
            return
        # The handler gets a copy: it may change the job, and may run on after its timeout.
        job = replace(work.held.job, deliveries=work.held.job.deliveries + work.failures)
        owner = Owner()
        results = self._supply.results_of(owner)
        with setting(sending_for, owner):
            failure = await self._checked(self._caller.attempt(job), owner, results)
        if failure is not None and failure.overdue is not None:
            self._watch_overdue(work, failure.overdue, owner, results)
        if self._is_aborted:  # the function may have caught its cancellation, and returned
            return
        if failure is None:
            self._accept(work)
        else:
            self._on_failure(work, failure)

    async def _checked(
        self, call: Awaitable[Failure | None], owner: Owner, results: Results
    ) -> Failure | None:
        """Wait for a call of the handler, and if it has succeeded, for the job's sends."""
        failure = None
        try:
            if (failure := await call) is not None:
                return failure
            error = await self._supply.wait_for_output(results)
            return None if error is None else Failure(describe_failed_send(error), error)
        finally:
            owner.is_running_job = failure is not None and failure.overdue is not None
            del failure  # its traceback must not refer to itself through this frame

    async def _begin(self, work: _Work) -> bool:
        """Tell the brokers that the job runs; False if it is lost, and has not come again."""
        while not work.held.is_lost:
            if await self._supply.begin(work.held):
                return True
        return False

    def _accept(self, work: _Work) -> None:
        self._settle(work, work.held, Outcome.ACCEPT)
        self._ledger.end(work, Stage.ACCEPTED)

    def _settle(self, work: _Work, held: AcquiredJob, outcome: Outcome, error: str = "") -> None:
        self._supply.settle(held, outcome, error, partial(self._on_stored, work))
        held.keeper.tell_soon()

    def _on_stored(self, work: _Work) -> None:
        """The job comes again only if somebody resets the group's offsets, and then has to run."""
        self._take_fetched()  # an earlier redelivery still gets the result
        self._ledger.forget(work)

    def _on_failure(self, work: _Work, failure: Failure) -> None:
        now = self._now()
        self._ledger.on_failure(work, failure.text[:ERROR_MAX], now, is_final=failure.is_final)
        attempt = f"attempt {work.failures} of {self._options.attempts}"
        what = f"the job {work.held.job.origin} has failed ({attempt})"
        why = visible(work.error)  # errors often quote the job
        if work.stage is Stage.GIVING_UP:
            _log.error("%s, and is given up: %s", what, why, exc_info=failure.error)
            self._supply.pause(work.held)
            self._spawn(self._give_up(work))
        else:
            _log.warning("%s, and is tried again in %s: %s", what, span(work.due - now), why)
            self._report_failure(work)

    def _report_failure(self, work: _Work) -> None:
        """Report a failure. A job whose overdue call may still end the worker counts as running."""
        self._supply.report(work.held, work.error)
        if work.is_overdue:
            self._supply.resume(work.held)
        else:
            self._supply.pause(work.held)

    async def _give_up(self, work: _Work) -> None:
        async def write_and_reject() -> None:
            if work.held.is_lost:  # another worker may do it; if it comes here, it is given up then
                self._ledger.end(work, Stage.LOST)
                return
            await self._supply.write_letter(work.held, work.error, work.failures)
            self._settle(work, work.held, Outcome.REJECT, work.error)
            self._ledger.end(work, Stage.REJECTED)

        await self._insist(write_and_reject)

    # -- calls that run on after their timeouts

    def _watch_overdue(
        self, work: _Work, overdue: asyncio.Task[Failure | None], owner: Owner, results: Results
    ) -> None:
        checked = self._checked(overdue, owner, results)
        call = asyncio.create_task(checked, name="wait for an overdue job")
        call.add_done_callback(lambda _: overdue.cancel())  # even if ``call`` has not begun
        self._ledger.on_overdue(work)
        self._overdue.add(call)
        call.add_done_callback(partial(self._on_overdue_ended, work, work.held.job.origin))
        if len(self._overdue) >= STUCK_MAX:
            self._is_stuck = True
            text = (
                f"{len(self._overdue)} calls of the worker's function are still running after "
                "their timeouts, and only the end of the process ends their threads. Run it in "
                "child processes (--processes), or give what it waits for a timeout of its own"
            )
            self._fail(PegelError(text))

    def _on_overdue_ended(
        self, work: _Work, origin: str, call: asyncio.Task[Failure | None]
    ) -> None:
        self._overdue.remove(call)
        if self._is_aborted:
            return
        has_succeeded = not call.cancelled() and call.result() is None
        if self._ledger.on_overdue_ended(work, has_succeeded=has_succeeded):
            _log.info("the job %s has finished, although it had timed out", origin)
            self._accept(work)
        elif work.stage is Stage.PAUSED:
            self._supply.pause(work.held)
        elif has_succeeded and work.stage in (Stage.GIVING_UP, Stage.REJECTED):
            _log.warning("the job %s has finished, but had already been given up", origin)
