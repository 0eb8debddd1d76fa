"""What the proxy's exchanges mean."""

from __future__ import annotations

import uuid

from pegel.protocol.messages import consumer_group_heartbeat as beats
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataResponse,
    MetadataResponseTopic,
)
from pegel.protocol.schema import Message
from pegel.testing.suite.messages.events import Assign, Exchange
from pegel.testing.suite.verdicts.history import History


def test_members_of_the_consumer_protocol_own_what_heartbeats_assign() -> None:
    topic = uuid.UUID(int=1)
    history = History("x-", 0.0)
    told = MetadataResponseTopic(name="t", topic_id=topic)

    def exchange(request: Message, answer: Message, client: str) -> None:
        history.add(Exchange(1.0, client, 1, request, answer, True))

    def beat(client: str, epoch: int, *partitions: int) -> None:
        parts = [beats.TopicPartitions(topic_id=topic, partitions=list(partitions))]
        exchange(
            beats.ConsumerGroupHeartbeatRequest(
                group_id="x-g", member_id=client, member_epoch=epoch, rebalance_timeout_ms=3000
            ),
            beats.ConsumerGroupHeartbeatResponse(
                member_epoch=epoch + 1, assignment=beats.Assignment(topic_partitions=parts)
            ),
            client,
        )

    exchange(MetadataRequest(topics=[]), MetadataResponse(topics=[told]), "a")
    beat("a", 0, 0, 1)
    beat("b", 0)
    beat("a", 1, 0)
    beat("b", 1, 1)
    beat("b", -1)
    assert [type(event).__name__ for event in history.events] == [
        "Join",
        "Assign",
        "Join",
        "Assign",
        "Assign",
        "Assign",
        "Leave",
    ]
    assert history.events[0].poll_interval == 3.0
    assert history.events[5] == Assign(1.0, "g", "b", frozenset({("t", 1)}))
