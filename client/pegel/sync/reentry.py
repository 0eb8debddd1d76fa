"""Refuses calls from a signal handler that has interrupted the client while it holds a lock.

The interrupted call cannot release its lock before the handler returns, so waiting would never end.
"""

from __future__ import annotations

import weakref
from _thread import RLock
from collections.abc import Callable
from typing import Any, cast


def held_check(lock: RLock) -> Callable[[], bool]:
    """Return a function that says whether the calling thread holds ``lock``.

    ``threading.Condition`` uses the same method. A flag could not be set together with the lock.
    """
    return cast("Callable[[], bool]", cast("Any", lock)._is_owned)


def reentry_error() -> RuntimeError:
    return RuntimeError(
        "called from a signal handler that has interrupted another call of this client: in the "
        "handler, only set a flag, or call sys.exit() or consumer.stop(), and let a `with` "
        "block close the client"
    )


class SharedLocks:
    """The locks that callers share with the client's thread."""

    def __init__(self) -> None:
        self._checks: set[Callable[[], bool]] = set()

    def add(self, lock: RLock, owner: object) -> None:
        """Include ``lock`` for as long as ``owner`` exists."""
        is_held = held_check(lock)
        self._checks.add(is_held)
        weakref.finalize(owner, self._checks.discard, is_held)

    def refuse_reentry(self) -> None:
        """Raise RuntimeError if the calling thread holds one of the locks."""
        for is_held in self._checks.copy():  # other threads may change the set
            if is_held():
                raise reentry_error()
