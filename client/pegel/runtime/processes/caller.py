"""Identifies the thread or task that is calling the client, and what has become of it.

The synchronous client's event loop runs each call in a task of its own, so there the current task
does not identify the caller.
"""

from __future__ import annotations

import asyncio
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import partial
from typing import Any, TypeVar, cast

T = TypeVar("T")
Caller = threading.Thread | asyncio.Task[object] | None

# The thread that called the synchronous client.
calling_thread: ContextVar[threading.Thread | None] = ContextVar("calling_thread", default=None)
# An event that is set while a callback runs. A plain boolean would stay true in the tasks that the
# callback has started, because each task has its own copy of the context.
_callback_runs: ContextVar[threading.Event | None] = ContextVar("callback_runs", default=None)
# For each task that acts for another caller, that caller.
_principals: dict[Caller, Caller] = {}


def current_caller() -> Caller:
    caller = calling_thread.get() or calling_task()
    return _principals.get(caller, caller)


@contextmanager
def acting_for(caller: Caller, task: asyncio.Task[Any]) -> Iterator[None]:
    """Within the block, calls from ``task`` count as those of ``caller``, which waits for it."""
    _principals[task] = caller
    try:
        yield
    finally:
        del _principals[task]


@contextmanager
def setting(variable: ContextVar[T], value: T) -> Iterator[None]:
    """Set a context variable within the block, and in the tasks that the block starts."""
    token = variable.set(value)
    try:
        yield
    finally:
        with suppress(ValueError):  # the garbage collector closes a task in another context
            variable.reset(token)


@contextmanager
def running_callback() -> Iterator[None]:
    """Mark a block that runs the user's callbacks; see ``is_in_callback``."""
    runs = threading.Event()
    runs.set()
    try:
        with setting(_callback_runs, runs):
            yield
    finally:
        runs.clear()


def is_in_callback() -> bool:
    """Whether the caller is a running callback, or a task that such a callback has started.

    Closing a client waits for callbacks, so a callback must not wait for the client to close.
    """
    runs = _callback_runs.get()
    return runs is not None and runs.is_set()


def has_failed(caller: Caller) -> bool:
    """Whether the caller is a task that was cancelled, or that ended with an exception.

    Any thread that has ended counts too, because nothing shows how it ended.
    """
    if isinstance(caller, threading.Thread):
        return not caller.is_alive()
    if caller is None:
        return False
    # ``exception()`` would keep asyncio from logging an exception that the program never retrieves.
    has_raised = caller.done() and cast("Any", caller)._exception is not None
    return has_raised or caller.cancelled() or caller.cancelling() > 0


def has_finished(reader: Caller) -> bool:
    """Whether a reader is known to have done its work, now that the current caller cleans up."""
    if has_failed(reader):
        return False
    has_returned = isinstance(reader, asyncio.Task) and reader.done()
    return has_returned or reader in (None, current_caller())


def calling_task() -> asyncio.Task[object] | None:
    """The current task, or the one that waits for it in ``asyncio.wait_for``.

    Before Python 3.12, ``wait_for`` runs what it is given in a task of its own, and only private
    attributes show which task is waiting.
    """
    try:
        task: Any = asyncio.current_task()
    except RuntimeError:  # the garbage collector closes coroutines outside any task or event loop
        return None
    while task is not None and sys.version_info < (3, 12):
        waiting = [
            wake_up.__self__
            for callback, _ in task._callbacks or ()
            if isinstance(callback, partial) and callback.func.__module__ == "asyncio.tasks"
            for wake_up, _ in callback.args[0]._callbacks or ()
        ]
        if not waiting:
            break
        task = waiting[0]
    return cast("asyncio.Task[object] | None", task)
