"""The user's function and deserializer, and whether a call of them has done its job."""

from __future__ import annotations

import asyncio
import inspect
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from functools import partial
from typing import Any

from pegel.addons.queues.calls.caller import Failure
from pegel.addons.queues.dead_letters import describe_error
from pegel.addons.queues.job import Job, Outcome, describe_outcome
from pegel.consumer.deserialized import SchemaDeserializer
from pegel.errors import PegelError
from pegel.runtime.arguments import check_function

_NO_GENERATOR = "a worker's function cannot be a generator: calling one does not run it"


class Handler:
    """The steps of a call that are the same wherever it runs.

    Raises:
        TypeError: the function or the deserializer cannot be called for each job.
    """

    def __init__(
        self,
        function: Callable[[Job[Any]], object],
        deserializer: Callable[[bytes], object] | None,
    ) -> None:
        check_function("handler", function)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(_NO_GENERATOR)
        _check_one_argument(function, "a worker's function is called with one argument, the job")
        if deserializer is not None:
            _check_deserializer(deserializer)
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
    _check_one_argument(function, "value_deserializer is called with one argument, the bytes")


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
