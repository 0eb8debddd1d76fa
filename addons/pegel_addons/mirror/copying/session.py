"""Copies with one epoch of the producer: fetch, write in a transaction, and again."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from pegel.batches import Appended, BatchFetcher, BatchProducer, Fetched
from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import CorruptBatchError
from pegel.protocol.record_batch.compression import Buffer
from pegel.runtime import Clock
from pegel.types import TopicPartition
from pegel_addons.mirror.copying.copies import Prepared
from pegel_addons.mirror.copying.packing import Packed, give_up, pack, readable
from pegel_addons.mirror.progress.history import History
from pegel_addons.mirror.progress.ledger import (
    Ledger,
    Owner,
    Record,
    as_batches,
    entry_record,
    owner_record,
    position_record,
    settings_record,
)
from pegel_addons.mirror.progress.offset_map import Run, entries, repeat_interval, standstill
from pegel_addons.mirror.progress.positions import Problem, advance
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.copying.pace import Pace
from pegel_tools.copying.proof import Doubts, Mark, Proof

# While it keeps up, records wait so long for others: each transaction costs a marker per partition.
_LINGER = 0.25
# The owner is written at least so often, which also finds a dead link or a successor.
OWNER_INTERVAL_MS = 5_000
# A transaction grows while it takes less than a second, or than some round trips on a distant link.
# Larger batches are split, so that one topic does not hold up the others for long.
_SMALLEST_BYTES, _LARGEST_BYTES = 64 << 10, 8 << 20
_TRANSACTION_SECONDS, _ROUND_TRIPS, _LONGEST_AIM = 1.0, 12, 15.0
# The slowest transaction counts half after this many seconds.
_HALF_LIFE = 3600.0

_Results = dict[TopicPartition, Fetched | PegelError]


@dataclass(slots=True)
class Totals:
    """What a process has copied on one route.

    Attributes:
        size: in bytes, as they are sent.
        slowest: seconds that its slowest recent transaction took, even one that failed.
    """

    records: int = 0
    size: int = 0
    slowest: float = 0.0


class Session:
    """Any ``PegelError`` ends it. At most two fetches are in memory, whatever the backlog."""

    def __init__(
        self,
        route: Route,
        *,
        source: AsyncClient,
        history: History,
        producer: BatchProducer,
        ledger: Ledger,
        prepared: Prepared,
        owner: Owner,
        totals: Totals,
        clock: Clock,
    ) -> None:
        self._route, self._history, self._producer = route, history, producer
        self._fetcher, self._doubts = BatchFetcher(source), Doubts(source)
        self._ledger, self._owner, self._totals, self._clock = ledger, owner, totals, clock
        self._settings = prepared.settings
        # Both by partition of the copy. Positions run ahead of the ledger until they are committed.
        self._positions, self._targets = prepared.positions, prepared.targets
        self._pace = Pace(route.rate)
        self._largest = int(min(_LARGEST_BYTES, route.rate or _LARGEST_BYTES))
        self._max_bytes = min(_SMALLEST_BYTES, self._largest)
        self._round_trip = 0.0
        # For the offset map: the partitions with recent entries, and whether the others are due.
        self._mapped: set[TopicPartition] = set()
        self._are_ends_due = False

    @property
    def has_problems(self) -> bool:
        return any(position.problem for position in self._positions.values())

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
                while not (await asyncio.wait([fetching], timeout=OWNER_INTERVAL_MS / 1000))[0]:
                    await self._commit([])  # on a slow link; this says that the mirror is alive
                results = fetching.result()
                await self._prove(results)
                packed = self._advance(results)
                has_backlog = any(
                    isinstance(found, Fetched) and found.has_more and found.next != found.at
                    for found in results.values()
                )
                fetching = asyncio.create_task(self._fetch(has_backlog=has_backlog))
                size = await self._timed_write(packed)
                now = self._clock.monotonic()
                self._adapt_size(now - began, is_full=has_backlog or size >= self._max_bytes)
                # Errors return at once, and must not make this a busy loop.
                idle = 0.0 if size or has_backlog else began + _LINGER - now
                await asyncio.sleep(max(idle, self._pace.pause(began, size) - (now - began)))
        finally:
            fetching.cancel()
            await asyncio.gather(fetching, return_exceptions=True)

    def _adapt_size(self, seconds: float, *, is_full: bool) -> None:
        aim = min(max(_TRANSACTION_SECONDS, _ROUND_TRIPS * self._round_trip), _LONGEST_AIM)
        if seconds > 2 * aim:
            self._max_bytes = min(max(self._max_bytes // 2, _SMALLEST_BYTES), self._largest)
        elif is_full and seconds < aim:
            self._max_bytes = min(self._max_bytes * 2, self._largest)

    async def _fetch(self, *, has_backlog: bool) -> _Results:
        """By partition of the copy."""
        copies = {target.original: tp for tp, target in self._targets.items()}
        results = await self._fetcher.fetch(
            {original: self._positions[tp].cursor for original, tp in copies.items()},
            max_bytes=self._max_bytes,
            wait=0.0 if has_backlog else _LINGER,
        )
        return {copies[original]: found for original, found in results.items()}

    async def _prove(self, results: _Results) -> None:
        """Take out the results that do not continue what was copied, and rewind their positions."""
        fetched = {
            target.original: (tp, found)
            for tp, found in results.items()
            if (target := self._targets.get(tp)) is not None
            and isinstance(found, Fetched)
            and str(found.topic_id) == self._positions[tp].source_id
        }
        doubted = {at: self._positions[fetched[at][0]] for at in self._doubts.arisen(fetched)}
        proofs = await self._history.prove(doubted) if doubted else {}
        for original, (tp, found) in fetched.items():
            if isinstance(proof := proofs.get(original), PegelError):
                results[tp] = proof
            elif proof is Proof.DIFFERENT or found.is_truncated:
                del results[tp]
                now_ms = self._clock.wall_ms()
                rewound = await self._history.rewind(original, self._positions[tp], now_ms)
                self._positions[tp] = rewound

    def _advance(self, results: _Results) -> dict[TopicPartition, list[Packed]]:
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
            max_bytes = min(target.max_batch_bytes, max(self._max_bytes, _SMALLEST_BYTES))
            try:
                batches = list(pack(found.batches, found.at.offset, max_bytes))
            except CorruptBatchError as error:
                before, problem = readable(found.batches)
                if not before or not problem:
                    self._stop(tp, problem or f"offset {found.at.offset} cannot be copied: {error}")
                    continue
                # Copy these first: giving the unreadable batch up deletes them in the source.
                batches = list(pack(before, found.at.offset, max_bytes))
                resume_at = before[-1].header.next_offset
            if found.next != found.at or not found.has_more:  # or else others filled the response
                now_ms = self._clock.wall_ms()
                self._positions[tp] = advance(position, found, now_ms, target.tombstones_kept_ms)
            if resume_at is not None:
                self._positions[tp] = replace(self._positions[tp], offset=resume_at, epoch=-1)
            if batches:
                packed[tp] = batches
        # The others come first next time. A request lists partitions by topic, so topics move too.
        served = {tp.topic for tp in packed}
        order = sorted(self._targets, key=lambda tp: (tp.topic in served, tp in packed))
        self._targets = {tp: self._targets[tp] for tp in order}
        return packed

    def _stop(self, tp: TopicPartition, problem: str) -> None:
        self._positions[tp] = self._positions[tp].stopped_by(Problem(problem))
        del self._targets[tp]

    async def _timed_write(self, packed: Mapping[TopicPartition, Sequence[Packed]]) -> int:
        began, totals = self._clock.monotonic(), self._totals
        try:
            return await self._write(packed)
        finally:
            seconds = self._clock.monotonic() - began
            totals.slowest = max(seconds, totals.slowest * 0.5 ** (seconds / _HALF_LIFE))

    async def _write(self, packed: Mapping[TopicPartition, Sequence[Packed]]) -> int:
        """One transaction, if there is anything to say; returns the size of its records."""
        sent = {tp: [batch.data for batch in batches] for tp, batches in packed.items()}
        mapped: list[Record] = []
        written: list[Packed] = []
        for tp, appended in (await self._producer.send(sent)).items():
            mapped += self._place(tp, packed[tp], appended)
            written += packed[tp][: len(appended.offsets)]
        if mapped and self._are_ends_due:
            # The position of a stopped partition may be older than its last entry in the map.
            mapped += [
                entry_record(tp, position, standstill(position.end))
                for tp, position in self._positions.items()
                if tp in self._targets and tp not in self._mapped and position.end.copy
            ]
            self._mapped, self._are_ends_due = set(), False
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
        marker = Mark.of_commit(target.next_offset, self._producer.producer_id)
        target.next_offset = marker.end
        mapped = [entry_record(tp, position, entry) for entry in entries(position.end, runs)]
        if runs:
            count = sum(run.length for run in runs)
            records = None if position.records is None else position.records + count
            end = runs[-1].end
            self._positions[tp] = replace(position, end=end, copy_mark=marker, records=records)
            self._mapped.add(tp)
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
            slowest_ms = int(self._totals.slowest * 1000)
            self._owner = self._owner._replace(seen_ms=now_ms, slowest_ms=slowest_ms)
            records.append(owner_record(self._owner))
        if not records:
            return
        batches: dict[TopicPartition, Sequence[Buffer]] = {ledger.tp: as_batches(records, now_ms)}
        offset_map = TopicPartition(self._route.offsets_topic, 0)
        if mapped:
            batches[offset_map] = as_batches(mapped, now_ms)
        results = await self._producer.send(batches)
        for appended in results.values():
            if appended.refusal is not None:
                raise appended.refusal
        if not ledger.is_continued_at(results[ledger.tp].offsets[0]):
            # Only changes are written, so the next session has to restore the other positions.
            raise PegelError(f"{ledger.tp.topic} was truncated or created again")
        if mapped:
            every = repeat_interval(len(self._positions))
            # One more offset is taken by the marker.
            self._are_ends_due |= results[offset_map].offsets[0] % every + len(mapped) + 1 >= every
        began = self._clock.monotonic()
        await self._producer.commit()
        self._round_trip = self._clock.monotonic() - began
        ledger.apply(records, results[ledger.tp].offsets[0] + len(records))
