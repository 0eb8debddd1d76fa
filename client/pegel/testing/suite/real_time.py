"""The fixture's clocks, which keep running while a test has frozen or moved its own."""

from __future__ import annotations

import asyncio
from functools import partial

from pegel.runtime.clock import system_monotonic

# Wrapped, because freezegun replaces every attribute of a module that is one of Python's clocks.
monotonic = partial(system_monotonic())


class EventLoop(asyncio.SelectorEventLoop):
    """A loop whose timers fire under freezegun. Not uvloop: it crashes when the process exits."""

    def time(self) -> float:
        return monotonic()
