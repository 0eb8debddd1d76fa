"""Makes a process exit with a code other than 0 if it has lost records that no call could raise.

An exit handler cannot choose the exit code, and ``os._exit`` would skip the handlers and the
flushing of files that follow. But Python exits with 120 if its last flush of a standard stream
fails, and that flush comes after all handlers.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from typing import Any

_EXIT_CODE = 120
# The ids of the processes that have lost records: a forked child inherits this set.
_failed: set[int] = set()


class _FailingAtExit:
    """Stands in for a stream; only the interpreter's last flush fails."""

    def __init__(self, stream: Any) -> None:
        self._stream = stream
        self._is_finalizing = sys.is_finalizing  # modules are cleared at the end

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)

    def flush(self) -> None:
        if self._stream is not None:
            self._stream.flush()
        if self._is_finalizing():
            raise OSError("records were lost")


def on_records_lost() -> None:
    _failed.add(os.getpid())


def fail_after_exit_handlers() -> None:
    """Call this from an exit handler. An uncaught exception keeps its own exit code."""
    is_failing = hasattr(sys, "last_value") and not hasattr(sys, "ps1")
    if os.getpid() in _failed and not is_failing and not isinstance(sys.stderr, _FailingAtExit):
        sys.stderr = _FailingAtExit(sys.stderr)


def fail_forked_child() -> None:
    """Call this last in a forked child of ``multiprocessing``, which ends with ``os._exit``."""
    if os.getpid() in _failed:
        for stream in sys.stdout, sys.stderr:
            with suppress(AttributeError, OSError, ValueError):
                stream.flush()
        os._exit(_EXIT_CODE)
