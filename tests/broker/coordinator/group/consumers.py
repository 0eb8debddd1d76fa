"""A coordinator with topics, and consumers that follow it as real clients do (KIP-848)."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.metadata.image import PartitionState, TopicState
from tests.broker.coordinator.group.harness import GROUP, Call, Coordinator

Partition = tuple[UUID, int]


def image_of(index: int, **counts: int) -> MetadataImage:
    """Topics with these numbers of partitions; a topic always has the same id."""
    partition = PartitionState((1,), (1,), 1)
    topics = [
        TopicState(name, topic_id(name), (partition,) * count) for name, count in counts.items()
    ]
    return MetadataImage(
        index=index,
        topics_by_name={topic.name: topic for topic in topics},
        topics_by_id={topic.topic_id: topic for topic in topics},
    )


def topic_id(name: str) -> UUID:
    return UUID(bytes=name.encode().rjust(16, b"\0"))


@dataclass
class Cluster(Coordinator):
    """``set_topics`` changes the topics; consumers learn about it with their next heartbeat."""

    image: MetadataImage = field(default_factory=lambda: image_of(1, topic=4))

    def __post_init__(self) -> None:
        self.topics = TopicIndex(self.image)
        super().__post_init__()

    def set_topics(self, **counts: int) -> None:
        new = image_of(self.image.index + 1, **counts)
        self.topics.follow(MetadataDelta.between(self.image, new), new)
        self.image = new

    def ask(self, *, version: int = 1, **fields: Any) -> Call:
        call = Call()
        request = ConsumerGroupHeartbeatRequest(**{"group_id": GROUP, **fields})
        caller = Caller("client", "/127.0.0.1", version)
        self.perform(self.shard.consumers.heartbeat(self.moment, request, caller, call))
        return call

    def answer(self, **fields: Any) -> ConsumerGroupHeartbeatResponse:
        response = self.ask(**fields).answer
        assert isinstance(response, ConsumerGroupHeartbeatResponse)
        return response

    def join_with(self, member_id: str, **fields: Any) -> ConsumerGroupHeartbeatResponse:
        """The first heartbeat of a member."""
        first = {
            "member_epoch": 0,
            "rebalance_timeout_ms": 30_000,
            "topic_partitions": [],
            "subscribed_topic_names": ["topic"],
        }
        return self.answer(member_id=member_id, **{**first, **fields})


@dataclass
class Consumer:
    """``reading``: the partitions it reads now. It stops reading revoked ones before it confirms
    that."""

    cluster: Cluster
    member_id: str
    subscription: tuple[str, ...] | str = ("topic",)
    instance_id: str | None = None
    epoch: int = 0
    reading: set[Partition] = field(default_factory=set)
    told: set[Partition] | None = None
    resubscribed: bool = False
    # A response may have been lost: the next request is a full one, and so is its response.
    unsure: bool = False

    def request(self) -> dict[str, Any]:
        fields: dict[str, Any] = {"member_id": self.member_id, "member_epoch": self.epoch}
        if self.instance_id is not None:
            fields["instance_id"] = self.instance_id
        if self.epoch == 0 or self.resubscribed or self.unsure:
            by_pattern = isinstance(self.subscription, str)
            key = "subscribed_topic_regex" if by_pattern else "subscribed_topic_names"
            fields[key] = self.subscription if by_pattern else list(self.subscription)
        if self.epoch == 0 or self.unsure:
            fields["rebalance_timeout_ms"] = 30_000
        if self.told != self.reading or self.unsure:
            fields["topic_partitions"] = listed(self.reading)
        return fields

    def beat(self) -> ErrorCode:
        return self.take(self.cluster.answer(**self.request()))

    def take(self, response: ConsumerGroupHeartbeatResponse) -> ErrorCode:
        error = ErrorCode(response.error_code)
        if error in (ErrorCode.FENCED_MEMBER_EPOCH, ErrorCode.UNKNOWN_MEMBER_ID):
            self.epoch, self.reading, self.told = 0, set(), None
        if error:
            self.unsure = True
            return error
        self.told = set(self.reading)
        self.epoch, self.resubscribed, self.unsure = response.member_epoch, False, False
        if response.assignment is not None:
            self.reading = {
                (topic.topic_id, partition)
                for topic in response.assignment.topic_partitions
                for partition in topic.partitions
            }
        return error

    def subscribe(self, *topics: str) -> None:
        self.subscription, self.resubscribed = topics, True

    def leave(self) -> None:
        self.reading = set()
        self.cluster.answer(member_id=self.member_id, member_epoch=-1, instance_id=self.instance_id)


def listed(partitions: set[Partition]) -> list[TopicPartitions]:
    by_topic: dict[UUID, list[int]] = {}
    for topic, partition in sorted(partitions):
        by_topic.setdefault(topic, []).append(partition)
    return [TopicPartitions(topic_id=t, partitions=p) for t, p in by_topic.items()]


def settle(cluster: Cluster, consumers: list[Consumer], rounds: int = 12) -> None:
    """All members send heartbeats until everybody has their target assignment."""
    for _ in range(rounds):
        before = [(c.epoch, set(c.reading)) for c in consumers]
        for consumer in consumers:
            consumer.beat()
            check_owners(consumers)
        cluster.advance(1.0)
        changed = before != [(c.epoch, c.reading) for c in consumers]
        if not changed and (not consumers or cluster.state in ("Stable", "Empty")):
            return
    raise AssertionError("the group does not settle")


def check_owners(consumers: list[Consumer]) -> None:
    """No partition has two readers."""
    read = [partition for consumer in consumers for partition in consumer.reading]
    assert len(read) == len(set(read)), "two consumers read the same partition"
