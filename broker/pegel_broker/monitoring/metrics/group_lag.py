"""Consumer lag of the groups that this broker coordinates: records, seconds, time to catch up.

Every few seconds, the committed offsets are compared with the log start offset and high watermark
of their partitions. These come from local replicas that lead or are in sync, otherwise from the
leaders. The lag is computed as in ``pegel exporter`` (``pegel.monitoring.lag``); if no
local replica has a record, its timestamp is requested from the leader. Groups that commit no
offsets get theirs from a ``GroupProgress``.
"""

from __future__ import annotations

import asyncio
import logging
import random
from bisect import insort
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple, Protocol
from uuid import UUID

from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.config import ClientOptions
from pegel.errors import PegelError
from pegel.monitoring.lag import (
    LagClock,
    Readable,
    RecordAt,
    Unread,
    known_part,
    reads_whole_topics,
)
from pegel.monitoring.leaders import Leader, LeaderQuestions
from pegel.monitoring.next_record import Batches, NextRecord, find_next_record
from pegel.monitoring.speed import Speeds
from pegel.runtime import World
from pegel.types import TopicPartition
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.registry import Group
from pegel_broker.coordinator.inter_broker_client import CONNECT_TIMEOUT
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import ReadResult
from pegel_broker.quota.exempt import watcher_id
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Follower
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.security.sasl.sasl import BrokerCredentials

_log = logging.getLogger("pegel.broker")

INTERVAL = 5.0
# Maximum share of time for this, over all brokers; if there is more work, the interval gets longer.
# In seconds, as measured: for one committed offset here, and for one partition requested elsewhere.
MAX_SHARE = 0.01
_OFFSET_COST, _QUESTION_COST = 10e-6, 50e-6
# Groups and topics that are included; the others are counted in ``dropped``.
MAX_SERIES = 1_000
# Records per pass whose timestamps are requested from other brokers. This is needed only for
# records older than the first pass; each response contains a whole batch.
MAX_TIMESTAMPS = 20
# Partitions about which a ``GroupProgress`` is asked at once.
_ASKED_TOGETHER = 50
# The event loop handles other work after this many offsets.
_SLICE = 500
_TIMEOUT = 3.0

# The position in a partition for which a group has committed nothing.
_NO_COMMIT = -1

Key = tuple[str, str]


class Lag(NamedTuple):
    """The lag of a group on a topic, as far as its partitions are known; unknown values are None.

    ``unread_since`` is when the oldest unread record was written, in Unix time in seconds; 0 if
    there is none. Pages compute its age when they are requested, so that it increases continuously.
    ``catch_up`` is in seconds.
    """

    records: int
    unread_since: float | None
    catch_up: float | None

    def seconds(self, now: float) -> float | None:
        """Lag in seconds at the time ``now``."""
        if self.unread_since is None:
            return None
        return max(0.0, now - self.unread_since) if self.unread_since else 0.0


class OffsetProgress(NamedTuple):
    """The sum of a group's offsets in a topic, and its largest lag in one known partition."""

    offsets: int
    lag_max: int


class GroupProgress(Protocol):
    """How far the groups of an add-on have got."""

    def topics(self, group: Group) -> Mapping[UUID, tuple[str, Collection[int]]]:
        """Name and partitions of the topics that it works on; none if it is of another kind."""
        ...

    async def offsets(
        self, group_id: str, topic_id: UUID, partitions: Sequence[int]
    ) -> dict[int, int] | None:
        """What corresponds to committed offsets, by partition; None if that is not known now."""
        ...


class GroupLag:
    """Computes the lag repeatedly; pages show the latest result without waiting.

    ``lags`` has no entry for a group and topic about which nothing is known.
    """

    def __init__(
        self,
        world: World,
        replicas: ReplicaManager,
        coordinators: CoordinatorManager,
        further: Sequence[GroupProgress] = (),
    ) -> None:
        self.lags: dict[Key, Lag] = {}  # replaced as a whole, so readers can keep it
        self.progress: dict[Key, OffsetProgress] = {}  # likewise, and for the same keys
        # Likewise, but without records that a group may have passed without a commit.
        self.waiting: dict[Key, Lag] = {}
        self.read_rates: dict[Key, float] = {}  # likewise, in records per second
        self.members: dict[str, int] = {}  # likewise, by group
        self.dropped = 0
        self._dropping = 0  # so far in this pass
        self._world = world
        self._replicas = replicas
        self._coordinators = coordinators
        self._further = further
        self._clock = LagClock()
        self._speeds: Speeds[Key] = Speeds()
        # For partitions without a commit: where they ended when this broker first saw the group.
        self._first_ends: dict[Key, dict[int, int]] = {}
        self._pool: ConnectionPool | None = None
        self._questions: LeaderQuestions | None = None
        self._secret = b""  # used by the pool to authenticate
        self._looked_at = 0
        self._cost = 0.0  # of the last pass, in seconds

    async def run(self) -> None:
        """Run until cancelled."""
        try:
            while True:
                try:
                    await self.look()
                except Exception:  # a problem with a metric must not stop the node
                    _log.exception("cannot determine consumer lag")
                await asyncio.sleep(self.pause())
        finally:
            await self.close()

    async def close(self) -> None:
        """Close the connections to other brokers."""
        if self._pool is not None:
            await self._pool.close()
            self._pool = None

    def pause(self) -> float:
        """Seconds until the next pass."""
        return max(INTERVAL, self._cost / MAX_SHARE)

    def groups(self) -> Iterator[Group]:
        """The groups that this broker coordinates; can be called from another thread."""
        runtime = self._coordinators.groups
        for partition in runtime.partitions():
            shard = runtime.shard(partition)
            if shard is not None and shard.ready and not shard.failed:
                yield from list(shard.machine.groups.values())

    async def look(self) -> None:
        """Compute the lag of all groups once."""
        secret = self._replicas.image.inter_broker_secret
        if secret != self._secret:
            await self.close()
            self._secret, self._questions = secret, None
        committed = await self._committed()
        self._cost = 0.0
        in_order = set(committed)
        for source in self._further:
            await self._add_progress(source, committed)
        # These come last, so that a subscriber to many topics displaces no lag that can alert.
        subscribed = await self._only_subscribed(MAX_SERIES - len(committed))
        committed = subscribed | committed
        in_order.update(subscribed)
        self.dropped = self._dropping
        self._cost += _OFFSET_COST * sum(len(committed[key]) for key in in_order)
        lowest: dict[TopicPartition, int] = {}  # over all groups
        for (_, topic), partitions in committed.items():
            for number, offset in partitions.items():
                tp = TopicPartition(topic, number)
                lowest[tp] = min(offset, lowest.get(tp, offset))
            await self._give_way(len(partitions))
        readable = await self._readable(lowest)
        now = self._now()
        for tp, known in readable.items():
            self._clock.note_end(*tp, known.end, now)
        await self._note_offsets(committed, readable, now)
        await self._search(committed, readable)
        await self._measure(committed, readable, in_order)
        included = {group for group, _ in committed}
        self._clock.keep(set(lowest), included)
        self.members = await self._count_members(included)

    async def _note_offsets(
        self,
        committed: Mapping[Key, Mapping[int, int]],
        readable: Mapping[TopicPartition, Readable],
        now: float,
    ) -> None:
        rates, first_ends = {}, {}
        for key, partitions in committed.items():
            offsets = {number: at for number, at in partitions.items() if at != _NO_COMMIT}
            if (rate := self._speeds.note(key, offsets, now)) is not None:
                rates[key] = rate
            if offsets:  # a group that never commits may be reading everything
                before = self._first_ends.get(key, {})
                ends = first_ends[key] = {n: at for n, at in before.items() if n not in offsets}
                for number in sorted(partitions.keys() - offsets.keys()):
                    if known := readable.get(TopicPartition(key[1], number)):
                        ends.setdefault(number, known.end)
            await self._give_way(len(partitions))
        self._speeds.keep(committed)
        self.read_rates, self._first_ends = rates, first_ends

    async def _measure(
        self,
        committed: Mapping[Key, Mapping[int, int]],
        readable: Mapping[TopicPartition, Readable],
        in_order: Collection[Key],
    ) -> None:
        def unread(key: Key, offsets: Mapping[int, int]) -> dict[int, Unread]:
            return {
                at.partition.partition: self._clock.unread(at, known, in_order=key in in_order)
                for at in _positions(key, offsets)
                if (known := readable.get(at.partition))
            }

        lags, progress, waiting = {}, {}, {}
        for key, partitions in committed.items():
            found = unread(key, partitions)
            complete = len(found) == len(partitions)
            if lag := _sum_up(found.values(), complete=complete):
                if complete:  # otherwise, missing partitions would look like progress
                    self._clock.note_lag(*key, lag.records, self._now())
                    lag = lag._replace(catch_up=self._clock.catch_up_seconds(*key))
                lags[key] = lag
                lag_max = max((one.records for one in found.values()), default=0)
                offsets = sum(at for at in partitions.values() if at != _NO_COMMIT)
                progress[key] = OffsetProgress(offsets, lag_max)
            certain = {n: one for n, one in found.items() if partitions[n] != _NO_COMMIT}
            certain |= unread(key, self._first_ends.get(key, {}))
            if lag := _sum_up(certain.values(), complete=complete):
                waiting[key] = lag
            await self._give_way(len(found))
        self.lags, self.progress, self.waiting = lags, progress, waiting

    async def _count_members(self, included: Collection[str]) -> dict[str, int]:
        found = {}
        for group in self.groups():
            if group.group_id in included:
                found[group.group_id] = len(group.members)
            await self._give_way(1)
        return found

    async def _committed(self) -> dict[Key, dict[int, int]]:
        """Committed offsets or ``_NO_COMMIT`` by partition, for the included groups and topics."""
        first: list[Group] = []  # by name
        others = 0  # topics of the other groups
        for number, group in enumerate(self.groups(), 1):
            if len(group.offsets):
                insort(first, group, key=lambda one: one.group_id)
            if len(first) > MAX_SERIES:
                others += len(first.pop().offsets.topics)
            if number % _SLICE == 0:
                await asyncio.sleep(0)
        found: dict[Key, dict[int, int]] = {}
        for group in first:
            if len(found) >= MAX_SERIES:
                others += len(group.offsets.topics)
                continue
            if reads_whole_topics(group.protocol_type):
                for name in group.offsets.topics:
                    if partitions := self._without_commits(name):
                        found[group.group_id, name] = partitions
            for topic, partition, offset in group.offsets:
                found.setdefault((group.group_id, topic), {})[partition] = offset.offset
            await self._give_way(len(group.offsets))
        shown = sorted(found)[:MAX_SERIES]
        self._dropping = others + len(found) - len(shown)
        return {key: found[key] for key in shown}

    async def _only_subscribed(self, limit: int) -> dict[Key, dict[int, int]]:
        """The first ``limit`` groups and topics that have a subscription, but no offsets."""
        first: list[Key] = []
        for group in self.groups():
            names = _subscribed_topics(group)
            for name in names:
                if name not in group.offsets.topics and name in self._replicas.image.topics_by_name:
                    insort(first, (group.group_id, name))
            self._dropping += len(first[limit:])
            del first[limit:]
            await self._give_way(1 + len(names) + len(group.members))
        return {key: self._without_commits(key[1]) for key in first}

    def _without_commits(self, topic: str) -> dict[int, int]:
        """``_NO_COMMIT`` for each partition; empty if the topic does not exist."""
        known = self._replicas.image.topics_by_name.get(topic)
        return dict.fromkeys(range(len(known.partitions)), _NO_COMMIT) if known else {}

    async def _add_progress(
        self, source: GroupProgress, committed: dict[Key, dict[int, int]]
    ) -> None:
        """Add the groups of an add-on, as if they had committed offsets."""
        asked: dict[Key, tuple[UUID, list[int]]] = {}
        for group in self.groups():
            await self._give_way(1)
            for topic_id, (name, numbers) in source.topics(group).items():
                if topic_id in self._replicas.image.topics_by_id:  # its name may be in use again
                    asked[group.group_id, name] = topic_id, sorted(numbers)
        shown = sorted(asked)[: MAX_SERIES - len(committed)]
        self._dropping += len(asked) - len(shown)
        for key in shown:
            found = await self._offsets_from(source, key[0], *asked[key])
            if found:
                committed[key] = found

    async def _offsets_from(
        self, source: GroupProgress, group_id: str, topic_id: UUID, partitions: list[int]
    ) -> dict[int, int]:
        """By partition; empty if a part of it is unknown."""
        found: dict[int, int] = {}
        for first in range(0, len(partitions), _ASKED_TOGETHER):
            together = partitions[first : first + _ASKED_TOGETHER]
            self._cost += _QUESTION_COST * len(together)
            offsets = await source.offsets(group_id, topic_id, together)
            if offsets is None:
                return {}
            found |= offsets
        return found

    # -- log start offsets and high watermarks

    async def _readable(
        self, committed: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, Readable]:
        """For each of these partitions, unless no broker that knows them responds.

        ``committed`` has the lowest offset that any group has committed.
        """
        found: dict[TopicPartition, Readable] = {}
        elsewhere: dict[TopicPartition, Leader] = {}
        for tp in sorted(committed):
            here = readable_here(self._replicas.replica(*tp))
            if here is not None:
                found[tp] = here
            elif (leader := self._leader(tp)) is not None:
                elsewhere[tp] = leader
        if elsewhere:
            ends = await self._leaders().offsets(elsewhere, LATEST)
            # If all groups are at the end, the log start offset does not matter.
            found |= {tp: Readable(0, end) for tp, end in ends.items() if committed[tp] >= end}
            behind = {tp: elsewhere[tp] for tp in ends if tp not in found}
            self._cost += _QUESTION_COST * (len(elsewhere) + len(behind))
            starts = await self._leaders().offsets(behind, EARLIEST)
            found |= {tp: Readable(start, ends[tp]) for tp, start in starts.items()}
        return found

    def _leader(self, tp: TopicPartition) -> Leader | None:
        """The other broker that leads a partition, if there is one."""
        image = self._replicas.image
        topic, state = image.topics_by_name.get(tp.topic), image.partition(*tp)
        if topic is None or state is None or state.leader == self._replicas.node_id:
            return None
        broker = image.brokers.get(state.leader)
        if broker is None:
            return None
        address = Endpoint(broker.node_id, broker.host, broker.port)
        return Leader(address, state.leader_epoch, topic.topic_id)

    def _leaders(self) -> LeaderQuestions:
        if self._questions is None:
            rng, image = random.Random(self._world.random.getrandbits(64)), self._replicas.image
            options = ClientOptions(
                client_id=watcher_id(image.brokers[self._replicas.node_id]),
                connect_timeout=CONNECT_TIMEOUT,
                credentials=BrokerCredentials.of(image),
            )
            self._pool = ConnectionPool(self._world.network, self._world.clock, rng, options)
            self._questions = LeaderQuestions(self._pool, rng, timeout=_TIMEOUT, on_error=_on_error)
        return self._questions

    # -- the next record of each group

    async def _search(
        self,
        committed: Mapping[Key, Mapping[int, int]],
        readable: Mapping[TopicPartition, Readable],
    ) -> None:
        searches: dict[RecordAt, range] = {}
        for key, offsets in (*committed.items(), *self._first_ends.items()):
            searches |= self._clock.searches(_positions(key, offsets), readable)
            await self._give_way(len(offsets))
        found: dict[RecordAt, NextRecord] = {}
        elsewhere: dict[TopicPartition, Leader] = {}
        for position, searched in searches.items():
            read = partial(self._read_here, position.partition)
            if next_record := await find_next_record(read, searched):
                found[position] = next_record
            elif (leader := self._leader(position.partition)) is not None:
                elsewhere[position.partition] = leader
        if elsewhere:
            missing = {at: searched for at, searched in searches.items() if at not in found}
            found |= await self._leaders().next_records(missing, elsewhere, at_most=MAX_TIMESTAMPS)
        self._clock.note_found(found)

    async def _read_here(self, tp: TopicPartition, offset: int, max_bytes: int) -> Batches | None:
        """Read from the local replica; None if there is none, or if it lacks the offset."""
        await asyncio.sleep(0)  # reads from memory do not yield
        replica = self._replicas.replica(*tp)
        if replica is None:
            return None
        log, end = replica.log, replica.core.high_watermark
        stable, find_aborted = log.last_stable_offset(end), log.aborted_from(offset)
        try:
            found = log.read(offset, max_bytes, limit_offset=stable if offset < stable else end)
            if not isinstance(found, ReadResult):
                found = await found
        except LogError:
            return None
        return Batches(b"".join(found.records), find_aborted(found.next_offset), offset < stable)

    async def _give_way(self, offsets: int) -> None:
        """Yield to the event loop, if enough offsets have been processed since the last time."""
        self._looked_at += offsets
        if self._looked_at >= _SLICE:
            self._looked_at = 0
            await asyncio.sleep(0)

    def _now(self) -> float:
        return self._world.clock.wall_ms() / 1000


def _subscribed_topics(group: Group) -> Collection[str]:
    if not reads_whole_topics(group.protocol_type):
        return []
    if isinstance(group, ClassicGroup):
        return group.roster.subscription(group.protocol_name) or ()
    return group.topic_names


def _positions(key: Key, offsets: Mapping[int, int]) -> list[RecordAt]:
    return [RecordAt(TopicPartition(key[1], number), at) for number, at in offsets.items()]


def _sum_up(unread: Collection[Unread], *, complete: bool) -> Lag | None:
    """``complete``: no partition is unknown. Returns None if nothing can be said."""
    records = known_part(sum(one.records for one in unread), complete=complete)
    if records is None:
        return None
    times = [one.written_at for one in unread if one.records]
    oldest = min((time for time in times if time is not None), default=None)
    return Lag(records, oldest if times else 0.0, None)


def readable_here(replica: LocalReplica | None) -> Readable | None:
    """What consumers can read of a partition, if its local replica can tell; otherwise None.

    A leader can once its high watermark has settled. A follower in the ISR is behind by one
    fetch, which does not count as lag; one outside the ISR may be behind by any number of records.
    """
    if replica is None or replica.log.offline is not None:
        return None
    in_sync = isinstance(replica.core.state, Follower) and replica.in_sync
    if not in_sync and not replica.core.is_settled:
        return None
    return Readable(replica.log.log_start_offset, replica.core.high_watermark)


def _on_error(error: PegelError) -> None:
    _log.info("consumer lag: the leader of a partition did not return its offsets: %s", error)
