"""Spreads the work for a large request over several turns of the event loop.

A handler that may have much to do is a generator. It yields the number of elements, such as
partitions or members, that it has just dealt with, and returns its response. Other work may run at
each ``yield``, so the same care is needed as at an ``await``. A small request is answered at once,
without a task.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Generator
from typing import Any, TypeVar

from pegel.protocol.schema import Message
from pegel_broker.handlers.context import Answer, Handler, Request

T = TypeVar("T")
Steps = Generator[int, None, T]

# An element takes about 10 µs. Work that takes much longer counts as several elements.
ELEMENTS_PER_TURN = 1_000
# A change of a log takes about eight times as long.
WRITES_PER_TURN = 125


def in_turns(steps: Steps[T]) -> T | Coroutine[Any, Any, T]:
    """Begin ``steps`` now. Return their result, or a coroutine for it if one turn is not enough."""
    try:
        _take_turn(steps)
    except StopIteration as end:
        result: T = end.value
        return result
    return _after_pause(steps)


def stepwise(handler: Callable[[Request], Steps[Message]]) -> Handler:
    """Turn a generator into a handler."""
    return lambda request: in_turns(handler(request))


async def completed(steps: Steps[T]) -> T:
    """Like ``in_turns``, for callers that are coroutines themselves."""
    while True:
        try:
            _take_turn(steps)
        except StopIteration as end:
            result: T = end.value
            return result
        await asyncio.sleep(0)


async def answer_later(work: Awaitable[Answer]) -> Message:
    """Return the response of work that takes several turns, and may then have to wait."""
    answer = await work
    assert answer is not None
    return answer if isinstance(answer, Message) else await answer


async def _after_pause(steps: Steps[T]) -> T:
    await asyncio.sleep(0)
    return await completed(steps)


def _take_turn(steps: Steps[T]) -> None:
    left = ELEMENTS_PER_TURN
    while left > 0:
        left -= next(steps)
