"""Writes restored records: at their own offsets to Pegel, one after the other to Apache Kafka."""

from __future__ import annotations

import asyncio
from bisect import bisect_left
from collections.abc import Awaitable, Callable, Iterable, Iterator
from typing import Protocol, TypeVar

from pegel.batches import Batch
from pegel.client import AsyncClient
from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, LATEST, list_offsets
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.stored_batches import read_batch
from pegel.errors import PegelError, RequestTimeoutError, UnsupportedVersionError, broker_error
from pegel.producer.checks import unchanged_timestamps
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.restore_records import (
    MAX_BATCHES,
    RestoreRecordsRequest,
    RestoreRecordsResponse,
)
from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.compression import CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch
from pegel.types import TopicPartition
from pegel_addons.backups.restoring.plan import CheckedPartition
from pegel_addons.backups.storage.batches import in_portions, made_readable
from pegel_addons.backups.storage.format import BackupError
from pegel_addons.backups.storage.stored import StoredPartition

_PORTION_BYTES = 1 << 20
_BATCHES = 10_000
T = TypeVar("T")
# Called after each portion with the next offset and the number of bytes.
Told = Callable[[int, int], Awaitable[None]]


async def keep_offsets(cluster: Cluster, timeout: float) -> bool:
    """Whether the brokers can append records at their own offsets."""
    await cluster.metadata.refresh(timeout=timeout)
    for endpoint in list(cluster.metadata.view.brokers.values()):
        connection = await cluster.pool.get(endpoint)
        try:
            connection.version_for(ApiKey.RESTORE_RECORDS)
        except UnsupportedVersionError:
            return False
    return True


class Target(Protocol):
    """A partition that records are restored to.

    Attributes:
        unreadable: the first and last offsets of batches that were left out, because their records
            cannot be read.
    """

    unreadable: set[tuple[int, int]]

    async def check(self, stored: StoredPartition, at: int, told: Told) -> CheckedPartition:
        """Read all that is to be restored, and compare it with the log, which ends at ``at``.

        Raises:
            BackupError: the backup is damaged.
        """
        ...

    async def write(self, stored: StoredPartition, at: int, told: Told) -> None:
        """Append what is missing from ``at`` on. Raises BackupError if others have written."""
        ...

    def moved(self, offset: int) -> int:
        """The offset of the same record now, or the end if it was not restored."""
        ...


async def _next(found: Iterator[T]) -> T | None:
    """The next element; a store may have to be read for it."""
    return await asyncio.to_thread(next, found, None)


class SameOffsets:
    """Pegel: the log gets the stored batches, and empty ones where offsets have no records."""

    def __init__(self, client: AsyncClient, tp: TopicPartition, timeout: float) -> None:
        self._cluster, self._tp, self._timeout = client._cluster, tp, timeout
        self._end = 0
        self.unreadable: set[tuple[int, int]] = set()

    def moved(self, offset: int) -> int:
        return min(offset, self._end)

    async def check(self, stored: StoredPartition, at: int, told: Told) -> CheckedPartition:
        self._end = stored.end
        size, ages, is_ours = 0, _Ages(stored), not at
        portions = in_portions(stored.log(), _PORTION_BYTES, MAX_BATCHES)
        while (portion := await _next(portions)) is not None:
            ages.add(portion)
            for batch in portion:
                if batch.header.next_offset == at:
                    is_ours = await self._ends_with(batch)
            size += _size(portion)
            await told(portion[-1].header.next_offset, _size(portion))
        has_deleted = at > 0 and await self._offset(EARLIEST) > stored.start
        return CheckedPartition(
            stored.end, size, ages.oldest_ms, not is_ours, has_deleted, ages.first_tenth_ms
        )

    async def write(self, stored: StoredPartition, at: int, told: Told) -> None:
        await self._cluster.metadata.topic(self._tp.topic, timeout=self._timeout, needs="write")
        portions = in_portions(stored.log(), _PORTION_BYTES, MAX_BATCHES)
        while at < stored.end and (portion := await _next(portions)) is not None:
            missing = _after(portion, at)  # an interrupted restore wrote the others
            if missing:
                await self._append(missing)
            await told(portion[-1].header.next_offset, _size(missing))
        await self._committed(self._end)

    async def _offset(self, time: int) -> int:
        return await _offset(self._cluster, self._tp, time, self._timeout)

    async def _ends_with(self, ours: Batch) -> bool:
        """Whether the log has this batch, with which it ends if it is from this backup."""
        first = await self._offset(EARLIEST)
        if first == ours.header.next_offset:
            return True  # its records were deleted, in the backup or by retention since then
        offset = max(ours.header.base_offset, first)
        theirs = await read_batch(self._cluster, self._tp, offset, self._timeout)
        return theirs is not None and (
            theirs.crc == ours.header.crc or theirs.crc == made_readable(ours).header.crc
        )

    async def _replace_unreadable(self, portion: list[Batch]) -> bool:
        """Replace the batches that cannot be read; returns whether there were any.

        The broker has to read all records anyway, so they are read here only after it has refused.
        """
        readable = await asyncio.to_thread(lambda: list(map(made_readable, portion)))
        replaced = [(a, b) for a, b in zip(portion, readable, strict=True) if a is not b]
        self.unreadable |= {
            (old.header.base_offset, old.header.last_offset)
            for old, new in replaced
            if not new.header.record_count
        }
        portion[:] = readable
        return bool(replaced)

    async def _append(self, portion: list[Batch]) -> None:
        """Send it until it is acknowledged by all replicas."""
        cluster, attempts, wanted = self._cluster, 0, portion[-1].header.next_offset
        deadline = cluster.clock.monotonic() + self._timeout
        while portion:
            leader = cluster.metadata.view.leader(*self._tp)
            if leader is None:
                error: PegelError = broker_error(ErrorCode.LEADER_NOT_AVAILABLE, str(self._tp))
            else:
                try:
                    response = await self._ask(leader, portion)
                except PegelError as caught:
                    error = caught
                else:
                    if not response.error_code:
                        return
                    end = response.log_end_offset
                    if response.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                        await self._require_ours(portion, end)
                        portion = _after(portion, end)
                        continue
                    is_invalid = response.error_code == ErrorCode.INVALID_RECORD
                    if is_invalid and await self._replace_unreadable(portion):
                        continue
                    error = broker_error(
                        response.error_code,
                        str(self._tp),
                        response.error_message or None,
                        needs="write",
                        name=self._tp.topic,
                    )
            if not error.retriable or cluster.clock.monotonic() >= deadline:
                raise error
            cluster.metadata.request_refresh()
            await asyncio.sleep(cluster.retry_pause(attempts))
            attempts += 1
        await self._committed(wanted)

    async def _require_ours(self, portion: list[Batch], end: int) -> None:
        """The log ends at ``end`` because of an attempt whose response was lost, not of others."""
        last = next((batch for batch in portion if batch.header.next_offset == end), None)
        if last is None:
            raise _written_by_others(self._tp)
        await self._committed(end)
        if not await self._ends_with(last):
            raise _written_by_others(self._tp)

    async def _ask(self, leader: Endpoint, portion: list[Batch]) -> RestoreRecordsResponse:
        request = RestoreRecordsRequest(
            topic=self._tp.topic,
            partition=self._tp.partition,
            timeout_ms=int(self._timeout * 800),
            records=[batch.data for batch in portion],
        )
        asking = self._cluster.pool.ask(
            leader,
            request,
            RestoreRecordsResponse,
            timeout=self._timeout,
            purpose=f"restore-{self._tp}",
        )
        return await self._cluster.while_leading(leader, [self._tp], asking)

    async def _committed(self, wanted: int) -> None:
        """Wait until all replicas have everything before this offset; a response was lost."""
        clock, attempts = self._cluster.clock, 0
        deadline = clock.monotonic() + self._timeout
        while (end := await self._offset(LATEST)) != wanted:
            if end > wanted:
                raise _written_by_others(self._tp)
            if clock.monotonic() >= deadline:
                raise RequestTimeoutError(f"the replicas of {self._tp} have not copied everything")
            await asyncio.sleep(self._cluster.retry_pause(attempts))
            attempts += 1


async def _offset(cluster: Cluster, tp: TopicPartition, time: int, timeout: float) -> int:
    return (await list_offsets(cluster, {tp: time}, timeout=timeout))[tp].offset


def _written_by_others(tp: TopicPartition) -> BackupError:
    return BackupError(
        f"another program has written to {tp} during the restore: stop it, delete the topic, and "
        "restore again"
    )


def _size(portion: list[Batch]) -> int:
    return sum(len(batch.data) for batch in portion)


class _Ages:
    """Finds the times of ``CheckedPartition``. Batches that only fill offsets have none."""

    def __init__(self, stored: StoredPartition) -> None:
        self._tenth = stored.start + (stored.end - stored.start) // 10
        self.oldest_ms: int | None = None
        self.first_tenth_ms: int | None = None

    def add(self, portion: list[Batch]) -> None:
        for header, _ in portion:
            if self.oldest_ms is not None and header.base_offset > self._tenth:
                return
            if header.newest_ms > 0:
                self.oldest_ms = self.oldest_ms or header.newest_ms
                self.first_tenth_ms = max(self.first_tenth_ms or 0, header.newest_ms)


def _after(portion: list[Batch], offset: int) -> list[Batch]:
    return [batch for batch in portion if batch.header.base_offset >= offset]


class NewOffsets:
    """Apache Kafka: records get consecutive offsets, so those of groups have to follow them.

    ``committed``: the offsets that groups have in this partition.
    """

    def __init__(
        self, client: AsyncClient, tp: TopicPartition, committed: Iterable[int], timeout: float
    ) -> None:
        self._client, self._tp, self._timeout = client, tp, timeout
        self._committed = sorted(set(committed))
        self._moved: dict[int, int] = {}
        self._count = 0
        self.unreadable: set[tuple[int, int]] = set()

    def moved(self, offset: int) -> int:
        return self._moved.get(offset, self._count)

    async def check(self, stored: StoredPartition, at: int, told: Told) -> CheckedPartition:
        size, ages, is_ours = 0, _Ages(stored), not at
        portions = in_portions(stored.batches(), _PORTION_BYTES, _BATCHES)
        while (portion := await _next(portions)) is not None:
            ages.add(portion)
            columns = await asyncio.to_thread(_decode, portion, stored.start, self.unreadable)
            next_offset = portion[-1].header.next_offset
            while self._committed and self._committed[0] < next_offset:
                offset = self._committed.pop(0)
                self._moved[offset] = self._count + bisect_left(columns.offsets, offset)
            if self._count < at <= self._count + len(columns):
                is_ours = await self._ends_with(columns.part(at - 1 - self._count), at)
            self._count += len(columns)
            size += _size(portion)
            await told(next_offset, _size(portion))
        has_deleted = at > 0 and await self._start() > 0
        return CheckedPartition(
            self._count, size, ages.oldest_ms, not is_ours, has_deleted, ages.first_tenth_ms
        )

    async def _start(self) -> int:
        return await _offset(self._client._cluster, self._tp, EARLIEST, self._timeout)

    async def _ends_with(self, ours: RecordColumns, end: int) -> bool:
        """Whether the last record of the log is the first of ``ours``."""
        if await self._start() == end:
            return True  # retention has deleted it
        consumer = self._client.consumer(partitions=[self._tp], isolation="read_uncommitted")
        async with consumer:
            consumer.seek(self._tp, end - 1)
            found = await consumer.next_batch(timeout=self._timeout)
        wanted = ours.timestamps[0], ours.keys[0], ours.values[0]
        return any((r.timestamp, r.key, r.value) == wanted for r in found or ())

    async def write(self, stored: StoredPartition, at: int, told: Told) -> None:
        tp, count = self._tp, 0
        portions = in_portions(stored.batches(), _PORTION_BYTES, _BATCHES)
        producer = self._client.producer(delivery_timeout=max(self._timeout, 1.0))
        try:
            while at < self._count and (portion := await _next(portions)) is not None:
                columns = await asyncio.to_thread(_decode, portion, stored.start, self.unreadable)
                # An interrupted restore wrote the others.
                missing = columns.part(max(0, at - count))
                count += len(columns)
                if len(missing):
                    await producer.send_many(
                        tp.topic,
                        missing.values,
                        keys=missing.keys,
                        partition=tp.partition,
                        headers=missing.headers,
                        timestamps=unchanged_timestamps(missing.timestamps),
                    )
                await told(portion[-1].header.next_offset, _size(portion) if len(missing) else 0)
        finally:
            await producer.close()
        # Otherwise, the offsets of groups would point at other records.
        if await _offset(self._client._cluster, tp, LATEST, self._timeout) != self._count:
            raise _written_by_others(tp)


def _decode(portion: list[Batch], start: int, unreadable: set[tuple[int, int]]) -> RecordColumns:
    """All records of these batches from offset ``start`` on; adds to ``unreadable``."""
    found = RecordColumns(portion[0].header, [], [], [], [], [])
    for batch in portion:
        try:
            columns = decode_batch(batch.data, check=False)
        except CorruptBatchError:
            unreadable.add((batch.header.base_offset, batch.header.last_offset))
            continue
        columns = columns.part(bisect_left(columns.offsets, start))
        found.offsets.extend(columns.offsets)
        found.timestamps.extend(columns.timestamps)
        found.keys.extend(columns.keys)
        found.values.extend(columns.values)
        found.headers.extend(columns.headers)
    return found
