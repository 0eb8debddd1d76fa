"""Operations that wait for a partition: produce, fetch, ListOffsets and DeleteRecords."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from enum import IntEnum
from typing import ClassVar

from pegel.protocol.errors import ErrorCode
from pegel.protocol.mypyc_support import mypyc_attr
from pegel_broker.replication.purgatory import DelayedOperation
from pegel_broker.replication.results import DeleteRecordsResult, PartitionProduceResult


class WakeUrgency(IntEnum):
    """How urgently a waiting fetch should respond to a change in one of its partitions."""

    NEXT_RESPONSE = 0  # The change can wait for the next response.
    # The new records are small and may be delayed, unless a client is waiting for them.
    BATCHED = 1
    NOW = 2  # There may be enough data to respond.
    EVEN_IF_EMPTY = 3  # The fetch has to respond even without records.


class DelayedProduce(DelayedOperation):
    """A produce request that is acknowledged once the replicas reach ``required_offset``.

    ``on_done`` is called once with ``result``, in the same turn of the event loop that completes
    the operation.
    """

    __slots__ = ("on_done", "required_offset", "result")
    kind: ClassVar[str] = "produce"

    def __init__(
        self,
        deadline: float,
        required_offset: int,
        result: PartitionProduceResult,
        on_done: Callable[[PartitionProduceResult], None] | None = None,
    ) -> None:
        super().__init__(deadline)
        self.required_offset = required_offset
        self.result = result
        self.on_done = on_done

    def complete(self, error: ErrorCode) -> None:
        self.done = True
        if error:
            stored_at = self.result.stored_at
            self.result = PartitionProduceResult(error)
            self.result.stored_at = stored_at
        on_done, self.on_done = self.on_done, None
        if on_done is not None:
            on_done(self.result)

    def on_timeout(self) -> None:
        # The batch is in the log and may yet be replicated, so the client must retry the batch
        # instead of dropping it.
        self.complete(ErrorCode.REQUEST_TIMED_OUT)


class DelayedListOffsets(DelayedOperation):
    """An operation, such as ListOffsets, that waits for the followers to reach offset ``end``.

    ``future`` completes when the followers have all records below that offset, or at the deadline.
    Until then the operation stays in the list ``waiting``.
    """

    __slots__ = ("_waiting", "end", "future")

    def __init__(self, deadline: float, end: int, waiting: list[DelayedListOffsets]) -> None:
        super().__init__(deadline)
        self.end = end
        self._waiting = waiting
        self.future: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def finish(self) -> None:
        self.done = True
        self._waiting.remove(self)
        if not self.future.done():
            self.future.set_result(None)

    def on_timeout(self) -> None:
        self.finish()


class DelayedDeleteRecords(DelayedOperation):
    """Waits until no live replica has any records below ``offset``."""

    __slots__ = ("future", "low_watermark", "offset")
    kind: ClassVar[str] = "delete_records"

    def __init__(self, deadline: float, offset: int, low_watermark: int) -> None:
        super().__init__(deadline)
        self.offset = offset
        self.low_watermark = low_watermark
        self.future: asyncio.Future[DeleteRecordsResult] = (
            asyncio.get_running_loop().create_future()
        )

    def complete(self, error: ErrorCode) -> None:
        self.done = True
        if not self.future.done():
            self.future.set_result(DeleteRecordsResult(error, -1 if error else self.low_watermark))

    def on_timeout(self) -> None:
        self.complete(ErrorCode.REQUEST_TIMED_OUT)


@mypyc_attr(allow_interpreted_subclasses=True)
class FetchWaiter(DelayedOperation):
    """A fetch that waits for data. ``signal`` is called when one of its partitions changes.

    ``follower`` is the id of the fetching replica, or -1 for a consumer.
    """

    __slots__ = ("follower", "waits_for_appends")
    kind: ClassVar[str] = "fetch"

    def __init__(self, deadline: float, follower: int) -> None:
        super().__init__(deadline)
        self.follower = follower
        # An append wakes a follower's fetch, but a consumer's fetch waits for the high watermark.
        self.waits_for_appends = follower >= 0

    def signal(self, item: int, wake: WakeUrgency) -> None:
        raise NotImplementedError
