"""The user's rebalance callbacks, and how to call one without letting it end the caller's task."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from pegel.types import TopicPartition

Hook = Callable[[list[TopicPartition]], Awaitable[None] | None]


@dataclass(frozen=True, slots=True)
class RebalanceCallbacks:
    """The user's rebalance callbacks; plain or async functions."""

    assigned: Hook | None = None
    revoked: Hook | None = None
    lost: Hook | None = None


async def call_hook(
    name: str, hook: Hook, partitions: Sequence[TopicPartition]
) -> BaseException | None:
    """Call a hook, and return the error to raise in the reader's loop if the hook fails."""
    task = asyncio.current_task()
    assert task is not None
    cancellations = task.cancelling()
    try:
        result = hook(list(partitions))
        if inspect.isawaitable(result):
            await result
    except GeneratorExit:
        raise
    except (asyncio.CancelledError, StopIteration, StopAsyncIteration) as error:
        if task.cancelling() > cancellations:
            raise
        # Raised as they are, these would end the reader's loop without a word.
        failure = RuntimeError(f"{name} raised {type(error).__name__}; catch that in the callback")
        failure.__cause__ = error
        return failure
    except BaseException as error:
        return error
    return None
