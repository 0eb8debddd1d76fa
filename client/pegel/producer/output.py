"""A producer's records as an ``Output``, for which automatic commits wait."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from pegel.cluster.outbox import Whose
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

    def hurry(self, change: int) -> None:
        self._sender.hurry(change)

    async def settle(self, whose: Whose | None = None) -> None:
        if self.wait_for_arriving is not None:
            await self.wait_for_arriving()
        batches = self._sender.unfinished()
        while batches:
            batch = batches.pop()
            owners = [owner for _, owner in batch.owners if owner is not None]
            if whose is None:  # a record whose ``send`` has timed out holds nothing back
                is_needed = bool(owners) or batch.is_counted_on
            else:
                is_needed = any(map(whose, owners))
            if is_needed and not batch.done:
                waiter = batch.waiter()
                try:
                    await waiter
                finally:
                    batch.leave(waiter)
            batches += batch.halves or ()
