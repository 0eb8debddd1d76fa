"""Collects the state of a cluster: topics, offsets, groups and their lag."""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Awaitable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple, TypeVar

from pegel.admin.describe_groups import describe_at
from pegel.admin.group_kinds import GroupKind, GroupPosition
from pegel.admin.types import ShareProgress
from pegel.cluster.cluster import Cluster
from pegel.cluster.coordinator import Coordinator
from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.offsets import fetch_offsets
from pegel.errors import PegelError
from pegel.monitoring.lag import LagClock, Readable
from pegel.monitoring.leaders import Leader, LeaderQuestions, RecordAt
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.metadata import MetadataResponseTopic
from pegel.runtime.parsing.addresses import write_address
from pegel.types import TopicPartition

_log = logging.getLogger("pegel.exporter")
T = TypeVar("T")

# Records whose timestamps are requested per collection: each response includes a whole batch.
MAX_TIMESTAMPS = 200
_NOWHERE = GroupPosition(-1, None)


class PartitionFacts(NamedTuple):
    """Offsets are None if the leader did not respond or there is none."""

    leader: int
    replicas: tuple[int, ...]
    in_sync: tuple[int, ...]
    oldest: int | None
    newest: int | None

    @property
    def readable(self) -> Readable | None:
        if self.oldest is None or self.newest is None:
            return None
        return Readable(self.oldest, self.newest)


class GroupLag(NamedTuple):
    """For one partition; ``lag`` in records and ``seconds`` are None if unknown.

    As in kafka_exporter, ``committed`` and ``lag`` are -1 if nothing was committed, and ``lag`` is
    the difference between log end and committed offset, whether or not those records still exist;
    it is negative if the committed offset is beyond the end. ``seconds`` is the age of the oldest
    unread record.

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
    catch_up: dict[tuple[str, str], float] = field(default_factory=dict)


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
        self._cluster = cluster
        self._topics = topics
        self._groups = groups
        self._group_kinds = {kind.type: kind for kind in group_kinds}
        self._timeout = timeout
        self._clock = LagClock()
        self._leaders = LeaderQuestions(
            cluster.pool, cluster.random, timeout=timeout, on_error=self._on_error
        )

    async def look(self) -> Snapshot:
        """Collect once. Whatever is unavailable is omitted and counted in ``errors``.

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
        topics = [
            t
            for t in metadata.topics
            if t.name and not t.error_code and self._topics.fullmatch(t.name)
        ]
        leaders = {
            TopicPartition(t.name or "", p.partition_index): Leader(
                brokers[p.leader_id], p.leader_epoch, t.topic_id
            )
            for t in topics
            for p in t.partitions
            if p.leader_id in brokers
        }
        await self._look_at_topics(found, topics, leaders)
        await asyncio.gather(*(self._look_at_groups(found, e) for e in brokers.values()))
        await self._look_at_lag(found, leaders)
        self._clock.keep(
            {(topic, n) for topic, facts in found.topics.items() for n in facts}, set(found.members)
        )
        return found

    async def _answer_or_none(self, question: Awaitable[T]) -> T | None:
        try:
            return await question
        except PegelError as error:
            self._on_error(error)
            return None

    def _on_error(self, error: PegelError) -> None:
        _log.warning("%s", error)
        self.errors += 1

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

    # -- groups

    async def _look_at_groups(self, found: Snapshot, broker: Endpoint) -> None:
        cluster, wait = self._cluster, self._timeout
        listed = await self._answer_or_none(
            cluster.pool.ask(broker, ListGroupsRequest(), ListGroupsResponse, timeout=wait)
        )
        if listed is None or listed.error_code:
            return
        names = [g.group_id for g in listed.groups if self._groups.fullmatch(g.group_id)]
        if not names:
            return
        for one in await self._answer_or_none(describe_at(cluster, broker, names, wait)) or ():
            if one.description is not None:
                found.members[one.group] = len(one.description.members)
                if one.description.type in self._group_kinds:
                    found.kinds[one.group] = self._group_kinds[one.description.type]

    async def _look_at_lag(self, found: Snapshot, leaders: Mapping[TopicPartition, Leader]) -> None:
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
        unknown: dict[tuple[str, TopicPartition], int] = {}
        for group, offsets in zip(groups, answers, strict=True):
            committed = offsets or {}
            for topic in sorted({tp.topic for tp in committed}):
                facts = found.topics.get(topic)
                if facts is not None:
                    unknown |= self._lag_of(found, group, topic, facts, committed)
        await self._ask_timestamps(found, unknown, leaders)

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
        progress = await kind.progress(group, led, self._timeout)
        found.progress |= {(group, tp): progress[tp] for tp in led if tp in progress}
        return positions

    def _lag_of(
        self,
        found: Snapshot,
        group: str,
        topic: str,
        facts: Mapping[int, PartitionFacts],
        committed: Mapping[TopicPartition, GroupPosition],
    ) -> dict[tuple[str, TopicPartition], int]:
        """Add a group's lag on one topic; returns offsets whose timestamps must be requested."""
        now, total, complete = self._now(), 0, True
        unknown = {}
        lags = found.lags[group, topic] = {}
        for number, fact in facts.items():
            tp = TopicPartition(topic, number)
            offset, left = committed.get(tp, _NOWHERE)
            # What it would have committed if it had worked in order; ``left`` may be more recent.
            reached = offset
            if left is not None and fact.newest is not None:
                reached = max(offset, fact.newest - left)
            lag = None if fact.newest is None else fact.newest - reached if offset >= 0 else -1
            lags[number] = GroupLag(offset, lag, None)
            if offset < 0:
                continue
            if fact.readable is None:
                complete = False
                continue
            unread = self._clock.unread(group, topic, number, reached, fact.readable)
            total += unread.records
            seconds = unread.seconds(now)
            if seconds is None:
                unknown[group, tp] = unread.first
            lags[number] = GroupLag(offset, lag, seconds)
        if complete:
            self._clock.note_lag(group, topic, total, now)
            catch_up = self._clock.catch_up_seconds(group, topic)
            if catch_up is not None:
                found.catch_up[group, topic] = catch_up
        return unknown

    async def _ask_timestamps(
        self,
        found: Snapshot,
        unknown: Mapping[tuple[str, TopicPartition], int],
        leaders: Mapping[TopicPartition, Leader],
    ) -> None:
        wanted = [RecordAt(tp, offset) for (_, tp), offset in unknown.items()]
        told = await self._leaders.written_at(wanted, leaders, at_most=MAX_TIMESTAMPS)
        now = self._now()
        for (group, tp), offset in unknown.items():
            written_at = told.get(RecordAt(tp, offset))
            if written_at is not None:
                self._clock.note_timestamp(group, *tp, offset, written_at)
                lags = found.lags[group, tp.topic]
                lags[tp.partition] = lags[tp.partition]._replace(seconds=max(0.0, now - written_at))

    def _now(self) -> float:
        return self._cluster.clock.wall_ms() / 1000
