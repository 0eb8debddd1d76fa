"""A route's two topics in its destination: the positions, and the offset map.

Positions are in a compacted topic and so never expire, as the offsets of a group would. Its keys:
``position/COPY/PARTITION``, ``settings/COPY`` (what the copy follows) and ``owner``. Values are
JSON.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import TopicExistsError, TopicNotFoundError
from pegel.protocol.record_batch import Codec, decode_batch, encode_batch
from pegel.types import TopicPartition
from pegel_addons.mirror.progress.offset_map import Entry, Pair, Side, repeat_interval
from pegel_addons.mirror.progress.positions import Position
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.copying.proof import PROBE_BYTES
from pegel_tools.copying.settings import ANY_TIMESTAMP, CLEANUP_POLICY, TIMESTAMP_TYPE

_OWNER = b"owner"
_BATCH_BYTES = 256 << 10
# The offset map is read in blocks of so many offsets, and so many blocks are kept for one search.
_BLOCK, _BLOCKS_KEPT = 1024, 256
# Each partition that is being copied has an entry within this many of the map's repeat intervals.
_RECENT_INTERVALS = 4
_POSITIONS_SETTINGS = {
    CLEANUP_POLICY: "compact",
    # What is not compacted yet has to be read at every start, and so have the markers.
    "segment.bytes": str(2 << 20),
    "delete.retention.ms": "600000",
    TIMESTAMP_TYPE: ANY_TIMESTAMP[TIMESTAMP_TYPE],
}
_OFFSETS_SETTINGS = {
    CLEANUP_POLICY: "delete",
    "retention.ms": str(30 * 86_400_000),
    "retention.bytes": str(1 << 30),
    "segment.bytes": str(64 << 20),
}

Record = tuple[bytes, bytes]


class Owner(NamedTuple):
    """The process that copies, the id of the cluster that it reads, and when it last said so.

    Attributes:
        topics, same_names: of its route; 0.2.0 wrote neither.
        slowest_ms: how long its slowest recent transaction took, in which it says nothing.
    """

    process: str
    source_cluster: str
    seen_ms: int
    topics: Sequence[str] = ()
    same_names: bool = False
    slowest_ms: int = 0

    def copies(self, route: Route, topic: str) -> bool:
        """Whether its own route asks for this topic, and names the copy as ``route`` does."""
        own = replace(route, topics=tuple(self.topics))
        return self.same_names == route.same_names and own.asks_for(topic)


def owner_record(owner: Owner) -> Record:
    return _OWNER, json.dumps(owner._asdict()).encode()


def position_record(copy: TopicPartition, position: Position) -> Record:
    return f"position/{copy.topic}/{copy.partition}".encode(), position.encode()


def settings_record(copy: str, settings: Mapping[str, str]) -> Record:
    return f"settings/{copy}".encode(), json.dumps(settings).encode()


def entry_record(copy: TopicPartition, position: Position, entry: Entry) -> Record:
    return _entry_key(copy, position), entry.encode()


def _entry_key(copy: TopicPartition, position: Position) -> bytes:
    return f"{copy.topic}/{copy.partition}/{position.generation}".encode()


def as_batches(records: Sequence[Record], now_ms: int) -> list[bytearray]:
    if not records:
        return []
    if len(records) > 1 and sum(len(key) + len(value) for key, value in records) > _BATCH_BYTES:
        half = len(records) // 2
        return as_batches(records[:half], now_ms) + as_batches(records[half:], now_ms)
    keys, values = zip(*records, strict=True)
    return [encode_batch(values, keys=keys, timestamps=now_ms, codec=Codec.LZ4)]


async def create_ledger(client: AsyncClient, route: Route, existing: Sequence[str]) -> None:
    """Create those of the two topics that are not among the ``existing`` ones."""
    wanted = {route.positions_topic: _POSITIONS_SETTINGS, route.offsets_topic: _OFFSETS_SETTINGS}
    for name, settings in wanted.items():
        if name not in existing:
            with suppress(TopicExistsError):
                await client.admin.create_topic(name, partitions=1, config=settings)


class Ledger:
    """What is committed in a route's positions topic; empty if there is none.

    Attributes:
        positions, settings: by the partition or name of the copy.
        readings: grows whenever the topic is read from its beginning again.
    """

    def __init__(self, route: Route) -> None:
        self.tp = TopicPartition(route.positions_topic, 0)
        self.readings = 0
        self._start_over("")

    def _start_over(self, topic_id: str) -> None:
        self._topic_id, self._next_offset = topic_id, 0
        self.readings += 1
        # The last record and its offset. If the topic no longer has it, it may have been cut back.
        self._last: tuple[int, Record] | None = None
        self._is_own_commit = False
        self.owner: Owner | None = None
        self.positions: dict[TopicPartition, Position] = {}
        self.settings: dict[str, dict[str, str]] = {}

    async def refresh(self, client: AsyncClient, *, settled: bool = False) -> None:
        """Read what is new; with ``settled``, wait for the outcome of all that was written."""
        try:
            topic_id = str((await client.admin.describe_topic(self.tp.topic)).topic_id)
        except TopicNotFoundError:
            if settled:
                raise
            self._start_over("")
            return
        fetcher = BatchFetcher(client)
        end = (await fetcher.ends([self.tp], committed=not settled))[self.tp]
        if topic_id != self._topic_id:
            self._start_over(topic_id)
        if end < self._next_offset and self._is_own_commit and not settled:
            return  # the marker of our own last commit may be on its way, and we know it already
        if not await self._read(fetcher, end):
            self._start_over(topic_id)
            await self._read(fetcher, end)

    async def _read(self, fetcher: BatchFetcher, end: int) -> bool:
        """Apply the records up to ``end``, unless they do not continue those that are known."""
        known = last = self._last
        start = 0 if known is None else known[0]
        latest: dict[bytes, bytes] = {}
        is_continued = known is None
        async for batch in fetcher.read(self.tp, start, end):
            for record in decode_batch(batch.data, check=False).records():
                if record.key and record.value and record.offset >= start:
                    last = (record.offset, (record.key, record.value))
                    is_continued |= last == known
                    latest[record.key] = record.value
        if is_continued:
            self._apply(list(latest.items()))
            self._last, self._next_offset, self._is_own_commit = last, end, False
        return is_continued

    def is_continued_at(self, offset: int) -> bool:
        """Whether a record at this offset follows all that was read or committed."""
        return offset >= self._next_offset

    def apply(self, records: Sequence[Record], next_offset: int) -> None:
        """This process has committed these records, which end at ``next_offset``."""
        self._apply(records)
        self._last, self._next_offset = (next_offset - 1, records[-1]), next_offset
        self._is_own_commit = True

    def _apply(self, records: Sequence[Record]) -> None:
        for key, value in records:
            match key.decode().split("/"):
                case ["position", topic, partition]:
                    self.positions[TopicPartition(topic, int(partition))] = Position.decode(value)
                case ["settings", topic]:
                    self.settings[topic] = json.loads(value)
                case ["owner"]:
                    fields = json.loads(value)
                    self.owner = Owner(**{k: v for k, v in fields.items() if k in Owner._fields})


_Block = dict[bytes, list[bytes]]


class MapEnd(NamedTuple):
    """Where the offset map says that a partition's copying has got to."""

    generation: int
    end: Pair


class OffsetMap:
    """Searches a route's offset map, for positions that were read before its first search."""

    def __init__(self, client: AsyncClient, route: Route) -> None:
        self._fetcher, self._tp = BatchFetcher(client), TopicPartition(route.offsets_topic, 0)
        # Searches take turns, so that each finds the blocks that the others have read.
        self._turn = asyncio.Lock()
        self._blocks: dict[int, _Block] = {}
        self._start = self._end = -1

    async def translate(
        self, copy: TopicPartition, position: Position, offset: int, side: Side
    ) -> int | None:
        """The offset on the other side; ``None`` if the map does not have it (any more)."""
        fetcher, tp, key = self._fetcher, self._tp, _entry_key(copy, position)
        async with self._turn:
            await self._find_bounds()
            found = await self._search(key, offset, side)
            if found is not None:
                return found
            # The marker of the last transaction may reach the map later than the positions.
            if (end := (await fetcher.ends([tp], committed=False))[tp]) > self._end:
                self._blocks.pop(self._end // _BLOCK, None)
                self._end = end
                found = await self._search(key, offset, side)
            return found

    async def recent_ends(self, partitions: int) -> dict[TopicPartition, MapEnd]:
        """By partition of the copy, what its last entry says; ``partitions``: all of the route."""
        await self._find_bounds()
        start = max(self._start, self._end - _RECENT_INTERVALS * repeat_interval(partitions))
        last = {
            key.rpartition(b"/")[0]: (key, value)
            async for key, value in self._read(start, self._end)
        }
        ends = {}
        for key, value in last.values():
            topic, partition, generation = key.decode().split("/")
            end = MapEnd(int(generation), Entry.decode(value).end)
            ends[TopicPartition(topic, int(partition))] = end
        return ends

    async def _find_bounds(self) -> None:
        if self._start < 0:
            self._end = (await self._fetcher.ends([self._tp]))[self._tp]
            self._start = (await self._fetcher.starts([self._tp]))[self._tp]

    async def _read(self, start: int, end: int) -> AsyncIterator[Record]:
        async for batch in self._fetcher.read(self._tp, start, end, max_bytes=PROBE_BYTES):
            for record in decode_batch(batch.data, check=False).records():
                if record.key and record.value and start <= record.offset < end:
                    yield record.key, record.value

    async def _search(self, key: bytes, offset: int, side: Side) -> int | None:
        blocks = -(-self._end // _BLOCK)
        low, high = self._start // _BLOCK, blocks
        while low < high:
            middle = (low + high) // 2
            number, values = await self._next_entries(key, middle, high)
            if not values or offset < Entry.decode(values[0]).start[side]:
                high = middle
            elif offset >= Entry.decode(values[-1]).end[side]:
                low = number + 1
            else:
                # Records are copied again if the copy and its position have both lost them, and the
                # map may have kept the old entries. The new entries count, and they may begin in
                # the next block.
                _, later = await self._next_entries(key, number + 1, blocks)
                newest_first = map(Entry.decode, reversed(values + later))
                answers = (entry.translate(offset, side) for entry in newest_first)
                return next((answer for answer in answers if answer is not None), None)
        return None

    async def _next_entries(self, key: bytes, start: int, end: int) -> tuple[int, list[bytes]]:
        """Return the first block in this range that has the key: its number and its entries."""
        for number in range(start, end):
            if values := (await self._block(number)).get(key):
                return number, values
        return end, []

    async def _block(self, number: int) -> _Block:
        """The entries of a block, by key. The blocks that were used last are kept."""
        if (block := self._blocks.pop(number, None)) is None:
            block = {}
            start, end = max(self._start, number * _BLOCK), min(self._end, (number + 1) * _BLOCK)
            async for key, value in self._read(start, end):
                block.setdefault(key, []).append(value)
        self._blocks[number] = block
        if len(self._blocks) > _BLOCKS_KEPT:
            del self._blocks[next(iter(self._blocks))]
        return block
