"""Signals that end a command."""

from __future__ import annotations

import asyncio
import os
import signal
import threading
import time
from collections.abc import Awaitable
from typing import TypeVar

T = TypeVar("T")

# Signals within so many seconds count as one: ``timeout`` signals its child and then its group.
_SAME_SIGNAL = 1.0


def ending_signals() -> list[signal.Signals]:
    """SIGTERM, SIGINT and SIGHUP, which is left out if ``nohup`` has started this process."""
    found = [signal.SIGTERM, signal.SIGINT]
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        found.append(signal.SIGHUP)
    return found


async def interrupted_by_sigterm(work: Awaitable[T]) -> T:
    """Treat SIGTERM, and the SIGHUP of a closed terminal, as ``asyncio.run`` treats Ctrl-C.

    The first signal cancels ``work``, and a later one does not wait for its clean-up.

    Raises:
        KeyboardInterrupt: a signal has ended ``work``.
    """
    if threading.current_thread() is not threading.main_thread():
        return await work
    task = asyncio.current_task()
    assert task is not None
    process = os.getpid()
    first_at: float | None = None

    def on_signal(number: int, _frame: object) -> None:
        nonlocal first_at
        if os.getpid() != process:  # a forked child has no such task
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        elif first_at is None:
            first_at = time.monotonic()
            task.get_loop().call_soon_threadsafe(task.cancel)
        elif time.monotonic() - first_at > _SAME_SIGNAL:
            raise KeyboardInterrupt

    numbers = [number for number in ending_signals() if number != signal.SIGINT]
    previous = {number: signal.signal(number, on_signal) for number in numbers}
    try:
        return await work
    except asyncio.CancelledError:
        if first_at is None:
            raise
        raise KeyboardInterrupt from None
    finally:
        for number, handler in previous.items():
            if first_at is None and signal.getsignal(number) is on_signal:
                signal.signal(number, handler)
