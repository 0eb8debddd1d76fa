"""The fixture's clocks, which keep running while a test has frozen or moved its own."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from types import BuiltinFunctionType


def system_monotonic() -> Callable[[], float]:
    """Return ``time.monotonic``, even if this module is imported while a test has frozen time."""
    if isinstance(time.monotonic, BuiltinFunctionType):
        return time.monotonic
    return partial(time.clock_gettime, getattr(time, "CLOCK_UPTIME_RAW", time.CLOCK_MONOTONIC))


# Wrapped, because freezegun replaces every attribute of a module that is one of Python's clocks.
monotonic = partial(system_monotonic())


class EventLoop(asyncio.SelectorEventLoop):
    """A loop whose timers fire under freezegun. Not uvloop: it crashes when the process exits."""

    def time(self) -> float:
        return monotonic()
