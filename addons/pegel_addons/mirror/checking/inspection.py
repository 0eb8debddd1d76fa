"""Looks at a route from outside, while its mirror may run elsewhere: status, check and switch."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, PegelError
from pegel.runtime import Clock
from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_addons.mirror.copying.copies import describe_copies, ends_of_copies
from pegel_addons.mirror.copying.groups import GroupTranslator
from pegel_addons.mirror.progress.comparing import Comparison, Log, compare_keys, compare_records
from pegel_addons.mirror.progress.history import History
from pegel_addons.mirror.progress.ledger import Ledger, OffsetMap
from pegel_addons.mirror.progress.offset_map import Side
from pegel_addons.mirror.progress.positions import Position
from pegel_addons.mirror.progress.source import Source, copy_of, describe_source
from pegel_addons.mirror.progress.verdict import (
    CopyEnd,
    Kind,
    Seen,
    Verdict,
    assess,
    waiting_offsets,
)
from pegel_addons.mirror.routing.routes import MirrorError, Route
from pegel_tools.copying.asking import all_hidden_topics, each, topic_ids
from pegel_tools.copying.proof import bounds_of, headers_at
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
        await self._look_again(seen, ledger)
        seen.hidden = await self._hidden_topics()
        known = seen.known(route)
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

    async def _hidden_topics(self) -> frozenset[str] | None:
        try:
            return await all_hidden_topics(self.source)
        except AuthorizationError:
            return None
        except PegelError as error:
            if not error.retriable:
                raise
            return frozenset()  # a broker is down, and the verdict names what that costs

    async def look_at_copies(self, seen: Seen) -> None:
        """Add to ``seen`` the copies' settings, and how their logs begin and end."""
        route, source, there = self.route, seen.source, self.destination
        existing = {topic.name: topic for topic in await there.admin.list_topics()}
        names = {*source.topics, *(tp.topic for tp, _ in source.missing(route, seen.positions))}
        seen.copies = await describe_copies(there, existing, [*map(route.copy_name, sorted(names))])
        known = seen.known(route)
        seen.copy_ends = await self._copy_ends(known)
        seen.deleted_heads = await self._deleted_heads(seen, known)

    async def _deleted_heads(
        self, seen: Seen, known: Mapping[TopicPartition, Position]
    ) -> dict[TopicPartition, bool]:
        route, source = self.route, seen.source
        starts = {tp: end.bounds.start for tp, end in seen.copy_ends.items()}
        # Each cluster deletes at its own time, so expired records may be missing in the copy.
        kept_since_ms: dict[TopicPartition, int] = {}
        for tp in known:
            if starts[tp]:
                limit = retention_limit(source.topics[tp.topic].settings, RETENTION_MS)
                kept_since_ms[tp] = int(max(0, self.clock.wall_ms() + _SKEW_MS - limit))
        firsts = await self.source.admin.list_offsets(kept_since_ms) if kept_since_ms else {}
        offsets = OffsetMap(self.destination, route)

        async def is_lacking(tp: TopicPartition) -> bool | None:
            copy, position = copy_of(route, tp), known[tp]
            if not 0 <= firsts[tp].offset < position.end.source:
                return False
            at = await offsets.translate(copy, position, firsts[tp].offset, Side.SOURCE)
            if at is not None:
                return at < starts[tp]
            # That record is older than the offset map. The copy's first one may not be.
            if starts[tp] >= position.end.copy:
                return True
            at = await offsets.translate(copy, position, starts[tp], Side.COPY)
            return None if at is None else True

        found = zip(firsts, await each(firsts, is_lacking), strict=True)
        return {tp: bool(lacks) for tp, lacks in found if lacks is not False}

    async def _copy_ends(
        self, known: Mapping[TopicPartition, Position]
    ) -> dict[TopicPartition, CopyEnd]:
        positions = {copy_of(self.route, tp): position for tp, position in known.items()}
        ends = await ends_of_copies(self.destination, positions, is_fenced=False)
        return {tp: ends[copy_of(self.route, tp)] for tp in known}

    async def _look_again(self, seen: Seen, ledger: Ledger) -> None:
        """Repeat the look at copies that differ: a running mirror's commit reaches logs in turn."""
        route, suspects = self.route, seen.contradicted(self.route)
        again = {tp: p for tp, p in seen.known(route).items() if copy_of(route, tp) in suspects}
        if not again:
            return
        await asyncio.sleep(_SETTLE)
        await ledger.refresh(self.destination)
        # If the mirror has appended since, it has found the end where it belongs.
        unmoved = {
            tp: position
            for tp, position in again.items()
            if ledger.positions.get(copy_of(route, tp), position).end == position.end
        }
        others = {tp: end for tp, end in seen.copy_ends.items() if tp not in again}
        seen.copy_ends = others | await self._copy_ends(unmoved)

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
        ledger, least, deadline = Ledger(self.route), None, 0.0
        while True:
            await ledger.refresh(self.destination)
            behind = await self._behind(source, ends, ledger)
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

    async def _behind(
        self, source: Source, ends: Mapping[TopicPartition, int], ledger: Ledger
    ) -> dict[TopicPartition, int]:
        """How many offsets each partition still has to copy; raises if one is stopped."""
        route, behind = self.route, {}
        stored = {tp: p for tp in ends if (p := ledger.positions.get(copy_of(route, tp)))}
        for tp, end in ends.items():
            if tp not in stored or stored[tp].source_id != source.topics[tp.topic].topic_id:
                behind[tp] = end
            elif stored[tp].offset < end:
                behind[tp] = end - stored[tp].cursor.offset
        if behind and not any(position.problem for position in stored.values()):
            return behind  # without listing all topics at every poll
        ids = await topic_ids(self.destination)
        for tp, position in stored.items():
            copy_id = ids.get(route.copy_name(tp.topic))
            if position.problem and not position.is_remedied(copy_id):
                raise MirrorError(f"{tp} is stopped: {position.problem}")
            if position.copy_id != copy_id:
                behind[tp] = ends[tp]
        return behind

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
