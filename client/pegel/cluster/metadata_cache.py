"""A client's view of the cluster: brokers, topics, and the leader of each partition.

Only responses change it; ``pegel.cluster.metadata`` requests them.
"""

from __future__ import annotations

import uuid
from collections.abc import Iterable
from dataclasses import dataclass

from pegel.cluster.network.pool import Endpoint
from pegel.errors import to_error_code
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.metadata import (
    MetadataResponse,
    MetadataResponsePartition,
    MetadataResponseTopic,
)
from pegel.protocol.schema import NULL_UUID
from pegel.text.plurals import joined

# Older versions return leader epochs that may be stale during a reassignment (Kafka before 2.4); a
# client that relied on them might find no leader at all.
EPOCHS_COUNT_FROM = 9
NOT_THERE = {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID}


@dataclass(frozen=True, slots=True)
class Partition:
    """One partition; ``leader`` is -1 if there is none, ``leader_epoch`` -1 if unknown."""

    index: int
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    offline: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Topic:
    """One topic; ``partitions`` are ordered by index.

    ``topic_id`` is null if the latest response came from an old broker; requests then use names.
    """

    name: str
    topic_id: uuid.UUID
    is_internal: bool
    partitions: tuple[Partition, ...]


class ClusterView:
    """Brokers and topics according to the latest responses."""

    def __init__(self) -> None:
        self.cluster_id: str | None = None
        self.controller_id = -1
        self.brokers: dict[int, Endpoint] = {}
        self.racks: dict[int, str | None] = {}
        self.topics: dict[str, Topic] = {}
        self.version = 0  # increases whenever a topic may have been added, removed or replaced
        # Topics that could not be described, with the broker's error.
        self.topic_errors: dict[str, ErrorCode] = {}
        self.names_by_id: dict[uuid.UUID, str] = {}
        # By name; kept even if the latest response came from a broker without topic ids.
        self._last_ids: dict[str, uuid.UUID] = {}

    def apply(self, response: MetadataResponse, *, epochs_count: bool = True) -> None:
        """Apply a response. Topics that it does not mention are kept.

        Args:
            epochs_count: whether its leader epochs are reliable; see ``EPOCHS_COUNT_FROM``.
        """
        self.version += 1
        self.cluster_id = response.cluster_id
        self.controller_id = response.controller_id
        if response.brokers:
            self.brokers = {
                b.node_id: Endpoint(b.node_id, b.host, b.port) for b in response.brokers
            }
            self.racks = {b.node_id: b.rack for b in response.brokers}
        for topic in response.topics:
            name = topic.name
            if name is None:
                continue
            code = to_error_code(topic.error_code)
            if code is not ErrorCode.NONE and not topic.partitions:
                self.topic_errors[name] = code
                if code in NOT_THERE:
                    self.forget(name)
                continue
            self.topic_errors.pop(name, None)
            self._apply_topic(name, topic, epochs_count)

    def _apply_topic(self, name: str, topic: MetadataResponseTopic, epochs_count: bool) -> None:
        if topic.topic_id not in {NULL_UUID, self._last_ids.get(name, NULL_UUID)}:
            # The topic was recreated, or this is its first known id: its leader epochs start again.
            # Brokers that predate topic ids, as during an upgrade, do not reveal that.
            self.forget(name)
            self._last_ids[name] = topic.topic_id
        old = self.topics.get(name)
        if old is not None and _predates_growth(old, topic):
            return
        before = {} if old is None else {p.index: p for p in old.partitions}
        partitions = [
            _newer(before.get(p.partition_index), p, epochs_count)
            for p in sorted(topic.partitions, key=lambda p: p.partition_index)
        ]
        if [p.index for p in partitions] != list(range(len(partitions))):
            return  # the broker omitted partitions: keep what is known
        self.topics[name] = Topic(name, topic.topic_id, topic.is_internal, tuple(partitions))
        if topic.topic_id != NULL_UUID:
            self.names_by_id[topic.topic_id] = name

    def forget(self, name: str) -> None:
        """Remove a topic that no longer exists."""
        self.version += 1
        self.topics.pop(name, None)
        last_id = self._last_ids.pop(name, None)
        if last_id is not None:
            self.names_by_id.pop(last_id, None)

    def apply_leader(
        self,
        name: str,
        partition: int,
        leader: int,
        leader_epoch: int,
        endpoints: Iterable[Endpoint],
    ) -> bool:
        """Apply the new leader that an error response included (KIP-951).

        Returns whether this is news: a later epoch, and a leader with a known address.
        """
        for endpoint in endpoints:
            self.brokers[endpoint.node_id] = endpoint
        old = self.partition(name, partition)
        if old is None or leader_epoch <= old.leader_epoch or leader not in self.brokers:
            return False
        topic = self.topics[name]
        new = Partition(partition, leader, leader_epoch, old.replicas, old.isr, old.offline)
        partitions = (*topic.partitions[:partition], new, *topic.partitions[partition + 1 :])
        self.topics[name] = Topic(topic.name, topic.topic_id, topic.is_internal, partitions)
        return True

    def partition(self, name: str, partition: int) -> Partition | None:
        topic = self.topics.get(name)
        if topic is None or not 0 <= partition < len(topic.partitions):
            return None
        return topic.partitions[partition]

    def leader(self, name: str, partition: int) -> Endpoint | None:
        """The address of a partition's leader, if known."""
        known = self.partition(name, partition)
        return None if known is None else self.brokers.get(known.leader)

    def no_leader(self, name: str, partition: int) -> str | None:
        """A phrase saying why a partition has no leader; ``None`` if it has one."""
        known = self.partition(name, partition)
        if known is None or known.leader >= 0:
            return None
        down = [node for node in known.replicas if node not in self.brokers]
        if not down:
            return "no leader"
        if len(known.replicas) == 1:
            return f"no leader: its only replica is on broker {down[0]}, which is down"
        if len(down) == len(known.replicas):
            return f"no leader: its replicas are on brokers {joined(down)}, which are down"
        of = f"of its replicas on brokers {joined(known.replicas)}"
        return f"no leader: {of} those on {joined(down)} are down, and the others may miss records"


def _predates_growth(known: Topic, topic: MetadataResponseTopic) -> bool:
    """Whether the response is from a broker that has not heard of the added partitions yet.

    A topic loses partitions only in a recovery of the quorum, which raises its leader epochs.
    """
    if topic.topic_id == NULL_UUID or len(topic.partitions) >= len(known.partitions):
        return False
    epochs = {p.index: p.leader_epoch for p in known.partitions}
    return all(p.leader_epoch <= epochs.get(p.partition_index, -1) for p in topic.partitions)


def _newer(old: Partition | None, new: MetadataResponsePartition, epochs_count: bool) -> Partition:
    """Keep the partition state with the later leader epoch: a broker may be behind."""
    if epochs_count and old is not None and 0 <= new.leader_epoch < old.leader_epoch:
        return old
    return Partition(
        new.partition_index,
        new.leader_id,
        new.leader_epoch if epochs_count else -1,
        tuple(new.replica_nodes),
        tuple(new.isr_nodes),
        tuple(new.offline_replicas),
    )
