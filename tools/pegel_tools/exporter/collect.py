"""Collects the state of a cluster: topics, offsets, groups and their lag."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Awaitable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import chain
from typing import NamedTuple, TypeVar

from pegel.admin.describe_groups import describe_at
from pegel.admin.group_kinds import GroupKind, GroupPosition
from pegel.admin.listings import GROUPS_TOPIC, unlisted
from pegel.admin.types import ShareProgress
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.commits.offsets import fetch_offsets
from pegel.errors import AuthorizationError, PegelError, broker_error
from pegel.monitoring.lag import LagClock, RecordAt, Watermarks, behind_start, reads_whole_topics
from pegel.monitoring.leaders import Leader, LeaderQuestions, leaders_in
from pegel.monitoring.speed import Speeds
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.metadata import MetadataResponse, MetadataResponseTopic
from pegel.text.parsing.addresses import write_address
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.exporter")
T = TypeVar("T")

# Records whose timestamps are requested per collection: each response includes a whole batch.
MAX_TIMESTAMPS = 200
PARTS = ("topics", "groups", "lag")
_NOWHERE = GroupPosition(-1, None)


class PartitionFacts(NamedTuple):
    """Offsets are None if the leader did not respond or there is none."""

    leader: int
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]
    oldest: int | None
    newest: int | None

    @property
    def watermarks(self) -> Watermarks | None:
        if self.oldest is None or self.newest is None:
            return None
        return Watermarks(self.oldest, self.newest)


class GroupLag(NamedTuple):
    """For one partition; ``lag`` in records and ``seconds`` are None if unknown.

    As in kafka_exporter, ``committed`` and ``lag`` are -1 if nothing was committed, and ``lag`` is
    the difference between log end and committed offset, whether or not those records still exist;
    it is negative if the committed offset is beyond the end. ``seconds`` is the age of the oldest
    unread record. The lag in records by Pegel's own definition is in ``Snapshot.unread``.

    In a share group, everything before ``committed`` is done, and ``lag`` counts what is not.
    ``seconds`` is then as if the group had worked in order, so that one slow job does not look like
    a group that stands still.
    """

    committed: int
    lag: int | None
    seconds: float | None


@dataclass(slots=True)
class Snapshot:
    """The result of one collection."""

    brokers: dict[int, str] = field(default_factory=dict)
    topics: dict[str, dict[int, PartitionFacts]] = field(default_factory=dict)
    members: dict[str, int] = field(default_factory=dict)
    kinds: dict[str, GroupKind] = field(default_factory=dict)  # of groups that commit no offsets
    progress: dict[tuple[str, TopicPartition], ShareProgress] = field(default_factory=dict)
    lags: dict[tuple[str, str], dict[int, GroupLag]] = field(default_factory=dict)
    # For the partitions that a group has to read; None if unknown.
    unread: dict[tuple[str, str], dict[int, int | None]] = field(default_factory=dict)
    # The topics with assigned partitions, for each group that reads whole topics.
    assigned: dict[str, set[str]] = field(default_factory=dict)
    catch_up: dict[tuple[str, str], float] = field(default_factory=dict)
    write_rates: dict[str, float] = field(default_factory=dict)
    read_rates: dict[tuple[str, str], float] = field(default_factory=dict)
    unchecked: set[str] = field(default_factory=set)  # the ``PARTS`` that may lack series


class ClusterWatch:
    """Collects repeatedly, and remembers what is needed to compute lag in seconds."""

    def __init__(
        self,
        cluster: Cluster,
        *,
        topics: re.Pattern[str],
        groups: re.Pattern[str],
        timeout: float,
        group_kinds: Iterable[GroupKind] = (),
    ) -> None:
        """Only topics and groups whose whole name matches; ``timeout`` in seconds per request."""
        self.errors = 0
        self._gaps = 0  # errors, and records that this user may not read
        self._cluster = cluster
        self._topics = topics
        self._groups = groups
        self._group_kinds = {kind.type: kind for kind in group_kinds}
        self._timeout = timeout
        self._clock = LagClock()
        self._writing: Speeds[str] = Speeds()
        self._reading: Speeds[tuple[str, str]] = Speeds()
        self._leaders = LeaderQuestions(
            cluster.pool, cluster.random, timeout=timeout, on_error=self._on_error
        )
        self._records = LeaderQuestions(
            cluster.pool, cluster.random, timeout=timeout, on_error=self._on_read_error
        )

    async def look(self) -> Snapshot:
        """Collect once. Whatever is unavailable is omitted, and its part is ``unchecked``.

        Raises:
            PegelError: no broker responds at all.
        """
        found = Snapshot()
        metadata = await self._cluster.metadata.fetch(
            None, timeout=self._timeout, only_sure_epochs=True
        )
        self._cluster.metadata.view.apply(metadata)
        found.brokers = {b.node_id: write_address(b.host, b.port) for b in metadata.brokers}
        brokers = {b.node_id: Endpoint(b.node_id, b.host, b.port) for b in metadata.brokers}
        topics = [t for t in metadata.topics if t.name and self._topics.fullmatch(t.name)]
        names = {topic.name for topic in topics}
        leaders = {tp: one for tp, one in leaders_in(metadata).items() if tp.topic in names}
        with self._checking(found, "groups"):
            lists = await asyncio.gather(
                *(self._look_at_groups(found, e) for e in brokers.values())
            )
        # The log ends come last. Otherwise a group that keeps up would seem to be ahead of them.
        with self._checking(found, "lag"):
            committed = await self._positions(found, leaders)
        with self._checking(found, "topics"):
            await self._look_at_topics(found, topics, leaders)
        with self._checking(found, "lag"):
            await self._look_at_lag(found, leaders, committed)
        if any(p.watermarks is None for facts in found.topics.values() for p in facts.values()):
            found.unchecked.add("topics")
        if unlisted([one for one in lists if one is not None]) or _lacks_coordinator(metadata):
            found.unchecked.add("groups")
        if found.unchecked:  # the lag needs both of the other parts
            found.unchecked.add("lag")
        self._clock.keep(
            {(topic, n) for topic, facts in found.topics.items() for n in facts}, set(found.members)
        )
        self._writing.keep(found.topics)
        self._reading.keep(found.lags)
        return found

    @contextmanager
    def _checking(self, found: Snapshot, part: str) -> Iterator[None]:
        before = self._gaps
        yield
        if self._gaps > before:
            found.unchecked.add(part)

    async def _answer_or_none(self, question: Awaitable[T]) -> T | None:
        try:
            return await question
        except PegelError as error:
            self._on_error(error)
            return None

    def _on_error(self, error: PegelError) -> None:
        self._gaps += 1
        _log.warning("%s", error)
        self.errors += 1

    def _on_read_error(self, error: PegelError) -> None:
        """An exporter may run without the right to read records, which only some ages need."""
        if isinstance(error, AuthorizationError):
            self._gaps += 1
        else:
            self._on_error(error)

    # -- topics

    async def _look_at_topics(
        self,
        found: Snapshot,
        topics: Iterable[MetadataResponseTopic],
        leaders: Mapping[TopicPartition, Leader],
    ) -> None:
        oldest, newest = await asyncio.gather(
            self._leaders.offsets(leaders, EARLIEST), self._leaders.offsets(leaders, LATEST)
        )
        now = self._now()
        for topic in sorted(topics, key=lambda t: t.name or ""):
            name = topic.name or ""
            if topic.error_code:
                self._on_error(broker_error(topic.error_code, f"topic {name!r}"))
                continue
            facts = found.topics[name] = {}
            for p in sorted(topic.partitions, key=lambda p: p.partition_index):
                tp = TopicPartition(name, p.partition_index)
                facts[p.partition_index] = PartitionFacts(
                    p.leader_id,
                    tuple(p.replica_nodes),
                    tuple(p.isr_nodes),
                    oldest.get(tp),
                    newest.get(tp),
                )
                if tp in newest:
                    self._clock.note_end(name, p.partition_index, newest[tp], now)
            ends = {n: fact.newest for n, fact in facts.items() if fact.newest is not None}
            if ends and (rate := self._writing.note(name, ends, now)) is not None:
                found.write_rates[name] = rate

    # -- groups

    async def _look_at_groups(self, found: Snapshot, broker: Endpoint) -> ListGroupsResponse | None:
        """Return the broker's list, if it has given one."""
        cluster, wait = self._cluster, self._timeout
        request = ListGroupsRequest(wants_left_out=True)
        listed = await self._answer_or_none(
            cluster.pool.ask(broker, request, ListGroupsResponse, timeout=wait)
        )
        if listed is None:
            return None
        if listed.error_code:
            self._on_error(broker_error(listed.error_code, f"groups of broker {broker.node_id}"))
            return None
        names = [g.group_id for g in listed.groups if self._groups.fullmatch(g.group_id)]
        if not names:
            return listed
        types = {g.group_id: g.group_type.lower() for g in listed.groups}
        described = await self._answer_or_none(describe_at(cluster, broker, names, wait, types))
        for name, code, group in described or ():
            if code:
                self._on_error(broker_error(code, f"group {name!r}", needs="describe", name=name))
            if group is None:
                continue
            found.members[name] = len(group.members)
            if group.type in self._group_kinds:
                found.kinds[name] = self._group_kinds[group.type]
            elif reads_whole_topics(group.protocol_type):
                found.assigned[name] = {tp.topic for m in group.members for tp in m.partitions}
        return listed

    async def _positions(
        self, found: Snapshot, leaders: Mapping[TopicPartition, Leader]
    ) -> dict[str, dict[TopicPartition, GroupPosition]]:
        """Return where each group is, except for those whose coordinator has not answered."""
        groups = sorted(found.members)
        answers = await asyncio.gather(
            *(
                self._answer_or_none(
                    self._look_at_other_kind(found, group, leaders)
                    if group in found.kinds
                    else self._committed(group)
                )
                for group in groups
            )
        )
        return {g: one for g, one in zip(groups, answers, strict=True) if one is not None}

    async def _look_at_lag(
        self,
        found: Snapshot,
        leaders: Mapping[TopicPartition, Leader],
        of_groups: Mapping[str, Mapping[TopicPartition, GroupPosition]],
    ) -> None:
        positions: dict[tuple[str, str], list[RecordAt]] = {}
        for group, committed in of_groups.items():
            topics = {tp.topic for tp in committed} | found.assigned.get(group, set())
            for topic in sorted(topics & found.topics.keys()):
                positions[group, topic] = self._add_offsets(found, group, topic, committed)
        watermarks = {
            TopicPartition(topic, number): fact.watermarks
            for topic, facts in found.topics.items()
            for number, fact in facts.items()
            if fact.watermarks is not None
        }
        searches = self._clock.searches(chain.from_iterable(positions.values()), watermarks)
        self._clock.note_found(
            await self._records.next_records(searches, leaders, at_most=MAX_TIMESTAMPS)
        )
        for (group, topic), places in positions.items():
            self._add_unread(found, group, topic, places, watermarks)

    async def _committed(self, group: str) -> dict[TopicPartition, GroupPosition]:
        offsets = await fetch_offsets(
            Coordinator(self._cluster, group), None, timeout=self._timeout, require_stable=False
        )
        return {tp: GroupPosition(one.offset, None) for tp, one in offsets.items()}

    async def _look_at_other_kind(
        self, found: Snapshot, group: str, leaders: Mapping[TopicPartition, Leader]
    ) -> dict[TopicPartition, GroupPosition]:
        """Where the group is, and what its members work on."""
        kind = found.kinds[group]
        positions = await kind.positions(group, self._timeout)
        led = {tp: leaders[tp].broker.node_id for tp in positions if tp in leaders}
        progress = await self._answer_or_none(kind.progress(group, led, self._timeout)) or {}
        found.progress |= {(group, tp): progress[tp] for tp in led if tp in progress}
        return positions

    def _add_offsets(
        self,
        found: Snapshot,
        group: str,
        topic: str,
        committed: Mapping[TopicPartition, GroupPosition],
    ) -> list[RecordAt]:
        """Add a group's offsets in one topic; return its positions where it has to read."""
        lags = found.lags[group, topic] = {}
        positions = []
        for number, fact in found.topics[topic].items():
            tp = TopicPartition(topic, number)
            offset, left = committed.get(tp, _NOWHERE)
            # What it would have committed if it had worked in order.
            reached = offset
            if left is not None and fact.newest is not None:
                reached = max(offset, fact.newest - left)
            lag = None if fact.newest is None else fact.newest - reached if offset >= 0 else -1
            lags[number] = GroupLag(offset, lag, None)
            if offset >= 0 or group in found.assigned:
                positions.append(RecordAt(tp, reached))
        offsets = {tp.partition: offset for tp, offset in positions if offset >= 0}
        if (rate := self._reading.note((group, topic), offsets, self._now())) is not None:
            found.read_rates[group, topic] = rate
        return positions

    def _add_unread(
        self,
        found: Snapshot,
        group: str,
        topic: str,
        positions: list[RecordAt],
        watermarks: Mapping[TopicPartition, Watermarks],
    ) -> None:
        now, lags = self._now(), found.lags[group, topic]
        records = found.unread[group, topic] = {}
        for position in positions:
            number = position.partition.partition
            records[number] = None
            if known := watermarks.get(position.partition):
                unread = self._clock.unread(position, known, in_order=group not in found.kinds)
                records[number] = unread.records
                lags[number] = lags[number]._replace(seconds=unread.seconds(now))
        if None not in records.values():
            lag = sum(filter(None, records.values()))
            self._clock.note_lag(group, topic, lag, now, behind_start(positions, watermarks))
            catch_up = self._clock.catch_up_seconds(group, topic)
            if catch_up is not None:
                found.catch_up[group, topic] = catch_up

    def _now(self) -> float:
        return self._cluster.clock.wall_ms() / 1000


def _lacks_coordinator(metadata: MetadataResponse) -> bool:
    """Apache Kafka does not say what its lists leave out."""
    return any(
        p.leader_id < 0 for t in metadata.topics if t.name == GROUPS_TOPIC for p in t.partitions
    )
