"""Calls the handler in the worker's own process: in the event loop, or on a thread."""

from __future__ import annotations

import asyncio
import signal
import threading
from collections.abc import Callable
from functools import partial
from typing import TypeVar

from pegel.addons.queues.calls.caller import Failure, timed_out
from pegel.addons.queues.calls.handler import Handler, after_error, after_return, awaited
from pegel.addons.queues.calls.threads import Threads
from pegel.addons.queues.calls.unawaited import dropped_coroutines
from pegel.addons.queues.job import Job
from pegel.runtime.timeouts import end_tasks

T = TypeVar("T")

# Seconds for a cancelled task to clean up, before it counts as overdue.
_CLEAN_UP = 1.0


class InProcess:
    """A ``Caller``: an ``async def`` runs in the event loop, any other function on a thread."""

    def __init__(self, handler: Handler, timeout: float | None) -> None:
        self._handler = handler
        self._timeout = timeout
        self._threads = Threads()

    async def start(self) -> None:
        """Threads are started when they are needed."""

    async def attempt(self, job: Job) -> Failure | None:
        call = _Call(self._handler, self._threads, job)
        task = asyncio.create_task(call.run(), name="call the handler")
        try:
            await asyncio.wait([task], timeout=self._timeout)
            if task.done():
                return Failure("CancelledError") if task.cancelled() else task.result()
            if not call.is_on_thread:
                call.is_interrupted = True
                task.cancel()
                await asyncio.wait([task], timeout=_CLEAN_UP)
        except asyncio.CancelledError:
            await end_tasks([task])
            raise
        return timed_out(self._timeout)._replace(overdue=None if task.done() else task)

    async def close(self) -> None:
        self._threads.close()


class _Call:
    """One call of the handler.

    Attributes:
        is_on_thread: a cancellation would not stop it now.
        is_interrupted: it was cancelled, so a return is no evidence that it has done the job.
    """

    def __init__(self, handler: Handler, threads: Threads, job: Job) -> None:
        self.is_on_thread = False
        self.is_interrupted = False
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
        function, job = self._handler.function, self._job
        with dropped_coroutines(function, job) as dropped:
            call = partial(function, job)
            result = await awaited(
                call() if self._handler.is_async else await self._on_thread(call)
            )
        return after_return(job, result, dropped)

    async def _on_thread(self, function: Callable[[], T]) -> T:
        self.is_on_thread = True
        result = await self._threads.call(function)
        self.is_on_thread = False
        return result


def _may_be_ctrl_c() -> bool:
    """Whether Python raises KeyboardInterrupt in this thread; ``asyncio.run`` cancels instead."""
    is_main = threading.current_thread() is threading.main_thread()
    return is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler
