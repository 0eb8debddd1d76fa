"""Lets neighbouring calls in a disk queue share their syncs; see ``log/phases.py``.

Each call keeps its own place in the queue, and so its own result and retries. But the first call
that the queue reaches also does the work of those behind it, as far as they concern other logs.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

from pegel.runtime.disks.disk import Disk
from pegel.runtime.disks.retry import is_temporary
from pegel_broker.log.phases import LOGS_AT_ONCE, Phases, Work, run_together

T = TypeVar("T")


class _Call:
    """``work`` is set while the work is done, but the queue has yet to reach the call."""

    __slots__ = ("begin", "folder", "following", "work")

    def __init__(self, folder: str, begin: Callable[[], Phases[Any]]) -> None:
        self.folder = folder
        self.begin = begin
        self.following: _Call | None = None
        self.work: Work[Any] | None = None


class PhasedCalls:
    """Makes the calls for one queue. ``on_synced`` is as in ``run_together``."""

    def __init__(self, disk: Disk, on_synced: Callable[[], None]) -> None:
        self._disk = disk
        self._on_synced = on_synced
        self._last: _Call | None = None

    def add(self, folder: str, begin: Callable[[], Phases[T]]) -> Callable[[], T]:
        """Return the call for the work ``begin()`` in ``folder``. Queue the call at once."""
        call, last = _Call(folder, begin), self._last
        self._last = call
        if last is not None:
            last.following = call
        return partial(self._run, call)

    def separate(self) -> None:
        """Note that another kind of call has been queued, which later work must not overtake."""
        self._last = None

    def _run(self, call: _Call) -> Any:
        """Return the call's result; runs in the queue."""
        if self._last is call:
            # Do not keep the call's log in memory. If the event loop adds a call at this moment,
            # that call merely shares no syncs with the next one.
            self._last = None
        if call.work is not None and is_temporary(call.work.error):
            call.work = None  # The shortage may have ended while the queue was waiting.
        if call.work is None:
            run_together(self._disk, _begin_from(call), self._on_synced)
        work, call.work = call.work, None
        assert work is not None
        return work.result()


def _begin_from(first: _Call) -> list[Work[Any]]:
    """Begin the work of ``first``, and of the following calls that depend on no unfinished one."""
    works: list[Work[Any]] = []
    busy: set[str] = set()
    call: _Call | None = first
    for _ in range(2 * LOGS_AT_ONCE):  # A log often has two calls in a row.
        if call is None:
            break
        if call.work is None and call.folder not in busy:
            call.work = Work(call.begin())
            works.append(call.work)
            busy.add(call.folder)
        elif call.work is not None and call.work.error is not None:
            busy.add(call.folder)
        call = call.following
    return works
