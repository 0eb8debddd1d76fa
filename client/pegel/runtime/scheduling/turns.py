"""Spreads ``Steps`` over several turns of the event loop. Little work is done without a pause."""

from __future__ import annotations

import asyncio
from typing import TypeVar

from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN, Steps

T = TypeVar("T")


async def completed(steps: Steps[T]) -> T:
    """Begin ``steps`` now, and return their result."""
    while True:
        try:
            take_turn(steps)
        except StopIteration as end:
            result: T = end.value
            return result
        await _pause(steps)


async def after_pause(steps: Steps[T]) -> T:
    await _pause(steps)
    return await completed(steps)


async def _pause(steps: Steps[T]) -> None:
    try:
        await asyncio.sleep(0)
    except asyncio.CancelledError:
        steps.close()  # so that the steps clean up now, and not when they are collected
        raise


def take_turn(steps: Steps[T]) -> None:
    """Take the steps of one turn. Raises StopIteration, with the result, after the last step."""
    left = ELEMENTS_PER_TURN
    while left > 0:
        left -= next(steps)
