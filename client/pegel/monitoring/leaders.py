"""Sends requests about partitions to their leaders.

Missing responses are omitted from the result, and do not affect other partitions.
"""

from __future__ import annotations

import asyncio
import random
import uuid
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from pegel.cluster.list_offsets import ask_leader
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.cluster.request_splitting import in_portions
from pegel.errors import PegelError
from pegel.monitoring.lag import batch_written_at
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pegel.protocol.schema import NULL_UUID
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


class RecordAt(NamedTuple):
    """The partition and offset of a record."""

    partition: TopicPartition
    offset: int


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
        by_broker: dict[Endpoint, list[TopicPartition]] = {}
        for tp, leader in leaders.items():
            by_broker.setdefault(leader.broker, []).append(tp)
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

    async def written_at(
        self,
        records: Iterable[RecordAt],
        leaders: Mapping[TopicPartition, Leader],
        *,
        at_most: int,
    ) -> dict[RecordAt, float]:
        """When records were written, in Unix seconds; for ``at_most`` randomly chosen ones.

        Random, so that records whose leaders never respond do not crowd out the others.
        """
        wanted = sorted({record for record in records if record.partition in leaders})
        if len(wanted) > at_most:
            wanted = self._random.sample(wanted, at_most)
        found: dict[RecordAt, float] = {}
        gate = asyncio.Semaphore(_RECORDS_AT_A_TIME)

        async def ask(record: RecordAt) -> None:
            async with gate:
                try:
                    written_at = await self._ask_record(record, leaders[record.partition])
                except PegelError as error:
                    self._on_error(error)
                    return
            if written_at is not None:
                found[record] = written_at

        with suppress(TimeoutError):  # use what has arrived; the others are requested next time
            async with asyncio.timeout(self._timeout):
                await asyncio.gather(*map(ask, wanted))
        return found

    async def _ask_record(self, record: RecordAt, leader: Leader) -> float | None:
        (topic, partition), offset = record
        wanted = FetchPartition(partition=partition, fetch_offset=offset, partition_max_bytes=1)
        request = FetchRequest(
            max_wait_ms=0,
            min_bytes=0,
            max_bytes=1,
            topics=[FetchTopic(topic=topic, topic_id=leader.topic_id, partitions=[wanted])],
        )
        by_name = _NAMES_UP_TO if leader.topic_id == NULL_UUID else None
        response = await self._pool.ask(
            leader.broker, request, FetchResponse, timeout=self._timeout, max_version=by_name
        )
        for answered in response.responses:
            for data in answered.partitions:
                if isinstance(data.records, bytes | bytearray | memoryview):
                    return batch_written_at(data.records)
        return None
