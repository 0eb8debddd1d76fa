"""One scenario for two clients: the synchronous one, and the asynchronous one call by call."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from dev.support.leftovers import assert_no_task_is_left
from pegel import AsyncClient, Client, ClientOptions
from pegel.consumer.consumer import Consumer
from pegel.producer.batch import Delivery, ManyDelivery
from pegel.producer.producer import Producer
from pegel.producer.transaction import Transaction
from pegel.queues.queue import Queue
from pegel.security.credentials import Credentials

OPTIONS = ClientOptions(request_timeout=20.0)
FLAVOURS = ("asyncio", "sync")


@contextmanager
def connect(
    flavour: str,
    bootstrap: str,
    credentials: Credentials | None = None,
    options: ClientOptions = OPTIONS,
) -> Iterator[Any]:
    """A synchronous or asynchronous client, with synchronous calls."""
    if flavour == "sync":
        with Client(bootstrap, credentials=credentials, options=options) as client:
            yield client
        return
    with asyncio.Runner() as runner:

        async def make() -> AsyncClient:
            return AsyncClient(bootstrap, credentials=credentials, options=options)

        with Driven(runner.run(make()), runner) as client:
            yield client
        runner.run(assert_no_task_is_left())


class Driven:
    """Runs each call of an asynchronous object to completion; its event loop stops in between."""

    def __init__(self, inner: Any, runner: asyncio.Runner) -> None:
        self._inner, self._runner = inner, runner

    def _run(self, function: Any, *args: Any, **settings: Any) -> Any:
        given = [arg._inner if isinstance(arg, Driven) else arg for arg in args]

        async def work() -> Any:
            result = function(*given, **settings)
            return await result if inspect.iscoroutine(result) else result

        result = self._runner.run(work())
        wrapped = isinstance(
            result, Consumer | Producer | Queue | Transaction | Delivery | ManyDelivery
        )
        return Driven(result, self._runner) if wrapped else result

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._inner, name)
        if name == "admin":
            return Driven(value, self._runner)
        if not callable(value):
            return value
        return lambda *args, **settings: self._run(value, *args, **settings)

    def result(self, timeout: float | None = None) -> Any:
        async def wait() -> Any:
            async with asyncio.timeout(timeout):
                return await self._inner

        return self._run(wait)

    def batches(self) -> Iterator[Any]:
        while True:
            yield self._run(self._inner.next_batch)

    def __iter__(self) -> Driven:
        return self

    def __next__(self) -> Any:
        return self._run(self._inner.__anext__)

    def __enter__(self) -> Driven:
        self._run(self._inner.__aenter__)
        return self

    def __exit__(self, *error: Any) -> None:
        self._run(self._inner.__aexit__, *error)
