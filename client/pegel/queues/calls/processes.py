"""Calls the handler in child processes, each of which has one job at a time.

Not with a pool from a library. In the standard library's pools, one task cannot be killed. Pebble
can do that, but it does not notice a child that exits with 0 during a task, and its children leave
their subprocesses behind and outlive a parent that is killed while they are busy.
"""

from __future__ import annotations

import asyncio
import logging
import pickle
import sys

from pegel.errors import PegelError
from pegel.queues.calls.caller import Failure, timed_out
from pegel.queues.calls.child import IS_LOADING
from pegel.queues.calls.child_process import ChildProcess
from pegel.queues.calls.django_tests import shared_databases
from pegel.queues.calls.handler import Handler
from pegel.queues.calls.messages import Result, Setup
from pegel.queues.calls.threads import Threads
from pegel.queues.dead_letters import describe_error
from pegel.queues.job import Job
from pegel.runtime.scheduling.timeouts import time_limit

# Seconds for an idle child to run its exit handlers when the worker stops.
_EXIT = 5.0
_IMPORTABLE = "define it at the top level of a module that can be imported"
# By the module in which a child has not found the function. A script is imported as __mp_main__.
_HINTS = {
    "'__main__'": f"; {_IMPORTABLE}",
    "'__mp_main__'": '; define it at the top level, not under `if __name__ == "__main__":`',
}


class ChildError(Exception):
    """Stands for an exception in a child process; its text is the traceback there."""


class Processes:
    """A ``Caller`` with ``count`` children. One that has ended is replaced for the next job.

    Raises:
        TypeError: the handler cannot be sent to another process.
        RuntimeError: this is a child, and the handler's module starts a worker when it is imported.
    """

    def __init__(self, handler: Handler, count: int, timeout: float | None) -> None:
        if IS_LOADING.is_set():
            raise RuntimeError(
                "the module starts a worker when it is imported; put that under "
                '`if __name__ == "__main__":`'
            )
        self._setup = _setup(handler)
        self._count = count
        self._timeout = timeout
        self._threads = Threads()
        self._children: set[ChildProcess] = set()
        self._idle: list[ChildProcess] = []

    async def start(self) -> None:
        """A handler that children cannot load ends the worker before it has taken any job."""
        starts = (self._new_child() for _ in range(self._count))
        for child in await asyncio.gather(*starts, return_exceptions=True):
            if isinstance(child, BaseException):
                raise child
            self._idle.append(child)

    async def attempt(self, job: Job) -> Failure | None:
        child = await self._idle_child()  # the timeout does not include its start
        result: Result | None = None
        try:
            async with time_limit(self._timeout):
                result = await child.ask(job)
        except TimeoutError:
            return timed_out(self._timeout)
        finally:
            if result is None or result.is_unfinished:
                await self._end(child)
            else:
                self._idle.append(child)
        if result is None:
            return Failure(f"its process {child.ending}")
        if result.error is None:
            return None
        return Failure(result.error, _error_of(result), result.is_final)

    async def close(self) -> None:
        await asyncio.gather(
            *(self._end(child, _EXIT if child in self._idle else 0.0) for child in self._children)
        )
        self._threads.close()

    async def _idle_child(self) -> ChildProcess:
        if self._idle:
            child = self._idle.pop()
            if child.is_usable:
                return child
            await self._end(child)  # it has died between two jobs, and neither is to blame
        return await self._new_child()

    async def _new_child(self) -> ChildProcess:
        """Raises PegelError."""
        try:
            child = ChildProcess(self._threads)
        except OSError as error:
            raise PegelError(f"a child process cannot be started: {error}") from error
        self._children.add(child)
        result = await child.ask(self._setup)
        if result is None:
            raise PegelError(f"a child process {child.ending} while it loaded the handler")
        if result.error is not None:
            hint = next((hint for name, hint in _HINTS.items() if name in result.error), "")
            text = f"a child process cannot load the handler: {result.error}{hint}"
            raise PegelError(text) from _error_of(result)
        return child

    async def _end(self, child: ChildProcess, grace: float = 0.0) -> None:
        await child.close(grace)
        self._children.discard(child)


def _error_of(result: Result) -> ChildError | None:
    return ChildError(f"\n{result.traceback.rstrip()}") if result.traceback else None


def _setup(handler: Handler) -> Setup:
    """Raises TypeError."""
    parts = {
        "handler": handler.function,
        "value_deserializer": handler.deserializer,
        "around_worker": handler.around_worker,
        "around_job": handler.around_job,
    }
    for name, part in parts.items():
        try:
            pickle.dumps(part)
        except Exception as error:
            raise TypeError(
                f"cannot pass this {name} to child processes ({describe_error(error)}): use a "
                f"function, and {_IMPORTABLE}"
            ) from None
    pickled = pickle.dumps(tuple(parts.values()))
    preparation: dict[str, object] = {"sys_argv": sys.argv}
    if b"__main__" in pickled:
        main = sys.modules["__main__"]
        if (spec := getattr(main, "__spec__", None)) is not None:
            preparation["init_main_from_name"] = spec.name
        elif (path := getattr(main, "__file__", None)) is not None:
            preparation["init_main_from_path"] = path
    loggers = [logging.root, *logging.root.manager.loggerDict.values()]
    levels = {log.name: log.level for log in loggers if isinstance(log, logging.Logger)}
    levels = {name: level for name, level in levels.items() if level}
    return Setup(preparation, pickled, levels, shared_databases())
