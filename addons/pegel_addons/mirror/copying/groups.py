"""Translates the offsets of groups from a route's source to its destination.

A group may also read copies of the destination's own topics. Those offsets are translated back,
with the map of the opposite route, which is in the source.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from enum import Enum
from functools import partial
from typing import NamedTuple

from pegel.batches import BatchFetcher
from pegel.client import AsyncClient
from pegel.types import CommittedOffset, TopicPartition
from pegel_addons.mirror.progress.ledger import Ledger, OffsetMap
from pegel_addons.mirror.progress.offset_map import Side
from pegel_addons.mirror.progress.positions import Position
from pegel_addons.mirror.progress.source import copy_of
from pegel_addons.mirror.routing.routes import Route, matches, origins_among
from pegel_tools.copying.asking import each, topic_ids
from pegel_tools.copying.proof import has_records
from pegel_tools.health.collecting.listings import listed_groups

Offsets = Mapping[TopicPartition, CommittedOffset]
_Place = tuple[TopicPartition, int]


class Accuracy(Enum):
    """Unless it is exact, a group would read some records again, or miss those ``DELETED``."""

    EXACT = "exact"
    NOT_COPIED_YET = "it has read records that are not copied yet"
    NOT_IN_MAP = "its offset is older than the offset map"
    THIRD_SITE = "that is a copy from a third site, whose offsets are not translated"
    DELETED = "the destination has deleted its next record, which the source still has"


class Translated(NamedTuple):
    """An offset in a partition of the destination; -1 if there is none to commit."""

    tp: TopicPartition
    offset: int
    accuracy: Accuracy


class Takeover(NamedTuple):
    """How to prepare the destination for the loss of the source.

    Attributes:
        offsets: by group, those to commit there.
        problems: the groups that cannot be prepared, in words.
    """

    offsets: dict[str, Offsets]
    problems: list[str]


class _Link(NamedTuple):
    """Connects a partition of the source with one of the destination.

    ``side`` is what the former is in the ``position``, which is stored for the partition ``copy``.
    """

    there: TopicPartition
    copy: TopicPartition
    position: Position
    side: Side


class GroupTranslator:
    """For one route, with the clients of both its clusters."""

    def __init__(self, source: AsyncClient, destination: AsyncClient, route: Route) -> None:
        self._source, self._destination, self._route = source, destination, route
        self._forth, self._back = Ledger(route), Ledger(route.reversed())
        self._fetcher = BatchFetcher(source)
        # Most groups of a large cluster have not moved since the last call.
        self._exact: dict[tuple[TopicPartition, int, int, int], Translated] = {}
        # By group and partition of the destination, the offsets that are known to be the mirror's.
        self._followed: dict[str, dict[TopicPartition, int]] = {}

    async def read_groups(self, patterns: tuple[str, ...]) -> tuple[dict[str, Offsets], str]:
        """The offsets of the source's groups that match, and a sentence if some may be missing.

        Share groups have no offsets to translate.
        """
        admin = self._source.admin
        groups, why_incomplete = await listed_groups(admin)
        names = [
            listed.group
            for listed in groups
            if listed.type.lower() != "share" and matches(listed.group, patterns)
        ]
        found = await each(names, partial(admin.group_offsets, missing_ok=True))
        offsets: dict[str, Offsets] = dict(zip(names, found, strict=True))
        are_all_named = offsets.keys() >= set(patterns)
        if are_all_named or not why_incomplete:
            return offsets, ""
        return offsets, f"groups in {self._route.source} may be missing, because {why_incomplete}"

    async def translate(
        self, groups: Mapping[str, Offsets]
    ) -> dict[str, dict[TopicPartition, Translated]]:
        """By group and partition of the source; leaves out partitions that no route copies."""
        route = self._route
        listed = await topic_ids(self._source)
        await self._forth.refresh(self._destination)
        if route.reversed().positions_topic in listed:
            await self._back.refresh(self._source)
        maps = {
            Side.SOURCE: OffsetMap(self._destination, route),
            Side.COPY: OffsetMap(self._source, route.reversed()),
        }
        theirs = await topic_ids(self._destination)
        known, self._exact, owner = self._exact, {}, self._forth.owner
        chosen = set(route.chosen_topics(listed))
        readings = self._forth.readings + self._back.readings
        third_sites = tuple(f"{site}." for site in origins_among(listed) - {route.destination})

        async def one(wanted: _Place) -> Translated | None:
            tp, offset = wanted
            if not (links := self._links(tp, listed.get(tp.topic))):
                if tp.topic in chosen and owner is not None and owner.copies(route, tp.topic):
                    return Translated(copy_of(route, tp), -1, Accuracy.NOT_COPIED_YET)
                is_shared = tp.topic in theirs and tp.topic.startswith(third_sites)
                return Translated(tp, -1, Accuracy.THIRD_SITE) if is_shared else None
            there, _, position, side = links[0]
            if side is Side.SOURCE and position.copy_id != theirs.get(there.topic):
                return Translated(there, -1, Accuracy.NOT_COPIED_YET)
            key = (tp, offset, position.generation, readings)
            found = known.get(key) or await self._translate(tp, offset, links, maps)
            if found.accuracy is Accuracy.EXACT:
                self._exact[key] = found
            return found

        wanted = sorted({(tp, at.offset) for some in groups.values() for tp, at in some.items()})
        answers = zip(wanted, await each(wanted, one), strict=True)
        found = await self._mark_deleted({at: there for at, there in answers if there}, one)
        return {
            group: {tp: to for tp, at in offsets.items() if (to := found.get((tp, at.offset)))}
            for group, offsets in groups.items()
        }

    async def plan_takeover(self) -> Takeover:
        """For the route's groups.

        An offset goes back only if the mirror has put it there: the group may have moved already.
        """
        route = self._route
        groups, missing = await self.read_groups(route.groups)
        translated = await self.translate(groups)
        plan = Takeover({}, [missing] if missing else unmatched_groups(route, translated))
        followed, self._followed = self._followed, {}
        for group, found in translated.items():
            now = (
                await self._destination.admin.group_offsets(group, missing_ok=True) if found else {}
            )
            ours = self._followed[group] = followed.get(group, {})
            changed, problems = {}, []
            for tp, there in sorted(found.items()):
                committed = now[there.tp].offset if there.tp in now else -1
                is_exact = there.accuracy is Accuracy.EXACT
                if there.accuracy is Accuracy.DELETED and committed <= there.offset:
                    problems.append(f"{would_miss(route, group, tp)}; raise the copy's retention")
                    continue
                if there.accuracy in {Accuracy.THIRD_SITE, Accuracy.NOT_IN_MAP}:
                    problems.append(would_repeat(group, tp, there.accuracy.value))
                if committed <= there.offset or (is_exact and committed == ours.get(there.tp)):
                    ours[there.tp] = there.offset
                    if committed != there.offset:
                        changed[tp] = there
                elif is_exact and await self._would_skip(group, there, committed):
                    problems.append(
                        f"{group} would skip records of {tp}, because its offset is further ahead "
                        f"in {route.destination}; if the group has moved there, remove it from the "
                        "route, otherwise reset its offsets there"
                    )
            if changed:
                plan.offsets[group] = to_commit(groups[group], changed)
            plan.problems.extend(problems[:1])
        return plan

    async def is_further(self, there: Translated, committed: int) -> bool:
        """Whether the destination has records between a translated offset and a committed one."""
        fetcher = BatchFetcher(self._destination)
        end = min(committed, (await fetcher.ends([there.tp]))[there.tp])
        return await has_records(fetcher, there.tp, there.offset, end)

    async def _would_skip(self, group: str, there: Translated, committed: int) -> bool:
        """Whether a group that does not run in the destination is further there."""
        described = await self._destination.admin.describe_groups([group])
        is_running = any(found.members for found in described.values())
        return not is_running and await self.is_further(there, committed)

    async def _mark_deleted(
        self,
        found: Mapping[_Place, Translated],
        translate: Callable[[_Place], Awaitable[Translated | None]],
    ) -> dict[_Place, Translated]:
        """An exact offset stays true, but retention may pass it at any time."""
        exact = {at: there for at, there in found.items() if there.accuracy is Accuracy.EXACT}
        destination = BatchFetcher(self._destination)
        their_starts = await destination.starts(sorted({there.tp for there in exact.values()}))
        passed = [at for at, there in exact.items() if there.offset < their_starts[there.tp]]
        partitions = sorted({tp for tp, _ in passed})
        starts, ends = await self._fetcher.starts(partitions), await self._fetcher.ends(partitions)
        marked = dict(found)
        for tp, offset in passed:
            # A group that retention has passed in the source too continues at the start there.
            first = max(offset, starts[tp])
            there = found.get((tp, first)) or await translate((tp, first))
            if there is None or there.offset >= their_starts[there.tp]:
                continue
            if await has_records(self._fetcher, tp, first, ends[tp]):
                marked[tp, offset] = found[tp, offset]._replace(accuracy=Accuracy.DELETED)
        return marked

    def _links(self, tp: TopicPartition, topic_id: str | None) -> list[_Link]:
        """The one that reaches furthest comes first. Only a move and its return make two."""
        links = []
        copy = copy_of(self._route, tp)
        forth = self._forth.positions.get(copy)
        if forth is not None and forth.source_id == topic_id:
            links.append(_Link(copy, copy, forth, Side.SOURCE))
        original, back = (
            self._route.reversed().original_name(tp.topic),
            self._back.positions.get(tp),
        )
        if original is not None and back is not None and back.copy_id == topic_id:
            links.append(_Link(TopicPartition(original, tp.partition), tp, back, Side.COPY))
        return sorted(links, key=lambda link: -link.position.end[link.side])

    async def _translate(
        self, tp: TopicPartition, offset: int, links: list[_Link], maps: Mapping[Side, OffsetMap]
    ) -> Translated:
        there, _, position, side = links[0]
        if offset >= position.end[side]:
            is_ahead = await self._has_read_more(tp, position.end[side], offset)
            accuracy = Accuracy.NOT_COPIED_YET if is_ahead else Accuracy.EXACT
            return Translated(there, position.end[side.other], accuracy)
        for _, copy, position, side in links:
            if (found := await maps[side].translate(copy, position, offset, side)) is not None:
                return Translated(there, found, Accuracy.EXACT)
        start = (await BatchFetcher(self._destination).starts([there]))[there]
        return Translated(there, start, Accuracy.NOT_IN_MAP)

    async def _has_read_more(self, tp: TopicPartition, copied: int, offset: int) -> bool:
        if offset == copied:
            return False
        stable = (await self._fetcher.ends([tp]))[tp]
        return offset > stable or await has_records(self._fetcher, tp, copied, offset)


def unmatched_groups(
    route: Route, translated: Mapping[str, Mapping[TopicPartition, Translated]]
) -> list[str]:
    """A sentence for each pattern of the route that chooses no group, such as a mistyped one."""
    return [
        f"no group {pattern} in {route.source} has offsets in a mirrored topic"
        for pattern in route.groups
        if not any(found and matches(group, [pattern]) for group, found in translated.items())
    ]


def would_miss(route: Route, group: str, tp: TopicPartition) -> str:
    return f"{group} would miss records of {tp}, because {route.destination} has deleted them"


def would_repeat(group: str, tp: TopicPartition, reason: str) -> str:
    return f"{group} would read records of {tp} again, because {reason}"


def to_commit(
    offsets: Offsets, translated: Mapping[TopicPartition, Translated]
) -> dict[TopicPartition, CommittedOffset]:
    """The translated offsets with their metadata. Leader epochs mean nothing in another cluster."""
    return {
        there.tp: CommittedOffset(there.offset, -1, offsets[tp].metadata)
        for tp, there in translated.items()
        if there.offset >= 0
    }
