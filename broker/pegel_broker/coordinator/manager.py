"""Runs the coordinators of one broker, and finds the broker that coordinates a key."""

from __future__ import annotations

import asyncio
import logging
import math
from collections import Counter
from collections.abc import Callable, Container, Mapping, Sequence
from functools import partial
from types import MappingProxyType
from typing import Any, TypeVar
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.partitioning import partition_for
from pegel.runtime import World
from pegel_broker.coordinator.group.addon_groups import AddOnGroups, ShardState
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.registry import CLASSIC, Group, state_of, type_of
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.group.unused import is_dormant
from pegel_broker.coordinator.group_settings import GroupSettings
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.log_starts import LogStarts
from pegel_broker.coordinator.lost_ends.corrections import Corrections
from pegel_broker.coordinator.lost_ends.offsets import OffsetCheck
from pegel_broker.coordinator.lost_ends.transactions import OrphanCheck
from pegel_broker.coordinator.producer_ids import ProducerIds
from pegel_broker.coordinator.runtime.effects import Effects, Moment, StateMachine
from pegel_broker.coordinator.runtime.kinds import (
    BY_TOPIC,
    GROUPS,
    TRANSACTIONS,
    CoordinatorKind,
)
from pegel_broker.coordinator.runtime.replica_log import LocalReplicaLog, ReplicaLog
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from pegel_broker.coordinator.transaction.level import transaction_version
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.coordinator.transaction.sender import MarkerSender
from pegel_broker.coordinator.transaction.shard import TransactionShard
from pegel_broker.log.expiry import Jumps
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_controller.metadata import MetadataDelta, MetadataImage, PartitionState
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.messages import CreatableTopic

_log = logging.getLogger("pegel.broker")

# This value is used as the partition number of every key until the coordinator's internal topic has
# been created.
NO_PARTITION = -1


Machine = TypeVar("Machine", bound=StateMachine)
# This function creates an add-on's groups for one partition of ``__consumer_offsets``.
GroupKind = Callable[[GroupSettings, ShardState], AddOnGroups]
# This maps the id of each topic that has just been deleted to its name. None means that any topic
# may have been deleted.
DeletedTopics = Mapping[UUID, str] | None


class CoordinatorManager:
    """Owns one runtime for each kind of coordinator, and passes new metadata to each runtime.

    All methods must be called on the event loop.
    """

    def __init__(
        self,
        world: World,
        replicas: ReplicaManager,
        options: GroupOptions,
        transactions: TransactionOptions,
        peers: InterBrokerClient,
        producer_ids: ProducerIds,
        *,
        commit_timeout: float,
        static_configs: Mapping[str, str] = MappingProxyType({}),
        node_id: int = -1,
        group_kinds: Sequence[GroupKind] = (),
        expiry_ms: Callable[[], int] | None = None,
        jumps: Callable[[], Jumps] = Jumps,
        has_lost_power: Callable[[], bool] = lambda: False,
    ) -> None:
        self._clock = world.clock
        self._jumps = jumps
        self._expiry_ms = expiry_ms
        self._replicas = replicas
        self._producer_ids = producer_ids
        self._preparing: asyncio.Task[None] | None = None
        self.image = MetadataImage()
        self.runtimes: list[CoordinatorRuntime[Any]] = []
        # For each internal topic, the function that makes its coordinator forget deleted topics.
        self._forget_topics: dict[str, Callable[[int, DeletedTopics], None]] = {}
        settings = self.group_settings = GroupSettings(lambda: self.image, static_configs, node_id)
        self.group_counters = GroupCounters()
        self.topics = TopicIndex(thread_time=world.thread_time)
        self._offsets_retention_ms = options.offsets_retention_ms
        self._log_starts = LogStarts(lambda: self.image, peers)
        self.groups: CoordinatorRuntime[GroupShard] = self.add(
            GROUPS,
            lambda _partition: GroupShard(
                options,
                world.random,
                self.group_counters,
                topics=self.topics,
                consumer_options=settings.consumer,
                offset_metadata_max_bytes=settings.offset_metadata_max_bytes,
                initial_rebalance_delay=settings.initial_rebalance_delay,
                addon_kinds=[partial(kind, settings) for kind in group_kinds],
                log_start=self._log_starts.of,
                is_standby=True,
            ),
            commit_timeout=commit_timeout,
            forget_topics=lambda shard, deleted: shard.forget_offsets(self._topic_id, deleted),
        )
        self.transaction_options = transactions
        self.transactions: CoordinatorRuntime[TransactionShard] = self.add(
            TRANSACTIONS,
            lambda partition: TransactionShard(
                transactions,
                self._take_id,
                lambda: transaction_version(self.image),
                self.markers.of(partition),
            ),
            # Never time out a write, because a write that timed out could still be committed. The
            # coordinator has to know the outcome before it decides anything else about that
            # transactional id.
            commit_timeout=math.inf,
        )
        self.markers = MarkerSender(peers, lambda: self.image, self.transactions, world.clock)
        self.corrections = Corrections(world.clock)
        self.offset_check: OffsetCheck = OffsetCheck(
            world.clock,
            lambda: self.image,
            groups=self.groups,
            partition_of=self.group_partition,
            peers=peers,
            corrections=self.corrections,
            has_lost_power=has_lost_power,
        )
        self.orphans = OrphanCheck(replicas, peers, self.corrections)

    def add(
        self,
        kind: CoordinatorKind,
        new_machine: Callable[[int], Machine],
        *,
        commit_timeout: float,
        forget_topics: Callable[[Machine, DeletedTopics], Effects] | None = None,
    ) -> CoordinatorRuntime[Machine]:
        """Coordinate the partitions of ``kind.topic`` that this broker leads.

        Call this while the broker is assembled, before it has any metadata.

        Args:
            new_machine: creates the state machine for a partition.
            commit_timeout: how long a request waits for its write to be committed, in seconds.
            forget_topics: removes a state machine's data about deleted topics. A new coordinator
                checks all topics, because some may have been deleted while the partition had no
                coordinator.
        """

        def forget(partition: int, deleted: DeletedTopics = None) -> None:
            if forget_topics is not None:
                runtime.notify(partition, lambda machine, _now: forget_topics(machine, deleted))

        def on_loaded(partition: int) -> None:
            forget(partition)
            if kind is GROUPS:
                self.offset_check.on_loaded()

        runtime = CoordinatorRuntime(
            kind.topic,
            self._clock,
            new_machine,
            commit_timeout=commit_timeout,
            on_loaded=on_loaded,
            expiry_ms=self._expiry_ms,
            jumps=self._jumps,
        )
        self.runtimes.append(runtime)
        self._forget_topics[kind.topic] = forget
        return runtime

    # -- metadata

    def apply(self, delta: MetadataDelta, image: MetadataImage) -> None:
        """Load and unload partitions, after the replica manager has applied the same delta."""
        self.image = image
        self.topics.follow(delta, image)
        for runtime in self.runtimes:
            self._drop_partitions(runtime)
            topic = image.topics_by_name.get(runtime.topic)
            changed = None if topic is None else delta.topics_changed.get(topic.topic_id)
            for partition, change in () if changed is None else changed.partitions.items():
                self._take_partition(runtime, partition, change.new)
        self.markers.on_metadata()
        changes = (c for topic in delta.topics_changed.values() for c in topic.partitions.values())
        if any(
            c.new.unclean_epochs and (c.old is None or c.old.leader_epoch != c.new.leader_epoch)
            for c in changes
        ):
            self.offset_check.task.wake()
            self.orphans.task.wake()
        if delta.topics_deleted:
            deleted = {topic_id: topic.name for topic_id, topic in delta.topics_deleted.items()}
            self._log_starts.forget(set(deleted.values()))
            for runtime in self.runtimes:
                for partition in runtime.partitions():
                    self._forget_topics[runtime.topic](partition, deleted)

    def _drop_partitions(self, runtime: CoordinatorRuntime[Any]) -> None:
        """Unload partitions that this broker no longer leads.

        Also remove a partition's standby if the local replica is gone or offline. A standby replays
        the log while another broker is the coordinator.
        """
        for partition in runtime.partitions():
            shard = runtime.shard(partition)
            assert shard is not None
            assert isinstance(shard.log, ReplicaLog)
            shard.log.follow_epoch()
            if not self._is_current(shard.log, runtime.topic, partition):
                runtime.unload(partition)
        for partition in runtime.standbys.partitions():
            standby = runtime.standbys.get(partition)
            assert standby is not None
            if not self._is_current(standby.log, runtime.topic, partition):
                runtime.standbys.remove(partition)

    def _is_current(self, log: object, topic: str, partition: int) -> bool:
        assert isinstance(log, LocalReplicaLog)
        return self._replicas.replica(topic, partition) is log.replica and log.is_current

    def _take_partition(
        self, runtime: CoordinatorRuntime[Any], partition: int, state: PartitionState
    ) -> None:
        replica = self._replicas.replica(runtime.topic, partition)
        if replica is None or replica.log.offline is not None:
            return
        standbys = runtime.standbys
        standby = standbys.get(partition) or standbys.add(partition, LocalReplicaLog(replica))
        preferred = state.preferred_leader(replica.core.async_brokers)
        standby.is_preferred = preferred == self._replicas.node_id
        if isinstance(replica.core.state, Leader) and runtime.shard(partition) is None:
            runtime.load(partition, ReplicaLog(self._replicas, replica))

    def _topic_id(self, topic: str) -> UUID | None:
        state = self.image.topics_by_name.get(topic)
        return None if state is None else state.topic_id

    def is_dormant(self, group: Group) -> bool:
        """Whether the group has been unused for ``offsets.retention.minutes``."""
        trusted_ms = None if self._expiry_ms is None else self._expiry_ms()
        now = Moment(self._clock.monotonic(), self._clock.wall_ms(), trusted_ms, self._jumps())
        return is_dormant(group, now, self._offsets_retention_ms)

    def is_loading(self) -> bool:
        """Whether any coordinator is still replaying its log, so that its clients have to wait."""
        return any(runtime.is_loading() for runtime in self.runtimes)

    def loading(self) -> tuple[tuple[UUID, int], ...]:
        """Return the internal partitions whose standby on this broker is still loading.

        A standby replays a partition's log in advance, so that this broker can quickly become the
        coordinator. Each partition is returned as a (topic id, partition) pair.

        The controller should prefer other leaders for these partitions.
        """
        return tuple(
            (topic_id, partition)
            for runtime in self.runtimes
            if (topic_id := self._topic_id(runtime.topic)) is not None
            for partition in runtime.standbys.loading()
        )

    def group_states(self) -> Counter[str]:
        """Count the groups in each state. This can be called from another thread.

        Classic groups keep their counters up to date. For all other groups, the state is computed
        here from the group's members.
        """
        found = Counter(self.group_counters.groups_by_state)
        for partition in self.groups.partitions():
            shard = self.groups.shard(partition)
            if shard is not None and shard.ready:
                others = [g for g in shard.machine.groups.copy().values() if type_of(g) != CLASSIC]
                found.update(map(state_of, others))
        return found

    # -- producer ids

    def _take_id(self) -> int | None:
        taken = self._producer_ids.take()
        if taken is None and (self._preparing is None or self._preparing.done()):
            self._preparing = asyncio.create_task(self._prepare_ids(), name="producer ids")
        return taken

    async def _prepare_ids(self) -> None:
        try:
            await self._producer_ids.prepare()
        except RpcError as error:  # The error needs no handling here, because the client retries.
            _log.info("cannot get producer ids yet: %s", error)

    # -- finding coordinators

    def partition_of(self, kind: CoordinatorKind, key: str) -> int:
        """Return the partition of ``key``, or ``NO_PARTITION`` if the internal topic is missing."""
        topic = self.image.topics_by_name.get(kind.topic)
        return NO_PARTITION if topic is None else partition_for(key, len(topic.partitions))

    def left_out(
        self, runtime: CoordinatorRuntime[Any], listed: Container[int]
    ) -> tuple[list[int], list[int], list[int]]:
        """Return the partitions that are not ``listed``.

        The second list has those of them without a leader, the third those that failed to load.
        """
        topic = self.image.topics_by_name.get(runtime.topic)
        partitions = () if topic is None else topic.partitions
        others = [number for number in range(len(partitions)) if number not in listed]
        leaderless = [number for number in others if partitions[number].leader < 0]
        failed = [number for number in others if (shard := runtime.shard(number)) and shard.failed]
        return others, leaderless, failed

    def group_partition(self, group_id: str) -> int:
        return self.partition_of(GROUPS, group_id)

    def locate(self, kind: CoordinatorKind, key: str) -> tuple[ErrorCode, int]:
        """Return an error code, and the id of the broker that coordinates ``key`` (-1 on error)."""
        partition = self.partition_of(kind, key)
        if partition != NO_PARTITION:
            leader = self.image.topics_by_name[kind.topic].partitions[partition].leader
            broker = self.image.brokers.get(leader)
            if broker is not None and not broker.fenced:
                return ErrorCode.NONE, leader
        return ErrorCode.COORDINATOR_NOT_AVAILABLE, -1

    async def close(self) -> None:
        """Stop all coordinators. Pending requests are told to look for another coordinator."""
        await self.offset_check.close()
        await self.orphans.task.close()
        await self._log_starts.task.close()
        for runtime in self.runtimes:
            await runtime.close()
        await self.markers.close()
        if self._preparing is not None:
            self._preparing.cancel()


def internal_topic(
    name: str,
    brokers: int,
    number_now: Callable[[str], int],
    explicit: Container[str] | None = None,
) -> CreatableTopic | None:
    """Return the specification of the internal topic ``name``, or None for any other topic.

    The function ``number_now`` returns the current value of a broker config, and ``explicit`` has
    the configs that the operator has set; without it, all values count as the operator's.

    If fewer brokers are registered than the replication factor requires, as in a development
    cluster with one broker, the topic gets as many replicas as there are brokers. (In that case
    Kafka does not create the topic, so its consumer groups do not work.) Unless the operator asks
    for more, the topic's minimum lets one replica fail, so that two brokers can lose either.
    A higher ``default.replication.factor`` shows that more brokers are about to register, so the
    minimum is not lowered then.
    """
    kind = BY_TOPIC.get(name)
    if kind is None:
        return None
    replicas = max(1, min(number_now(kind.replication_setting), brokers))
    configs = {
        "cleanup.policy": "compact",
        "segment.bytes": str(number_now(kind.segment_bytes_setting)),
        **dict(kind.configs),
    }
    if kind.min_isr_setting is not None:
        min_isr = min(number_now(kind.min_isr_setting), replicas)
        is_default = explicit is not None and kind.min_isr_setting not in explicit
        needs_all = min_isr == replicas > 1
        if is_default and needs_all and brokers >= number_now("default.replication.factor"):
            min_isr = min(replicas, max(replicas - 1, number_now("min.insync.replicas")))
        configs["min.insync.replicas"] = str(min_isr)
    partitions = number_now(kind.partitions_setting)
    return CreatableTopic(name, partitions, replicas, configs=tuple(sorted(configs.items())))
