"""The user's rebalance callbacks, and how they get into the task that reads."""

from __future__ import annotations

import asyncio
import inspect
import logging
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from pegel.runtime.caller import Caller, current_caller
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.consumer")

Hook = Callable[[list[TopicPartition]], Awaitable[None] | None]


@dataclass(frozen=True, slots=True)
class RebalanceCallbacks:
    """The user's rebalance callbacks; plain or async functions."""

    assigned: Hook | None = None
    revoked: Hook | None = None
    lost: Hook | None = None


class ReaderWork:
    """Passes work from the member's task to the reader, which does it inside its next call.

    Args:
        wake: wakes a reader that is waiting in a call.
    """

    def __init__(self, wake: Callable[[], None]) -> None:
        self._wake = wake
        self._ended = asyncio.Event()
        self._runner: Caller = None
        self.due: Callable[[], Awaitable[None]] | None = None

    async def submit(self, work: Callable[[], Awaitable[None]]) -> None:
        """Return when ``work`` has ended in any way; only the reader gets its error."""
        self.due = work
        self._ended.clear()
        self._wake()
        try:
            await self._ended.wait()
        finally:
            self.due = None

    async def run(self) -> None:
        """Do the work that is due, in the current task."""
        work, self.due = self.due, None
        assert work is not None
        self._runner = current_caller()
        try:
            await work()
        finally:
            self._runner = None
            self._ended.set()

    async def wait_for_other_caller(self, timeout: float) -> None:
        """Give another thread or task ``timeout`` seconds to end the work that it has begun."""
        if self._runner not in (None, current_caller()):
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    await self._ended.wait()


async def call_hook(name: str, hook: Hook, partitions: Sequence[TopicPartition]) -> None:
    """Call a hook, and raise its error in a form that the reader's loop cannot miss."""
    task = asyncio.current_task()
    assert task is not None
    cancellations = task.cancelling()
    try:
        result = hook(list(partitions))
        if inspect.isawaitable(result):
            await result
    except (asyncio.CancelledError, StopIteration, StopAsyncIteration) as error:
        if task.cancelling() > cancellations:
            _log.warning(
                "%s was cancelled with the call that ran it; next_batch(timeout=…) limits a "
                "wait without cancelling callbacks",
                name,
            )
            raise
        # Raised as they are, these would end the reader's loop without a word.
        raise RuntimeError(
            f"{name} raised {type(error).__name__}; catch that in the callback"
        ) from error
