"""Decides when ``pegel consume`` has read enough."""

from __future__ import annotations

import time
from bisect import bisect_left
from collections.abc import Sequence
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from pegel.consumer.consumer import Consumer
    from pegel.types import ConsumerBatch, TopicPartition

_NO_END = 2**63 - 1  # Offsets have 64 bits, also where sys.maxsize has 32.


class Limits:
    """A number of records, the current end, a time (in milliseconds), and seconds of idleness."""

    def __init__(
        self,
        *,
        records: int | None,
        at_end: bool,
        until: int | None,
        idle: float | None,
        timeout: float,
    ) -> None:
        self.left = _NO_END if records is None else records
        self.ends_by_itself = at_end or until is not None or idle is not None
        self._at_end, self._until, self._idle, self._timeout = at_end, until, idle, timeout
        self._ends: dict[TopicPartition, int] = {}
        self._finished: set[TopicPartition] = set()  # these have reached ``until``
        self._idle_since: float | None = None
        self._held_since: dict[tuple[TopicPartition, int], float] = {}

    def take(
        self,
        consumer: Consumer,
        tp: TopicPartition,
        batch: ConsumerBatch,
        printed: Sequence[int] | None = None,
    ) -> int:
        """Return how many of the batch's first records are wanted.

        Args:
            printed: the indexes of the records that count towards the number; by default, all.
        """
        self._idle_since = None
        count = len(batch.offsets)
        printed = range(count) if printed is None else printed
        if len(printed) >= self.left > 0:
            count = printed[self.left - 1] + 1
        # Records written after the end offsets were determined are not wanted.
        count = min(count, bisect_left(batch.offsets, self._ends.get(tp, _NO_END)))
        if self._until is not None:
            times = batch.timestamps
            late = next((i for i in range(count) if times[i] >= self._until), None)
            if late is not None:
                count = late
                self._finished.add(tp)
                consumer.pause(tp)
        self.left -= bisect_left(printed, count)
        return count

    async def are_reached(self, consumer: Consumer) -> bool:
        if not self.left:
            return True
        is_over = self._until is not None and time.time() * 1000 >= self._until
        if self._at_end or is_over:
            if await self._has_read(consumer, self._ends):
                return True
            self._check_transactions(consumer)
        return await self._is_idle(consumer)

    def _check_transactions(self, consumer: Consumer) -> None:
        """Raise PegelError if only transactions that stay open keep the reader from the end."""
        now = time.monotonic()
        unread = [
            tp
            for tp in consumer.assignment
            if tp not in self._finished and not consumer.reached({tp: self._ends.get(tp, 0)})
        ]
        held = _held_up(consumer, unread)
        self._held_since = {place: self._held_since.get(place, now) for place in held}
        is_stuck = bool(held) and len(held) == len(unread)
        if is_stuck and now - max(self._held_since.values()) > self._timeout:
            raise _not_the_end(*held[0])

    async def _is_idle(self, consumer: Consumer) -> bool:
        """Silence counts only if the brokers confirm that nothing is left. Raises PegelError."""
        from pegel.errors import RequestTimeoutError

        if self._idle is None:
            return False
        if self._idle_since is None:
            self._idle_since = time.monotonic()
        overdue = time.monotonic() - self._idle_since - self._idle
        if overdue < 0:
            return False
        if await self._has_read(consumer, {}):
            return True
        if overdue > self._timeout:
            if held := _held_up(consumer, consumer.assignment):
                raise _not_the_end(*held[0])
            raise RequestTimeoutError("there are unread records, but none arrive")
        return False

    async def _has_read(self, consumer: Consumer, ends: dict[TopicPartition, int]) -> bool:
        """Whether all partitions were read up to ``ends``; missing ones get their current end."""
        assigned = [tp for tp in consumer.assignment if tp not in self._finished]
        if any(tp not in ends for tp in assigned):
            found = await consumer.end_offsets()
            for tp in assigned:
                ends.setdefault(tp, found.get(tp, 0))
                await consumer.position(tp)
        # Only a fetch reveals a missing authorization to read; looking up the end offset does not.
        was_answered = all(consumer.lag(tp) is not None for tp in assigned)
        return was_answered and consumer.reached({tp: ends[tp] for tp in assigned})


def _held_up(
    consumer: Consumer, partitions: list[TopicPartition]
) -> list[tuple[TopicPartition, int]]:
    """Return the offsets at which the consumer waits for an open transaction."""
    states = [consumer._subscription.states[tp] for tp in partitions]
    return [(s.topic_partition, s.last_stable_offset) for s in states if s.is_held_up]


def _not_the_end(tp: TopicPartition, offset: int) -> Exception:
    from pegel.consumer.fetching.open_transactions import describe_hold_up
    from pegel.errors import PegelError

    return PegelError(
        f"the end was not reached: {describe_hold_up(tp, offset)}. A longer --timeout waits for "
        "that, and --uncommitted prints all records"
    )
