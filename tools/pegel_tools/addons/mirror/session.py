"""Copies with one epoch of the producer: fetch, write in a transaction, and again."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from pegel.batches import Appended, BatchFetcher, BatchProducer, Fetched
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import CorruptBatchError
from pegel.protocol.record_batch.compression import Buffer
from pegel.runtime import Clock
from pegel.types import TopicPartition
from pegel_tools.addons.mirror.copies import Prepared
from pegel_tools.addons.mirror.ledger import (
    Ledger,
    Owner,
    Record,
    as_batches,
    entry_record,
    owner_record,
    position_record,
    settings_record,
)
from pegel_tools.addons.mirror.offset_map import Run, entries
from pegel_tools.addons.mirror.packing import Packed, give_up, pack, readable
from pegel_tools.addons.mirror.positions import Position, advance
from pegel_tools.addons.mirror.routes import Route
from pegel_tools.copying.pace import Pace

_log = logging.getLogger("pegel.mirror")

# While it keeps up, records wait so long for others: each transaction costs a marker per partition.
_LINGER = 0.25
# The owner is written at least so often, which also finds a dead link or a successor.
OWNER_INTERVAL_MS = 5_000
# A transaction grows while it takes less than a second, so a slow link does not run into timeouts.
_SMALLEST_BYTES, _LARGEST_BYTES, _TRANSACTION_SECONDS = 64 << 10, 8 << 20, 1.0

_Results = dict[TopicPartition, Fetched | PegelError]


@dataclass(slots=True)
class Totals:
    """What a process has copied on one route; ``size`` is in bytes, as they are sent."""

    records: int = 0
    size: int = 0


class Session:
    """Any ``PegelError`` ends it. At most two fetches are in memory, whatever the backlog."""

    def __init__(
        self,
        route: Route,
        *,
        fetcher: BatchFetcher,
        producer: BatchProducer,
        ledger: Ledger,
        prepared: Prepared,
        owner: Owner,
        totals: Totals,
        clock: Clock,
    ) -> None:
        self._route, self._fetcher, self._producer = route, fetcher, producer
        self._ledger, self._owner, self._totals, self._clock = ledger, owner, totals, clock
        self._settings = prepared.settings
        # Both by partition of the copy. Positions run ahead of the ledger until they are committed.
        self._positions, self._targets = prepared.positions, prepared.targets
        self._pace = Pace(route.rate)
        self._largest = int(min(_LARGEST_BYTES, route.rate or _LARGEST_BYTES))
        self._max_bytes = min(_SMALLEST_BYTES, self._largest)

    async def begin(self) -> None:
        """Commit the owner, and what the preparation found."""
        await self._commit(
            [
                settings_record(name, settings)
                for name, settings in self._settings.items()
                if settings != self._ledger.settings.get(name)
            ]
        )

    async def run(self, should_end: Callable[[], bool]) -> None:
        """Copy until ``should_end``, which is asked between transactions."""
        fetching = asyncio.create_task(self._fetch(has_backlog=True))
        try:
            while not should_end():
                began = self._clock.monotonic()
                results = await fetching
                packed = self._take(results)
                has_backlog = any(
                    isinstance(found, Fetched) and found.has_more and found.next != found.at
                    for found in results.values()
                )
                fetching = asyncio.create_task(self._fetch(has_backlog=has_backlog))
                size = await self._write(packed)
                now = self._clock.monotonic()
                if now - began > 2 * _TRANSACTION_SECONDS:
                    self._max_bytes = min(max(self._max_bytes // 2, _SMALLEST_BYTES), self._largest)
                elif has_backlog and now - began < _TRANSACTION_SECONDS:
                    self._max_bytes = min(self._max_bytes * 2, self._largest)
                # Errors return at once, and must not make this a busy loop.
                idle = 0.0 if size or has_backlog else began + _LINGER - now
                await asyncio.sleep(max(idle, self._pace.pause(began, size) - (now - began)))
        finally:
            fetching.cancel()
            await asyncio.gather(fetching, return_exceptions=True)

    async def _fetch(self, *, has_backlog: bool) -> _Results:
        """By partition of the copy."""
        copies = {target.original: tp for tp, target in self._targets.items()}
        results = await self._fetcher.fetch(
            {original: self._positions[tp].cursor for original, tp in copies.items()},
            max_bytes=self._max_bytes,
            wait=0.0 if has_backlog else _LINGER,
        )
        return {copies[original]: found for original, found in results.items()}

    def _take(self, results: _Results) -> dict[TopicPartition, list[Packed]]:
        """Move the positions past what was fetched, and return the batches to write."""
        packed = {}
        for tp, found in results.items():
            if (target := self._targets.get(tp)) is None:
                continue  # it was stopped during the fetch
            position = self._positions[tp]
            if isinstance(found, PegelError):
                if not found.retriable:
                    self._stop(tp, f"the source cannot be read: {found}")
                continue
            if str(found.topic_id) != position.source_id:
                continue  # another topic of the same name, for the next session
            resume_at = None
            try:
                batches = list(pack(found.batches, found.at.offset, target.max_batch_bytes))
            except CorruptBatchError as error:
                before, problem = readable(found.batches)
                if not before or not problem:
                    self._stop(tp, problem or f"offset {found.at.offset} cannot be copied: {error}")
                    continue
                # Copy these first: giving the unreadable batch up deletes them in the source.
                batches = list(pack(before, found.at.offset, target.max_batch_bytes))
                resume_at = before[-1].header.next_offset
            if found.next != found.at or not found.has_more:  # or else others filled the response
                now_ms = self._clock.wall_ms()
                self._positions[tp] = advance(position, found, now_ms, target.tombstones_kept_ms)
            if resume_at is not None:
                self._positions[tp] = replace(self._positions[tp], offset=resume_at, epoch=-1)
            if batches:
                packed[tp] = batches
                self._targets[tp] = self._targets.pop(tp)  # the others come first next time
        return packed

    def _stop(self, tp: TopicPartition, problem: str) -> None:
        self._positions[tp] = replace(self._positions[tp], problem=problem)
        del self._targets[tp]

    async def _write(self, packed: Mapping[TopicPartition, Sequence[Packed]]) -> int:
        """One transaction, if there is anything to say; returns the size of its records."""
        sent = {tp: [batch.data for batch in batches] for tp, batches in packed.items()}
        mapped: list[Record] = []
        written: list[Packed] = []
        for tp, appended in (await self._producer.send(sent)).items():
            mapped += self._place(tp, packed[tp], appended)
            written += packed[tp][: len(appended.offsets)]
        await self._commit([], mapped)
        size = sum(len(batch.data) for batch in written)
        self._totals.records += sum(len(batch.offsets) for batch in written)
        self._totals.size += size
        return size

    def _place(
        self, tp: TopicPartition, batches: Sequence[Packed], appended: Appended
    ) -> list[Record]:
        """Note where the batches went; returns the records for the offset map."""
        target, position = self._targets[tp], self._positions[tp]
        runs: list[Run] = []
        for batch, base_offset in zip(batches, appended.offsets, strict=False):
            if base_offset != target.next_offset:
                # The next session aborts this transaction, and looks at what is in between.
                raise PegelError(f"{tp} ended at offset {base_offset}, not at {target.next_offset}")
            runs += batch.runs(base_offset)
            target.next_offset += len(batch.offsets)
        target.next_offset += 1  # the marker
        mapped = [entry_record(tp, position, entry) for entry in entries(position.end, runs)]
        if runs:
            self._positions[tp] = replace(position, end=runs[-1].end)
        if appended.refusal is not None:
            refused = batches[len(appended.offsets)].offsets
            offset = refused[0]
            is_invalid = appended.refusal.code == ErrorCode.INVALID_RECORD
            self._positions[tp] = replace(self._positions[tp], offset=offset, epoch=-1)
            self._stop(
                tp,
                f"the destination refuses the batch at offset {offset} of the source: "
                f"{appended.refusal}{give_up(refused[-1] + 1) if is_invalid else ''}",
            )
        return mapped

    async def _commit(self, records: list[Record], mapped: Sequence[Record] = ()) -> None:
        """Add the positions that have changed to the transaction, and end it."""
        ledger, now_ms = self._ledger, self._clock.wall_ms()
        changed = {tp: p for tp, p in self._positions.items() if p != ledger.positions.get(tp)}
        records += [position_record(tp, position) for tp, position in changed.items()]
        # A batch that is refused again changes no position, but has begun a transaction.
        is_empty = not records and self._producer.in_transaction
        if is_empty or abs(now_ms - self._owner.seen_ms) >= OWNER_INTERVAL_MS:
            self._owner = self._owner._replace(seen_ms=now_ms)
            records.append(owner_record(self._owner))
        if not records:
            return
        batches: dict[TopicPartition, Sequence[Buffer]] = {ledger.tp: as_batches(records, now_ms)}
        if mapped:
            batches[TopicPartition(self._route.offsets_topic, 0)] = as_batches(mapped, now_ms)
        results = await self._producer.send(batches)
        for appended in results.values():
            if appended.refusal is not None:
                raise appended.refusal
        await self._producer.commit()
        for tp, position in changed.items():
            self._report(tp, ledger.positions.get(tp), position)
        ledger.apply(records, results[ledger.tp].offsets[0] + len(records))

    def _report(self, tp: TopicPartition, before: Position | None, now: Position) -> None:
        if now.incident and (before is None or before.incident_ms != now.incident_ms):
            _log.error("%s: %s: %s", self._route, tp, now.incident)
        if now.problem and (before is None or before.problem != now.problem):
            _log.error("%s: %s is stopped: %s", self._route, tp, now.problem)
        elif not now.problem and before is not None and before.problem:
            _log.info("%s: %s continues", self._route, tp)
