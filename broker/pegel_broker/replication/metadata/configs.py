"""Applies config changes to the partitions on this broker."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby
from operator import attrgetter

from pegel_broker.replication.follower.fetchers import ReplicaFetchers
from pegel_broker.replication.partition.alter_partition import AlterPartitionManager
from pegel_broker.replication.partition.metadata_cache import TRANSACTION_LOGS, MetadataCache
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.throttle import RateLimit, throttled_by_role
from pegel_controller.metadata import MetadataDelta
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_TOPIC

_TOPIC = attrgetter("core.topic")


class TopicConfigs:
    """Passes changed topic and broker configs on to the logs and the fetchers.

    ``leader_limit`` throttles what this broker sends to followers (KIP-73).
    """

    def __init__(
        self,
        metadata: MetadataCache,
        partitions: LocalReplicas,
        fetchers: ReplicaFetchers,
        leader_limit: RateLimit,
        isr: AlterPartitionManager,
    ) -> None:
        self._metadata = metadata
        self._partitions = partitions
        self._fetchers = fetchers
        self._leader_limit = leader_limit
        self._isr = isr
        self._features = metadata.image.features  # as of the latest delta

    def apply_minimums(self, delta: MetadataDelta) -> None:
        """Apply only ``min.insync.replicas``. Call this before applying the new partition states.

        One delta may raise the minimum and then remove replicas from the ISR. Under the new
        minimum, the removed replicas remain eligible leaders, so the high watermark must not pass
        their log ends. If the smaller ISR were applied first, the high watermark could pass those
        log ends under the old minimum.

        This method does not advance the high watermark, because a lower minimum must not be
        combined with the old ISR.
        """
        for topic, replicas in groupby(self._concerned(delta), _TOPIC):
            minimum = self._metadata.min_insync_replicas(topic)
            for replica in replicas:
                replica.min_insync_replicas = minimum

    def apply(self, delta: MetadataDelta) -> None:
        """Apply the remaining configs. Call this after applying the new partition states."""
        if _concerns_brokers(delta):
            self._set_limits()
        for topic, replicas in groupby(self._concerned(delta), _TOPIC):
            self._configure(topic, replicas)
        self._apply_async_brokers(delta)

    def _apply_async_brokers(self, delta: MetadataDelta) -> None:
        """Apply ``async.brokers``, whose effect also depends on a feature and on the minimum."""
        before, self._features = self._features, self._metadata.image.features
        concerned = (
            self._concerned(delta) if before == self._features else self._partitions.sorted()
        )
        for topic, replicas in groupby(concerned, _TOPIC):
            named = self._metadata.async_brokers(topic)
            for replica in replicas:
                if named or replica.core.async_brokers:
                    replica.core.async_brokers = named
                    self._isr.consider(replica)

    def _concerned(self, delta: MetadataDelta) -> list[LocalReplica]:
        if _concerns_brokers(delta):
            return self._partitions.sorted()
        topics = self._metadata.image.topics_by_name
        changed = {name for kind, name in delta.configs_changed if kind == RESOURCE_TOPIC}
        if changed or delta.topics_deleted:
            changed |= TRANSACTION_LOGS
        local_replicas = (
            self._partitions.get(name, number)
            for name in sorted(changed)
            if name in topics
            for number in range(len(topics[name].partitions))
        )
        return [each for each in local_replicas if each is not None]

    def _set_limits(self) -> None:
        """Apply the KIP-73 throttle rates and the throttle rate for reassignments.

        The controller removes the rate for reassignments when no reassignment is left.
        """
        leader, follower, moves = (
            self._metadata.number_now(key)
            for key in (
                "leader.replication.throttled.rate",
                "follower.replication.throttled.rate",
                "reassignment.throttled.rate",
            )
        )
        self._leader_limit.set_rate(leader)
        self._fetchers.limit.set_rate(min(follower, moves))

    def _configure(self, topic: str, replicas: Iterable[LocalReplica]) -> None:
        values, config = self._metadata.topic_config(topic)
        named = throttled_by_role(values)
        for replica in replicas:
            was_throttled = replica.throttled
            replica.log.update_config(config)
            replica.set_throttled(self._metadata.node_id, *named)
            if replica.throttled != was_throttled:
                self._fetchers.reassign(replica)
            replica.advance()


def _concerns_brokers(delta: MetadataDelta) -> bool:
    return any(kind == RESOURCE_BROKER for kind, _ in delta.configs_changed)
