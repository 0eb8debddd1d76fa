"""The iterators of loops over a queue. Each loop finishes only the jobs that it has got itself."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Self

from pegel.queues.job import Job

# Identifies the calls of ``next(queue)``, as opposed to one loop.
BY_HAND = object()


class JobIterator:
    """The iterator of a ``for`` loop; ``next_job`` gets an object that identifies the loop."""

    def __init__(self, next_job: Callable[[object], Job]) -> None:
        self._next_job, self._loop = next_job, object()

    def __iter__(self) -> Self:
        self._loop = object()  # a program may keep the iterator for another loop
        return self

    def __next__(self) -> Job:
        return self._next_job(self._loop)


class AsyncJobIterator:
    """As ``JobIterator``, for an ``async for`` loop."""

    def __init__(self, next_job: Callable[[object], Awaitable[Job]]) -> None:
        self._next_job, self._loop = next_job, object()

    def __aiter__(self) -> Self:
        self._loop = object()
        return self

    def __anext__(self) -> Awaitable[Job]:
        return self._next_job(self._loop)
