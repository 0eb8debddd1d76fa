"""Enters the user's context managers around a worker and around each job."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
)
from typing import Any

from pegel.runtime.scheduling.timeouts import end_tasks

Manager = AbstractContextManager[Any] | AbstractAsyncContextManager[Any]

NEEDS_ASYNC_HANDLER = (
    "around_job is an asynchronous context manager, but the handler is a plain function: make the "
    "handler an `async def`, or write the hook with @contextmanager"
)


def check_hook(name: str, hook: Callable[..., object]) -> None:
    """Raise TypeError for a function that cannot return a context manager."""
    if inspect.isgeneratorfunction(hook):
        raise TypeError(f"{name} has to return a context manager: add @contextmanager")
    if inspect.isasyncgenfunction(hook) or inspect.iscoroutinefunction(hook):
        raise TypeError(f"{name} has to return a context manager: use @asynccontextmanager")


def called_part(hook: Callable[..., object]) -> Callable[..., object]:
    """Return the function whose signature says whether the hook can take a job.

    ``@contextmanager`` accepts any arguments. Other decorators may add some, so the generator
    behind them counts only if it has no parameter at all.
    """
    inner: Callable[..., object] = inspect.unwrap(hook)
    is_generator = inspect.isgeneratorfunction(inner) or inspect.isasyncgenfunction(inner)
    return inner if is_generator and not inspect.signature(inner).parameters else hook


def checked(name: str, manager: object) -> Manager:
    """Return a hook's result; raise TypeError unless the result is a context manager."""
    if isinstance(manager, AbstractContextManager | AbstractAsyncContextManager):
        return manager
    raise TypeError(f"{name} has to return a context manager, not {manager!r:.200}")


def call_within(manager: Manager, call: Callable[[], object]) -> object:
    """Return the call's result. Its error is raised even if the manager suppresses the error."""
    if not isinstance(manager, AbstractContextManager):
        raise TypeError(NEEDS_ASYNC_HANDLER)
    with ExitStack() as stack:
        stack.enter_context(manager)
        try:
            return call()
        except BaseException as error:
            stack.__exit__(type(error), error, error.__traceback__)
            raise


async def await_within(manager: Manager, call: Callable[[], Awaitable[object]]) -> object:
    """Like ``call_within``, for a coroutine and either kind of manager."""
    async with AsyncExitStack() as stack:
        if isinstance(manager, AbstractAsyncContextManager):
            await stack.enter_async_context(manager)
        else:
            stack.enter_context(manager)
        try:
            return await call()
        except BaseException as error:
            await stack.__aexit__(type(error), error, error.__traceback__)
            raise


class HeldOpen:
    """Keeps a context manager open in one task, which task groups and context variables require."""

    def __init__(self, manager: AbstractAsyncContextManager[Any]) -> None:
        self._manager = manager
        self._closing = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    async def open(self) -> None:
        """Enter the manager, or raise its error."""
        entered: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        task = asyncio.create_task(self._hold(entered), name="hold the worker's hook open")
        try:
            await asyncio.wait([entered, task], return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            await end_tasks([task])
            raise
        if task.done():
            task.result()
        self._task = task

    async def close(self) -> None:
        """Leave the manager if it was entered, or raise its error."""
        self._closing.set()
        if self._task is not None and not self._task.cancelled():
            await self._task

    async def _hold(self, entered: asyncio.Future[None]) -> None:
        async with self._manager:
            entered.set_result(None)
            await self._closing.wait()
