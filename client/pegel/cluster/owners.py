"""The owner of a send: the job, task or thread that has made it."""

from __future__ import annotations

import asyncio
import sys
import threading
from concurrent.futures import Future
from contextvars import ContextVar
from itertools import count
from math import inf
from types import FrameType
from typing import Any
from weakref import WeakKeyDictionary, ref

from pegel.runtime.processes.caller import current_caller

_EXECUTOR = "concurrent.futures.thread"

# A moment is a number from this counter. Unlike times, no two moments are equal.
next_moment = count().__next__


class Owner:
    """A task, a thread, one call in a ``ThreadPoolExecutor``, or (without ``caller``) a job.

    Attributes:
        began: the moment at which the owner first used a client.
        starters: the owners that have started this task, directly or through other tasks.
            ``None`` for a thread, because nothing shows who has started a thread.
        tracked_from: the tasks that this owner starts after this moment list it in ``starters``.
    """

    __slots__ = ("_caller", "began", "is_job", "is_running_job", "starters", "tracked_from")

    def __init__(self, caller: object = None, starters: tuple[Owner, ...] | None = ()) -> None:
        self._caller: ref[Any] | None = None if caller is None else ref(caller)
        self.began, self.starters = next_moment(), starters
        self.is_job = self.is_running_job = caller is None
        self.tracked_from: float = self.began if self.is_job else inf

    @property
    def has_ended(self) -> bool:
        caller = None if self._caller is None else self._caller()
        if caller is None:
            return not self.is_running_job
        return not caller.is_alive() if isinstance(caller, threading.Thread) else caller.done()

    def may_have_helped(self, reader: Owner, since: int) -> bool:
        """Whether this owner has ended, and may have worked on a job that began at ``since``."""
        if self.is_job or self.began < since or not self.has_ended:
            return False
        return self.starters is None or reader in self.starters or self.began < reader.tracked_from


class _ThisThread(threading.local):
    owner: Owner | None = None


this_thread = _ThisThread()
# If set, this owner gets the sends instead of the current task or thread. It is set in a job, in a
# delivery callback, and in the event loop of the synchronous client.
sending_for: ContextVar[Owner | None] = ContextVar("sending_for", default=None)
# The owner of this task, or else of the nearest task that has started it and has one.
_inherited: ContextVar[Owner | None] = ContextVar("inherited_owner", default=None)
_of_tasks: WeakKeyDictionary[Any, Owner] = WeakKeyDictionary()


def thread_owner() -> Owner:
    """Return the owner of a call of the synchronous client."""
    owner = sending_for.get() or this_thread.owner
    if owner is None:
        call = _executor_call()
        owner = this_thread.owner = Owner(call or threading.current_thread(), None)
        if call is not None:  # the executor runs this callback before the thread's next call
            call.add_done_callback(lambda _: setattr(this_thread, "owner", None))
    return owner


def current_owner() -> Owner:
    """Return the owner of a call of the asynchronous client."""
    if (owner := sending_for.get()) is not None:
        return owner
    if (task := current_caller()) is None:
        return thread_owner()
    if (owner := _of_tasks.get(task)) is None:
        parent = _inherited.get()
        starters = () if parent is None else (parent, *(parent.starters or ()))
        owner = _of_tasks[task] = Owner(task, tuple(r for r in starters if not r.has_ended))
    # Before Python 3.12, ``wait_for`` runs a call in another task, with a copy of the context.
    if owner.tracked_from == inf and task is asyncio.current_task():
        owner.tracked_from = next_moment()
        _inherited.set(owner)
    return owner


def owner_behind(call: object) -> Owner:
    """Like ``current_owner``, but return the starter of a task that runs nothing except ``call``.

    ``gather(producer.flush())`` makes such a task, and the flush is meant for whoever awaits it.

    Args:
        call: the code object of the method that is asking.
    """
    task: Any = asyncio.current_task()
    is_bare = task is not None and getattr(task.get_coro(), "cr_code", None) is call
    return sending_for.get() or (_inherited.get() if is_bare else None) or current_owner()


def is_executor(frame: FrameType | None) -> bool:
    """Whether this frame runs the code of ``ThreadPoolExecutor`` itself."""
    return frame is not None and frame.f_globals.get("__name__") == _EXECUTOR


def _executor_call() -> Future[Any] | None:
    """Return the future of the call that a ``ThreadPoolExecutor`` runs in this thread, if any.

    Such a thread outlives its calls, and never flushes. Only its stack shows the current call.
    Between its calls, in an initializer or a future's callback, the result is a finished future.
    """
    between: Future[None] | None = None
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if is_executor(frame):
            call = getattr(frame.f_locals.get("self"), "future", None)
            if isinstance(call, Future) and not call.done():
                return call
            between = Future()
            between.set_result(None)
        frame = frame.f_back
    return between
