"""Holds a consumer's first automatic commits back while a transaction may still claim them.

A program may read several batches before it begins its first transaction. Until then, the only sign
that the consumer is meant for transactions is a transactional producer of the same client that has
no other use.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.types import CommittedOffset, TopicPartition

# Seconds between checks whether the producer has been closed, or used without this consumer.
_LOOK_AGAIN = 0.5


class CommitHold:
    """Passes processed positions on to ``commit``, once no transaction is expected.

    Args:
        transaction_wait: returns how many seconds to wait for a first transaction; 0 if none is
            expected.
        has_reader_failed: what is held stays held while this is true.

    Attributes:
        is_released: whether positions are passed on. That never ends once it has begun.
    """

    def __init__(
        self,
        transaction_wait: Callable[[], float],
        commit: Callable[[TopicPartition, CommittedOffset], None],
        has_reader_failed: Callable[[], bool],
    ) -> None:
        self._transaction_wait, self._commit = transaction_wait, commit
        self._has_reader_failed = has_reader_failed
        self._loop = asyncio.get_running_loop()
        self._held: dict[TopicPartition, CommittedOffset] = {}
        self._timer: asyncio.TimerHandle | None = None
        self._is_abandoned = False
        self.is_released = False

    def add(self, tp: TopicPartition, position: CommittedOffset) -> None:
        if self._is_abandoned:
            return
        if self.is_released:
            self._commit(tp, position)
            return
        self._held[tp] = position
        if self._timer is None:
            self._check(since=self._loop.time())

    def holds(self, tp: TopicPartition) -> bool:
        return tp in self._held

    def forget(self, tp: TopicPartition) -> None:
        self._held.pop(tp, None)

    def release(self) -> None:
        """Commit what is held, and hold nothing any more."""
        self.is_released = True
        for tp, position in self._held.items():
            self._commit(tp, position)
        self.discard()

    def abandon(self) -> None:
        """Drop what is held, and all later positions, which would commit the same records."""
        self._is_abandoned |= bool(self._held)
        self.discard()

    def discard(self) -> None:
        """Drop what is held."""
        self._held = {}
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _check(self, since: float) -> None:
        is_orphaned = self._timer is not None and self._has_reader_failed()
        if is_orphaned or self._loop.time() - since < self._transaction_wait():
            self._timer = self._loop.call_later(_LOOK_AGAIN, self._check, since)
        else:
            self.release()
