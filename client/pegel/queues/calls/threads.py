"""Threads for a worker's function.

Not a ``ThreadPoolExecutor``: nobody can end a thread that hangs, and an executor would neither
replace it nor let the process exit.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import partial
from queue import SimpleQueue
from typing import Any, TypeVar, cast

from pegel.runtime.processes.threads import START_RETRY, try_start

T = TypeVar("T")
# The result of a call, or its error.
_Ending = tuple[Any, BaseException | None]


class Threads:
    """A pool of threads that grows when all are busy.

    Threads are reused, because the user's function may keep connections in them.
    """

    def __init__(self) -> None:
        self._busy = 0  # in a call, whether or not somebody still waits for it
        self._started = 0
        self._calls: SimpleQueue[Callable[[], None] | None] = SimpleQueue()

    async def call(self, function: Callable[[], T]) -> T:
        """Return its result, or raise its error. If this is cancelled, the function goes on."""
        ended: asyncio.Future[_Ending] = asyncio.get_running_loop().create_future()
        while self._busy == self._started:
            if try_start(self._serve, f"pegel-work-{self._started + 1}"):
                self._started += 1
            else:
                await asyncio.sleep(START_RETRY)
        self._busy += 1
        self._calls.put(partial(copy_context().run, self._run, function, [ended]))
        result, error = await ended
        try:
            if error is not None:
                raise error
        finally:
            del error, ended  # see ``_run``
        return cast(T, result)

    def _serve(self) -> None:
        while (call := self._calls.get()) is not None:
            call()
            del call  # an idle thread must not keep its last job

    def _run(self, function: Callable[[], object], waiting: list[asyncio.Future[_Ending]]) -> None:
        """An error's traceback refers to this frame, so the frame must not refer to the error.

        Such a cycle would keep the job in memory until the garbage collector runs. That is why the
        future comes in a list, from which it can be removed.
        """
        try:
            result = function()
        except BaseException as error:
            self._report(waiting.pop(), (None, error))
        else:
            self._report(waiting.pop(), (result, None))

    def _report(self, ended: asyncio.Future[_Ending], ending: _Ending) -> None:
        with suppress(RuntimeError):  # the event loop is closed
            ended.get_loop().call_soon_threadsafe(self._on_ended, ended, ending)

    def _on_ended(self, ended: asyncio.Future[_Ending], ending: _Ending) -> None:
        self._busy -= 1
        if not ended.done():
            ended.set_result(ending)

    def close(self) -> None:
        """Let each thread end when it is idle."""
        for _ in range(self._started):
            self._calls.put(None)
