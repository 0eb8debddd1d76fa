"""Lets disk operations report their progress to the queue on whose thread they run.

One call in a queue may consist of many operations, and only a single operation that does not return
is a stall; see ``watch.py``. Outside a watched queue, the reports have no effect.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from functools import partial
from typing import TypeVar

T = TypeVar("T")

# The slowest class of SD cards writes this many bytes in a second.
SLOWEST_RATE = 2_000_000


def _unwatched(_seconds: float) -> None:
    pass


class _Thread(threading.local):
    def __init__(self) -> None:
        self.extend: Callable[[float], None] = _unwatched


_thread = _Thread()


def run_watched(call: Callable[[], T], extend: Callable[[float], None]) -> T:
    """Make the call. Each of its reports calls ``extend`` with the extra seconds that it needs."""
    _thread.extend = extend
    try:
        return call()
    finally:
        _thread.extend = _unwatched


def note_progress() -> None:
    """Note that a disk operation has returned."""
    _thread.extend(0.0)


def progress_reporter() -> Callable[[], None]:
    """Return a ``note_progress`` for other threads that work on behalf of the current one."""
    return partial(_thread.extend, 0.0)


def expect_sync(size: int) -> None:
    """Give the current call the time that a slow disk needs to sync ``size`` bytes."""
    _thread.extend(size / SLOWEST_RATE)
