"""Measures work in function calls, which unlike time are the same on every machine."""

from __future__ import annotations

import asyncio
import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass


@dataclass(slots=True)
class CallCount:
    calls: int = 0


@contextmanager
def counting_calls() -> Iterator[CallCount]:
    """Counts calls of Python and built-in functions in this thread."""
    count, before, collects = CallCount(), sys.getprofile(), gc.isenabled()

    def on_event(_frame: object, event: str, _argument: object) -> None:
        count.calls += event in ("call", "c_call")

    gc.disable()  # finalizers of other tests' garbage would count too
    sys.setprofile(on_event)
    try:
        yield count
    finally:
        sys.setprofile(before)
        if collects:
            gc.enable()


@dataclass(slots=True)
class TurnCalls:
    """The calls in the busiest turn of the event loop, and in all turns together."""

    most: int = 0
    total: int = 0


@contextmanager
def counting_turns() -> Iterator[TurnCalls]:
    """Counts calls like ``counting_calls``, for each turn of the running event loop."""
    loop, turns = asyncio.get_running_loop(), TurnCalls()

    def end_turn() -> None:
        nonlocal due
        turns.most, turns.total = max(turns.most, count.calls - turns.total), count.calls
        due = loop.call_soon(end_turn)

    with counting_calls() as count:
        due = loop.call_soon(end_turn)
        try:
            yield turns
        finally:
            due.cancel()
            turns.most = max(turns.most, count.calls - turns.total)
            turns.total = count.calls
