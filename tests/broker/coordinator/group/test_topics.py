"""What groups know about topics, and the hash that reveals changes."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_controller.metadata import MetadataDelta, MetadataImage
from pegel_controller.metadata.image import BrokerState, PartitionState, TopicState
from tests.broker.coordinator.group.consumers import image_of


def test_the_hash_changes_only_with_partitions_and_racks() -> None:
    partitions = tuple(PartitionState(r, r, r[0]) for r in ((1, 2), (2, 3)))
    topic = TopicState("orders", UUID(int=(7 << 64) + 9), partitions)
    brokers = {
        n: BrokerState(n, "h", 1, rack, 1, UUID(int=n), "")
        for n, rack in ((1, "b"), (2, "a"), (3, None))
    }
    image = MetadataImage(
        topics_by_name={"orders": topic}, topics_by_id={topic.topic_id: topic}, brokers=brokers
    )

    def hash_with(topic: TopicState = topic, rack: str | None = None) -> int:
        changed = replace(
            image,
            topics_by_name={"orders": topic},
            topics_by_id={topic.topic_id: topic},
            brokers={**brokers, 3: replace(brokers[3], rack=rack)},
        )
        topics = TopicIndex(image)
        topics.hash_of(["orders"])
        topics.follow(MetadataDelta.between(image, changed), changed)
        found = topics.hash_of(["orders", "missing"])
        assert found == TopicIndex(changed).hash_of(["orders"]), (
            "another coordinator computes the same"
        )
        return found

    same = 8_075_499_640_923_652_566
    assert hash_with() == same
    led_by_another = replace(partitions[0], leader=2)
    assert hash_with(replace(topic, partitions=(led_by_another, partitions[1]))) == same
    grown = replace(topic, partitions=(*partitions, partitions[0]))
    again = replace(topic, topic_id=UUID(int=1))
    assert len({same, hash_with(grown), hash_with(again), hash_with(rack="c")}) == 4
    assert TopicIndex(image).hash_of(["missing"]) == 0


def test_regex_subscriptions_follow_topics() -> None:
    first = image_of(1, ab=1, b=1)
    topics = TopicIndex(first)
    everybody = lambda _topic: True  # noqa: E731
    assert topics.matching("a.*", everybody) == {"ab"}
    second = image_of(2, b=1, ac=1, ad=1)
    topics.follow(MetadataDelta.between(first, second), second)
    assert topics.matching("a.*", everybody) == {"ac", "ad"}
    assert topics.matching("a.*", "ad".__ne__) == {"ac"}, "it must not be seen"
    assert topics.created_at == 2
    third = image_of(3, b=2)
    topics.follow(MetadataDelta.between(second, third), third)
    assert topics.matching("a.*", everybody) == set()
    assert (topics.index, topics.created_at) == (3, 2)
