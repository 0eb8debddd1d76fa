"""Reads records by their offsets, without a consumer."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from pegel.cluster.cluster import Cluster
from pegel.cluster.list_offsets import EARLIEST, LATEST, list_offsets
from pegel.cluster.stored_batches import read_partitions
from pegel.errors import CorruptResponseError
from pegel.protocol.record_batch.batch import explain_unreadable, iter_batches
from pegel.protocol.record_batch.columns import Record
from pegel.protocol.record_batch.compression import Buffer, CorruptBatchError
from pegel.protocol.record_batch.decode import decode_batch
from pegel.types import TopicPartition
from pegel_addons.queues.cli.dead_letters.letter import Place

# Partitions of which the last response is kept.
_KEPT_MAX = 32


class _Response(NamedTuple):
    """All records from ``start`` up to ``next_offset``, by their offsets."""

    start: int
    next_offset: int
    records: dict[int, Record]


def _decoded(data: Buffer, _aborted: object, start: int, _end: int) -> _Response:
    records: dict[int, Record] = {}
    next_offset = start
    for position, header in iter_batches(data):
        if not header.is_control:
            try:
                batch = decode_batch(data, position)
            except CorruptBatchError as error:
                if next_offset > start:
                    break  # the caller may need only the records before this batch
                raise CorruptResponseError(explain_unreadable(header, error)) from None
            records |= {record.offset: record for record in batch.records()}
        next_offset = max(next_offset, header.last_offset + 1)
    return _Response(start, next_offset, records)


class Records:
    """Reads records and offsets from their leaders.

    Each call may wait ``timeout`` seconds for a broker, and raises PegelError after that.
    """

    def __init__(self, cluster: Cluster, timeout: float) -> None:
        self._cluster = cluster
        self._timeout = timeout
        self._kept: dict[TopicPartition, _Response] = {}

    async def topic_id(self, topic: str) -> str:
        return str((await self._cluster.metadata.topic(topic, timeout=self._timeout)).topic_id)

    async def extents(self, topic: str) -> dict[TopicPartition, range]:
        """The offsets that each partition has now."""
        found = await self._cluster.metadata.topic(topic, timeout=self._timeout)
        partitions = [TopicPartition(topic, number) for number in range(len(found.partitions))]
        starts = await self._offsets(partitions, EARLIEST)
        ends = await self.ends(partitions)
        return {tp: range(starts[tp], ends[tp]) for tp in partitions}

    async def ends(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        return await self._offsets(partitions, LATEST)

    async def _offsets(
        self, partitions: Iterable[TopicPartition], time: int
    ) -> dict[TopicPartition, int]:
        times = dict.fromkeys(partitions, time)
        found = await list_offsets(self._cluster, times, timeout=self._timeout) if times else {}
        return {tp: one.offset for tp, one in found.items()}

    async def scan(
        self, tp: TopicPartition, offsets: range, on_records: Callable[[Sequence[Record]], None]
    ) -> None:
        """Pass on the records at these offsets, in order and a response at a time."""

        def on_response(response: _Response) -> None:
            on_records([record for at, record in response.records.items() if at in offsets])

        await self._read(tp, offsets, on_response)

    async def at(self, place: Place) -> Record | None:
        """The record at an offset before the end of its partition; None if it was deleted.

        The rest of the response is kept, because the next place is usually close behind.
        """
        kept = self._kept.pop(place.tp, None)
        if kept is None or not kept.start <= place.offset < kept.next_offset:
            responses = [_Response(0, 0, {})]
            await self._read(place.tp, range(place.offset, place.offset + 1), responses.append)
            kept = responses[-1]
        if len(self._kept) >= _KEPT_MAX:
            del self._kept[next(iter(self._kept))]
        self._kept[place.tp] = kept
        return kept.records.get(place.offset)

    async def _read(
        self, tp: TopicPartition, offsets: range, on_response: Callable[[_Response], None]
    ) -> None:
        async def take(_tp: TopicPartition, _start: int, response: _Response) -> None:
            on_response(response)

        if offsets:
            wanted = {tp: (offsets.start, offsets.stop)}
            ids = {tp.topic: await self.topic_id(tp.topic)}
            await read_partitions(
                self._cluster, wanted, ids, _decoded, take, timeout=self._timeout, committed=False
            )
