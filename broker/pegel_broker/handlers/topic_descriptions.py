"""Caches the partitions in Metadata responses while they do not change.

After a failure, all clients request the topics that they use. Building the description of every
partition for each of them would take time proportional to clients times partitions.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import NamedTuple
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.metadata import MetadataResponsePartition
from pegel.protocol.pre_encoded import CachedStructs
from pegel_controller.metadata import BrokerState, MetadataImage, PartitionState, TopicState

Brokers = Mapping[int, BrokerState]


class _CachedDescription(NamedTuple):
    """A description, and the immutable objects it was made from."""

    topic: TopicState
    brokers: Brokers
    partitions: CachedStructs[MetadataResponsePartition]


class DescribedTopics:
    """The cached descriptions of one broker."""

    def __init__(self) -> None:
        self._known: dict[UUID, _CachedDescription] = {}

    def partitions(
        self, image: MetadataImage, topic: TopicState
    ) -> CachedStructs[MetadataResponsePartition]:
        known = self._known.get(topic.topic_id)
        if known is None or known.topic is not topic or known.brokers is not image.brokers:
            if len(self._known) > len(image.topics_by_id):  # some topics have been deleted
                self._known.clear()
            make = partial(describe, image.brokers, topic)
            known = _CachedDescription(
                topic, image.brokers, CachedStructs(len(topic.partitions), make)
            )
            self._known[topic.topic_id] = known
        return known.partitions


def describe(brokers: Brokers, topic: TopicState) -> list[MetadataResponsePartition]:
    """All partitions, as in a Metadata response."""
    return [
        MetadataResponsePartition(
            error_code=ErrorCode.NONE if p.leader >= 0 else ErrorCode.LEADER_NOT_AVAILABLE,
            partition_index=number,
            leader_id=p.leader,
            leader_epoch=p.leader_epoch,
            replica_nodes=list(p.replicas),
            isr_nodes=list(p.keeping_up),
            offline_replicas=offline(brokers, (topic.topic_id, number), p),
        )
        for number, p in enumerate(topic.partitions)
    ]


def offline(brokers: Brokers, partition: tuple[UUID, int], state: PartitionState) -> list[int]:
    """Replicas on brokers that are down, and those whose log failed."""
    return [
        r
        for r in state.replicas
        if r not in brokers or brokers[r].fenced or partition in brokers[r].offline_replicas
    ]
