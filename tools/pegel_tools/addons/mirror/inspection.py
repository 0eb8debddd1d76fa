"""Looks at a route from outside, while its mirror may run elsewhere: status, check and switch."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.runtime import Clock
from pegel.runtime.plurals import counted
from pegel.types import TopicPartition
from pegel_tools.addons.mirror.comparing import Comparison, Log, compare_keys, compare_records
from pegel_tools.addons.mirror.copies import deleted_copies, describe_copies, ends_of_copies
from pegel_tools.addons.mirror.groups import GroupTranslator
from pegel_tools.addons.mirror.history import History
from pegel_tools.addons.mirror.ledger import Ledger, OffsetMap
from pegel_tools.addons.mirror.offset_map import Side
from pegel_tools.addons.mirror.positions import Position
from pegel_tools.addons.mirror.routes import MirrorError, Route
from pegel_tools.addons.mirror.source import Source, copy_of, describe_source
from pegel_tools.addons.mirror.verdict import (
    CopyEnd,
    Kind,
    Seen,
    Verdict,
    assess,
    copy_problem,
    waiting_offsets,
)
from pegel_tools.copying.asking import each
from pegel_tools.copying.proof import Proof, bounds_of, headers_at
from pegel_tools.copying.settings import tombstones_kept_ms

_POLL = 0.2
# Seconds in which the markers of one transaction reach all its partitions.
_SETTLE = 1.0


@dataclass(frozen=True)
class Inspection:
    """A route, and clients of its clusters. All methods raise ``PegelError``."""

    route: Route
    source: AsyncClient
    destination: AsyncClient
    clock: Clock

    async def status(self) -> Verdict:
        return assess(self.route, await self.look())

    async def look(self) -> Seen:
        """Read the positions, and then ask both clusters whether they confirm them."""
        route, ledger = self.route, Ledger(self.route)
        await ledger.refresh(self.destination)
        source = await describe_source(self.source, route, ledger.positions)
        earlier_ends = await BatchFetcher(self.source).ends(source.readable, committed=False)
        await ledger.refresh(self.destination)
        seen = Seen(self.clock.wall_ms(), source, ledger.owner, dict(ledger.positions))
        existing = {topic.name: topic for topic in await self.destination.admin.list_topics()}
        names = {*source.topics, *(tp.topic for tp, _ in source.missing(route, seen.positions))}
        copies = [route.copy_name(name) for name in sorted(names)]
        seen.copies = await describe_copies(self.destination, existing, copies)
        known = {tp: p for tp in source.readable if (p := seen.position(route, tp)) is not None}
        seen.copy_ends = await self._copy_ends(ledger, known)
        seen.bounds = await bounds_of(self.source, source.readable)
        seen.proofs = await History(self.source, self.destination, route).prove(known, seen.bounds)
        waiting = waiting_offsets(route, seen, seen.bounds, earlier_ends)
        seen.oldest = await headers_at(self.source, waiting)
        seen.deleted_heads = await self._deleted_heads(seen, known)
        if route.groups:
            translator = GroupTranslator(self.source, self.destination, route)
            seen.groups = (await translator.plan_takeover()).problems
        # A mirror that has read on meanwhile was not overtaken by retention, or it says so itself.
        await ledger.refresh(self.destination)
        seen.positions = {**seen.positions} | {
            copy: ledger.positions[copy]
            for tp, position in known.items()
            if position.offset < seen.bounds[tp].start
            and (copy := copy_of(route, tp)) in ledger.positions
        }
        return seen

    async def _copy_ends(
        self, ledger: Ledger, known: Mapping[TopicPartition, Position]
    ) -> dict[TopicPartition, CopyEnd]:
        """Looks twice at copies that differ, as a running mirror's commit reaches logs in turn."""
        route, there = self.route, self.destination
        positions = {copy_of(route, tp): position for tp, position in known.items()}
        ends = await ends_of_copies(there, positions, is_fenced=False)
        suspects = [tp for tp, p in positions.items() if copy_problem(route, tp, p, ends[tp])]
        if suspects:
            await asyncio.sleep(_SETTLE)
            await ledger.refresh(there)
            again = {}
            for tp in suspects:
                now = ledger.positions.get(tp, positions[tp])
                if now.end == positions[tp].end:
                    again[tp] = positions[tp]
                else:  # the mirror has appended since, and so found the end where it belongs
                    ends[tp] = CopyEnd(
                        ends[tp].bounds._replace(end=now.end.copy), Proof.SAME, False
                    )
            ends |= await ends_of_copies(there, again, is_fenced=False)
        return {tp: ends[copy_of(route, tp)] for tp in known}

    async def _deleted_heads(
        self, seen: Seen, known: Mapping[TopicPartition, Position]
    ) -> dict[TopicPartition, int | None]:
        """See ``Seen.deleted_heads``."""
        route, offsets = self.route, OffsetMap(self.destination, self.route)
        trimmed = [
            tp
            for tp, position in known.items()
            if seen.copy_ends[tp].bounds.start and seen.bounds[tp].start < position.end.source
        ]

        async def first_in_copy(tp: TopicPartition) -> int | None:
            start = seen.bounds[tp].start
            return await offsets.translate(copy_of(route, tp), known[tp], start, Side.SOURCE)

        found = dict(zip(trimmed, await each(trimmed, first_in_copy), strict=True))
        lacking = [
            tp
            for tp, at in found.items()
            if at is not None and at < seen.copy_ends[tp].bounds.start
        ]
        firsts = await self.source.admin.list_offsets(dict.fromkeys(lacking, 0)) if lacking else {}
        unknown = dict.fromkeys(tp for tp, at in found.items() if at is None)
        return unknown | {tp: first.timestamp for tp, first in firsts.items()}

    async def ends(self) -> tuple[Source, dict[TopicPartition, int]]:
        """The source now, and the end of each chosen partition, with its open transactions."""
        source = await describe_source(self.source, self.route, {})
        if unmatched := self.route.unmatched_topics(source.names):
            raise MirrorError("; ".join(unmatched))
        return source, await BatchFetcher(self.source).ends(source.partitions, committed=False)

    async def wait_until_copied(
        self, source: Source, ends: Mapping[TopicPartition, int], timeout: float
    ) -> Seen:
        """Wait until the mirror has reached these ends, as long as it moves within ``timeout``.

        That only says that its positions have; the result has what the clusters say to that.
        """
        route, ledger = self.route, Ledger(self.route)
        least, deadline = None, 0.0
        while True:
            await ledger.refresh(self.destination)
            behind: dict[TopicPartition, int] = {}
            for tp, end in ends.items():
                position = ledger.positions.get(copy_of(route, tp))
                if position is not None and position.problem:
                    raise MirrorError(f"{tp} is stopped: {position.problem}")
                if position is None or position.source_id != source.topics[tp.topic].topic_id:
                    behind[tp] = end
                elif position.offset < end:
                    behind[tp] = end - position.cursor.offset
            if not behind:  # only now, because this lists all topics
                deleted = await deleted_copies(self.destination, ledger.positions)
                behind = {tp: end for tp, end in ends.items() if copy_of(route, tp) in deleted}
            if not behind:
                return await self.look()
            if least is None or sum(behind.values()) < least:
                # On a slow link, one transaction may take longer than the timeout.
                slowest = ledger.owner.slowest_ms / 1000 if ledger.owner else 0.0
                least = sum(behind.values())
                deadline = self.clock.monotonic() + (timeout and max(timeout, 3 * slowest))
            if self.clock.monotonic() >= deadline:
                raise MirrorError(await self._why_behind(sorted(behind)))
            await asyncio.sleep(_POLL)

    async def _why_behind(self, partitions: Sequence[TopicPartition]) -> str:
        verdict = await self.status()
        reasons = [*verdict.said(Kind.BROKEN), *verdict.said(Kind.WAITING, Kind.WARNING)]
        reason = reasons[0] if reasons else "is `pegel mirror run` running with these options?"
        count = counted(len(partitions), "partition")
        return f"{count} not copied to the end, such as {partitions[0]}; {reason}"

    async def check(
        self, timeout: float, on_read: Callable[[int], None]
    ) -> tuple[Verdict, dict[TopicPartition, Comparison]]:
        """Compare all that the source has now; ``on_read`` gets the size of each batch read.

        Topics in which the verdict finds a problem are not read.
        """
        route, (source, ends) = self.route, await self.ends()
        seen = await self.wait_until_copied(source, ends, timeout)
        verdict = assess(route, seen)
        broken = {topic.topic for topic in verdict.topics if topic.problems}
        ours, theirs = BatchFetcher(self.source), BatchFetcher(self.destination)
        found = {}
        for tp in seen.source.partitions:
            if tp.topic in broken:
                continue
            copy = copy_of(route, tp)
            end = seen.positions[copy].end
            starts = (await ours.starts([tp]))[tp], (await theirs.starts([copy]))[copy]
            is_compacted = tombstones_kept_ms(seen.source.topics[tp.topic].settings) is not None
            found[tp] = await (compare_keys if is_compacted else compare_records)(
                Log(ours, tp, starts[0], end.source, on_read),
                Log(theirs, copy, starts[1], end.copy, on_read),
            )
        return verdict, found
