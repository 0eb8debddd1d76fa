"""Notices when a handler creates a coroutine, and drops it without running it.

That happens with a decorator that calls an ``async def`` and returns nothing. Its signature does
not tell it from a decorator that runs the coroutine to its end, so the call has to be watched.
Python reports such a coroutine to a function of the module ``warnings``. The warning itself is of
no use, because filters hide it, by default from its second time on.
"""

from __future__ import annotations

import gc
import threading
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from types import CoroutineType
from typing import Any

from pegel.runtime.processes.caller import setting

_HOOK = "_warn_unawaited_coroutine"
_dropped: ContextVar[list[str]] = ContextVar("dropped")
# The threads in which the garbage collector runs. It may free anybody's coroutine during a call.
_collecting: set[int] = set()


def _on_collection(phase: str, _info: object) -> None:
    (_collecting.add if phase == "start" else _collecting.discard)(threading.get_ident())


@cache
def _install_hook() -> None:
    warn = getattr(warnings, _HOOK, None)
    if warn is None:  # another interpreter
        return

    def report(coroutine: CoroutineType[Any, Any, Any]) -> None:
        if (names := _dropped.get(None)) is not None and threading.get_ident() not in _collecting:
            names.append(coroutine.__qualname__)
        if coroutine.cr_origin is not None:  # asyncio's debug mode: it says where it was created
            warn(coroutine)
        else:  # the original function would name this line as the place of the mistake
            text = f"coroutine {coroutine.__qualname__!r} was never awaited"
            warnings.warn(text, RuntimeWarning, stacklevel=2, source=coroutine)

    gc.callbacks.append(_on_collection)
    setattr(warnings, _HOOK, report)


@contextmanager
def dropped_coroutines() -> Iterator[list[str]]:
    """Collect the names of the coroutines that the block drops without running them."""
    _install_hook()
    names: list[str] = []
    with setting(_dropped, names):
        yield names
