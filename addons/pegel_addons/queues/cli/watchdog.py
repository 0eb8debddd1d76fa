"""Ends a worker whose event loop stands still, so that its supervisor can start a new one.

A handler that blocks the loop or holds the GIL also keeps its own timeout from being noticed. A
thread can still explain the first case. In the second, only the timer of ``faulthandler`` runs: it
prints "Timeout" and the stacks, and exits with 1.
"""

from __future__ import annotations

import asyncio
import faulthandler
import os
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from pegel.text.plurals import span

# Seconds beyond a job's timeout for which the event loop may stand still.
GRACE = 60.0
# Seconds between two checks, and by which the timer is later than the thread.
_LOOK, _TIMER_LATER = 1.0, 5.0
# Seconds; the timer refuses much more.
_LONGEST = 365 * 86_400.0
_STDERR = 2


@contextmanager
def watchdog(job_timeout: float) -> Iterator[None]:
    """Watch the running event loop during the block."""
    limit = min(job_timeout + GRACE, _LONGEST)
    is_over = threading.Event()
    arguments = asyncio.get_running_loop(), limit, is_over
    thread = threading.Thread(target=_watch, args=arguments, name="pegel-watchdog", daemon=True)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
        faulthandler.cancel_dump_traceback_later()


def _watch(loop: asyncio.AbstractEventLoop, limit: float, is_over: threading.Event) -> None:
    has_run = threading.Event()
    still = 0.0
    while still < limit:
        faulthandler.dump_traceback_later(limit + _TIMER_LATER, exit=True, file=_STDERR)
        loop.call_soon_threadsafe(has_run.set)
        if is_over.wait(_LOOK):
            return
        still = 0.0 if has_run.is_set() else still + _LOOK
        has_run.clear()
    text = (
        f"pegel: the function has blocked the event loop for {span(limit)}, so the worker ends. "
        "Make it a plain function, or use --processes. It is here:\n"
    )
    with suppress(OSError):
        os.write(_STDERR, text.encode())
    faulthandler.dump_traceback(_STDERR)
    os._exit(1)
