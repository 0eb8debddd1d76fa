"""Sends requests about partitions to their leaders.

Missing responses are omitted from the result, and do not affect other partitions.
"""

from __future__ import annotations

import asyncio
import random
import uuid
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from pegel.cluster.list_offsets import ask_leader
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.cluster.request_splitting import by_key, in_portions
from pegel.errors import PegelError, RequestTimeoutError, check_result, left_out
from pegel.monitoring.lag import LogBytes, RecordAt
from pegel.monitoring.next_record import Batches, NextRecord, find_next_record
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_levels import (
    POSITIONS_MAX,
    DescribeLevelsRequest,
    DescribeLevelsResponse,
    LogPosition,
)
from pegel.protocol.messages.fetch import (
    FetchPartition,
    FetchRequest,
    FetchResponse,
    FetchTopic,
    PartitionData,
)
from pegel.protocol.messages.metadata import MetadataResponse
from pegel.protocol.schema import NULL_UUID
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.text.plurals import span
from pegel.types import TopicPartition

# Partitions per request: a broker handles a request in one piece, while others wait.
_OFFSETS_AT_ONCE = 200
# Each response about a record includes its whole batch.
_RECORDS_AT_A_TIME = 8
# Newer versions of Fetch use topic ids, which some brokers do not report during an upgrade.
_NAMES_UP_TO = 12


class Leader(NamedTuple):
    """The leader of a partition, its leader epoch, and the topic id."""

    broker: Endpoint
    leader_epoch: int
    topic_id: uuid.UUID


def leaders_in(metadata: MetadataResponse) -> dict[TopicPartition, Leader]:
    """Return the leaders of the partitions that have one."""
    brokers = {b.node_id: Endpoint(b.node_id, b.host, b.port) for b in metadata.brokers}
    return {
        TopicPartition(topic.name or "", p.partition_index): Leader(
            brokers[p.leader_id], p.leader_epoch, topic.topic_id
        )
        for topic in metadata.topics
        for p in topic.partitions
        if p.leader_id in brokers
    }


class LeaderQuestions:
    """Groups partitions by leader; does not retry partitions without a response."""

    def __init__(
        self,
        pool: ConnectionPool,
        rng: random.Random,
        *,
        timeout: float,
        on_error: Callable[[PegelError], None],
    ) -> None:
        """``timeout`` in seconds per call; ``on_error`` gets the reason for missing responses."""
        self._pool = pool
        self._random = rng
        self._timeout = timeout
        self._on_error = on_error

    async def offsets(
        self, leaders: Mapping[TopicPartition, Leader], time: int
    ) -> dict[TopicPartition, int]:
        """The offset at ``time`` (as in ``list_offsets``) for each partition with a response."""
        by_broker = by_key((leader.broker, tp) for tp, leader in leaders.items())
        epochs = {tp: leader.leader_epoch for tp, leader in leaders.items()}
        answers = await asyncio.gather(
            *(
                ask_leader(
                    self._pool,
                    broker,
                    dict.fromkeys(portion, time),
                    epochs,
                    timeout=self._timeout,
                    total_timeout=self._timeout,
                )
                for broker, wanted in by_broker.items()
                for portion in in_portions(wanted, _OFFSETS_AT_ONCE)
            )
        )
        found: dict[TopicPartition, int] = {}
        for answered, failed in answers:
            found |= {tp: at.offset for tp, at in answered.items()}
            # Report one of each kind: a new leader may return an error for a thousand partitions.
            for error in {error.code: error for error in failed.values()}.values():
                self._on_error(error)
        return found

    async def log_bytes(
        self, positions: Iterable[RecordAt], leaders: Mapping[TopicPartition, Leader]
    ) -> dict[RecordAt, LogBytes]:
        """The size of each position's log, and of the part from there on. Only Pegel tells this."""
        by_broker = by_key((leaders[position.partition].broker, position) for position in positions)
        answers = await asyncio.gather(*(self._log_bytes_at(*each) for each in by_broker.items()))
        return {position: size for answer in answers for position, size in answer.items()}

    async def _log_bytes_at(
        self, broker: Endpoint, positions: Sequence[RecordAt]
    ) -> dict[RecordAt, LogBytes]:
        found: dict[RecordAt, LogBytes] = {}
        for portion in in_portions(positions, POSITIONS_MAX):
            request = DescribeLevelsRequest(
                positions=[
                    LogPosition(topic=tp.topic, partition=tp.partition, offset=offset)
                    for tp, offset in portion
                ]
            )
            try:
                told = await self._pool.ask(
                    broker, request, DescribeLevelsResponse, timeout=self._timeout
                )
            except PegelError as error:
                self._on_error(error)
                break
            if not told.log_bytes:  # a release before 0.9.0
                break
            sizes = zip(portion, map(LogBytes, told.log_bytes, told.unread_bytes), strict=True)
            found |= {position: size for position, size in sizes if size.total >= 0}
        return found

    async def next_records(
        self,
        searches: Mapping[RecordAt, range],
        leaders: Mapping[TopicPartition, Leader],
        *,
        at_most: int,
    ) -> dict[RecordAt, NextRecord]:
        """Carry out ``at_most`` randomly chosen searches of a ``LagClock``.

        Random, so that records whose leaders never respond do not crowd out the others.
        """
        wanted = sorted(record for record in searches if record.partition in leaders)
        if len(wanted) > at_most:
            wanted = self._random.sample(wanted, at_most)
        found: dict[RecordAt, NextRecord] = {}
        remaining = iter(wanted)

        async def ask() -> None:
            for record in remaining:
                read = partial(self._read, record.partition, leaders[record.partition])
                try:
                    if next_record := await find_next_record(read, searches[record]):
                        found[record] = next_record
                except PegelError as error:
                    self._on_error(error)

        try:
            async with time_limit(self._timeout):
                await asyncio.gather(*(ask() for _ in wanted[:_RECORDS_AT_A_TIME]))
        except TimeoutError:  # use what has arrived; the others are requested next time
            self._on_error(
                RequestTimeoutError(
                    f"timed out after {span(self._timeout)} while fetching records from the leaders"
                )
            )
        return found

    async def _read(
        self, tp: TopicPartition, leader: Leader, offset: int, max_bytes: int
    ) -> Batches | None:
        wanted = FetchPartition(
            partition=tp.partition, fetch_offset=offset, partition_max_bytes=max_bytes
        )
        # Only the first kind of read names aborted transactions, but it stops at an open one.
        for committed in (True, False):
            data = await self._fetch(tp.topic, leader, wanted, committed=committed)
            if data is None:
                raise left_out(str(tp))
            if data.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:  # it has just been deleted
                break
            check_result(data, str(tp), needs="read", name=tp.topic)
            if isinstance(data.records, bytes | bytearray | memoryview) and len(data.records):
                aborted = [(a.producer_id, a.first_offset) for a in data.aborted_transactions or ()]
                return Batches(data.records, aborted, is_decided=committed)
        return None

    async def _fetch(
        self, topic: str, leader: Leader, wanted: FetchPartition, *, committed: bool
    ) -> PartitionData | None:
        request = FetchRequest(
            max_wait_ms=0,
            min_bytes=0,
            max_bytes=wanted.partition_max_bytes,
            isolation_level=int(committed),
            topics=[FetchTopic(topic=topic, topic_id=leader.topic_id, partitions=[wanted])],
        )
        by_name = _NAMES_UP_TO if leader.topic_id == NULL_UUID else None
        response = await self._pool.ask(
            leader.broker, request, FetchResponse, timeout=self._timeout, max_version=by_name
        )
        return next((data for one in response.responses for data in one.partitions), None)
