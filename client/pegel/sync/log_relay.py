"""Runs the program's logging handlers for a synchronous client's threads, in another thread.

A handler holds its lock while it runs. If it sends to Pegel, it may wait for the client's thread,
and that thread would wait for the lock as soon as it logs a line.
"""

from __future__ import annotations

import logging
import threading
import traceback
from collections import deque
from contextvars import Context, copy_context

# The loggers that a client's threads use.
LOGGERS = (
    "asyncio", "pegel.client", "pegel.cluster", "pegel.consumer", "pegel.network",
    "pegel.producer", "pegel.state", "pegel.threads", "pegel.worker",
)  # fmt: skip
# Seconds for which the client's thread waits for the handlers. Ordinary handlers are done by then,
# so a line is in the log before the call that has caused it returns.
_HANDLER_WAIT = 0.25
# While handlers are stuck, further lines are dropped.
_LINES_MAX = 10_000

_this_thread = threading.local()


class LogRelay:
    """Passes the lines of one client to the handlers, in order. Has a thread only while it does."""

    def __init__(self) -> None:
        self._lines: deque[tuple[logging.LogRecord, Context]] = deque()
        self._lock = threading.RLock()  # a finalizer may log at any time
        self._thread: threading.Thread | None = None

    def adopt_thread(self) -> None:
        """From now on, relay the lines that the calling thread logs."""
        _this_thread.relay = self

    def take(self, record: logging.LogRecord) -> bool:
        """Have the handlers called for ``record``; return False if the caller has to do that."""
        with self._lock:
            if len(self._lines) < _LINES_MAX:
                self._lines.append((record, copy_context()))
            if self._thread is not None:
                return True
            self._thread = threading.Thread(target=self._handle_all, name="pegel-log", daemon=True)
            try:
                self._thread.start()
            except RuntimeError:  # the process is exiting, or may have no more threads
                self._thread = None
                self._lines.pop()
                return False
        self.wait(_HANDLER_WAIT)
        return True

    def wait(self, timeout: float) -> None:
        """Wait until all lines have been handled, for at most ``timeout`` seconds."""
        with self._lock:
            thread = self._thread
        if thread is not None and thread is not threading.current_thread():
            thread.join(timeout)

    def _handle_all(self) -> None:
        while True:
            with self._lock:
                if not self._lines:
                    self._thread = None
                    return
                record, context = self._lines.popleft()
            try:
                context.run(logging.getLogger(record.name).handle, record)
            except BaseException:  # as ``logging`` reports the errors of its own handlers
                traceback.print_exc()


def _is_handled_here(record: logging.LogRecord) -> bool:
    relay: LogRelay | None = getattr(_this_thread, "relay", None)
    return relay is None or not relay.take(record)


for _name in LOGGERS:
    logging.getLogger(_name).filters.insert(0, _is_handled_here)  # other filters run only once
