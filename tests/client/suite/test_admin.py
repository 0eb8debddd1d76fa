"""Admin calls, with every system and both clients."""

from __future__ import annotations

import uuid
from collections.abc import Callable
from typing import Any

import pytest

from dev.support.waiting import wait_until
from pegel import (
    BrokerError,
    OffsetOutOfRangeError,
    TopicExistsError,
    TopicNotFoundError,
    TopicPartition,
)
from pegel.admin.types import ConfigResourceType, ConfigSource
from tests.client.suite.conftest import System

pytestmark = pytest.mark.process
New = Callable[..., str]


def test_a_topic_from_creation_to_deletion(client: Any, system: System) -> None:
    name = f"suite-{uuid.uuid4().hex[:12]}"
    admin = client.admin
    made = client.create_topic(
        name, partitions=2, replication=system.replication, config={"retention.ms": 3_600_000}
    )
    with pytest.raises(TopicExistsError):
        client.create_topic(name, partitions=2, replication=system.replication)
    assert client.create_topic(name, replication=system.replication, exist_ok=True) == made
    found = admin.describe_topic(name, offsets=True)
    assert (found.topic_id, len(found.partitions), found.replication) == (
        made,
        2,
        system.replication,
    )
    assert [(p.start_offset, p.end_offset) for p in found.partitions] == [(0, 0)] * 2
    admin.grow_topic(name, 3)
    wait_until(lambda: len(admin.describe_topic(name).partitions) == 3, pause=0.02)
    assert name in [t.name for t in admin.list_topics()]
    client.delete_topic(name)
    wait_until(lambda: name not in [t.name for t in admin.list_topics()], pause=0.02)

    def is_gone() -> bool:  # one broker of Apache Kafka may know it longer than another
        try:
            admin.describe_topic(name)
        except TopicNotFoundError:
            return True
        return False

    wait_until(is_gone, pause=0.02)
    with pytest.raises(BrokerError):
        client.create_topic("not/legal", partitions=1, replication=1)


def test_a_topic_with_broker_defaults(client: Any) -> None:
    name = f"suite-{uuid.uuid4().hex[:12]}"
    client.create_topic(name)
    assert client.admin.describe_topic(name).partitions


def test_configs_are_described(client: Any, new_topic: New) -> None:
    topic = new_topic(retention_ms=7_200_000)
    entries = {e.name: e for e in client.admin.describe_config(ConfigResourceType.TOPIC, topic)}
    retention = entries["retention.ms"]
    assert (retention.value, retention.source) == ("7200000", ConfigSource.TOPIC)
    assert entries["cleanup.policy"].source is not ConfigSource.TOPIC
    (node, *_) = client.admin.describe_cluster().brokers
    broker = client.admin.describe_config(ConfigResourceType.BROKER, str(node.node_id))
    assert "log.retention.ms" in [e.name for e in broker]


def test_configs_are_changed(client: Any, new_topic: New) -> None:
    topic = new_topic()
    admin, kind = client.admin, ConfigResourceType.TOPIC

    def retention() -> tuple[str | None, ConfigSource]:
        entries = {e.name: e for e in admin.describe_config(kind, topic)}
        return entries["retention.ms"].value, entries["retention.ms"].source

    default = retention()
    assert default[1] is not ConfigSource.TOPIC
    admin.alter_config(kind, topic, {"retention.ms": 7_200_000})
    wait_until(lambda: retention() == ("7200000", ConfigSource.TOPIC), pause=0.02)
    admin.alter_config(kind, topic, {"retention.ms": None})
    wait_until(lambda: retention() == default, pause=0.02)
    with pytest.raises(BrokerError):
        admin.alter_config(kind, topic, {"no.such.key": 1})


def test_the_cluster_is_described(client: Any, system: System) -> None:
    cluster = client.admin.describe_cluster()
    assert len(cluster.brokers) == len(system.bootstrap.split(","))
    assert cluster.controller_id in {b.node_id for b in cluster.brokers}
    assert not any(b.fenced for b in cluster.brokers)


def test_replica_sizes_are_described(client: Any, new_topic: New, system: System) -> None:
    topic = new_topic(2)
    client.send_many(topic, [b"x" * 100] * 10, partition=0)
    found = [
        r
        for d in client.admin.describe_log_dirs()
        for r in d.replicas
        if (r.topic, r.partition) == (topic, 0)
    ]
    assert len(found) == system.replication
    assert max(r.size_bytes for r in found) > 1000


def test_preferred_leaders_are_elected(client: Any, new_topic: New) -> None:
    topic = new_topic()
    results = client.admin.elect_leaders([TopicPartition(topic, 0)])
    assert [r.error for r in results if r.topic == topic] == [None] * len(
        [r for r in results if r.topic == topic]
    )


def test_records_are_deleted_from_the_start(client: Any, new_topic: New) -> None:
    topic = new_topic()
    p0 = TopicPartition(topic, 0)
    client.send_many(topic, [b"%d" % i for i in range(10)])
    assert client.admin.delete_records({p0: 4}) == {p0: 4}
    with client.consumer(topic, offset_reset="earliest") as consumer:
        assert next(consumer).value == b"4"
    assert client.admin.delete_records({p0: -1}) == {p0: 10}
    with pytest.raises(OffsetOutOfRangeError):
        client.admin.delete_records({p0: 11})
    with pytest.raises(TopicNotFoundError):
        client.admin.delete_records({(topic, 5): 1})


def test_replicas_are_reassigned(client: Any, new_topic: New, system: System) -> None:
    p0 = TopicPartition(new_topic(), 0)
    brokers = sorted(b.node_id for b in client.admin.describe_cluster().brokers)
    wanted = brokers[-system.replication :][::-1]
    client.admin.alter_reassignments({p0: wanted})

    def replicas() -> list[int]:
        (partition,) = client.admin.describe_topic(p0.topic).partitions
        return list(partition.replicas)

    wait_until(lambda: not client.admin.list_reassignments() and replicas() == wanted, pause=0.02)
