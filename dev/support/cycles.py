"""Finds the reference cycles that only a full garbage collection would free."""

from __future__ import annotations

import gc
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from types import FrameType, FunctionType

_SERVERS = ("pegel_broker", "pegel_controller", "pegel_addons")


@contextmanager
def garbage_of_servers() -> Iterator[Counter[str]]:
    """Count, by name, the servers' objects that the block leaves to the garbage collector."""
    found: Counter[str] = Counter()
    gc.collect()
    gc.disable()
    try:
        yield found
        gc.set_debug(gc.DEBUG_SAVEALL)
        gc.collect()
        found.update(name for name in map(_name, gc.garbage) if name.startswith(_SERVERS))
    finally:
        gc.set_debug(0)
        gc.garbage.clear()
        gc.enable()


def _name(thing: object) -> str:
    if isinstance(thing, FrameType):
        return f"{thing.f_globals.get('__name__')}.{thing.f_code.co_qualname}"
    named = thing if isinstance(thing, FunctionType) else type(thing)
    return f"{named.__module__}.{named.__qualname__}"
