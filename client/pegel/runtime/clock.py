"""The clock interface: a monotonic clock for decisions, a wall clock for what people read."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from functools import partial
from typing import Protocol

# How much faster one node's monotonic clock may run than another's. Leases leave room for that.
CLOCK_DRIFT = 1.05


class Clock(Protocol):
    """Two clocks. Safety never depends on ``wall_ms``."""

    def monotonic(self) -> float:
        """Seconds since an arbitrary moment; comparable only within one process.

        This clock goes on while the machine sleeps, so a lease ends when others believe that it
        does. It is not the event loop's clock: an ``Alarm`` waits for one of its deadlines.
        """
        ...

    def wall_ms(self) -> int:
        """Milliseconds since the Unix epoch, for record timestamps and logs."""
        ...


def give_way(seconds: float = 0.0005) -> None:
    """Let other threads run. For long work on a thread beside an event loop, never on the loop."""
    time.sleep(seconds)


def _clock_that_counts_sleep() -> int:
    """Choose the system's clock. ``time.monotonic`` stops while Linux or macOS is suspended."""
    name = "CLOCK_MONOTONIC_RAW" if sys.platform == "darwin" else "CLOCK_BOOTTIME"
    return getattr(time, name, time.CLOCK_MONOTONIC)


class RealClock:
    """The host's clocks."""

    # Not ``loop.time()``: uvloop reads its clock once per iteration, but a lease must be checked
    # against the current time, not the time before the process was suspended.
    monotonic: Callable[[], float] = staticmethod(
        partial(time.clock_gettime, _clock_that_counts_sleep())
    )

    def wall_ms(self) -> int:
        return time.time_ns() // 1_000_000
