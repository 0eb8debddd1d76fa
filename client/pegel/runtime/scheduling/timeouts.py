"""Waiting with time-outs and other limits."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable, Coroutine, Iterable
from contextlib import suppress
from types import TracebackType
from typing import Any, TypeVar

T = TypeVar("T")


class _CorrectedTimeout(asyncio.Timeout):  # type: ignore[misc]
    """Works around a bug of ``asyncio.timeout`` before Python 3.11.3; Debian 12 has 3.11.2.

    If a limit expires in a task that was cancelled earlier, those versions raise CancelledError
    instead of TimeoutError. The task then skips the rest of its clean-up.
    """

    async def __aenter__(self) -> _CorrectedTimeout:
        self._earlier_cancellations = cancellations()
        await super().__aenter__()
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await super().__aexit__(kind, error, trace)
        if kind is not asyncio.CancelledError or not self.expired():
            return  # No loop runs if the garbage collector is closing an abandoned coroutine.
        if cancellations() <= self._earlier_cancellations:
            raise TimeoutError from error


_Timeout = _CorrectedTimeout if sys.version_info < (3, 11, 3) else asyncio.Timeout


def time_limit(seconds: float | None) -> asyncio.Timeout:
    """Replaces ``asyncio.timeout``, which misbehaves in cancelled tasks before Python 3.11.3."""
    return _Timeout(None if seconds is None else asyncio.get_running_loop().time() + seconds)


def time_limit_at(deadline: float | None) -> asyncio.Timeout:
    """Like ``time_limit``, with a deadline by the event loop's clock."""
    return _Timeout(deadline)


def cancellations() -> int:
    """Return the current task's number of pending cancellations, or 0 outside a task."""
    task = asyncio.current_task()
    return 0 if task is None else task.cancelling()


async def within(future: asyncio.Future[T], timeout: float) -> T:
    """The result of ``future``, which must belong to the caller, within ``timeout`` seconds.

    Like ``time_limit`` around the wait, at a third of the cost: it completes the future
    itself, instead of cancelling a task and then finding out why.

    Raises:
        TimeoutError: there is no result by then; the future is now done.
    """
    timer = future.get_loop().call_later(timeout, _end, future)
    try:
        return await future
    finally:
        timer.cancel()
        del future  # The traceback of its error leads here, which would form a reference cycle.


def expire_in(limit: asyncio.Timeout, seconds: float) -> None:
    """Let ``limit`` expire ``seconds`` from now, instead of when it would have."""
    limit.reschedule(asyncio.get_running_loop().time() + seconds)


async def unless(
    work: Coroutine[Any, Any, T], doubt: Callable[[], Coroutine[Any, Any, None]], every: float
) -> T:
    """The result of ``work``, unless there is a reason to stop waiting for it.

    Work that ends quickly costs only a timer: a task for it would take longer than a request.

    Args:
        doubt: called every ``every`` seconds; if it raises, the work is cancelled.
    """
    loop, limit = asyncio.get_running_loop(), time_limit(None)
    doubting: asyncio.Task[Exception] | None = None

    async def find_reason() -> Exception:
        while True:
            try:
                await doubt()
            except Exception as reason:
                expire_in(limit, 0)
                return reason
            await asyncio.sleep(every)

    def start() -> None:
        nonlocal doubting
        doubting = loop.create_task(find_reason())

    timer = loop.call_later(every, start)
    try:
        async with limit:
            return await work
    except TimeoutError:
        if doubting is not None and limit.expired():
            raise doubting.result() from None
        raise
    finally:
        timer.cancel()
        if doubting is not None:
            doubting.cancel()


def shielded(work: asyncio.Future[T]) -> asyncio.Future[T]:
    """Return a future with the outcome of ``work``. Cancelling that future does not stop the work.

    From Python 3.14 on, ``asyncio.shield`` logs the work's error with a traceback once any waiter
    has given up, even if the error is expected and other code handles it.
    """
    if work.done():
        return work
    waiter: asyncio.Future[T] = work.get_loop().create_future()

    def pass_on(_work: asyncio.Future[T]) -> None:
        if waiter.done():
            retrieve(work)
        elif work.cancelled():
            waiter.cancel()
        elif (error := work.exception()) is not None:
            waiter.set_exception(error)
        else:
            waiter.set_result(work.result())

    work.add_done_callback(pass_on)
    waiter.add_done_callback(lambda _waiter: work.remove_done_callback(pass_on))
    return waiter


async def end_tasks(tasks: Iterable[asyncio.Future[Any]]) -> None:
    """Cancel these tasks, and wait until they have ended. Their errors do not matter."""
    ended = list(tasks)
    for task in ended:
        task.cancel()
    await asyncio.gather(*ended, return_exceptions=True)
    for task in ended:
        # Until its cancellation is retrieved, a task keeps a traceback that leads to its owner.
        with suppress(asyncio.CancelledError):
            task.exception()


def refuse(future: asyncio.Future[T], error: BaseException) -> None:
    """Set ``error`` as the result of ``future``; it does not matter if nobody retrieves it."""
    if not future.done():
        future.set_exception(error)
        future.exception()


class BroadcastEvent:
    """An event that wakes all tasks that are waiting, and does not stay set."""

    __slots__ = ("_waiters",)

    def __init__(self) -> None:
        self._waiters: list[asyncio.Future[None]] = []

    def notify_all(self) -> None:
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)

    async def wait(self, timeout: float | None = None) -> None:
        """Return at the next ``notify_all``. Raises TimeoutError after ``timeout`` seconds."""
        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        try:
            await (waiter if timeout is None else within(waiter, timeout))
        finally:
            if waiter in self._waiters:  # it may have been woken in the same loop iteration
                self._waiters.remove(waiter)
            del waiter  # as in ``within``


def retrieve(task: asyncio.Future[T]) -> None:
    """Mark the task's error as retrieved, because whoever waited for it may have given up."""
    if not task.cancelled():
        task.exception()


def _end(future: asyncio.Future[T]) -> None:
    if not future.done():
        future.set_exception(TimeoutError())
