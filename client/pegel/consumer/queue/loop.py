"""Finds out how a ``for`` loop over a queue has ended: with ``break``, or with an exception.

Python tells an iterator neither. But it drops the iterator at once, while the loop's frame is still
at the instruction that ended the loop. ``break`` and ``return`` pop the iterator off the stack, and
that instruction cannot raise. Anything else is no evidence that the loop's body has finished, so
with an interpreter that works differently a job is done twice, and never lost.
"""

from __future__ import annotations

import dis
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from enum import Enum, auto
from types import CodeType, FrameType
from typing import Self

from pegel.consumer.queue.job import Job

_ASKS = {"FOR_ITER", "GET_ANEXT"}
_LEAVES = {"POP_TOP", "POP_ITER"}


class Progress(Enum):
    """How far a program is with the job that it got last."""

    # It called ``next`` itself, so only what it does with the queue afterwards can tell.
    UNSEEN = auto()
    IN_BODY = auto()
    LEFT_BY_BREAK = auto()
    INTERRUPTED = auto()


@dataclass(slots=True, eq=False)
class Loop:
    """What a queue knows of a loop. It must not refer to the iterator, or that would stay."""

    progress: Progress = Progress.UNSEEN


def _instruction(frame: FrameType) -> str:
    return dis.opname[frame.f_code.co_code[frame.f_lasti]]


def _caller() -> FrameType | None:
    """The frame that has called the caller of this function."""
    return sys._getframe(1).f_back


class _Watched:
    """An iterator that reports to its ``Loop``."""

    def __init__(self) -> None:
        self._loop = Loop()
        # Where the program has last asked for a job.
        self._code: CodeType | None = None
        self._position = -1

    def _on_asked(self, frame: FrameType | None) -> None:
        self._loop.progress = Progress.UNSEEN
        if frame is not None and _instruction(frame) in _ASKS:
            self._loop.progress = Progress.IN_BODY
            self._code, self._position = frame.f_code, frame.f_lasti

    def __del__(self) -> None:
        if self._loop.progress is not Progress.IN_BODY:
            return
        frame = _caller()
        self._loop.progress = Progress.INTERRUPTED
        if frame is None or frame.f_code is not self._code:
            return
        if _instruction(frame) in _LEAVES:
            self._loop.progress = Progress.LEFT_BY_BREAK
        elif frame.f_lasti == self._position:  # it came back, but ``islice`` or ``zip`` ended it
            self._loop.progress = Progress.UNSEEN


class JobIterator(_Watched):
    """For ``for``."""

    def __init__(self, next_job: Callable[[Loop], Job]) -> None:
        super().__init__()
        self._next_job = next_job

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Job:
        self._on_asked(_caller())
        try:
            return self._next_job(self._loop)
        except BaseException:  # Ctrl-C may come just when a job does
            self._loop.progress = Progress.INTERRUPTED
            raise


class AsyncJobIterator(_Watched):
    """For ``async for``."""

    def __init__(self, next_job: Callable[[Loop], Awaitable[Job]]) -> None:
        super().__init__()
        self._next_job = next_job

    def __aiter__(self) -> Self:
        return self

    def __anext__(self) -> Awaitable[Job]:
        self._on_asked(_caller())
        return self._next_job(self._loop)
