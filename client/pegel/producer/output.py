"""A producer's records as an ``Output``, for which automatic commits wait."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from pegel.producer.sender import Sender


class ProducerOutput:
    """Refers only to the sender, which goes on after the program has dropped the producer.

    Attributes:
        wait_for_arriving: waits until the records from other threads are in batches.
    """

    def __init__(self, sender: Sender) -> None:
        self._sender = sender
        self.wait_for_arriving: Callable[[], Awaitable[None]] | None = None

    @property
    def is_idle(self) -> bool:
        return not (self._sender.is_active or self._sender.arriving())

    @property
    def delivered(self) -> int:
        return self._sender.acknowledged

    @property
    def unraised_failure(self) -> Exception | None:
        return self._sender.losses.first

    def hurry(self, change: int) -> None:
        self._sender.hurry(change)

    async def settle(self, *, with_awaited: bool) -> None:
        if self.wait_for_arriving is not None:
            await self.wait_for_arriving()
        batches = [b for b in self._sender.unfinished() if with_awaited or len(b) > b.alone]
        while batches:
            batch = batches.pop()
            # The program has been told that the others are late, and has gone on without them.
            if not batch.done and batch.is_counted_on:
                waiter = batch.waiter()
                try:
                    await waiter
                finally:
                    batch.leave(waiter)
            batches += batch.halves or ()
