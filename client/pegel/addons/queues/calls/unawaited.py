"""Notices when a handler creates the coroutine for a job, and drops it without running it.

That happens with a decorator that calls an ``async def`` and returns nothing. Its signature does
not tell it from a decorator that runs the coroutine to its end, so the call has to be watched.
Python reports such a coroutine to a function of the module ``warnings``. The warning itself is of
no use, because filters hide it, by default from its second time on.
"""

from __future__ import annotations

import inspect
import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from types import CoroutineType
from typing import Any

from pegel.addons.queues.job import Job

_HOOK = "_warn_unawaited_coroutine"
_on_dropped: ContextVar[Callable[[CoroutineType[Any, Any, Any]], None]] = ContextVar("on_dropped")


@cache
def _install_hook() -> None:
    warn = getattr(warnings, _HOOK, None)
    if warn is None:  # another interpreter
        return

    def report(coroutine: CoroutineType[Any, Any, Any]) -> None:
        if (on_dropped := _on_dropped.get(None)) is not None:
            on_dropped(coroutine)
        if coroutine.cr_origin is not None:  # asyncio's debug mode: it says where it was created
            warn(coroutine)
        else:  # the original function would name this line as the place of the mistake
            text = f"coroutine {coroutine.__qualname__!r} was never awaited"
            warnings.warn(text, RuntimeWarning, stacklevel=2, source=coroutine)

    setattr(warnings, _HOOK, report)


@contextmanager
def dropped_coroutines(function: Callable[..., object], job: Job[Any]) -> Iterator[list[str]]:
    """Collect the names of dropped coroutines that were to do this job.

    Those are the coroutines of the decorated ``function``, and all that got the job or its value.
    Others do not count: the garbage collector may free anybody's coroutine during the call.
    """
    _install_hook()
    names: list[str] = []

    def on_dropped(coroutine: CoroutineType[Any, Any, Any]) -> None:
        frame = coroutine.cr_frame
        arguments = [] if frame is None else list(frame.f_locals.values())
        arguments += [each for packed in arguments if type(packed) is tuple for each in packed]
        is_handler = coroutine.cr_code is getattr(inspect.unwrap(function), "__code__", None)
        if is_handler or any(a is job or (a is job.value and a is not None) for a in arguments):
            names.append(coroutine.__qualname__)

    token = _on_dropped.set(on_dropped)
    try:
        yield names
    finally:
        _on_dropped.reset(token)
