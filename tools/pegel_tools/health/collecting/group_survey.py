"""All groups with their topics and lag, from a few requests to each broker."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from pegel.admin.describe_groups import describe_at
from pegel.admin.group_kinds import GroupKind, GroupPosition
from pegel.admin.lag import cheap_searches
from pegel.admin.listings import GROUPS_TOPIC, list_on_all_brokers, offline
from pegel.admin.types import GroupDescription, GroupListing
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.network.pool import Endpoint
from pegel.cluster.request_splitting import in_portions
from pegel.consumer.commits.offsets import fetch_offsets
from pegel.errors import PegelError, UnsupportedVersionError, broker_error
from pegel.monitoring.lag import LagClock, RecordAt, Watermarks, reads_whole_topics
from pegel.monitoring.leaders import LeaderQuestions, leaders_in
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.metadata import MetadataResponse
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchResponse,
)
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.turns import completed
from pegel.types import TopicPartition
from pegel_tools.health.collecting.gaps import Gaps

_GROUPS_AT_ONCE = 200
_NOWHERE = GroupPosition(-1, None)

_Positions = dict[TopicPartition, GroupPosition]
_Places = dict[TopicPartition, set[int]]  # the distinct offsets of all groups in each partition


@dataclass(slots=True)
class SurveyedGroup:
    """None stands for what is unknown; ``lags`` has the unread records of each partition."""

    listing: GroupListing
    description: GroupDescription | None = None
    positions: _Positions | None = None
    lags: dict[TopicPartition, int | None] = field(default_factory=dict)


class GroupSurvey:
    """What cannot be read goes to ``gaps``; ``lacks_broker`` says that a list is missing."""

    def __init__(
        self, cluster: Cluster, kinds: Mapping[str, GroupKind], timeout: float, gaps: Gaps
    ) -> None:
        self._cluster, self._kinds, self._timeout, self._gaps = cluster, kinds, timeout, gaps
        self.lacks_broker = False

    async def groups(self, states: Sequence[str]) -> list[SurveyedGroup]:
        """Return the groups, sorted by name. Raises PegelError if no broker lists its groups."""
        lists = await self._list(ListGroupsRequest(states_filter=list(states), wants_left_out=True))
        metadata = await self._cluster.metadata.fetch(
            None, timeout=self._timeout, only_sure_epochs=True
        )
        own = [p for t in metadata.topics if t.name == GROUPS_TOPIC for p in t.partitions]
        if lost := offline(lists.values()) or {p.partition_index for p in own if p.leader_id < 0}:
            self._gaps.add("groups", f"{GROUPS_TOPIC}-{min(lost)} is offline")
        brokers = {b.node_id: Endpoint(b.node_id, b.host, b.port) for b in metadata.brokers}
        answers = await asyncio.gather(*(self._read(brokers.get(n), lists[n]) for n in lists))
        found = {group.listing.group: group for answer in answers for group in answer}
        await self._add_lags(list(found.values()), metadata)
        return [found[name] for name in sorted(found)]

    async def _list(self, request: ListGroupsRequest) -> dict[int, ListGroupsResponse]:
        cluster, kind = self._cluster, ListGroupsResponse
        try:
            return await list_on_all_brokers(cluster, request, kind, "groups", self._timeout)
        except PegelError as error:
            self._gaps.add_error("groups", error)
            self.lacks_broker = True
            brokers = dict(cluster.metadata.view.brokers)
            asked = [
                cluster.pool.ask(at, request, kind, timeout=self._timeout / 5)
                for at in brokers.values()
            ]
            answers = await asyncio.gather(*(self._gaps.read("groups", one, None) for one in asked))
            found = {
                n: one
                for n, one in zip(brokers, answers, strict=True)
                if one is not None and not one.error_code
            }
            if not found:
                raise
            return found

    async def _read(self, at: Endpoint | None, listed: ListGroupsResponse) -> list[SurveyedGroup]:
        groups = [
            SurveyedGroup(GroupListing(g.group_id, g.group_state, g.group_type, g.protocol_type))
            for g in listed.groups
        ]
        if at is None:
            self._gaps.add("lag", "a coordinator has just left the cluster")
            return groups
        readers = [g for g in groups if g.listing.protocol_type in {"consumer", "share", ""}]
        try:
            for portion in in_portions(readers, _GROUPS_AT_ONCE):
                await self._read_portion(at, {g.listing.group: g for g in portion})
        except PegelError as error:
            self._gaps.add_error("lag", error)
        return groups

    async def _read_portion(self, at: Endpoint, groups: Mapping[str, SurveyedGroup]) -> None:
        types = {name: group.listing.type.lower() for name, group in groups.items()}
        committing = {}
        for name, code, found in await describe_at(
            self._cluster, at, list(groups), self._timeout, types
        ):
            groups[name].description = found
            if code:
                self._note_refusal(name, code)
            elif kind := self._kinds.get(types[name]):
                groups[name].positions = await kind.positions(name, self._timeout)
            else:
                committing[name] = groups[name]
        if not committing:
            return
        try:
            await self._read_offsets(at, committing)
        except UnsupportedVersionError:  # Kafka before 3.0 takes one group at a time
            for name, group in committing.items():
                offsets = await fetch_offsets(
                    Coordinator(self._cluster, name),
                    None,
                    timeout=self._timeout,
                    require_stable=False,
                )
                group.positions = {tp: GroupPosition(o.offset, None) for tp, o in offsets.items()}

    async def _read_offsets(self, at: Endpoint, groups: Mapping[str, SurveyedGroup]) -> None:
        request = OffsetFetchRequest(
            groups=[OffsetFetchRequestGroup(group_id=name, topics=None) for name in groups]
        )
        response = await self._cluster.pool.ask(
            at, request, OffsetFetchResponse, timeout=self._timeout, min_version=8, max_version=9
        )
        for one in response.groups:
            told = {
                TopicPartition(t.name, p.partition_index): p
                for t in one.topics
                for p in t.partitions
            }
            if code := one.error_code or next(
                (p.error_code for p in told.values() if p.error_code), 0
            ):
                self._note_refusal(one.group_id, code)
            else:
                groups[one.group_id].positions = {
                    tp: GroupPosition(p.committed_offset, None)
                    for tp, p in told.items()
                    if p.committed_offset >= 0
                }

    def _note_refusal(self, group: str, code: int) -> None:
        self._gaps.add_error(
            "lag", broker_error(code, f"group {group!r}", needs="describe", name=group)
        )

    async def _add_lags(self, groups: Sequence[SurveyedGroup], metadata: MetadataResponse) -> None:
        counts = {t.name or "": len(t.partitions) for t in metadata.topics}
        read, places = await completed(_positions(groups, counts))
        unread = await self._unread(places, metadata)
        await completed(self._note_lags(groups, read, unread))

    def _note_lags(
        self,
        groups: Sequence[SurveyedGroup],
        read: Sequence[_Positions],
        unread: Mapping[RecordAt, int],
    ) -> Steps[None]:
        for group, positions in zip(groups, read, strict=True):
            # Without a position, a group of another kind gets only records that are yet to come.
            is_other_kind = group.listing.type.lower() in self._kinds
            for tp, at in positions.items():
                left = 0 if is_other_kind and at is _NOWHERE else at.left
                group.lags[tp] = unread.get(RecordAt(tp, at.start)) if left is None else left
                if group.lags[tp] is None:
                    self._gaps.add("lag", f"{tp} has no leader that responds")
            yield 1 + len(positions)

    async def _unread(self, places: _Places, metadata: MetadataResponse) -> dict[RecordAt, int]:
        leaders = {tp: leader for tp, leader in leaders_in(metadata).items() if tp in places}
        questions = partial(
            LeaderQuestions, self._cluster.pool, self._cluster.random, timeout=self._timeout / 3
        )
        bounds = questions(on_error=partial(self._gaps.add_error, "lag"))
        starts, ends = await asyncio.gather(
            bounds.offsets(leaders, EARLIEST), bounds.offsets(leaders, LATEST)
        )
        watermarks = {tp: Watermarks(starts[tp], ends[tp]) for tp in starts if tp in ends}
        clock = LagClock()
        searches = cheap_searches(await completed(_searches(clock, places, watermarks)))
        # Without the right to read records, the markers of transactions count as lag.
        records = questions(on_error=lambda _error: None)
        clock.note_found(await records.next_records(searches, leaders, at_most=len(searches)))
        return await completed(_unread_records(clock, places, watermarks))


def _positions(
    groups: Sequence[SurveyedGroup], counts: Mapping[str, int]
) -> Steps[tuple[list[_Positions], _Places]]:
    """Return each group's positions, and the distinct offsets in each partition."""
    read: list[_Positions] = []
    places: _Places = {}
    for group in groups:
        read.append(_partitions_of(group, counts))
        for tp, at in read[-1].items():
            places.setdefault(tp, set()).add(at.start)
        yield 1 + len(read[-1])
    return read, places


def _searches(
    clock: LagClock, places: _Places, watermarks: Mapping[TopicPartition, Watermarks]
) -> Steps[dict[RecordAt, range]]:
    searches: dict[RecordAt, range] = {}
    for tp in sorted(places):
        searches |= clock.searches((RecordAt(tp, at) for at in sorted(places[tp])), watermarks)
        yield len(places[tp])
    return searches


def _unread_records(
    clock: LagClock, places: _Places, watermarks: Mapping[TopicPartition, Watermarks]
) -> Steps[dict[RecordAt, int]]:
    unread: dict[RecordAt, int] = {}
    for tp, known in watermarks.items():
        for offset in places[tp]:
            place = RecordAt(tp, offset)
            unread[place] = clock.unread(place, known).records
        yield len(places[tp])
    return unread


def _partitions_of(group: SurveyedGroup, counts: Mapping[str, int]) -> _Positions:
    """The existing partitions that a group has to read, with its position in each."""
    if group.positions is None or group.description is None:
        return {}
    read = set(group.positions).union(*(m.partitions for m in group.description.members))
    if reads_whole_topics(group.description.protocol_type):
        topics = {tp.topic for tp in read}
        read = {TopicPartition(t, n) for t in topics for n in range(counts.get(t, 0))}
    return {tp: group.positions.get(tp, _NOWHERE) for tp in sorted(read) if tp.topic in counts}
