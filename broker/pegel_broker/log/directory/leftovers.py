"""Removes files that are no longer needed, and tries again later if the file system refuses.

Such a refusal does not mean that the disk has failed. NFS and FUSE cannot remove a folder while
one of its files is open, and on SMB, a backup program or a virus scanner can hold any file.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from itertools import islice

from pegel.runtime.disks.progress import note_progress
from pegel.runtime.disks.retry import is_temporary
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.callbacks import ignore
from pegel_broker.log.directory.log_directory import LogDirectory
from pegel_broker.log.phases import LOGS_AT_ONCE

_log = logging.getLogger("pegel.broker")

# Minimum and maximum retry delay, in seconds.
RETRY_MIN, RETRY_MAX = 0.1, 10.0
# A step removes files for this many seconds, or for as long as one removal takes.
STEP_SECONDS = 0.05

# Removes files for as long as its argument returns True. It returns False if it has stopped early.
Remove = Callable[[Callable[[], bool]], bool]


@dataclass(slots=True)
class _Removal:
    path: str
    call: Remove
    done: Callable[[], None]
    is_awaited: Callable[[], bool]
    error: str = ""  # of the latest attempt


def in_one_step(call: Callable[[], object]) -> Remove:
    """Return the ``Remove`` for a call that cannot be divided."""

    def remove(_may_go_on: Callable[[], bool]) -> bool:
        call()
        return True

    return remove


def _run_step(removals: list[_Removal], now: Callable[[], float]) -> list[OSError | bool]:
    """Attempt the removals until the time is up. Return the outcome of each attempt. Blocks."""
    deadline = now() + STEP_SECONDS
    outcomes: list[OSError | bool] = []

    def may_go_on() -> bool:
        note_progress()
        return now() < deadline

    for removal in removals:
        try:
            outcomes.append(removal.call(may_go_on))
        except OSError as error:
            outcomes.append(error.with_traceback(None))
        if not may_go_on():
            break
    return outcomes


class Leftovers:
    """The removals in one log directory. The next start finds those that remain at a shutdown.

    Removing a large file takes a while, so the removals take turns, in steps of the bulk queue.
    """

    def __init__(self, directory: LogDirectory) -> None:
        self._directory = directory
        self._waiting: deque[_Removal] = deque()
        self._is_busy = False
        self._refused: list[_Removal] = []
        self._delay = RETRY_MIN
        self._timer: asyncio.TimerHandle | None = None
        self._is_stopped = False

    def remove(
        self,
        path: str,
        call: Remove,
        done: Callable[[], None] = ignore,
        *,
        is_awaited: Callable[[], bool] = lambda: False,
    ) -> None:
        """Repeat ``call`` until it has finished without an OSError, then call ``done``.

        Args:
            path: the file or folder, for the log message.
            is_awaited: whether writes wait for ``done``. A shutdown cannot be clean in that case.
        """
        self._run(_Removal(path, call, done, is_awaited))

    def remove_folder(self, path: str) -> None:
        """Remove a folder whose name is never used again, if it exists."""
        disk = self._directory.disk

        def remove(may_go_on: Callable[[], bool]) -> bool:
            return not disk.exists(path) or disk.remove_tree(path, may_go_on)

        self.remove(path, remove)

    def _run(self, removal: _Removal) -> None:
        self._waiting.append(removal)
        self._begin_step()

    def _begin_step(self) -> None:
        if self._waiting and not self._is_busy:
            self._is_busy = True
            removals = list(islice(self._waiting, LOGS_AT_ONCE))
            step = partial(_run_step, removals, self._directory.clock.monotonic)
            self._directory.run("bulk", step, self._on_step_ended, makes_room=True)

    def _on_step_ended(self, outcomes: list[OSError | bool]) -> None:
        for outcome in outcomes:
            removal = self._waiting.popleft()
            if outcome is not False:
                self._attempted(removal, None if outcome is True else outcome)
            elif removal.is_awaited() or not self._is_stopped:
                self._waiting.append(removal)
        self._is_busy = False
        self._begin_step()

    def _attempted(self, removal: _Removal, error: OSError | None) -> None:
        if error is None:
            if removal.error:
                _log.info(Event("leftover_removed", path=removal.path))
            removal.done()
            return
        if not removal.error:
            self._delay = RETRY_MIN
            advice = "the broker keeps trying"
            _log.warning(Event("removal_delayed", path=removal.path, reason=error, advice=advice))
        removal.error = str(error)
        if is_temporary(error):
            self._directory.on_shortage(error)
        self._refused.append(removal)
        if self._is_stopped:
            self.stop()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(self._delay, self._retry)

    def _retry(self) -> None:
        self._timer, self._delay = None, min(2 * self._delay, RETRY_MAX)
        refused, self._refused = self._refused, []
        for removal in refused:
            self._run(removal)

    def stop(self) -> None:
        """Stop retrying. Writes that wait for a removal fail, so that a shutdown does not hang."""
        self._is_stopped = True
        if self._timer is not None:
            self._timer.cancel()
        refused, self._refused = self._refused, []
        for removal in refused:
            if removal.is_awaited() and self._directory.offline is None:
                self._directory.lacks = True
                self._directory.fail(f"cannot remove {removal.path}: {removal.error}")
