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
    advises_deleting,
    assess,
    copy_problem,
    waiting_offsets,
)
from pegel_tools.copying.asking import each
from pegel_tools.copying.proof import Proof, bounds_of, headers_at
from pegel_tools.copying.settings import RETENTION_MS, retention_limit, tombstones_kept_ms

_POLL = 0.2
# Seconds in which the markers of one transaction reach all its partitions.
_SETTLE = 1.0
# By so much, the clocks of the clusters may differ from ours.
_SKEW_MS = 30_000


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
        await self.look_at_copies(seen)
        known = seen.known(route)
        seen.copy_ends = await self._copy_ends(ledger, known)
        seen.bounds = await bounds_of(self.source, source.readable)
        seen.proofs = await History(self.source, self.destination, route).prove(known, seen.bounds)
        waiting = waiting_offsets(route, seen, seen.bounds, earlier_ends)
        seen.oldest = await headers_at(self.source, waiting)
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

    async def look_at_copies(self, seen: Seen) -> None:
        """Add the copies' settings to ``seen``, and whether they have deleted old records."""
        route, source, there = self.route, seen.source, self.destination
        existing = {topic.name: topic for topic in await there.admin.list_topics()}
        names = {*source.topics, *(tp.topic for tp, _ in source.missing(route, seen.positions))}
        seen.copies = await describe_copies(there, existing, [*map(route.copy_name, sorted(names))])
        known = seen.known(route)
        starts = await BatchFetcher(there).starts(copy_of(route, tp) for tp in known)
        # Each cluster deletes at its own time, so expired records may be missing in the copy.
        kept_since_ms: dict[TopicPartition, int] = {}
        for tp in known:
            if starts[copy_of(route, tp)]:
                limit = retention_limit(source.topics[tp.topic].settings, RETENTION_MS)
                kept_since_ms[tp] = int(max(0, self.clock.wall_ms() + _SKEW_MS - limit))
        firsts = await self.source.admin.list_offsets(kept_since_ms) if kept_since_ms else {}
        offsets = OffsetMap(there, route)

        async def is_lacking(tp: TopicPartition) -> bool | None:
            copy, position = copy_of(route, tp), known[tp]
            if not 0 <= firsts[tp].offset < position.end.source:
                return False
            at = await offsets.translate(copy, position, firsts[tp].offset, Side.SOURCE)
            if at is not None:
                return at < starts[copy]
            # That record is older than the offset map. The copy's first one may not be.
            if starts[copy] >= position.end.copy:
                return True
            at = await offsets.translate(copy, position, starts[copy], Side.COPY)
            return None if at is None else True

        found = zip(firsts, await each(firsts, is_lacking), strict=True)
        seen.deleted_heads = {tp: bool(lacks) for tp, lacks in found if lacks is not False}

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
            remedied = await self._remedied(ledger.positions)
            for tp, end in ends.items():
                position = ledger.positions.get(copy := copy_of(route, tp))
                if copy in remedied:
                    position = None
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

    async def _remedied(self, positions: Mapping[TopicPartition, Position]) -> set[TopicPartition]:
        """The stopped partitions whose copy has been deleted, as their problem advises."""
        stopped = [copy for copy, position in positions.items() if advises_deleting(position)]
        topics = await self.destination.admin.list_topics() if stopped else []
        names = {topic.name for topic in topics}
        return {copy for copy in stopped if copy.topic not in names}

    async def _why_behind(self, partitions: Sequence[TopicPartition]) -> str:
        verdict = await self.status()
        count = counted(len(partitions), "partition")
        if broken := verdict.said(Kind.BROKEN):  # then the positions say nothing about the records
            # A route that never ran, as with swapped sites, is the cause of all the rest.
            cause = verdict.alarms[:1] if verdict.owner is None else []
            return "; ".join([f"{count} not confirmed", *cause, broken[0]])
        reasons = verdict.said(Kind.WAITING, Kind.WARNING)
        reason = reasons[0] if reasons else "is `pegel mirror run` running with these options?"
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
