"""The group and transaction coordinators of one broker, and where a key is coordinated."""

from __future__ import annotations

import asyncio
import logging
import math
from collections import Counter
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.partitioning import partition_for
from pegel.runtime import World
from pegel_broker.addons.queues.state.records import SharePartitionKey
from pegel_broker.addons.queues.state.shard import ShareStateShard
from pegel_broker.coordinator.group.counters import GroupCounters
from pegel_broker.coordinator.group.modern.topics import Topics
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.group.registry import CLASSIC, state_of, type_of
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.group_settings import GroupSettings
from pegel_broker.coordinator.inter_broker_client import InterBrokerClient
from pegel_broker.coordinator.producer_ids import ProducerIds
from pegel_broker.coordinator.runtime.kinds import (
    BY_TOPIC,
    GROUPS,
    SHARE_STATES,
    TRANSACTIONS,
    CoordinatorKind,
)
from pegel_broker.coordinator.runtime.replica_log import LocalReplicaLog, ReplicaLog
from pegel_broker.coordinator.runtime.runtime import CoordinatorRuntime
from pegel_broker.coordinator.transaction.level import transaction_version
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.coordinator.transaction.sender import MarkerSender
from pegel_broker.coordinator.transaction.shard import TransactionShard
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.partition import Leader
from pegel_controller.metadata import MetadataDelta, MetadataImage, PartitionState
from pegel_controller.rpc.framing import RpcError
from pegel_controller.rpc.messages import CreatableTopic

_log = logging.getLogger("pegel.broker")

# For keys that belong to no partition, because the topic does not exist yet.
NO_PARTITION = -1


class CoordinatorManager:
    """Has one runtime for each kind of coordinator.

    To add a kind, create it in the constructor and add it to ``runtimes``.

    Call everything on the event loop.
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
        updates_per_snapshot: int = 500,
        static_configs: Mapping[str, str] = MappingProxyType({}),
        node_id: int = -1,
    ) -> None:
        self.image = MetadataImage()
        self.group_settings = GroupSettings(lambda: self.image, static_configs, node_id)
        self.group_counters = GroupCounters()
        self.topics = Topics()
        self.groups = CoordinatorRuntime(
            GROUPS.topic,
            world.clock,
            lambda _partition: GroupShard(
                options,
                world.random,
                self.group_counters,
                self.topics,
                self.group_settings.consumer,
                self.group_settings.share,
                self.group_settings.offset_metadata_max_bytes,
                self.group_settings.initial_rebalance_delay,
                is_standby=True,
            ),
            commit_timeout=commit_timeout,
            on_loaded=self._forget_deleted_topics,
        )
        self.transaction_options = transactions
        self.transactions = CoordinatorRuntime(
            TRANSACTIONS.topic,
            world.clock,
            lambda partition: TransactionShard(
                transactions,
                self._take_id,
                lambda: transaction_version(self.image),
                self.markers.of(partition),
            ),
            # A write that may still be committed is treated as if it were: only then is the outcome
            # known.
            commit_timeout=math.inf,
        )
        self.markers = MarkerSender(peers, lambda: self.image, self.transactions)
        self.share_states = CoordinatorRuntime(
            SHARE_STATES.topic,
            world.clock,
            lambda _partition: ShareStateShard(lambda: updates_per_snapshot),
            # Whoever asks gives up by itself; what is in the log may still be committed.
            commit_timeout=math.inf,
            on_loaded=self._forget_deleted_shares,
        )
        self.runtimes = (self.groups, self.transactions, self.share_states)
        self._replicas = replicas
        self._producer_ids = producer_ids
        self._preparing: asyncio.Task[None] | None = None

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
        if delta.topics_deleted:
            deleted = {topic_id: topic.name for topic_id, topic in delta.topics_deleted.items()}
            for partition in self.groups.partitions():
                self._forget_deleted_topics(partition, deleted)
            for partition in self.share_states.partitions():
                self._forget_deleted_shares(partition, deleted)

    def _drop_partitions(self, runtime: CoordinatorRuntime[Any]) -> None:
        """Those that this broker no longer leads, and standbys whose replica is gone."""
        for partition in runtime.partitions():
            shard = runtime.shard(partition)
            assert shard is not None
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
        standby.is_preferred = state.replicas[0] == self._replicas.node_id
        if isinstance(replica.core.state, Leader) and runtime.shard(partition) is None:
            runtime.load(partition, ReplicaLog(self._replicas, replica))

    def _forget_deleted_topics(
        self, partition: int, deleted: Mapping[UUID, str] | None = None
    ) -> None:
        """A new coordinator checks all topics: some may have been deleted while there was none."""
        self.groups.notify(
            partition, lambda shard, _now: shard.forget_offsets(self._topic_id, deleted)
        )

    def _forget_deleted_shares(
        self, partition: int, deleted: Mapping[UUID, str] | None = None
    ) -> None:
        self.share_states.notify(
            partition, lambda shard, _now: shard.forget_topics(self._topic_exists, deleted)
        )

    def _topic_exists(self, topic_id: UUID) -> bool:
        return topic_id in self.image.topics_by_id

    def _topic_id(self, topic: str) -> UUID | None:
        state = self.image.topics_by_name.get(topic)
        return None if state is None else state.topic_id

    def is_loading(self) -> bool:
        """Whether the controller should wait before it makes this broker a coordinator again."""
        return any(runtime.standbys.is_loading() for runtime in self.runtimes)

    def group_states(self) -> Counter[str]:
        """How many groups are in each state; can be called from another thread.

        Classic groups count themselves. The state of others follows from their members.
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
        except RpcError as error:  # the client retries
            _log.info("cannot get producer ids yet: %s", error)

    # -- where

    def partition_of(self, kind: CoordinatorKind, key: str) -> int:
        """The partition that ``key`` belongs to; ``NO_PARTITION`` if there is no such topic."""
        topic = self.image.topics_by_name.get(kind.topic)
        return NO_PARTITION if topic is None else partition_for(key, len(topic.partitions))

    def group_partition(self, group_id: str) -> int:
        return self.partition_of(GROUPS, group_id)

    def locate(self, kind: CoordinatorKind, key: str) -> tuple[ErrorCode, int]:
        """The broker that coordinates ``key``; -1 with an error."""
        partition = self.partition_of(kind, key)
        if partition != NO_PARTITION:
            leader = self.image.topics_by_name[kind.topic].partitions[partition].leader
            broker = self.image.brokers.get(leader)
            if broker is not None and not broker.fenced:
                return ErrorCode.NONE, leader
        return ErrorCode.COORDINATOR_NOT_AVAILABLE, -1

    def locate_share_state(self, key: SharePartitionKey) -> tuple[ErrorCode, int]:
        """The broker that keeps the state of a share partition; -1 with an error."""
        return self.locate(SHARE_STATES, key.name)

    async def close(self) -> None:
        """Pending requests are told to look for another coordinator."""
        for runtime in self.runtimes:
            await runtime.close()
        await self.markers.close()
        if self._preparing is not None:
            self._preparing.cancel()


def internal_topic(
    name: str, brokers: int, number_now: Callable[[str], int]
) -> CreatableTopic | None:
    """How to create an internal topic; None for any other name.

    ``number_now`` returns the current values of broker configs.

    If fewer brokers are registered than the replication factor requires, as in a development
    cluster with one broker, there are as many replicas as brokers. (Kafka does not create the topic
    in that case, and consumer groups do not work.)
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
        configs["min.insync.replicas"] = str(min_isr)
    partitions = number_now(kind.partitions_setting)
    return CreatableTopic(name, partitions, replicas, configs=tuple(sorted(configs.items())))
