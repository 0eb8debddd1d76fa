"""A ShareFetch that waits until there are records for it, in any of its partitions."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import NamedTuple, Protocol

from pegel.protocol.errors import ErrorCode
from pegel_addons.queues.broker.leader.partition import Acquired
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.replication.purgatory import DelayedOperation, Purgatory


class Delivery(NamedTuple):
    """What a fetch gets from one partition: acquired records and their batches, or an error."""

    error: ErrorCode
    acquired: Sequence[Acquired] = ()
    batches: Sequence[memoryview] = ()


class FetchQueue(Protocol):
    """A share partition, as the place where a fetch waits for its turn."""

    def leave(self, fetch: ShareFetch) -> None: ...


class ShareFetch(DelayedOperation):
    """One waiting request.

    Partitions call ``deliver`` or ``refuse``; ``future`` has what they gave, by partition.

    It takes from all partitions that have something when it is ``started``. If there are none, it
    takes from the first that has.
    """

    __slots__ = (
        "_found",
        "_purgatory",
        "_queues",
        "future",
        "is_waiting",
        "max_bytes",
        "max_records",
        "member",
        "waiting_from",
        "whole",
    )
    kind = "share_fetch"

    def __init__(
        self,
        purgatory: Purgatory,
        deadline: float,
        member: str,
        *,
        max_records: int,
        max_bytes: int,
        whole: bool,
        waiting_from: int = 0,
    ) -> None:
        super().__init__(deadline)
        self.member = member
        # What it still takes.
        self.max_records = max_records
        self.max_bytes = max_bytes
        self.whole = whole
        # From this delivery on, the member says when it begins a record; 0: it never does.
        self.waiting_from = waiting_from
        self.is_waiting = False
        self._purgatory = purgatory
        self._queues: list[FetchQueue] = []
        self._found: dict[SharePartitionKey, Delivery] = {}
        self.future: asyncio.Future[dict[SharePartitionKey, Delivery]] = (
            purgatory.loop.create_future()
        )

    @property
    def takes_more(self) -> bool:
        return not (self.done or self.future.done()) and self.max_records > 0 and self.max_bytes > 0

    @property
    def has_records(self) -> bool:
        return any(delivery.acquired for delivery in self._found.values())

    def join(self, queue: FetchQueue) -> None:
        self._queues.append(queue)

    def deliver(self, key: SharePartitionKey, delivery: Delivery) -> None:
        self._found[key] = delivery
        self.max_records -= sum(each.last - each.first + 1 for each in delivery.acquired)
        self.max_bytes -= sum(map(len, delivery.batches))
        if self.is_waiting:
            self.finish()

    def started(self) -> None:
        """Every partition has been asked once."""
        if self._found or self.deadline <= self._purgatory.now() or not self._queues:
            self.finish()
            return
        self.is_waiting = True
        self._purgatory.add(self)
        # The client may disconnect before there is anything.
        self.future.add_done_callback(lambda _: self.finish())

    def on_timeout(self) -> None:
        self.finish(in_purgatory=False)

    def finish(self, *, in_purgatory: bool = True) -> None:
        """Leave all partitions, and respond with what they have delivered."""
        if self.is_waiting and in_purgatory and not self.done:
            self._purgatory.finished(self)
        self.done = True
        queues, self._queues = self._queues, []
        for queue in queues:
            queue.leave(self)
        if not self.future.done():
            self.future.set_result(self._found)
