"""The fixture's clocks, which keep running while a test has frozen or moved its own."""

from __future__ import annotations

import asyncio
import time
from functools import partial

from pegel.runtime.clock import system_monotonic

# Wrapped, because freezegun replaces every attribute of a module that is one of Python's clocks.
monotonic = partial(system_monotonic())
_WALL_OFFSET = time.time() - monotonic()


def wall_ms() -> int:
    """Milliseconds since the Unix epoch, counted on from the import of this module."""
    return int((_WALL_OFFSET + monotonic()) * 1000)


class EventLoop(asyncio.SelectorEventLoop):
    """A loop whose timers fire under freezegun. Not uvloop: it crashes when the process exits."""

    def time(self) -> float:
        return monotonic()
