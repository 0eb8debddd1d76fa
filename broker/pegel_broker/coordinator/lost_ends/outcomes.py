"""Looks up in ``__transaction_state`` how a transaction ended whose marker is missing.

A coordinator knows only a producer's latest transaction, but a power cut can take the markers of
many. Their decisions stay in the coordinator's log until that log is compacted.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, FetchResponse, FetchTopic
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopic,
)
from pegel.protocol.partitioning import partition_for
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.decode import decode_batch
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.lost_ends.previous_marker import (
    BEGINNING_MS,
    READ_BYTES,
    read_batches,
)
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.kinds import TRANSACTIONS
from pegel_broker.coordinator.transaction.metadata import EPOCH_PER_TRANSACTION, TransactionMetadata
from pegel_broker.coordinator.transaction.records import key_of, read_record
from pegel_broker.coordinator.transaction.states import PREPARED, State
from pegel_broker.log.errors import LogError
from pegel_broker.replication.manager import ReplicaManager

TIMEOUT = 5.0
# The log is searched backwards in steps of so many offsets, and no further than the maximum.
STEP_OFFSETS, SEARCHED_OFFSETS_MAX = 500, 200_000
# A marker belongs to a record of its coordinator only if their times differ by no more than this.
MARKER_DISTANCE_MS_MAX = 250
# A producer stamps its first record before it tells the coordinator of the transaction.
START_DELAY_MS_MAX = 1000
_ENDED = {*PREPARED, State.COMPLETE_COMMIT, State.COMPLETE_ABORT}


class Unmarked(NamedTuple):
    """A transaction without a marker. ``written_ms`` is its producer's latest timestamp there."""

    partition: tuple[str, int]
    producer_id: int
    epoch: int
    written_ms: int

    def is_decided_after(self, known: TransactionMetadata) -> bool:
        """Whether the decision can only be in a later record than ``known``."""
        if known.producer_id != self.producer_id or known.producer_epoch < self.epoch:
            return True
        # Before transaction version 2, only the time tells a producer's transactions apart.
        return known.producer_epoch == self.epoch and (
            known.version >= EPOCH_PER_TRANSACTION or known.updated_ms <= self.written_ms
        )

    def may_be_decided_by(self, known: TransactionMetadata) -> bool:
        if known.version < EPOCH_PER_TRANSACTION:
            epoch = self.epoch
        else:
            epoch = self.epoch + 1
            if known.state is State.COMPLETE_COMMIT:  # Compaction may have left only this record.
                return known.producer_epoch == epoch
        return (
            known.producer_epoch == epoch
            and known.state in PREPARED
            and self.partition in known.partitions
        )

    def may_be_completed_by(self, oldest: TransactionMetadata, marked_ms: int | None) -> bool:
        """Whether the oldest record that compaction has left tells the outcome (before version 2).

        A record of a completed transaction names no partitions, so only its times can match.
        """
        return (
            oldest.version < EPOCH_PER_TRANSACTION
            and oldest.producer_epoch == self.epoch
            and oldest.state in (State.COMPLETE_COMMIT, State.COMPLETE_ABORT)
            and oldest.started_ms - START_DELAY_MS_MAX <= self.written_ms < oldest.updated_ms
            and oldest.started_ms >= (self.written_ms if marked_ms is None else marked_ms)
        )


class TransactionHistory:
    """The records of one transactional id, on whichever broker coordinates it."""

    def __init__(
        self, replicas: ReplicaManager, peers: InterBrokerClient, transactional_id: str
    ) -> None:
        self._peers = peers
        self._key = key_of(transactional_id)
        self._topic = topic = replicas.image.topics_by_name[TRANSACTIONS.topic]
        self._number = partition_for(transactional_id, len(topic.partitions))
        self._leader = topic.partitions[self._number].leader
        is_here = self._leader == replicas.node_id
        self._replica = replicas.replica(topic.name, self._number) if is_here else None

    async def was_committed(self, transaction: Unmarked, marked_ms: int | None) -> bool:
        """Whether the log has a decision to commit. Raises PegelError, LogError or RecordError.

        ``marked_ms`` is the result of ``previous_marker_ms``. That time is preferred, because a
        producer may give its records any timestamps.
        """
        written = transaction
        if marked_ms is not None and (ended_ms := await self._end_near(marked_ms)) is not None:
            transaction = transaction._replace(written_ms=ended_ms)
        earliest = known = None
        async with aclosing(self._newest_first()) as history:
            async for known in history:
                if transaction.is_decided_after(known):
                    break
                if transaction.may_be_decided_by(known):
                    earliest = known.state
            else:
                if known is not None and written.may_be_completed_by(known, marked_ms):
                    earliest = known.state
        return earliest in (State.PREPARE_COMMIT, State.COMPLETE_COMMIT)

    async def _end_near(self, marked_ms: int) -> int | None:
        """Return the coordinator's time for the end of the transaction with this marker."""
        if marked_ms == BEGINNING_MS:
            return marked_ms
        nearest, distance_ms = None, MARKER_DISTANCE_MS_MAX
        async with aclosing(self._newest_first()) as history:
            async for known in history:
                if known.updated_ms < marked_ms - distance_ms:
                    return nearest
                if known.state in _ENDED and known.updated_ms <= marked_ms + distance_ms:
                    nearest, distance_ms = known.updated_ms, abs(known.updated_ms - marked_ms)
        return None  # Compaction may have removed a nearer record.

    async def _newest_first(self) -> AsyncGenerator[TransactionMetadata]:
        end = await self._high_watermark()
        for before in range(end, max(end - SEARCHED_OFFSETS_MAX, 0), -STEP_OFFSETS):
            for value in reversed(await self._values(max(before - STEP_OFFSETS, 0), before)):
                record = read_record(Record(self._key, value))
                if record is not None and record.known is not None:
                    yield record.known
            await asyncio.sleep(0)

    async def _values(self, start: int, end: int) -> list[bytes | None]:
        values = []
        while start < end and (data := await self._read(start)):
            for position, header in iter_batches(data):
                if header.base_offset < end:
                    batch = decode_batch(data, position)
                    records = zip(batch.offsets, batch.keys, batch.values, strict=True)
                    values += [
                        v for at, key, v in records if key == self._key and start <= at < end
                    ]
                start = header.next_offset
        return values

    async def _high_watermark(self) -> int:
        latest = ListOffsetsPartition(partition_index=self._number, timestamp=-1)
        request = ListOffsetsRequest(
            replica_id=-1, topics=[ListOffsetsTopic(name=self._topic.name, partitions=[latest])]
        )
        response = await self._peers.ask(self._leader, request, TIMEOUT)
        assert isinstance(response, ListOffsetsResponse)
        answer = response.topics[0].partitions[0]
        self._check(answer.error_code)
        return answer.offset

    async def _read(self, start: int) -> bytes:
        if self._replica is not None:  # A fetch would leave the records in their file.
            return await read_batches(self._replica.log, start)
        asked = FetchPartition(
            partition=self._number, fetch_offset=start, partition_max_bytes=READ_BYTES
        )
        request = FetchRequest(
            topics=[FetchTopic(topic_id=self._topic.topic_id, partitions=[asked])]
        )
        response = await self._peers.ask(self._leader, request, TIMEOUT)
        assert isinstance(response, FetchResponse)
        self._check(response.error_code)
        answer = response.responses[0].partitions[0]
        self._check(answer.error_code)
        return bytes(answer.records) if isinstance(answer.records, memoryview) else b""

    def _check(self, error: int) -> None:
        if error:
            raise LogError(ErrorCode(error), f"cannot read {self._topic.name}-{self._number}")
