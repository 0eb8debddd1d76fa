"""Batches requests to the active controller."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Generic, TypeVar

from pegel.runtime.scheduling.timeouts import end_tasks, refuse

T = TypeVar("T")
R = TypeVar("R")


class RequestBatcher(Generic[T, R]):
    """Sends one message at a time; requests that arrive in the meantime share the next one.

    So thousands of clients cost the controller no more than a few messages at a time, and a single
    one does not wait.
    """

    def __init__(self, send: Callable[[Sequence[T]], Awaitable[R]]) -> None:
        self._send = send
        self._waiting: list[tuple[T, asyncio.Future[R]]] = []
        self._task: asyncio.Task[None] | None = None

    async def ask(self, item: T) -> R:
        """Add ``item`` to the next message, and return the response to that.

        Raises what ``send`` raises, and CancelledError if this is closed in the meantime.
        """
        waiter: asyncio.Future[R] = asyncio.get_running_loop().create_future()
        self._waiting.append((item, waiter))
        if self._task is None:
            self._task = asyncio.create_task(self._run(), name="shared-state")
        return await waiter

    async def _run(self) -> None:
        batch: list[tuple[T, asyncio.Future[R]]] = []
        try:
            while self._waiting:
                batch, self._waiting = self._waiting, []
                try:
                    response = await self._send([item for item, _ in batch])
                except Exception as error:
                    for _, waiter in batch:
                        refuse(waiter, error)
                else:
                    for _, waiter in batch:
                        if not waiter.done():
                            waiter.set_result(response)
        except asyncio.CancelledError:
            self._waiting = batch + self._waiting
            raise
        finally:
            self._task = None

    async def close(self) -> None:
        task, self._task = self._task, None
        if task is not None:
            await end_tasks([task])
        left, self._waiting = self._waiting, []
        for _, waiter in left:
            waiter.cancel()
