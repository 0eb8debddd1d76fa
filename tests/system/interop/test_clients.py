"""Scenarios for every client library, with one broker and with three.

The libraries are unmodified; each one has to read what the others write.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Iterator

import confluent_kafka
import pytest

from dev.support.processes import until_in_sync
from dev.support.waiting import wait_until
from tests.system.interop.conftest import Clients
from tests.system.interop.drivers import DRIVERS, Driver, Pair, Received

pytestmark = [pytest.mark.interop, pytest.mark.process]

RECORDS: list[Pair] = [(b"key-%d" % (i % 7), b"value-%d " % i * 20) for i in range(100)]


def pairs(received: list[Received]) -> list[tuple[bytes | None, bytes | None]]:
    return [(record.key, record.value) for record in received]


@pytest.mark.parametrize("acks", [0, 1, -1], ids=["acks-0", "acks-1", "acks-all"])
def test_every_client_reads_what_the_others_produce(driver: Driver, topic: str, acks: int) -> None:
    offsets = driver.produce(topic, 1, RECORDS, acks=acks)
    if acks != 0:
        assert offsets == list(range(100))
    received = driver.consume(topic, 1, 0, 100)
    assert [record.offset for record in received] == list(range(100))
    assert pairs(received) == RECORDS


def test_idempotent_producers_can_follow_each_other(driver: Driver, topic: str) -> None:
    for start in (0, 100):
        offsets = driver.produce(topic, 0, RECORDS, idempotent=True)
        assert offsets == list(range(start, start + 100))
    assert pairs(driver.consume(topic, 0, 0, 200)) == RECORDS * 2


def test_every_client_reads_committed_transactions(
    driver: Driver, clients: Clients, topic: str
) -> None:
    producer = confluent_kafka.Producer(
        {
            "bootstrap.servers": clients.bootstrap,
            "transactional.id": topic,
            "log_level": 0,
        }
    )
    producer.init_transactions(180)
    for number in (0, 2, 4):
        producer.begin_transaction()
        for key, value in RECORDS[number : number + 2]:
            producer.produce(topic, value, key, partition=0)
        producer.commit_transaction(180)
    assert pairs(driver.consume(topic, 0, 0, 6)) == RECORDS[:6]


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_every_client_reads_every_codec(
    driver: Driver, clients: Clients, topic: str, codec: str
) -> None:
    if codec == "lz4":
        pytest.importorskip("lz4")  # for kafka-python
    driver.produce(topic, 0, RECORDS, compression=codec)
    for reader in DRIVERS:
        assert pairs(clients.driver(reader).consume(topic, 0, 0, 100)) == RECORDS, reader


def test_consumers_seek_by_offset_and_by_time(driver: Driver, topic: str) -> None:
    now = int(time.time() * 1000)
    times = [now - 60_000, now - 30_000, now]
    for i, timestamp in enumerate(times):
        pair = (None, b"%d" % i)
        driver.produce(topic, 0, [pair] * 3, timestamp=timestamp)
    assert [driver.offset_at(topic, 0, t) for t in times] == [0, 3, 6]
    assert [driver.offset_at(topic, 0, t + 1) for t in times] == [3, 6, None]
    received = driver.consume(topic, 0, 4, 5)
    assert [record.offset for record in received] == [4, 5, 6, 7, 8]
    assert [record.timestamp for record in received] == [times[1]] * 2 + [times[2]] * 3


def test_topics_are_configured(driver: Driver, clients: Clients) -> None:
    topic = f"interop-{uuid.uuid4().hex[:10]}"
    driver.create_topic(topic, 1, clients.brokers, {"retention.ms": "3600000"})
    config = driver.topic_config(topic)
    assert config["retention.ms"] == "3600000"
    assert config["cleanup.policy"] == "delete"
    assert config["max.message.bytes"] == "1048588"
    driver.set_topic_config(topic, "retention.ms", "7200000")
    wait_until(lambda: driver.topic_config(topic)["retention.ms"] == "7200000", "the new value")


def test_topics_are_extended_and_deleted(driver: Driver, topic: str) -> None:
    assert driver.partition_count(topic) == 2
    driver.produce(topic, 0, RECORDS[:10])
    driver.grow_topic(topic, 5)
    assert driver.partition_count(topic) == 5
    assert driver.produce(topic, 4, RECORDS[:10]) == list(range(10))
    assert pairs(driver.consume(topic, 0, 0, 10)) == RECORDS[:10]
    assert topic in driver.topic_names()
    driver.delete_topic(topic)
    assert topic not in driver.topic_names()


def test_every_broker_is_described(driver: Driver, clients: Clients) -> None:
    ids = driver.broker_ids()
    assert len(ids) == clients.brokers
    if clients.local is not None:
        assert ids == sorted(clients.local.nodes)


@pytest.mark.ci
def test_killing_a_leader_loses_nothing(driver: Driver, clients: Clients, topic: str) -> None:
    """With three brokers another one takes over; a single one is restarted."""
    cluster = clients.local
    if cluster is None:
        pytest.skip("needs brokers that may be killed")
    leader = cluster.leader_of(topic, 0)
    values = [b"%d" % i for i in range(600)]

    def records() -> Iterator[Pair]:
        for i, value in enumerate(values):
            if i == 200:
                cluster.kill(leader)
                if clients.brokers == 1:
                    cluster.restart(leader)
            yield None, value
            if i % 20 == 0:
                time.sleep(0.002)  # so that some are acknowledged and some in flight by then

    try:
        offsets = driver.produce(topic, 0, records(), idempotent=True)
        assert (cluster.leader_of(topic, 0) == leader) == (clients.brokers == 1)
        assert offsets == list(range(600))
        received = driver.consume(topic, 0, 0, 600)
        assert [record.value for record in received] == values
    finally:
        if not cluster.nodes[leader].alive:
            cluster.restart(leader)
    until_in_sync(cluster, topic, clients.brokers)
    received = driver.consume(topic, 0, 0, 600)
    assert [record.value for record in received] == values
