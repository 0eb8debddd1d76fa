"""Starts threads under a limit for them, such as ``TasksMax`` or ``docker run --pids-limit``.

Other threads and processes end, so a thread that cannot start now may start a moment later. Work
waits for that moment instead of failing.
"""

from __future__ import annotations

import asyncio
import logging
import threading
import weakref
from collections.abc import Callable
from concurrent.futures import Future
from contextvars import copy_context
from functools import partial
from typing import Generic, Protocol, TypeVar, TypeVarTuple

from pegel.runtime.clock import RealClock
from pegel.runtime.logging.limited_log import LimitedLog

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")

# Seconds between two attempts to start a thread.
START_RETRY = 0.1
# Each attempt leaves an entry in the pool's queue, so the attempts become rarer.
_POOL_RETRY_MAX = 2.0

_log = LimitedLog(logging.getLogger("pegel.threads"), RealClock())


class Pool(Protocol):
    def give_back(self) -> None:
        """End some threads, because other work cannot start one."""


# The pools that can do with fewer threads.
sparing_pools: weakref.WeakSet[Pool] = weakref.WeakSet()


def _is_at_limit(error: RuntimeError) -> bool:
    """Python raises the same class for a closed pool and during its exit, which do not pass."""
    return "can't start new thread" in str(error)


def _on_refused(name: str) -> None:
    for pool in list(sparing_pools):
        pool.give_back()
    _log.warning(
        "the thread %s cannot start now, and its work waits; if this repeats, raise the limit for "
        "threads (TasksMax, --pids-limit or ulimit -u)",
        name,
    )


def try_start(
    work: Callable[[], object], name: str, *, daemon: bool = True
) -> threading.Thread | None:
    """Start a thread. Returns None if the process may not have another one now."""
    thread = threading.Thread(target=work, name=name, daemon=daemon)
    try:
        thread.start()
    except RuntimeError as error:
        if not _is_at_limit(error):
            raise
        _on_refused(name)
        return None
    return thread


def in_thread(function: Callable[[*Arguments], T], *arguments: *Arguments) -> asyncio.Future[T]:
    """Like ``asyncio.to_thread``, but the call waits while the loop's pool can get no thread."""
    call = _Once(partial(copy_context().run, function, *arguments))
    running = _try_submit(call)
    return asyncio.ensure_future(_keep_submitting(call)) if running is None else running


class _Once(Generic[T]):
    """A call that runs once, however often it is submitted.

    A pool queues a call before it starts a thread. So a refused call may still run.
    """

    def __init__(self, call: Callable[[], T]) -> None:
        self._call = call
        self._claim = threading.Lock()
        self._outcome = Future[T]()

    def __call__(self) -> T:
        if self._claim.acquire(blocking=False):
            try:
                self._outcome.set_result(self._call())
            except BaseException as error:
                self._outcome.set_exception(error)
        try:
            return self._outcome.result()
        finally:
            del self  # The traceback of an error must not lead back to the error.


def _try_submit(call: _Once[T]) -> asyncio.Future[T] | None:
    try:
        return asyncio.get_running_loop().run_in_executor(None, call)
    except RuntimeError as error:
        if not _is_at_limit(error):
            raise
        _on_refused("of the event loop's pool")
        return None


async def _keep_submitting(call: _Once[T]) -> T:
    pause = START_RETRY
    while True:
        await asyncio.sleep(pause)
        if (running := _try_submit(call)) is not None:
            return await running
        pause = min(2 * pause, _POOL_RETRY_MAX)
