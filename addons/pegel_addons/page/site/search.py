"""Reads one page of a topic's committed records: all of them, or those that match a filter.

One request reads for a moment, and returns a *cursor*: the position of each partition at which the
next page starts. So nothing is stored between pages, and the browser can show progress and stop.
Timestamps only decide how partitions take turns; each partition is read in the order of its
offsets. Nothing is skipped: if a partition or a schema cannot be read, the request fails.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from heapq import merge
from itertools import islice
from math import inf
from typing import NamedTuple

from pegel.client import AsyncClient
from pegel.cluster.stored_batches import read_partitions
from pegel.errors import PegelError, TopicNotFoundError
from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch import RecordColumns
from pegel.protocol.record_batch.compression import Buffer
from pegel.schemas.reader import Schemas
from pegel.types import ConsumerBatch, ConsumerRecord, TopicPartition
from pegel_addons.page.site.contents import parts_of
from pegel_addons.page.site.search_filter import ScanResult, SearchFilter

# Seconds of one request, and for a partition that does not respond.
SECONDS, _TIMEOUT = 1.5, 10.0
# Records to read at once from all partitions together: few at first, as they may be large, then as
# many as can be read in a quarter of the time.
_FIRST, _MOST, _GROWTH = 200, 4_000_000, 8

Cursor = Mapping[int, int]


class Found(NamedTuple):
    """``at_end``: there are no further records in this direction at the moment.

    ``left``: offsets that are still to be read, which is at least the number of records.
    """

    records: list[ConsumerRecord]
    cursor: dict[int, int]
    scanned: int
    at_end: bool
    left: int


async def search(
    client: AsyncClient,
    topic: str,
    bounds: Cursor,
    cursor: Cursor,
    limit: int,
    wanted: SearchFilter,
    schemas: Schemas | None,
    *,
    backwards: bool,
) -> Found:
    """At most ``limit`` matches between ``cursor`` and ``bounds``; newest first if ``backwards``.

    Raises:
        PegelError: a partition cannot be read.
    """
    at, scanned = dict(cursor), 0
    found: list[ConsumerRecord] = []
    now = client._cluster.clock.monotonic
    began, step = now(), _FIRST
    while True:
        each = max(1, step // max(1, sum(at[p] != bounds[p] for p in at)))
        if backwards:
            window = {p: (max(bounds[p], end - each), end) for p, end in at.items()}
        else:
            window = {p: (begin, min(bounds[p], begin + each)) for p, begin in at.items()}
        started = now()
        look = _Matches(client, wanted, schemas, limit - len(found), backwards=backwards)
        await look.at(topic, window)
        spent = now() - started
        matches = {p: look.matches.get(p, []) for p in window}
        # A search shows what it finds at once, as the next match may be millions of records away.
        unfinished = () if wanted else {p for p, span in window.items() if bounds[p] not in span}
        chosen = _interleave(matches, unfinished, look.limit, backwards=backwards)
        found += chosen
        for p, (begin, end) in window.items():
            before, at[p] = at[p], begin if backwards else max(begin, end)
            taken = sum(record.partition == p for record in chosen)
            if taken < len(matches[p]):  # the others come with the next request
                at[p] = matches[p][taken].offset + backwards
            scanned += min(look.scanned.get(p, 0), abs(at[p] - before))
        left = sum(abs(bounds[p] - offset) for p, offset in at.items())
        if not left or len(found) >= limit or now() - began >= SECONDS:
            return Found(found, at, scanned, not left, left)
        step = next_step(step, spent)
        if chosen and not wanted:  # only gaps are a reason to read much more than a page
            step = min(step, 2 * limit * len(window))


def _interleave(
    matches: Mapping[int, Sequence[ConsumerRecord]],
    unfinished: Collection[int],
    limit: int,
    *,
    backwards: bool,
) -> list[ConsumerRecord]:
    """Merge the first records of the partitions by their timestamps.

    Stops when an ``unfinished`` partition runs out, because its next record may be due first.
    """
    if not all(matches[partition] for partition in unfinished):
        return []
    chosen = []
    for record in islice(merge(*matches.values(), key=_age, reverse=backwards), limit):
        chosen.append(record)
        if record.partition in unfinished and record is matches[record.partition][-1]:
            break
    return chosen


def _age(record: ConsumerRecord) -> tuple[int, int, int]:
    return record.timestamp, record.offset, record.partition


def next_step(step: int, seconds: float) -> int:
    """How many records to read at once, after ``step`` of them took ``seconds``."""
    in_time = int(step * SECONDS / 4 / max(seconds, 0.001))
    return max(1, min(_MOST, _GROWTH * step, in_time))


class _Matches:
    """The first matches in some part of the log, in the order of the search.

    ``matches`` has at most one more than ``limit`` of each partition, ``scanned`` the number of all
    records there.
    """

    def __init__(
        self,
        client: AsyncClient,
        wanted: SearchFilter,
        schemas: Schemas | None,
        limit: int,
        *,
        backwards: bool,
    ) -> None:
        self._cluster = client._cluster
        self._wanted, self._schemas = wanted, schemas
        self.limit, self._backwards = limit, backwards
        self.matches: dict[int, list[ConsumerRecord]] = {}
        self.scanned: dict[int, int] = {}
        self._worked = 0.0  # seconds since the last rest

    async def at(self, topic: str, window: Mapping[int, tuple[int, int]]) -> None:
        """Raises PegelError."""
        spans = {TopicPartition(topic, p): span for p, span in window.items() if span[0] < span[1]}
        known = await self._cluster.metadata.topic(topic, timeout=_TIMEOUT, needs="read")
        gone = await read_partitions(
            self._cluster,
            spans,
            {topic: str(known.topic_id)},
            self._sift,
            self._search_batches,
            timeout=_TIMEOUT,
            committed=True,
        )
        if gone:
            raise TopicNotFoundError(f"topic {topic!r} has been deleted")

    def _sift(
        self,
        records: Buffer,
        aborted: Sequence[AbortedTransaction] | None,
        position: int,
        end: int,
    ) -> ScanResult:
        began = self._cluster.clock.monotonic()
        found = self._wanted.sift(records, aborted, position, end)
        self._worked += self._cluster.clock.monotonic() - began
        return found

    async def _search_batches(self, tp: TopicPartition, _start: int, sifted: ScanResult) -> None:
        await self._pause_for_broker()
        self.scanned[tp.partition] = self.scanned.get(tp.partition, 0) + sifted.scanned
        for batch in sifted.batches:
            began = self._cluster.clock.monotonic()
            found = await self._pick(tp, batch)
            self._worked += self._cluster.clock.monotonic() - began
            if self._backwards:
                before = self.matches.get(tp.partition, [])
                self.matches[tp.partition] = [*reversed(found), *before][: self.limit + 1]
            else:
                kept = self.matches.setdefault(tp.partition, [])
                kept += found[: self.limit + 1 - len(kept)]
            await self._pause_for_broker()

    async def _pause_for_broker(self) -> None:
        """A broker that serves the page has other work: half of the time is for that."""
        rest, self._worked = self._worked, 0.0
        await asyncio.sleep(rest)

    async def _pick(self, tp: TopicPartition, batch: RecordColumns) -> list[ConsumerRecord]:
        key = self._wanted.key
        records = [r for r in ConsumerBatch(*tp, batch) if not key or r.key == key]
        decoded: dict[int, list[str]] = {}
        if self._schemas is not None and (self._wanted.text or self._wanted.field):
            written = {r.offset: parts_of(r) for r in records}
            each = (part for parts in written.values() for part in parts)
            readings = await self._schemas.read(each, seconds=inf)
            silence = self._schemas.silence
            if silence and any(reading.remark == silence for reading in readings.values()):
                raise PegelError(f"not everything can be searched: {silence}")
            for offset, parts in written.items():
                decoded[offset] = [readings[p].text for p in parts if p is not None]
        return [r for r in records if self._wanted.matches(r, decoded.get(r.offset, []))]
