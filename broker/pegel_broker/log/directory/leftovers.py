"""Removes files that are no longer needed, and tries again later if the file system refuses.

Such a refusal does not mean that the disk has failed. NFS and FUSE cannot remove a folder while
one of its files is open, and on SMB, a backup program or a virus scanner can hold any file.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from pegel.runtime.callbacks import ignore
from pegel.runtime.disk_retry import is_temporary
from pegel.runtime.log_events import Event
from pegel_broker.log.directory.log_directory import LogDirectory

_log = logging.getLogger("pegel.broker")

# Minimum and maximum retry delay, in seconds.
RETRY_MIN, RETRY_MAX = 0.1, 10.0


@dataclass(slots=True)
class _Removal:
    path: str
    call: Callable[[], object]
    done: Callable[[], None]
    is_awaited: Callable[[], bool]
    error: str = ""  # of the latest attempt


def _attempt(call: Callable[[], object]) -> OSError | None:
    try:
        call()
    except OSError as error:
        return error.with_traceback(None)
    return None


class Leftovers:
    """The removals in one log directory. The next start finds those that remain at a shutdown."""

    def __init__(self, directory: LogDirectory) -> None:
        self._directory = directory
        self._refused: list[_Removal] = []
        self._delay = RETRY_MIN
        self._timer: asyncio.TimerHandle | None = None
        self._is_stopped = False

    def remove(
        self,
        path: str,
        call: Callable[[], object],
        done: Callable[[], None] = ignore,
        *,
        is_awaited: Callable[[], bool] = lambda: False,
    ) -> None:
        """Run ``call`` in the background queue until it raises no OSError, then call ``done``.

        Args:
            path: the file or folder, for the log message.
            is_awaited: whether writes wait for ``done``. A shutdown cannot be clean in that case.
        """
        self._run(_Removal(path, call, done, is_awaited))

    def remove_folder(self, path: str) -> None:
        """Remove a folder whose name is never used again, if it exists."""
        disk = self._directory.disk

        def remove() -> None:
            if disk.exists(path):
                disk.remove_tree(path)

        self.remove(path, remove)

    def _run(self, removal: _Removal) -> None:
        attempt, attempted = partial(_attempt, removal.call), partial(self._attempted, removal)
        self._directory.run("background", attempt, attempted, makes_room=True)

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
