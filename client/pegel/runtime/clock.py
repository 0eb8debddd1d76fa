"""The clock interface: a monotonic clock for decisions, a wall clock for what people read."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial
from types import BuiltinFunctionType
from typing import Protocol

# How much faster one node's monotonic clock may run than another's. Leases leave room for that.
CLOCK_DRIFT = 1.05


class Clock(Protocol):
    """Two clocks. Safety never depends on ``wall_ms``."""

    def monotonic(self) -> float:
        """Seconds on the event loop's own clock; comparable only within one process."""
        ...

    def wall_ms(self) -> int:
        """Milliseconds since the Unix epoch, for record timestamps and logs."""
        ...


def give_way(seconds: float = 0.0005) -> None:
    """Let other threads run. For long work on a thread beside an event loop, never on the loop."""
    time.sleep(seconds)


def system_monotonic() -> Callable[[], float]:
    """Return the system's clock, even if this module is imported while a test has frozen time."""
    if isinstance(time.monotonic, BuiltinFunctionType):
        return time.monotonic
    return partial(time.clock_gettime, getattr(time, "CLOCK_UPTIME_RAW", time.CLOCK_MONOTONIC))


class RealClock:
    """The host's monotonic clock, which the event loop also uses, and its wall clock."""

    # Not ``loop.time()``: uvloop reads the clock once per iteration, but a lease must be checked
    # against the current time, not the time before the process was suspended.
    monotonic = staticmethod(system_monotonic())

    def wall_ms(self) -> int:
        return time.time_ns() // 1_000_000
