"""Fetches committed batches as brokers store them, and notices what has happened to a log."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterable, Mapping, Sequence
from typing import NamedTuple
from uuid import UUID

from pegel.client import AsyncClient
from pegel.cluster.intact_batches import explain_damage, intact_batches
from pegel.cluster.list_offsets import EARLIEST, LATEST, find_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.stored_batches import fetch_from
from pegel.consumer.fetching.aborted import AbortedTransactions
from pegel.errors import (
    CorruptResponseError,
    PegelError,
    RequestTimeoutError,
    broker_error,
    check_result,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, PartitionData
from pegel.protocol.record_batch import BatchHeader, CorruptBatchError, iter_batches
from pegel.types import TopicPartition

_READ_COMMITTED = 1
# Partitions that share a response if all have a backlog.
_SHARES = 8


class Batch(NamedTuple):
    """One batch in Kafka's format, with its parsed header."""

    header: BatchHeader
    data: memoryview


class Cursor(NamedTuple):
    """The next offset to read, and the leader epoch of the batch before it (-1: unknown)."""

    offset: int
    epoch: int = -1


class Fetched(NamedTuple):
    """The result of fetching one partition from the cursor ``at``.

    Attributes:
        topic_id: differs from that of earlier results if the topic was deleted and created again.
        next: where to continue.
        batches: the batches read, without markers and aborted transactions. The first may begin
            before ``at``.
        has_more: whether there are committed records beyond ``next``.
        is_compacted: compaction has removed records between ``at`` and ``next``.
        is_deleted: the log begins after ``at``, at ``next``.
        is_truncated: the log has lost what was read from ``next`` up to ``at`` (KIP-320).
        last: the batch that ends at ``next``, even a marker or an aborted one, if any was read.
    """

    topic_id: UUID
    at: Cursor
    next: Cursor
    batches: Sequence[Batch] = ()
    has_more: bool = True
    is_compacted: bool = False
    is_deleted: bool = False
    is_truncated: bool = False
    last: BatchHeader | None = None


class BatchFetcher:
    """Reads committed batches without decompressing them. Keeps neither positions nor records."""

    def __init__(self, client: AsyncClient) -> None:
        self._cluster = client._cluster
        self._timeout = self._cluster.options.request_timeout

    async def fetch(
        self, cursors: Mapping[TopicPartition, Cursor], *, max_bytes: int, wait: float = 0.0
    ) -> dict[TopicPartition, Fetched | PegelError]:
        """Ask each leader once. The first partitions are served first, so rotate them.

        A partition that cannot be read gets an error and does not affect the others. If the error
        is ``retriable``, a later call looks for a new leader.

        Args:
            max_bytes: the limit for all leaders together, though each may return one larger batch.
            wait: seconds for which leaders may wait for more records if they have only a few.
        """
        metadata = self._cluster.metadata
        metadata.want({tp.topic for tp in cursors})
        found: dict[TopicPartition, Fetched | PegelError] = {}
        by_leader: dict[Endpoint, dict[TopicPartition, Cursor]] = {}
        for tp, cursor in cursors.items():
            if (leader := metadata.view.leader(*tp)) is not None:
                by_leader.setdefault(leader, {})[tp] = cursor
        share = max_bytes // max(1, len(by_leader))
        asking = [self._ask(leader, wanted, share, wait) for leader, wanted in by_leader.items()]
        for answer in await asyncio.gather(*asking):
            found |= answer
        for tp in cursors.keys() - found.keys():
            found[tp] = broker_error(ErrorCode.LEADER_NOT_AVAILABLE, str(tp))
        if any(isinstance(result, PegelError) for result in found.values()):
            metadata.request_refresh()
        return found

    async def read(
        self, tp: TopicPartition, start: int, end: int, *, max_bytes: int = 1 << 20
    ) -> AsyncGenerator[Batch, None]:
        """Yield the batches with offsets from ``start`` up to ``end``, skipping deleted ones.

        Raises:
            PegelError: there was no progress for the client's ``request_timeout``.
        """
        cluster, attempts = self._cluster, 0
        deadline = cluster.clock.monotonic() + self._timeout
        while start < end:
            await cluster.metadata.topic(tp.topic, needs="read", partition=tp.partition)
            found = (await self.fetch({tp: Cursor(start)}, max_bytes=max_bytes))[tp]
            if isinstance(found, Fetched) and found.next.offset > start:
                for batch in found.batches:
                    if batch.header.base_offset < end:
                        yield batch
                start, attempts = found.next.offset, 0
                deadline = cluster.clock.monotonic() + self._timeout
                continue
            if isinstance(found, Fetched):
                found = RequestTimeoutError(f"{tp} has no committed records from offset {start} on")
            if not found.retriable or cluster.clock.monotonic() >= deadline:
                raise found
            await asyncio.sleep(cluster.retry_pause(attempts))
            attempts += 1

    async def starts(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """Return the first offset of each partition. Raises PegelError."""
        return await self._offsets(partitions, EARLIEST, 0)

    async def ends(
        self, partitions: Iterable[TopicPartition], *, committed: bool = True
    ) -> dict[TopicPartition, int]:
        """Return each partition's end offset, or with ``committed`` its last stable offset."""
        return await self._offsets(partitions, LATEST, _READ_COMMITTED if committed else 0)

    async def _offsets(
        self, partitions: Iterable[TopicPartition], time: int, level: int
    ) -> dict[TopicPartition, int]:
        times = dict.fromkeys(partitions, time)
        return await find_offsets(
            self._cluster, times, timeout=self._timeout, isolation_level=level
        )

    async def _ask(
        self, leader: Endpoint, cursors: Mapping[TopicPartition, Cursor], size: int, wait: float
    ) -> dict[TopicPartition, Fetched | PegelError]:
        view = self._cluster.metadata.view
        wanted = {
            tp: FetchPartition(
                partition=tp.partition,
                # A replaced leader would take a newer cursor for a truncation.
                current_leader_epoch=known.leader_epoch,
                fetch_offset=cursor.offset,
                last_fetched_epoch=cursor.epoch,
                partition_max_bytes=size // min(len(cursors), _SHARES),
            )
            for tp, cursor in cursors.items()
            if (known := view.partition(*tp)) is not None
        }
        ids = {tp.topic: view.topics[tp.topic].topic_id for tp in wanted}
        request = FetchRequest(
            max_wait_ms=int(wait * 1000),
            min_bytes=size // _SHARES,
            max_bytes=size,
            isolation_level=_READ_COMMITTED,
        )
        answers, error = await fetch_from(self._cluster, leader, request, wanted, self._timeout)
        if error is not None:
            return dict.fromkeys(cursors, error)
        found: dict[TopicPartition, Fetched | PegelError] = {}
        for tp, data in answers.items():
            try:
                found[tp] = await self._result(tp, ids[tp.topic], cursors[tp], data)
            except PegelError as failure:
                found[tp] = failure
        return found

    async def _result(
        self, tp: TopicPartition, topic_id: UUID, at: Cursor, data: PartitionData
    ) -> Fetched:
        if data.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
            if (start := (await self.starts([tp]))[tp]) > at.offset:
                return Fetched(topic_id, at, Cursor(start), is_deleted=True)
            end = (await self.ends([tp], committed=False))[tp]
            if end < at.offset or at.epoch >= 0:  # or else the log does not know the epoch
                return Fetched(topic_id, at, Cursor(min(end, at.offset)), is_truncated=True)
            return Fetched(topic_id, at, at)
        if data.error_code == ErrorCode.CORRUPT_MESSAGE:
            raise CorruptResponseError(explain_damage(tp, at.offset))
        check_result(data, str(tp), needs="read", name=tp.topic)
        if (common_end := data.diverging_epoch.end_offset) >= 0:
            return Fetched(topic_id, at, Cursor(min(common_end, at.offset)), is_truncated=True)
        try:
            return _committed(topic_id, at, data)
        except CorruptBatchError as error:
            raise CorruptResponseError(explain_damage(tp, at.offset, error.message)) from None


def _committed(topic_id: UUID, at: Cursor, data: PartitionData) -> Fetched:
    records = intact_batches(data, at.offset)
    aborted = AbortedTransactions(data.aborted_transactions)
    batches, cursor, is_compacted, last = [], at, False, None
    for place, header in iter_batches(records):
        if header.next_offset <= cursor.offset:
            continue
        is_compacted |= header.base_offset > cursor.offset
        is_compacted |= header.record_count <= header.last_offset_delta
        cursor, last = Cursor(header.next_offset, header.partition_leader_epoch), header
        if header.is_control:
            aborted.on_control(records, place, header)
        elif not aborted.cover(header) and header.record_count:
            batches.append(Batch(header, records[place : place + header.size]))
    has_more = cursor.offset < data.last_stable_offset
    return Fetched(topic_id, at, cursor, batches, has_more, is_compacted, last=last)
