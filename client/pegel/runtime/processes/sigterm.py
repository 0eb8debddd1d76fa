"""Lets workers finish their jobs on SIGTERM, without taking the signal from the program."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType
from typing import Any


class _Sigterm:
    """The SIGTERM handler; a process has only one handler, and so only one instance."""

    def __init__(self) -> None:
        self.has_come = False
        self._watchers = 0  # in the main thread
        self._previous: Any = None
        os.register_at_fork(after_in_child=self._uninstall)  # or nobody could terminate a child

    @contextmanager
    def watched(self) -> Iterator[None]:
        """Within the block, the signal sets ``has_come`` and does not end the process.

        A handler of the program's own is still called. Only the main thread can install a handler:
        in other threads, this does nothing.
        """
        if threading.current_thread() is not threading.main_thread():
            yield
            return
        if not self._watchers:
            self._previous = signal.signal(signal.SIGTERM, self._on_signal)
        self._watchers += 1
        try:
            yield
        finally:
            self._watchers -= 1
            if self._watchers <= 0:
                self._uninstall()

    def _uninstall(self) -> None:
        self.has_come, self._watchers = False, 0
        if signal.getsignal(signal.SIGTERM) == self._on_signal:
            signal.signal(signal.SIGTERM, self._previous or signal.SIG_DFL)

    def _on_signal(self, number: int, frame: FrameType | None) -> None:
        self.has_come = True
        if callable(self._previous):
            self._previous(number, frame)


SIGTERM = _Sigterm()
