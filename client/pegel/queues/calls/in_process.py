"""Calls the handler in the worker's own process: in the event loop, or on a thread."""

from __future__ import annotations

import asyncio
import logging
import signal
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, closing
from contextvars import copy_context
from functools import partial
from typing import Any, TypeVar

from pegel.errors import PegelError
from pegel.queues.calls import django_hooks
from pegel.queues.calls.caller import Failure, timed_out
from pegel.queues.calls.handler import (
    Handler,
    after_error,
    after_return,
    finish_returned,
    is_pending,
)
from pegel.queues.calls.hooks import HeldOpen
from pegel.queues.calls.threads import Threads
from pegel.queues.calls.unawaited import dropped_coroutines
from pegel.queues.dead_letters import describe_error
from pegel.queues.job import Job
from pegel.runtime.scheduling.timeouts import end_tasks

T = TypeVar("T")
_log = logging.getLogger("pegel.worker")

# Seconds for a cancelled task to clean up, before it counts as overdue.
_CLEAN_UP = 1.0


class InProcess:
    """A ``Caller``: an ``async def`` runs in the event loop, any other function on a thread."""

    def __init__(self, handler: Handler, timeout: float | None) -> None:
        handler.check_hook_fits()
        self._around = HeldOpen(_around_worker(handler))
        self._handler = handler
        self._timeout = timeout
        self._threads = Threads()

    async def start(self) -> None:
        if self._handler.around_worker is None and not django_hooks.is_used():
            return
        try:
            await self._around.open()
        except Exception as error:
            raise PegelError(f"the worker's set-up has failed: {describe_error(error)}") from error

    async def attempt(self, job: Job) -> Failure | None:
        call = _Call(self._handler, self._threads, job)
        task = asyncio.create_task(call.run(), name="call the handler")
        try:
            await asyncio.wait([task], timeout=self._timeout)
            if task.done():
                return Failure("CancelledError") if task.cancelled() else task.result()
            if not call.is_on_thread:
                call.is_interrupted = True
                (call.returned_work or task).cancel()
                await asyncio.wait([task], timeout=_CLEAN_UP)
        except asyncio.CancelledError:
            await end_tasks([task])
            raise
        return timed_out(self._timeout)._replace(overdue=None if task.done() else task)

    async def close(self) -> None:
        self._threads.close()
        try:
            await self._around.close()
        except Exception:
            _log.exception("the worker's clean-up has failed")


@asynccontextmanager
async def _around_worker(handler: Handler) -> AsyncIterator[None]:
    """Enter the worker's hook. A plain one may block, so it begins and ends on its own thread."""
    context = copy_context()
    with closing(Threads()) as thread:
        manager = await thread.call(partial(context.run, handler.worker_hook))
        if isinstance(manager, AbstractAsyncContextManager):
            async with manager:
                yield
            return
        await thread.call(partial(context.run, manager.__enter__))
        try:
            yield
        finally:
            await thread.call(partial(context.run, manager.__exit__, None, None, None))


class _Call:
    """One call of the handler.

    Attributes:
        is_on_thread: a cancellation would not stop it now.
        is_interrupted: it was cancelled, so a return is no evidence that it has done the job.
        returned_work: the task that a thread waits for within the job's hook.
    """

    def __init__(self, handler: Handler, threads: Threads, job: Job) -> None:
        self.is_on_thread = False
        self.is_interrupted = False
        self.returned_work: asyncio.Task[Any] | None = None
        self._loop = asyncio.get_running_loop()
        self._handler = handler
        self._threads = threads
        self._job = job

    async def run(self) -> Failure | None:
        # No variable holds the failure: its traceback refers to this frame, and such a cycle would
        # keep the job in memory until the garbage collector runs.
        try:
            return self._judged(await self._deserialize() or await self._call())
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and _may_be_ctrl_c():
                raise
            return self._judged(after_error(self._job, error))

    def _judged(self, failure: Failure | None) -> Failure | None:
        self._job.is_settled = True
        return Failure("CancelledError") if self.is_interrupted else failure

    async def _deserialize(self) -> Failure | None:
        read = partial(self._handler.deserialize, self._job)
        return await self._on_thread(read) if self._handler.deserializer_may_block else read()

    async def _call(self) -> Failure | None:
        job = self._job
        with dropped_coroutines() as dropped:
            if self._handler.is_async:
                result = await self._handler.call_async(job)
            else:
                result = await self._call_plain()
        return after_return(job, result, dropped)

    async def _call_plain(self) -> object:
        try:
            result = await self._on_thread(partial(self._handler.call, self._job, self._finish))
        finally:
            if self.returned_work is not None:
                await end_tasks([self.returned_work])
        return await finish_returned(result) if is_pending(result) else result

    def _finish(self, pending: object) -> object:
        """Wait on the handler's thread, while the event loop runs the work in the same context."""
        errors: list[BaseException] = []

        async def finish() -> object:
            if self._job.is_settled:  # the worker has given the job back
                raise asyncio.CancelledError
            self.returned_work, self.is_on_thread = asyncio.current_task(), False
            try:
                return await finish_returned(pending)
            except BaseException as error:  # SystemExit would otherwise end the event loop
                errors.append(error)
                return None
            finally:
                self.returned_work, self.is_on_thread = None, True

        result = asyncio.run_coroutine_threadsafe(finish(), self._loop).result()
        if errors:
            raise errors.pop()
        return result

    async def _on_thread(self, function: Callable[[], T]) -> T:
        self.is_on_thread = True
        result = await self._threads.call(function)
        self.is_on_thread = False
        return result


def _may_be_ctrl_c() -> bool:
    """Whether Python raises KeyboardInterrupt in this thread; ``asyncio.run`` cancels instead."""
    is_main = threading.current_thread() is threading.main_thread()
    return is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler
