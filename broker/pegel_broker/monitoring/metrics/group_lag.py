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
import math
import random
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple, TypeVar

from pegel.cluster.list_offsets import EARLIEST, LATEST
from pegel.cluster.network.pool import ConnectionPool, Endpoint
from pegel.config import ClientOptions
from pegel.errors import PegelError
from pegel.monitoring.lag import (
    LagClock,
    LogBytes,
    RecordAt,
    Unread,
    Watermarks,
    behind_start,
    known_part,
)
from pegel.monitoring.leaders import Leader, LeaderQuestions
from pegel.monitoring.next_record import Batches, NextRecord, find_next_record
from pegel.monitoring.speed import Speeds
from pegel.runtime import World
from pegel.types import TopicPartition
from pegel_broker.coordinator.group.lost_records import LostRecords
from pegel_broker.coordinator.group.registry import Group
from pegel_broker.coordinator.group.waits import Wait
from pegel_broker.coordinator.manager import CoordinatorManager
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import ReadResult
from pegel_broker.monitoring.metrics.group_positions import (
    NO_COMMIT,
    GroupProgress,
    GroupTopic,
    Key,
    Ranking,
)
from pegel_broker.monitoring.metrics.group_retention import Retention, retention_of
from pegel_broker.quota.exempt import watcher_id
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.log_bytes import measure_log
from pegel_broker.replication.partition.partition import Follower
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.security.sasl.sasl import BrokerCredentials

_log = logging.getLogger("pegel.broker")

INTERVAL = 5.0
# Maximum share of time for a lane, over all brokers; with more work, its interval gets longer.
# In seconds, as measured: for one committed offset here, and for one partition requested elsewhere.
MAX_SHARE = 0.01
_OFFSET_COST, _QUESTION_COST = 10e-6, 50e-6
_SIZE_COST = 100e-6  # an estimate, for finding an offset in a file
# Groups and topics that are included; the others are counted in ``dropped``.
MAX_SERIES = 1_000
# Records per pass whose timestamps are requested from other brokers. This is needed only for
# records older than the first pass; each response contains a whole batch.
MAX_TIMESTAMPS = 20
# Groups without members share the lane of the running groups, up to this many partitions.
_IDLE_PARTITIONS = 2_000
# The event loop handles other work after this many offsets.
_SLICE = 500
_TIMEOUT = 3.0

Value = TypeVar("Value")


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


@dataclass(slots=True)
class _Lane:
    """Groups that are looked at together. Old groups have their own lane, and delay no others."""

    clock: LagClock = field(default_factory=LagClock)
    lowest: Mapping[TopicPartition, int] = field(default_factory=dict)  # position of any group
    cost: float = 0.0  # of the last pass, in seconds
    due: float = -math.inf


class GroupLag:
    """Computes the lag repeatedly; pages show the latest result without waiting.

    ``lags`` has no entry for a group and topic about which nothing is known. ``static`` has the
    broker's static configs.
    """

    def __init__(
        self,
        world: World,
        replicas: ReplicaManager,
        coordinators: CoordinatorManager,
        further: Sequence[GroupProgress] = (),
        losses: LostRecords | None = None,
        static: Mapping[str, str] | None = None,
    ) -> None:
        self.lags: dict[Key, Lag] = {}  # replaced as a whole, so readers can keep it
        self.progress: dict[Key, OffsetProgress] = {}  # likewise, and for the same keys
        # Likewise, but with waits instead of ages, and without records that a group may have
        # passed without a commit.
        self.waiting: dict[Key, Lag] = {}
        self.read_rates: dict[Key, float] = {}  # likewise, in records per second
        self.lost: dict[Key, int] = {}  # likewise, only for groups that have lost records
        # Likewise, only for groups with unread records that retention will delete.
        self.retention_used: dict[Key, float] = {}
        self.members: dict[str, int] = {}  # likewise, by group
        # Likewise: the groups whose rebalances are exported. One that fails before its first commit
        # has no lag to show, but may well be the one that keeps rebalancing.
        self.shown: dict[str, Group] = {}
        self.dropped = 0
        self._world = world
        self._replicas = replicas
        self._coordinators = coordinators
        self._further = further
        self._losses = losses or LostRecords()
        self._static = static or {}
        self._running, self._old = _Lane(), _Lane()
        self._speeds: Speeds[Key] = Speeds()
        # For partitions without a commit: where they ended when this broker first saw the group.
        # Earlier records fire no alert, because some clients start at the end, and commit nothing
        # until a record arrives.
        self._first_ends: dict[Key, dict[int, int]] = {}
        self._pool: ConnectionPool | None = None
        self._questions: LeaderQuestions | None = None
        self._secret = b""  # used by the pool to authenticate
        self._looked_at = 0

    async def run(self) -> None:
        """Run until cancelled."""
        try:
            while True:
                try:
                    await self.look()
                except Exception:  # a problem with a metric must not stop the node
                    _log.exception("cannot determine consumer lag")
                    # An old lag of 0 would claim that the group keeps up.
                    self.lags, self.progress, self.waiting, self.read_rates = {}, {}, {}, {}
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
        return max(INTERVAL, self._running.cost / MAX_SHARE)

    def groups(self) -> Iterator[Group]:
        """The groups that this broker coordinates; can be called from another thread."""
        runtime = self._coordinators.groups
        for partition in runtime.partitions():
            shard = runtime.shard(partition)
            if shard is not None and shard.ready and not shard.failed:
                yield from list(shard.machine.groups.values())

    async def look(self) -> None:
        """Compute the lag of the running groups once, and that of the old ones if it is due."""
        secret = self._replicas.image.inter_broker_secret
        if secret != self._secret:
            await self.close()
            self._secret, self._questions = secret, None
        chosen = await self._choose()
        running, old, idle_partitions = list[GroupTopic](), list[GroupTopic](), 0
        for one in chosen.values():
            if not one.group.members:
                idle_partitions += one.partition_count(self._replicas.image)
            is_old = not one.group.members and idle_partitions > _IDLE_PARTITIONS
            (old if is_old else running).append(one)
        await self._look_at(self._running, running, others=old)
        if (now := self._world.clock.monotonic()) >= self._old.due:
            await self._look_at(self._old, old, others=running)
            self._old.due = now + self._old.cost / MAX_SHARE
        self._speeds.keep(chosen)
        self._losses.keep(chosen)
        self._first_ends = {key: ends for key, ends in self._first_ends.items() if key in chosen}
        self.members = {one.group.group_id: len(one.group.members) for one in chosen.values()}

    async def _choose(self) -> dict[Key, GroupTopic]:
        ranking = Ranking(self._replicas.image, self._further, MAX_SERIES)
        uncommitted: dict[str, Group] = {}
        for group in reversed(list(self.groups())):  # newest first, as they would displace the rest
            if not group.members and self._coordinators.is_dormant(group):
                await self._give_way(1)
                continue
            await self._give_way(1 + ranking.add(group) + len(group.members))
            if not len(group.offsets) and len(uncommitted) < MAX_SERIES:
                uncommitted[group.group_id] = group
        self.dropped = ranking.dropped
        chosen = ranking.first()
        self.shown = uncommitted | {one.group.group_id: one.group for one in chosen}
        return {one.key: one for one in chosen}

    async def _look_at(
        self, lane: _Lane, topics: Sequence[GroupTopic], others: Sequence[GroupTopic]
    ) -> None:
        """Replace all results, except those of the ``others``."""
        lane.cost = 0.0
        committed: dict[Key, dict[int, int]] = {}
        lowest: dict[TopicPartition, int] = {}
        for one in topics:
            if partitions := await one.positions(self._replicas.image):
                committed[one.key] = partitions
            for tp, offset in _positions(one.key, partitions):
                lowest[tp] = min(offset, lowest.get(tp, offset))
            lane.cost += len(partitions) * (_QUESTION_COST if one.source else _OFFSET_COST)
            await self._give_way(len(partitions))
        watermarks = await self._watermarks(lane, lowest)
        now = self._now()
        for tp, known in watermarks.items():
            lane.clock.note_end(*tp, known.end, now)
            await self._give_way(1)
        rates = await self._note_offsets(committed, watermarks, now)
        self.read_rates = _only(self.read_rates, others) | rates
        await self._search(lane.clock, committed, watermarks)
        by_key = {one.key: one for one in topics}
        sizes = await self._log_bytes(lane, committed)
        await self._measure(lane.clock, committed, watermarks, by_key, others, sizes=sizes)
        lane.clock.keep(set(lowest), {group for group, _ in committed})
        lane.lowest = lowest

    async def _note_offsets(
        self,
        committed: Mapping[Key, Mapping[int, int]],
        watermarks: Mapping[TopicPartition, Watermarks],
        now: float,
    ) -> dict[Key, float]:
        """Return the read rates."""
        rates = {}
        for key, partitions in committed.items():
            offsets = {number: at for number, at in partitions.items() if at != NO_COMMIT}
            if (rate := self._speeds.note(key, offsets, now)) is not None:
                rates[key] = rate
            before = self._first_ends.pop(key, {})
            if offsets:  # a group that never commits may be reading everything
                ends = self._first_ends[key] = {
                    n: at for n, at in before.items() if n not in offsets
                }
                for number in sorted(partitions.keys() - offsets.keys()):
                    if known := watermarks.get(TopicPartition(key[1], number)):
                        ends.setdefault(number, known.end)
            await self._give_way(len(partitions))
        return rates

    async def _measure(
        self,
        clock: LagClock,
        committed: Mapping[Key, Mapping[int, int]],
        watermarks: Mapping[TopicPartition, Watermarks],
        topics: Mapping[Key, GroupTopic],
        others: Sequence[GroupTopic],
        *,
        sizes: Mapping[RecordAt, LogBytes],
    ) -> None:
        def unread(key: Key, offsets: Mapping[int, int]) -> dict[int, Unread]:
            return {
                at.partition.partition: clock.unread(at, known, in_order=topics[key].source is None)
                for at in _positions(key, offsets)
                if (known := watermarks.get(at.partition))
            }

        lags, progress = _only(self.lags, others), _only(self.progress, others)
        waiting, lost = _only(self.waiting, others), _only(self.lost, others)
        retention_used = _only(self.retention_used, others)
        for key, partitions in committed.items():
            found = unread(key, partitions)
            complete = len(found) == len(partitions)
            retention = retention_of(self._replicas.image, key[1], self._static)
            logs = {at.partition.partition: sizes.get(at) for at in _positions(key, partitions)}
            certain = self._note_losses(
                clock, topics[key], partitions, watermarks, found, retention=retention, logs=logs
            )
            if records := sum(one.records for one in self._losses.of(key).values()):
                lost[key] = records
            shares = (retention.used(found[n], logs[n], self._now()) for n in certain)
            if used := max(shares, default=0.0):
                retention_used[key] = used
            if lag := _sum_up(found.values(), complete=complete):
                if complete:  # otherwise, missing partitions would look like progress
                    deleted = records + behind_start(_positions(key, partitions), watermarks)
                    clock.note_lag(*key, lag.records, self._now(), deleted)
                    lag = lag._replace(catch_up=clock.catch_up_seconds(*key))
                lags[key] = lag
                lag_max = max((one.records for one in found.values()), default=0)
                offsets = sum(at for at in partitions.values() if at != NO_COMMIT)
                progress[key] = OffsetProgress(offsets, lag_max)
            certain |= unread(key, self._first_ends.get(key, {}))
            if lag := _sum_up(certain.values(), complete=complete):
                waiting[key] = lag
            await self._give_way(len(found))
        self.lags, self.progress, self.waiting, self.lost = lags, progress, waiting, lost
        self.retention_used = retention_used

    def _note_losses(
        self,
        clock: LagClock,
        one: GroupTopic,
        committed: Mapping[int, int],
        watermarks: Mapping[TopicPartition, Watermarks],
        found: Mapping[int, Unread],
        *,
        retention: Retention,
        logs: Mapping[int, LogBytes | None],
    ) -> dict[int, Unread]:
        """Return what is unread after each commit, with the time since which it has waited."""
        key, in_order = one.key, one.source is None
        topic = self._replicas.image.topics_by_name.get(key[1])
        with_commit = {number for number, offset in committed.items() if offset != NO_COMMIT}
        self._losses.keep_partitions(key, topic.topic_id if topic else None, with_commit)
        now, waiting = self._now(), {}
        for number, unread in found.items():
            tp = TopicPartition(key[1], number)
            offset, start = committed[number], watermarks[tp].start
            if offset != NO_COMMIT:
                # A group of an add-on has the position 0 until it begins.
                losses = self._losses.watch(key, number, offset if in_order else start, start)
                losses.note(offset, start, unread, now, retention.kept_for(logs[number]))
                losses.wait = losses.wait or Wait(offset, one.reached_at(number, offset) or now)
                since = losses.wait.note(offset, start, unread, clock.ends(tp), now)
                waiting[number] = unread._replace(written_at=since)
        return waiting

    async def _log_bytes(
        self, lane: _Lane, committed: Mapping[Key, Mapping[int, int]]
    ) -> dict[RecordAt, LogBytes]:
        """Measure the logs at the committed offsets, in the topics with ``retention.bytes``."""
        positions: set[RecordAt] = set()
        for key, offsets in committed.items():
            retention = retention_of(self._replicas.image, key[1], self._static)
            if retention.size_bytes is not None:
                positions.update(at for at in _positions(key, offsets) if at.offset != NO_COMMIT)
            await self._give_way(len(offsets))
        lane.cost += _SIZE_COST * len(positions)
        found: dict[RecordAt, LogBytes] = {}
        elsewhere: dict[TopicPartition, Leader] = {}
        for at in sorted(positions):
            if here := await measure_log(self._replicas.replica(*at.partition), at.offset):
                found[at] = here
            elif (leader := self._leader(at.partition)) is not None:
                elsewhere[at.partition] = leader
            await self._give_way(1)
        if elsewhere:
            missing = sorted(at for at in positions - found.keys() if at.partition in elsewhere)
            found |= await self._leaders().log_bytes(missing, elsewhere)
        return found

    # -- log start offsets and high watermarks

    async def _watermarks(
        self, lane: _Lane, committed: Mapping[TopicPartition, int]
    ) -> dict[TopicPartition, Watermarks]:
        """For each of these partitions, unless no broker that knows them responds.

        ``committed`` has the lowest offset that any group has committed.
        """
        found: dict[TopicPartition, Watermarks] = {}
        elsewhere: dict[TopicPartition, Leader] = {}
        for tp in sorted(committed):
            here = local_watermarks(self._replicas.replica(*tp))
            if here is not None:
                found[tp] = here
            elif (leader := self._leader(tp)) is not None:
                elsewhere[tp] = leader
            await self._give_way(1)
        if elsewhere:
            ends = await self._leaders().offsets(elsewhere, LATEST)
            # If all groups have stayed at the end, the log start offset does not matter.
            for tp, end in ends.items():
                if min(committed[tp], lane.lowest.get(tp, end)) >= end:
                    found[tp] = Watermarks(0, end)
            behind = {tp: elsewhere[tp] for tp in ends if tp not in found}
            lane.cost += _QUESTION_COST * (len(elsewhere) + len(behind))
            starts = await self._leaders().offsets(behind, EARLIEST)
            found |= {tp: Watermarks(start, ends[tp]) for tp, start in starts.items()}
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
                credentials=BrokerCredentials.of(image),
            )
            network, clock = self._world.network, self._world.clock
            self._pool = ConnectionPool(network, clock, rng, options, cluster_id=image.cluster_id)
            self._questions = LeaderQuestions(self._pool, rng, timeout=_TIMEOUT, on_error=_on_error)
        return self._questions

    # -- the next record of each group

    async def _search(
        self,
        clock: LagClock,
        committed: Mapping[Key, Mapping[int, int]],
        watermarks: Mapping[TopicPartition, Watermarks],
    ) -> None:
        searches: dict[RecordAt, range] = {}
        for key, offsets in committed.items():
            for positions in offsets, self._first_ends.get(key, {}):
                searches |= clock.searches(_positions(key, positions), watermarks)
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
        clock.note_found(found)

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


def _only(results: Mapping[Key, Value], topics: Sequence[GroupTopic]) -> dict[Key, Value]:
    return {one.key: results[one.key] for one in topics if one.key in results}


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


def local_watermarks(replica: LocalReplica | None) -> Watermarks | None:
    """What consumers can read of a partition, if its local replica can tell; otherwise None.

    A leader can once its high watermark has settled. A follower in the ISR is behind by one
    fetch, which does not count as lag; one outside the ISR may be behind by any number of records.
    """
    if replica is None or replica.log.offline is not None:
        return None
    in_sync = isinstance(replica.core.state, Follower) and replica.keeps_up
    if not in_sync and not replica.core.has_current_high_watermark:
        return None
    return Watermarks(replica.log.log_start_offset, replica.core.high_watermark)


def _on_error(error: PegelError) -> None:
    _log.info("consumer lag: the leader of a partition did not return its offsets: %s", error)
