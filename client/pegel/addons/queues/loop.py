"""Finds out how a ``for`` loop over a queue has ended: with ``break``, or with an exception.

Python tells an iterator neither. But it drops the iterator at once, while the loop's frame is still
at the instruction that ended the loop. ``break`` and ``return`` pop the iterator off the stack, and
that instruction cannot raise. Anything else is no evidence that the loop's body has finished, so
with an interpreter that works differently a job is done twice, and never lost.

With ``islice``, ``map`` or the like between the queue and the loop, that may end the loop as well,
by running out or by raising. The instruction is the same for both, so what counts then is whether
the last job has arrived in a variable of the loop.
"""

from __future__ import annotations

import dis
import gc
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum, auto
from types import CellType, CodeType, FrameType
from typing import Self

from pegel.addons.queues.job import Job

_BEGINS = {"GET_ITER", "GET_AITER"}
_ASKS = {"FOR_ITER", "GET_ANEXT", "SEND"}  # the last is ``yield from``
_LEAVES = {"POP_TOP", "POP_ITER"}


class Progress(Enum):
    """How far a program is with the job that it got last."""

    # It called ``next`` itself, so only what it does with the queue afterwards can tell.
    UNSEEN = auto()
    IN_BODY = auto()
    LEFT_BY_BREAK = auto()
    INTERRUPTED = auto()
    # Something between the queue and the loop has taken the job, and ended the loop.
    INTERCEPTED = auto()


@dataclass(slots=True, eq=False)
class Loop:
    """The state of one loop over a queue.

    It must not refer to the loop's iterator: the end of the loop is noticed when that is freed.
    """

    progress: Progress = Progress.UNSEEN


def _instruction(frame: FrameType) -> str:
    return dis.opname[frame.f_code.co_code[frame.f_lasti]]


def _has_run_out(frame: FrameType) -> bool:
    """Since Python 3.14, a loop that ends by itself drops its iterator in a step of its own."""
    before = dis.opname[frame.f_code.co_code[frame.f_lasti - 2]]
    return (before, _instruction(frame)) == ("END_FOR", "POP_ITER")


def _caller() -> FrameType | None:
    """The frame that has called the caller of this function."""
    return sys._getframe(1).f_back


def _has_arrived(job: object, frame: FrameType | None) -> bool:
    """Whether a variable of this frame or its callers has the job, perhaps in a tuple."""
    while frame is not None:
        for value in list(frame.f_locals.values()):
            if value is job or (type(value) is tuple and any(each is job for each in value)):
                return True
        frame = frame.f_back
    return False


def _is_in_a_traceback(job: object) -> bool:
    """The variables of a call that has ended are still there only if it has met an exception."""
    return any(isinstance(each, FrameType | CellType) for each in gc.get_referrers(job))


class _Watched:
    """An iterator that reports to its ``Loop``."""

    def __init__(self) -> None:
        self._loop = Loop()
        # Where the program has last asked for a job.
        self._code: CodeType | None = None
        self._position = -1
        self._job: Job | None = None  # the last one, unless the program awaits its jobs

    def _on_iter(self, frame: FrameType | None) -> None:
        """If the program keeps the iterator for another loop, the end of the first was not seen."""
        is_new_loop = frame is not None and _instruction(frame) in _BEGINS
        if is_new_loop and self._loop.progress is Progress.IN_BODY:
            self._loop = Loop()

    def _on_asked(self, frame: FrameType | None) -> None:
        self._loop.progress = Progress.UNSEEN
        if frame is not None:
            self._code, self._position = frame.f_code, frame.f_lasti
            if _instruction(frame) in _ASKS:
                self._loop.progress = Progress.IN_BODY

    def __del__(self) -> None:
        frame = _caller()
        if frame is not None and frame.f_code is self._code:
            self._loop.progress = self._after_drop_in(frame)
        elif self._loop.progress is Progress.IN_BODY:
            self._loop.progress = Progress.INTERRUPTED

    def _after_drop_in(self, frame: FrameType) -> Progress:
        is_asking = frame.f_lasti == self._position and self._job is not None
        match self._loop.progress:
            case Progress.IN_BODY if is_asking or _has_run_out(frame):
                return Progress.UNSEEN if _has_arrived(self._job, frame) else Progress.INTERCEPTED
            case Progress.IN_BODY if _instruction(frame) in _LEAVES:
                return Progress.LEFT_BY_BREAK
            case Progress.IN_BODY:
                return Progress.INTERRUPTED
            case Progress.UNSEEN if is_asking and _is_in_a_traceback(self._job):
                return Progress.INTERRUPTED  # as in ``list(map(handle, queue))``
        return self._loop.progress


class JobIterator(_Watched):
    """The iterator of a ``for`` loop over a queue."""

    def __init__(self, next_job: Callable[[Loop], Job]) -> None:
        super().__init__()
        self._next_job = next_job

    def __iter__(self) -> Self:
        self._on_iter(_caller())
        return self

    def __next__(self) -> Job:
        self._on_asked(_caller())
        try:
            self._job = self._next_job(self._loop)
        except BaseException:  # Ctrl-C may come just when a job does
            self._loop.progress = Progress.INTERRUPTED
            raise
        return self._job


class AsyncJobIterator(_Watched):
    """The iterator of an ``async for`` loop over a queue."""

    def __init__(self, next_job: Callable[[Loop], Awaitable[Job]]) -> None:
        super().__init__()
        self._next_job = next_job

    def __aiter__(self) -> Self:
        self._on_iter(_caller())
        return self

    def __anext__(self) -> Awaitable[Job]:
        self._on_asked(_caller())
        return self._next_job(self._loop)
