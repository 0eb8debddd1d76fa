"""Retries disk operations after temporary shortages: of disk space, file descriptors or memory.

The same goes for a file that another program holds. The disk has not failed in these
cases, so the operations are repeated later, in the same order.
"""

from __future__ import annotations

import asyncio
import errno
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any, TypeVar

from pegel.runtime.disks.disk import (
    DiskQueue,
    DiskResult,
    LockedError,
    SyncError,
)

T = TypeVar("T")

# Disk full, quota exceeded, or file size limit of the process.
NO_ROOM = frozenset({errno.ENOSPC, errno.EDQUOT, errno.EFBIG})
# On SMB and in the shared folders of virtual machines: somebody has the file open.
_BUSY = frozenset({errno.EBUSY, errno.ETXTBSY})
TEMPORARY = NO_ROOM | _BUSY | {errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.EINTR, errno.EAGAIN}
# Seconds between retries.
RETRY_MIN, RETRY_MAX = 0.050, 1.0


def is_temporary(error: BaseException | None) -> bool:
    """Whether the failed operation may succeed later, without any repair."""
    return (
        isinstance(error, OSError)
        and error.errno in TEMPORARY
        and not isinstance(error, SyncError | LockedError)
    )


def lacks_room(error: BaseException | None) -> bool:
    return isinstance(error, OSError) and error.errno in NO_ROOM


@contextmanager
def unless_full() -> Iterator[None]:
    """Give up the block's writes if the disk has no room for them."""
    try:
        yield
    except OSError as error:
        if not lacks_room(error):
            raise


class _Job:
    """A call, and the callback for its result.

    Attributes:
        insists: retry after temporary shortages.
        overtakes: do not wait for calls that are being retried.
        waits: the job must wait for its turn; set on the queue's thread, before the loop learns of
            the first attempt.
    """

    __slots__ = ("call", "done", "insists", "overtakes", "waits")

    def __init__(
        self,
        call: Callable[[], Any],
        done: Callable[[DiskResult[Any]], None],
        insists: bool,
        overtakes: bool,
    ) -> None:
        self.call = call
        self.done = done
        self.insists = insists
        self.overtakes = overtakes
        self.waits = False


class RetryingDiskQueue:
    """A ``DiskQueue`` that can retry calls after temporary shortages.

    Later calls wait for the one being retried, as the files of a log depend on the order; only
    calls that free space go ahead. ``on_shortage(error)`` is called on the event loop for each
    failed attempt, and with None when nothing is waiting any more.
    """

    def __init__(
        self, queue: DiskQueue, on_shortage: Callable[[OSError | None], None] = lambda _error: None
    ) -> None:
        self._queue = queue
        self._on_shortage = on_shortage
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._pause = RETRY_MIN
        self._refused_file: object = None
        # Used only on the queue's thread: waiting calls in order, the first one because of a
        # shortage.
        self._waiting: deque[_Job] = deque()
        self._hurried = self._closed = False
        self._under_way = 0  # calls whose result the event loop has not received yet

    @property
    def is_idle(self) -> bool:
        """Whether nothing is in progress or waiting.

        The event loop may then do work itself that has to follow all earlier calls.
        """
        return not self._under_way and self._timer is None

    def submit(self, call: Callable[[], T]) -> asyncio.Future[T]:
        future: asyncio.Future[T] = self._loop.create_future()
        self.run(call, lambda outcome: outcome.settle(future))
        return future

    def run(
        self,
        call: Callable[[], T],
        done: Callable[[DiskResult[T]], None],
        *,
        at_once: bool = False,
    ) -> None:
        """Run once, in order; any failure is reported.

        Args:
            at_once: do not wait for calls that are being retried.
        """
        self._enter(_Job(call, done, insists=False, overtakes=at_once))

    def insist(
        self,
        call: Callable[[], T],
        done: Callable[[DiskResult[T]], None],
        *,
        makes_room: bool = False,
    ) -> None:
        """Run in order, with retries after temporary shortages; ``call`` must be repeatable.

        Args:
            makes_room: do not wait for calls that are being retried: they may need the space it
                frees.
        """
        self._enter(_Job(call, done, insists=True, overtakes=makes_room))

    def _enter(self, job: _Job) -> None:
        self._queue.run(partial(self._attempt, job), partial(self._answer, job))
        self._under_way += 1

    def _attempt(self, job: _Job) -> Any:
        """Run the job on the queue's thread, and return its result.

        If the job has to wait, return the error that caused this, or None if it waits for earlier
        calls.
        """
        if self._waiting and not job.overtakes:
            job.waits = True
            self._waiting.append(job)
            return None
        try:
            return job.call()
        except OSError as error:
            if not job.insists or not self._may_wait(error):
                raise
            job.waits = True
            self._waiting.appendleft(job)
            return error

    def stop_retrying(self) -> None:
        """Stop retrying, and report every failure: this process is about to exit."""
        self._hurried = True
        self._retry()

    def close(self) -> None:
        self.stop_retrying()
        self._closed = True
        self._queue.close()

    def _may_wait(self, error: OSError) -> bool:
        return is_temporary(error) and not self._hurried

    def _answer(self, job: _Job, outcome: DiskResult[Any]) -> None:
        self._under_way -= 1
        if not job.waits:
            job.done(outcome)
        elif (error := outcome.result()) is not None:
            self._on_failed(error)

    def _on_failed(self, error: OSError) -> None:
        if self._closed:
            return
        if error.filename != self._refused_file:  # The call has got further than last time.
            self._pause, self._refused_file = RETRY_MIN, error.filename
        if self._timer is None:
            self._timer = self._loop.call_later(0 if self._hurried else self._pause, self._retry)
            self._pause = min(2 * self._pause, RETRY_MAX)
        self._on_shortage(error)

    def _retry(self) -> None:
        if self._timer is not None and not self._closed:
            self._timer.cancel()
            self._timer = None
            self._queue.run(self._try_again, self._tried_again)
            self._under_way += 1

    def _try_again(self) -> tuple[list[tuple[_Job, DiskResult[Any]]], OSError | None]:
        """On the queue's thread. Run waiting calls, up to the first that must wait longer."""
        tried: list[tuple[_Job, DiskResult[Any]]] = []
        while self._waiting:
            job = self._waiting[0]
            outcome = DiskResult(job.call, Exception)
            error = outcome.error
            if isinstance(error, OSError) and job.insists and self._may_wait(error):
                return tried, error
            self._waiting.popleft()
            tried.append((job, outcome))
        return tried, None

    def _tried_again(
        self, outcome: DiskResult[tuple[list[tuple[_Job, DiskResult[Any]]], OSError | None]]
    ) -> None:
        self._under_way -= 1
        tried, error = outcome.result()
        if error is None:
            self._pause = RETRY_MIN
            self._on_shortage(None)
        else:
            self._on_failed(error)
        for job, its_outcome in tried:
            job.done(its_outcome)
