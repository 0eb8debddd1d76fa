"""Ends a process on SIGTERM while it starts. This module has to be quick to import."""

from __future__ import annotations

import os
import signal
import threading
from contextlib import suppress

# Seconds after which a process that is still running sends itself the signal again.
_REPEAT_AFTER = 2.0


def exit_on_sigterm(code: int) -> None:
    """Raise ``SystemExit(code)`` on SIGTERM, until another handler is installed.

    The first process of a container needs this, because Linux discards the signals that it has no
    handler for. A signal that has been blocked until now, as in Pegel's image, arrives at once.
    """

    def on_signal(*_: object) -> None:
        # Python ignores an exception that it raises in a finalizer, and each import runs some.
        again = threading.Timer(_REPEAT_AFTER, os.kill, (os.getpid(), signal.SIGTERM))
        again.daemon = True
        with suppress(RuntimeError):  # the interpreter is already shutting down
            again.start()
        raise SystemExit(code)

    signal.signal(signal.SIGTERM, on_signal)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGTERM})
