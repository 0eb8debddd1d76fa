"""Proves that a log still is the one that was read or written up to a position.

An offset alone proves nothing. A log that was cut back, by a snapshot or an unclean election, can
grow past its old end, and even its leader epochs can recur. So a position includes a ``Mark`` of
its last batch. Logs are only cut at their end: if that batch is there, so is all before it.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection, Iterable, Mapping
from contextlib import aclosing, suppress
from enum import Enum
from itertools import islice
from typing import NamedTuple

from pegel.batches import Batch, BatchFetcher
from pegel.client import AsyncClient
from pegel.cluster.network.pool import FETCH, Endpoint
from pegel.cluster.stored_batches import fetch_from
from pegel.errors import PegelError, RequestTimeoutError, broker_error
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import FetchPartition, FetchRequest, PartitionData
from pegel.protocol.record_batch import BatchHeader, CorruptBatchError, decode_batch, iter_batches
from pegel.protocol.record_batch.batch import compute_crc
from pegel.types import TopicPartition

PROBE_BYTES = 32 << 10
_RESPONSE_BYTES = 8 << 20
_PARTITIONS_AT_ONCE = 100
_FINAL = {ErrorCode.NONE, ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.CORRUPT_MESSAGE}
_MARKER_BYTES = 78
_COMMIT = b"\x00\x01"  # the type in the key of a marker, after its version


class Proof(Enum):
    """``UNKNOWN``: retention or compaction has removed or rewritten the batch, or it is damaged."""

    SAME = "same"
    DIFFERENT = "different"
    UNKNOWN = "unknown"


class Mark(NamedTuple):
    """Identifies the batch with the offsets from ``start`` up to ``end``.

    ``crc`` is ``None`` for a commit marker that a broker wrote for us, and that we never read.
    """

    start: int
    end: int
    producer_id: int
    records: int
    size: int
    crc: int | None

    @classmethod
    def of(cls, header: BatchHeader) -> Mark:
        start, end = header.base_offset, header.next_offset
        return cls(start, end, header.producer_id, header.record_count, header.size, header.crc)

    @classmethod
    def of_commit(cls, offset: int, producer_id: int) -> Mark:
        return cls(offset, offset + 1, producer_id, 1, _MARKER_BYTES, None)

    def compare(self, batch: Batch | None) -> Proof:
        """``batch`` is the first that a log has at or after the mark's last offset."""
        if batch is None or batch.header.base_offset >= self.end:
            return Proof.UNKNOWN
        header, found = batch.header, Mark.of(batch.header)
        if found == self:
            return Proof.SAME
        if not found.records or compute_crc(batch.data, 0, header.size) != header.crc:
            return Proof.UNKNOWN
        # Compaction keeps the first and last offset of a batch, and its producer.
        if (found.start, found.end, found.producer_id) != (self.start, self.end, self.producer_id):
            return Proof.DIFFERENT
        if self.crc is None:
            return Proof.SAME if is_commit(batch) else Proof.DIFFERENT
        is_compacted = found.records < self.records or header.has_delete_horizon
        return Proof.UNKNOWN if is_compacted else Proof.DIFFERENT


def is_commit(batch: Batch) -> bool:
    """Whether the batch is a commit marker."""
    key = decode_batch(batch.data).keys[0] if batch.header.is_control else None
    return key is not None and key[2:4] == _COMMIT


class Bounds(NamedTuple):
    """A log's first offset, the first of its open transactions (or its end), and its end."""

    start: int
    stable: int
    end: int


async def bounds_of(
    client: AsyncClient, partitions: Collection[TopicPartition]
) -> dict[TopicPartition, Bounds]:
    fetcher = BatchFetcher(client)
    starts, stable = await fetcher.starts(partitions), await fetcher.ends(partitions)
    ends = await fetcher.ends(partitions, committed=False)
    return {tp: Bounds(starts[tp], stable[tp], ends[tp]) for tp in partitions}


async def prove(
    client: AsyncClient,
    marks: Mapping[TopicPartition, Mark],
    bounds: Mapping[TopicPartition, Bounds] | None = None,
) -> dict[TopicPartition, Proof | PegelError]:
    """Compare each log with its mark; a partition that may not be read gets an error.

    ``bounds`` must be younger than the marks; they are asked for if they are not given.
    """
    if bounds is None:
        bounds = await bounds_of(client, marks)
    proofs: dict[TopicPartition, Proof | PegelError] = {}
    places = {}
    for tp, mark in marks.items():
        if mark.end > bounds[tp].end:
            proofs[tp] = Proof.DIFFERENT
        elif mark.end <= bounds[tp].start:
            proofs[tp] = Proof.UNKNOWN
        else:
            places[tp] = (mark.end - 1, mark.size)
    async for tp, found in _batches_at(client, places):
        proofs[tp] = found if isinstance(found, PegelError) else marks[tp].compare(found)
    return proofs


class Doubts:
    """Tells which logs have to be proved, again, before what was just fetched from them is used.

    A log cannot be cut back while one connection reaches one leader in one epoch.
    """

    def __init__(self, client: AsyncClient) -> None:
        self._cluster = client._cluster
        self._last: dict[TopicPartition, tuple[int, int, int] | None] = {}

    def arisen(self, partitions: Iterable[TopicPartition]) -> list[TopicPartition]:
        """Those that are new, or have another connection, leader or epoch since the last call."""
        now = {tp: self._line_to(tp) for tp in partitions}
        doubted = [tp for tp, line in now.items() if line is None or line != self._last.get(tp)]
        self._last |= now
        return doubted

    def _line_to(self, tp: TopicPartition) -> tuple[int, int, int] | None:
        if (known := self._cluster.metadata.view.partition(*tp)) is None:
            return None
        return known.leader, known.leader_epoch, self._cluster.pool.opened[known.leader, FETCH]


async def has_records(fetcher: BatchFetcher, tp: TopicPartition, start: int, end: int) -> bool:
    """Whether readers of committed records get a batch between two offsets."""
    async with aclosing(fetcher.read(tp, start, end, max_bytes=PROBE_BYTES)) as log:
        return await anext(log, None) is not None


async def headers_at(
    client: AsyncClient, offsets: Mapping[TopicPartition, int]
) -> dict[TopicPartition, BatchHeader]:
    """Of the batches at these offsets, as far as they exist and may be read."""
    places = {tp: (offset, PROBE_BYTES) for tp, offset in offsets.items()}
    return {tp: b.header async for tp, b in _batches_at(client, places) if isinstance(b, Batch)}


async def _batches_at(
    client: AsyncClient, places: Mapping[TopicPartition, tuple[int, int]]
) -> AsyncIterator[tuple[TopicPartition, Batch | PegelError | None]]:
    """The batch at or after an offset of each log, even a marker or an uncommitted one.

    A place is the offset and the likely size. The result is ``None`` if the log has no such batch,
    and an error if the partition may not be read.

    Raises:
        PegelError: there was no progress for the client's ``request_timeout``.
    """
    cluster, left, attempts = client._cluster, dict(places), 0
    timeout = cluster.options.request_timeout
    deadline = cluster.clock.monotonic() + timeout
    while left:
        some = dict(islice(left.items(), _PARTITIONS_AT_ONCE))
        answers, error = await _fetch_once(client, some)
        for tp, answer in answers.items():
            del left[tp]
            yield tp, answer
        if answers:
            deadline, attempts = cluster.clock.monotonic() + timeout, 0
            continue
        error = error or RequestTimeoutError(f"{next(iter(left))} cannot be read now")
        if not error.retriable or (attempts and cluster.clock.monotonic() >= deadline):
            raise error
        cluster.metadata.request_refresh()
        await asyncio.sleep(cluster.retry_pause(attempts))
        attempts += 1


async def _fetch_once(
    client: AsyncClient, places: Mapping[TopicPartition, tuple[int, int]]
) -> tuple[dict[TopicPartition, Batch | PegelError | None], PegelError | None]:
    """The final answers that one request to each leader brings, and a reason for the rest."""
    cluster = client._cluster
    by_leader: dict[Endpoint, dict[TopicPartition, FetchPartition]] = {}
    found: dict[TopicPartition, Batch | PegelError | None] = {}
    error: PegelError | None = None
    for tp, (offset, size) in places.items():
        await cluster.metadata.topic(tp.topic, needs="read", partition=tp.partition)
        if (leader := cluster.metadata.view.leader(*tp)) is None:
            error = broker_error(ErrorCode.LEADER_NOT_AVAILABLE, str(tp))
        else:
            by_leader.setdefault(leader, {})[tp] = FetchPartition(
                partition=tp.partition, fetch_offset=offset, partition_max_bytes=size
            )
    for leader, wanted in by_leader.items():
        request = FetchRequest(max_wait_ms=0, min_bytes=0, max_bytes=_RESPONSE_BYTES)
        timeout = cluster.options.request_timeout
        answers, failure = await fetch_from(cluster, leader, request, wanted, timeout)
        error = failure or error
        # Only the first partition with records gets a batch that exceeds the limits (KIP-74).
        is_first = True
        for tp, data in answers.items():
            if data.error_code not in _FINAL:
                error = broker_error(data.error_code, str(tp), needs="read", name=tp.topic)
                if not error.retriable:
                    found[tp] = error
            elif (batch := _first_batch(data, places[tp][0])) is not None:
                found[tp], is_first = batch, False
            elif is_first or data.error_code:
                found[tp] = None
    return found, error


def _first_batch(data: PartitionData, offset: int) -> Batch | None:
    assert data.records is None or isinstance(data.records, bytes | bytearray | memoryview)
    records = memoryview(data.records or b"")
    with suppress(CorruptBatchError):
        for at, header in iter_batches(records):
            if header.next_offset > offset:
                return Batch(header, records[at : at + header.size])
    return None
