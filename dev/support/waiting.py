"""Waits until a condition holds: ``until`` in an event loop, ``wait_until`` outside of one.

Both return the condition's first true value. If there is none within the limit, they fail with an
``AssertionError`` that names ``what`` was expected; a ``TimeoutError`` would be swallowed by every
``except OSError`` around the call.
"""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable
from typing import Any

# The default limit in seconds. Only a failing test reaches it; no test asserts times.
LIMIT = 180.0

# A description of the condition, or a function that describes the state when the limit is reached.
What = str | Callable[[], object]


async def until(
    condition: Callable[[], Any],
    what: What = "",
    within: float | None = None,
    pause: float = 0.001,
) -> Any:
    """``condition`` may be asynchronous. ``pause=0`` checks it in every iteration of the loop."""
    try:
        async with asyncio.timeout(LIMIT if within is None else within) as limit:
            while True:
                found = condition()
                if inspect.iscoroutine(found):
                    found = await found
                if found:
                    return found
                await asyncio.sleep(pause)
    except TimeoutError as error:
        if limit.expired():
            raise _never(what) from error
        raise


def wait_until(
    condition: Callable[[], Any],
    what: What = "",
    within: float | None = None,
    pause: float = 0.005,
) -> Any:
    """Blocks the calling thread."""
    deadline = time.monotonic() + (LIMIT if within is None else within)
    while not (found := condition()):
        if time.monotonic() >= deadline:
            raise _never(what)
        time.sleep(pause)
    return found


def _never(what: What) -> AssertionError:
    return AssertionError(f"never: {what() if callable(what) else what or 'the condition'}")
