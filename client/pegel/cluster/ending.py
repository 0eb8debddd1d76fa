"""Finds out how the program ends, waits as ``patience`` says, and reports what closing gives up.

Closing raises each failure that the program has not received yet. If a ``with`` block is already
raising, the failure is logged and added to that exception as a note.
"""

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import Awaitable, Callable, Container, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager
from contextvars import ContextVar
from dataclasses import replace
from math import inf

from pegel.cluster.cancel_scopes import cancelled_once
from pegel.cluster.patience import Cause, Ending
from pegel.errors import PegelError
from pegel.runtime.processes.caller import setting
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import span

_log = logging.getLogger("pegel.client")

# Seconds until a wait is explained in the log, and between two explanations.
_EXPLAIN_AFTER, _EXPLAIN_EVERY = 5.0, 15.0
# Seconds between two checks for progress, and by which a timer may fire early.
_LOOK_EVERY, _TIMER_RESOLUTION = 0.1, 0.001
_FINISHED = Ending()
# While the program handles an exception, a commit or a job's acknowledgement that closing gives up
# is only logged. Nothing is lost, because the records are delivered again.
AFTER_ANY_EXCEPTION = (Cause.FAILED, Cause.INTERRUPTED)

# Carries the caller's state to the tasks, and to the thread, that close things on its behalf.
callers_ending: ContextVar[Ending | None] = ContextVar("callers_ending", default=None)


def cause_of(error: BaseException | None) -> Cause:
    """``sys.exit(0)`` reports success, and a generator is closed when a loop over it is left."""
    if error is None or isinstance(error, GeneratorExit):
        return Cause.FINISHED
    if isinstance(error, SystemExit):
        return Cause.FINISHED if error.code in (None, 0) else Cause.FAILED
    return Cause.FAILED if isinstance(error, Exception) else Cause.INTERRUPTED


def current_ending() -> Ending:
    """Return what the caller's state would mean for a call of ``close``.

    The exception that is being handled may have nothing to do with that call. So it shortens only
    a wait without progress, and a loss is still raised.
    """
    if (known := callers_ending.get()) is not None:
        return known
    if (error := sys.exception()) is None:
        return _FINISHED
    return Ending(cause_of(error), has_exception=True)


def ending_as(ending: Ending) -> AbstractContextManager[None]:
    """Decide what ``current_ending`` returns within the block, and in the tasks that it starts."""
    return setting(callers_ending, ending)


@contextmanager
def closing(
    what: str,
    timeout: float | None = None,
    error: BaseException | None = None,
    *,
    logs: Container[Cause] = (),
) -> Iterator[None]:
    """A block that closes ``what``; logs its failure if a ``with`` block is already raising.

    Args:
        timeout: seconds for all that is closed within the block.
        error: the program's exception, which gets a note on that failure.
        logs: the causes for which the failure is logged even if the program goes on.
    """
    ending = current_ending()
    deadline = ending.deadline
    if timeout is not None:
        deadline = asyncio.get_running_loop().time() + within_deadline(timeout)
    try:
        with ending_as(replace(ending, only_logs=False, deadline=deadline)), cancelled_once():
            yield
    except PegelError as failure:
        if ending.cause not in logs and not ending.only_logs:
            raise
        if failure is not error:
            if error is not None:
                error.add_note(f"closing {what} failed too: {failure}")
            # Nobody sees the notes of a cancellation, of SystemExit, or of an error that is caught.
            _log.error("closing %s failed: %s", what, with_notes(failure))


async def leave_block(
    close: Callable[[], Awaitable[None]], error: BaseException | None, what: str
) -> None:
    """Close ``what`` at the end of a ``with`` block, whose body has raised ``error``."""
    outer, cause = current_ending(), cause_of(error)
    ending = Ending(
        cause,
        has_exception=outer.has_exception or error is not None,
        only_logs=cause is not Cause.FINISHED,
        deadline=outer.deadline,
    )
    with ending_as(ending), closing(what, error=error):
        await close()


def within_deadline(seconds: float) -> float:
    """Shorten a step of closing to what is left of an explicit timeout."""
    deadline = current_ending().deadline
    if deadline is None:
        return seconds
    return max(0.0, min(seconds, deadline - asyncio.get_running_loop().time()))


def raise_first(outcomes: Iterable[BaseException | None]) -> None:
    """Raise the first error among the outcomes of several closings; notes name the others."""
    errors = [outcome for outcome in outcomes if outcome is not None]
    for other in errors[1:]:
        if other is not errors[0]:
            errors[0].add_note(f"another error while closing: {with_notes(other)}")
    if errors:
        raise errors[0]


def with_notes(error: BaseException) -> str:
    """The error's message and notes, in one line."""
    return "; ".join([str(error), *getattr(error, "__notes__", ())])


class ClosingWait:
    """One wait for the brokers, which may have several steps; it begins when it is created.

    Args:
        timeout, is_counted_on: see ``Ending.give_up_at``.
        progress: returns a value that changes whenever the work advances.
        describe: returns what closing waits for, to explain a long wait in the log.
    """

    def __init__(
        self,
        ending: Ending,
        timeout: float,
        *,
        progress: Callable[[], object],
        is_counted_on: Callable[[], bool],
        describe: Callable[[], str] | None = None,
    ) -> None:
        self._ending, self._timeout = ending, timeout
        self._progress, self._is_counted_on, self._describe = progress, is_counted_on, describe
        self._loop = asyncio.get_running_loop()
        self._began = self._progress_at = self._loop.time()
        self._explain_at = self._began + _EXPLAIN_AFTER
        self._last_progress = progress()

    def elapsed(self) -> float:
        """Seconds since the wait began."""
        return self._loop.time() - self._began

    def left(self) -> float:
        """Seconds until closing gives up, unless there is more progress."""
        if (progress := self._progress()) != self._last_progress:
            self._last_progress, self._progress_at = progress, self._loop.time()
        return self._give_up_in(self._progress_at)

    def _give_up_in(self, progress_at: float) -> float:
        end = self._ending.give_up_at(
            began=self._began,
            progress_at=progress_at,
            timeout=self._timeout,
            is_counted_on=self._is_counted_on(),
        )
        return max(0.0, end - self._loop.time())

    async def until(self, work: Callable[[], Awaitable[object]]) -> bool:
        """Run ``work``; cancel it and return False when it is time to give up."""
        limit = time_limit(None)
        timer: asyncio.Handle

        def look() -> None:
            nonlocal timer
            left = self.left()
            if left < _TIMER_RESOLUTION:
                limit.reschedule(self._loop.time())
            else:
                self._explain(left)
                timer = self._loop.call_later(min(left, _LOOK_EVERY), look)

        timer = self._loop.call_soon(look)
        try:
            async with limit:
                await work()
        except TimeoutError:
            if not limit.expired():
                raise
            return False
        finally:
            timer.cancel()
        return True

    def _explain(self, left: float) -> None:
        if self._describe is not None and self._loop.time() >= self._explain_at and left >= 1:
            self._explain_at += _EXPLAIN_EVERY
            most = span(round(self._give_up_in(progress_at=inf), 0))
            _log.warning("closing waits up to %s more for %s", most, self._describe())
