"""Members of kafka-python that rejoin their group of their own accord."""

from __future__ import annotations

from threading import Event
from typing import Any

import pytest
from kafka import KafkaConsumer, TopicPartition

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.testing.suite.control import Request
from pegel.testing.suite.kafka import Kafka
from pegel.testing.suite.proxy.rejoins import Rejoins

JOIN, SYNC = JoinGroupRequest(member_id="a"), SyncGroupRequest(member_id="a")


def joined() -> Rejoins:
    rejoins = Rejoins()
    assert not rejoins.refuses(JOIN)
    assert not rejoins.refuses(SYNC)
    rejoins.on_answer(SYNC, SyncGroupResponse())
    return rejoins


def test_a_member_that_rejoins_unasked_is_asked_to_once() -> None:
    rejoins = joined()
    assert [rejoins.refuses(request) for request in (JOIN, SYNC, JOIN, SYNC)] == [
        False,
        True,
        False,
        False,
    ]


def test_a_member_that_was_asked_to_rejoin_is_not_asked_again() -> None:
    rejoins = joined()
    told = HeartbeatResponse(error_code=ErrorCode.REBALANCE_IN_PROGRESS)
    rejoins.on_answer(HeartbeatRequest(member_id="a"), told)
    assert not rejoins.refuses(JOIN)
    assert not rejoins.refuses(SYNC)


@pytest.mark.process
@pytest.mark.ci
def test_kafka_python_reads_though_poll_times_out_while_it_rejoins(kafka: Kafka) -> None:
    kafka.write("orders", b"10 euros")
    first_sync = Event()

    def on_metadata(request: Request) -> None:
        if request.message.topics:  # it joins before it knows the partitions, and then rejoins
            assert first_sync.wait(300)

    def on_sync(request: Request) -> None:
        if first_sync.is_set():
            request.delay(0.3)
        first_sync.set()

    with kafka.control("Metadata", on_metadata), kafka.control("SyncGroup", on_sync):
        consumer = KafkaConsumer(**kafka.kafka_python(group="billing"))
        # It finds its coordinator first: it may ask for that where it waits for the partitions.
        assert consumer.committed(TopicPartition("orders", 0)) is None
        consumer.subscribe(["orders"])
        found: dict[Any, Any] = {}
        while not found:
            found = consumer.poll(100)
        consumer.close()
    assert [order.value for orders in found.values() for order in orders] == [b"10 euros"]
