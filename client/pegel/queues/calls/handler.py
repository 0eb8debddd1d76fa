"""The user's function, deserializer and hooks, and whether a call of them has done its job."""

from __future__ import annotations

import asyncio
import inspect
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Future
from contextlib import nullcontext
from functools import partial
from typing import Any

from pegel.arguments.checks import check_function
from pegel.consumer.reading.deserialized import SchemaDeserializer
from pegel.errors import PegelError
from pegel.queues.calls import django_hooks, hooks
from pegel.queues.calls.caller import Failure
from pegel.queues.dead_letters import describe_error
from pegel.queues.job import Job, Outcome, describe_outcome

_NO_GENERATOR = "a worker's function cannot be a generator: calling one does not run it"


class Handler:
    """The steps of a call that are the same wherever it runs.

    Raises:
        TypeError: the function, the deserializer or a hook cannot be called as a worker would.
    """

    def __init__(
        self,
        function: Callable[[Job[Any]], object],
        deserializer: Callable[[bytes], object] | None,
        around_worker: Callable[[], object] | None = None,
        around_job: Callable[[Job[Any]], object] | None = None,
    ) -> None:
        check_function("handler", function)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(_NO_GENERATOR)
        _check_one_argument(function, "a worker's function must take one argument, the job")
        if deserializer is not None:
            _check_deserializer(deserializer)
        if around_worker is not None:
            check_function("around_worker", around_worker)
            hooks.check_hook("around_worker", around_worker)
        if around_job is not None:
            check_function("around_job", around_job)
            hooks.check_hook("around_job", around_job)
            _check_one_argument(
                hooks.called_part(around_job), "around_job must take one argument, the job"
            )
        self.around_worker = around_worker
        self.around_job = around_job
        self.function = function
        self.deserializer = deserializer
        self.is_async = inspect.iscoroutinefunction(partial(function))

    @property
    def deserializer_may_block(self) -> bool:
        return isinstance(self.deserializer, SchemaDeserializer) and self.deserializer.may_block

    def deserialize(self, job: Job[Any]) -> Failure | None:
        """Replace the job's value."""
        if self.deserializer is None or job.value is None:
            return None
        data = job.value
        if isinstance(self.deserializer, SchemaDeserializer):
            data = self.deserializer.with_schema_id(data, job.headers, "value")
        try:
            job.value = self.deserializer(data)
        except Exception as error:
            may_pass = isinstance(error, PegelError) and error.retriable
            text = f"its value cannot be deserialized: {describe_error(error)}"
            return Failure(text, error, is_final=not may_pass)
        return None

    def check_hook_fits(self) -> None:
        """Raise TypeError if the job's hook is known to need an ``async def``, and has none."""
        if self.around_job is None or self.is_async:
            return
        if inspect.isasyncgenfunction(inspect.unwrap(self.around_job)):
            raise TypeError(hooks.NEEDS_ASYNC_HANDLER)

    def worker_hook(self) -> hooks.Manager:
        """Set Django up, and return the context manager around the worker. May block."""
        django_hooks.set_up()
        if self.around_worker is None:
            return nullcontext()
        return hooks.checked("around_worker", self.around_worker())

    def call(self, job: Job[Any], finish: Callable[[object], object]) -> object:
        """Call a plain function within the hooks, outside the event loop.

        Args:
            finish: waits for the work that the function returns, so that the hook ends after that
                work. Without a hook, the pending work is returned instead.
        """

        def call_and_finish() -> object:
            result = self.function(job)
            return finish(result) if is_pending(result) else result

        with django_hooks.around_call():
            if self.around_job is None:
                return self.function(job)
            manager = hooks.checked("around_job", self.around_job(job))
            return hooks.call_within(manager, call_and_finish)

    async def call_async(self, job: Job[Any]) -> object:
        """Call an ``async def`` within the hooks, and wait for the work that it returns."""

        def call() -> Awaitable[object]:
            return awaited(self.function(job))

        async with django_hooks.around_coroutine():
            if self.around_job is None:
                return await call()
            return await hooks.await_within(hooks.checked("around_job", self.around_job(job)), call)


async def finish_returned(pending: object) -> object:
    """Wait for the work that a plain function has returned."""
    async with django_hooks.around_coroutine():
        return await awaited(pending)


def is_pending(result: object) -> bool:
    """Whether the function has returned work that is yet to be done.

    So do ``lambda job: send(job.value)``, ``lambda job: pool.submit(send, job)``, and a function
    that returns a list of tasks.
    """
    return bool(_pending_parts(result))


def _pending_parts(result: object) -> list[Any]:
    """Return the awaitables and futures in a result, also those in nested collections."""
    found: list[Any] = []
    seen: set[int] = set()
    waiting = deque([result])
    while waiting:
        part = waiting.popleft()
        if isinstance(part, str | bytes | int | float | None) or id(part) in seen:
            continue
        seen.add(id(part))
        if inspect.isawaitable(part) or isinstance(part, Future):
            found.append(part)
        elif isinstance(part, dict):
            waiting += [*part, *part.values()]
        elif isinstance(part, list | tuple | set | frozenset | deque):
            waiting += part
    return found


async def awaited(result: Any) -> object:
    """Wait until the function's result is not pending any more; raises the first error."""
    while inspect.isawaitable(result) or isinstance(result, Future):
        result = await (asyncio.wrap_future(result) if isinstance(result, Future) else result)
    parts = [part for part in _pending_parts(result) if not _is_dealt_with(part)]
    # All parts have to end, or the job's next attempt would run beside them.
    waits = [asyncio.create_task(awaited(part)) for part in parts]
    if waits:
        await asyncio.gather(*waits, return_exceptions=True)
    for wait in waits:
        wait.result()
    return result


def _is_dealt_with(part: object) -> bool:
    """Whether the function has run this coroutine itself, or has cancelled this task."""
    if inspect.iscoroutine(part):
        return inspect.getcoroutinestate(part) == inspect.CORO_CLOSED
    if isinstance(part, asyncio.Task) and not part.done():
        return part.cancelling() > 0
    return isinstance(part, asyncio.Future | Future) and part.cancelled()


def after_return(job: Job[Any], result: object, dropped: Sequence[str]) -> Failure | None:
    """Judge a call that has returned; ``dropped`` names the coroutines that it has not run."""
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        return Failure(_NO_GENERATOR)
    if job.outcome is not Outcome.ACCEPT:
        return Failure(describe_outcome(job), is_final=job.outcome is Outcome.REJECT)
    if dropped:
        return Failure(
            f"the `async def` {dropped[0]} was called but never awaited, so it has not run; a "
            "decorator has to return or await its result"
        )
    return None


def after_error(job: Job[Any], error: BaseException) -> Failure:
    """Judge a call that has raised."""
    return Failure(job.reason or describe_error(error), error, job.outcome is Outcome.REJECT)


def _check_deserializer(function: Callable[[bytes], object]) -> None:
    check_function("value_deserializer", function)
    if inspect.iscoroutinefunction(function):
        raise TypeError("value_deserializer cannot be an `async def`: its result is not awaited")
    _check_one_argument(function, "value_deserializer must take one argument, the bytes")


def _check_one_argument(function: Callable[..., object], rule: str) -> None:
    """Or the mistake would turn every job into a dead letter. Raises TypeError."""
    try:
        signature = inspect.signature(function, follow_wrapped=False)
    except ValueError:  # some built-in functions have none
        return
    try:
        signature.bind(None)
    except TypeError as error:
        raise TypeError(f"{rule}: {error}") from None
