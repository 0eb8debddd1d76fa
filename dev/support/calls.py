"""Measures work in function calls, which unlike time are the same on every machine."""

from __future__ import annotations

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
