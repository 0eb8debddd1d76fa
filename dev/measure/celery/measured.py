"""The job, which only notes when it begins, and how jobs are sent; the same for both sides.

Celery's Python imports this too, and need not have Pegel.
"""

from __future__ import annotations

import functools
import os
import struct
import time
from collections.abc import Callable

# Names the file to which all workers write.
NOTES = "PEGEL_BENCH_NOTES"
# When a job should have been sent, when it began (both monotonic), and the worker's process.
NOTE = struct.Struct("<ddq")
# Both sides get this many jobs at a time, as their manuals advise for short ones.
PREFETCH = 50


def work(sent: float) -> None:
    """Do a job."""
    os.write(_notes(), NOTE.pack(sent, time.monotonic(), os.getpid()))


@functools.cache
def _notes() -> int:
    return os.open(os.environ[NOTES], os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)


def send_at(rate: float, count: int, send: Callable[[float], object]) -> None:
    """Call ``send`` with the time at which a job is due; a rate of 0: one after another."""
    start = time.monotonic()
    for number in range(count):
        due = start + number / rate if rate else time.monotonic()
        time.sleep(max(0.0, due - time.monotonic()))
        send(due)
