"""One attempt at a job: calls the user's function, and finds out whether it has succeeded."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple

from pegel.addons.queues.dead_letters import describe_error
from pegel.addons.queues.job import Job, Outcome
from pegel.addons.queues.threads import Threads
from pegel.consumer.deserialized import SchemaDeserializer
from pegel.errors import PegelError
from pegel.runtime.arguments import check_function
from pegel.runtime.plurals import span

_NO_GENERATOR = "a worker's function cannot be a generator: calling one does not run it"


class Failure(NamedTuple):
    """Why an attempt has failed. ``is_final``: another one would not help."""

    text: str
    error: BaseException | None = None
    is_final: bool = False


class Handler:
    """An ``async def`` runs in the event loop, any other function in a thread.

    Raises:
        TypeError: this cannot be called for each job.
    """

    def __init__(
        self,
        function: Callable[[Job[Any]], object],
        deserializer: Callable[[bytes], object] | None,
        timeout: float | None,
    ) -> None:
        check_function("handler", function)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(_NO_GENERATOR)
        _check_one_argument(function, "a worker's function is called with one argument, the job")
        if deserializer is not None:
            _check_deserializer(deserializer)
        self.threads = Threads()
        self._function = function
        self._deserializer = deserializer
        self._timeout = timeout

    async def attempt(self, job: Job, failures: int) -> Failure | None:
        """None if the function has returned in time, and neither released nor rejected the job.

        It gets a copy: after a timeout, it may still be running beside the next attempt. A
        cancellation is a failure too, whoever has caused it.
        """
        given = replace(job, deliveries=job.deliveries + failures)
        limit = asyncio.timeout(self._timeout)
        try:
            async with limit:
                failure = await self._deserialize(given) or await self._call(given)
        except (Exception, SystemExit, asyncio.CancelledError, BaseExceptionGroup) as error:
            failure = Failure(describe_error(error), error, given.outcome is Outcome.REJECT)
        given.is_settled = True
        if limit.expired():  # even if the function has caught the cancellation, and returned
            return Failure(f"TimeoutError: it was not done after {span(self._timeout or 0)}")
        return failure

    async def _deserialize(self, job: Job[Any]) -> Failure | None:
        if self._deserializer is None or job.value is None:
            return None
        data, may_block = job.value, False
        if isinstance(self._deserializer, SchemaDeserializer):
            data = self._deserializer.with_schema_id(data, job.headers, "value")
            may_block = self._deserializer.may_block
        read = partial(self._deserializer, data)
        try:
            job.value = await self.threads.call(read) if may_block else read()
        except Exception as error:
            may_pass = isinstance(error, PegelError) and error.retriable
            text = f"its value cannot be deserialized: {describe_error(error)}"
            return Failure(text, error, is_final=not may_pass)
        return None

    async def _call(self, job: Job[Any]) -> Failure | None:
        call = partial(self._function, job)
        result = call() if inspect.iscoroutinefunction(call) else await self.threads.call(call)
        # Also from ``lambda job: send(job.value)`` and ``lambda job: pool.submit(send, job)``.
        while inspect.isawaitable(result) or isinstance(result, Future):
            result = await (asyncio.wrap_future(result) if isinstance(result, Future) else result)
        if inspect.isgenerator(result) or inspect.isasyncgen(result):
            return Failure(_NO_GENERATOR)
        if job.outcome is Outcome.REJECT:
            return Failure("the worker rejected it", is_final=True)
        return Failure("the worker released it") if job.outcome is Outcome.RELEASE else None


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
