"""A route's two topics in its destination: the positions, and the offset map.

Positions are in a compacted topic and so never expire, as the offsets of a group would. Its keys:
``position/COPY/PARTITION``, ``settings/COPY`` (what the copy follows) and ``owner``. Values are
JSON.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import aclosing, suppress
from typing import NamedTuple

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import TopicExistsError, TopicNotFoundError
from pegel.protocol.record_batch import Codec, decode_batch, encode_batch
from pegel.types import TopicPartition
from pegel_tools.addons.mirror.offset_map import Entry, Side
from pegel_tools.addons.mirror.positions import Position
from pegel_tools.addons.mirror.routes import Route
from pegel_tools.copying.settings import ANY_TIMESTAMP, CLEANUP_POLICY, TIMESTAMP_TYPE

_OWNER = b"owner"
_BATCH_BYTES = 256 << 10
_PROBE_BYTES = 32 << 10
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
    """The process that copies, the id of the cluster that it reads, and when it last said so."""

    process: str
    source_cluster: str
    seen_ms: int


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
    """

    def __init__(self, route: Route) -> None:
        self.tp = TopicPartition(route.positions_topic, 0)
        self._start_over("")

    def _start_over(self, topic_id: str) -> None:
        self._topic_id, self._next_offset = topic_id, 0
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
        if topic_id != self._topic_id or (settled and end < self._next_offset):
            self._start_over(topic_id)
        if end <= self._next_offset:
            return  # the marker of our own last commit may be on its way, and we know it already
        latest: dict[bytes, bytes] = {}
        async for batch in fetcher.read(self.tp, self._next_offset, end):
            records = decode_batch(batch.data, check=False).records()
            latest |= {r.key: r.value for r in records if r.key and r.value}
        self.apply(list(latest.items()), end)

    def apply(self, records: Sequence[Record], next_offset: int) -> None:
        """These are all records that are committed from the last call up to ``next_offset``."""
        for key, value in records:
            match key.decode().split("/"):
                case ["position", topic, partition]:
                    self.positions[TopicPartition(topic, int(partition))] = Position.decode(value)
                case ["settings", topic]:
                    self.settings[topic] = json.loads(value)
                case ["owner"]:
                    fields = json.loads(value)
                    self.owner = Owner(*(fields[name] for name in Owner._fields))
        self._next_offset = next_offset


class OffsetMap:
    """Searches a route's offset map. It has all entries of the positions that were read before."""

    def __init__(self, client: AsyncClient, route: Route) -> None:
        self._fetcher, self._tp = BatchFetcher(client), TopicPartition(route.offsets_topic, 0)

    async def translate(
        self, copy: TopicPartition, position: Position, offset: int, side: Side
    ) -> int | None:
        """The offset on the other side; ``None`` if the map does not have it (any more)."""
        fetcher, tp, key = self._fetcher, self._tp, _entry_key(copy, position)
        start, stable = (await fetcher.starts([tp]))[tp], (await fetcher.ends([tp]))[tp]
        if (found := await self._search(key, offset, side, start, stable)) is not None:
            return found
        # The marker of the last transaction may reach the map later than the positions.
        end = (await fetcher.ends([tp], committed=False))[tp]
        return await self._search(key, offset, side, stable, end)

    async def _search(self, key: bytes, offset: int, side: Side, low: int, high: int) -> int | None:
        while low < high:
            middle = (low + high) // 2
            at, entry = await self._first(key, middle, high) or (high, None)
            if entry is None or offset < entry.start[side]:
                high = middle
            elif offset >= entry.end[side]:
                low = at + 1
            else:
                return entry.translate(offset, side)
        return None

    async def _first(self, key: bytes, start: int, end: int) -> tuple[int, Entry] | None:
        """The first entry with this key between two offsets of the map, and its own offset."""
        async with aclosing(
            self._fetcher.read(self._tp, start, end, max_bytes=_PROBE_BYTES)
        ) as log:
            async for batch in log:
                for record in decode_batch(batch.data, check=False).records():
                    if record.key == key and record.value and start <= record.offset < end:
                        return record.offset, Entry.decode(record.value)
        return None


async def has_records(fetcher: BatchFetcher, tp: TopicPartition, start: int, end: int) -> bool:
    """Whether readers of committed records get any between two offsets."""
    async with aclosing(fetcher.read(tp, start, end, max_bytes=_PROBE_BYTES)) as log:
        return await anext(log, None) is not None
