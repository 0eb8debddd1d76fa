"""Admin calls: typed results, and errors with the broker's message."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeCluster, Fault
from dev.support.node import running_node
from pegel.admin.types import ConfigResourceType, ConfigSource
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import (
    BrokerError,
    ClosedError,
    ConnectionFailedError,
    PegelError,
    TopicExistsError,
    TopicNotFoundError,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.delete_records import DeleteRecordsResponse
from pegel.protocol.messages.describe_configs import DescribeConfigsRequest
from pegel.types import TopicPartition

TOPIC = ConfigResourceType.TOPIC


@asynccontextmanager
async def connected(brokers: int = 1) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(brokers) as cluster:
        options = ClientOptions(request_timeout=2.0, topic_grace=0.05)
        async with AsyncClient(cluster.bootstrap, options=options) as client:
            yield cluster, client


@pytest.mark.parametrize("call", ["describe_cluster", "list_topics"])
async def test_admin_calls_go_on_when_the_bootstrap_broker_is_gone(call: str) -> None:
    async with connected(brokers=2) as (cluster, _):
        first, *_ = cluster.brokers.values()
        async with AsyncClient(f"127.0.0.1:{first.port}") as client:
            await getattr(client.admin, call)()
            first.stop()
            assert not await client.admin.list_topics(timeout=2.0)


async def test_topics_are_created_described_extended_and_deleted() -> None:
    async with connected(brokers=2) as (cluster, client):
        made = await client.create_topic("t", partitions=2, config={"retention.ms": 5, "x": True})
        assert cluster.configs["t"] == {"retention.ms": "5", "x": "true"}
        with pytest.raises(TopicExistsError, match="already exists"):
            await client.create_topic("t")
        assert await client.create_topic("t", partitions=9, exist_ok=True) == made
        await client.send("t", b"v", partition=1)
        await client.admin.grow_topic("t", 3)
        topic = await client.admin.describe_topic("t", offsets=True)
        assert topic.topic_id == made
        assert [p.end_offset for p in topic.partitions] == [0, 1, 0]
        assert topic.replication == 2
        assert [t.name for t in await client.admin.list_topics()] == ["t"]
        await client.delete_topic("t")
        with pytest.raises(TopicNotFoundError, match="topics list"):
            await client.admin.describe_topic("t")
        with pytest.raises(TopicNotFoundError):
            await client.delete_topic("t")


async def test_leaderless_partitions_are_described_without_offsets() -> None:
    async with connected() as (cluster, client):
        cluster.add_topic("t", 2).partitions[1].leader = -1
        topic = await client.admin.describe_topic("t", offsets=True)
        assert [(p.leader, p.end_offset) for p in topic.partitions] == [(1, 0), (-1, None)]


async def test_deleting_records_ends_if_a_broker_omits_a_partition(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setitem(HANDLERS, ApiKey.DELETE_RECORDS, lambda *_: DeleteRecordsResponse())
    async with connected() as (cluster, client):
        cluster.add_topic("t")
        with pytest.raises(BrokerError, match="returned no result for it"):
            await client.admin.delete_records({TopicPartition("t", 0): -1}, timeout=0.2)


async def test_a_timestamp_in_microseconds_is_rejected() -> None:
    async with connected() as (cluster, client):
        cluster.add_topic("t")
        with pytest.raises(ValueError, match="microseconds: in milliseconds, it is 1795464000123"):
            await client.admin.list_offsets({TopicPartition("t", 0): 1_795_464_000_123_456})


async def test_configs_are_set_reset_and_described() -> None:
    async with connected(brokers=2) as (cluster, client):
        cluster.add_topic("t")
        await client.admin.alter_config(TOPIC, "t", {"a": 1, "b": "x"})
        await client.admin.alter_config(TOPIC, "t", {"a": None})
        (entry,) = await client.admin.describe_config(TOPIC, "t")
        assert (entry.name, entry.value, entry.source) == ("b", "x", ConfigSource.TOPIC)
        cluster.script(ApiKey.INCREMENTAL_ALTER_CONFIGS, ErrorCode.INVALID_CONFIG)
        with pytest.raises(BrokerError, match="INVALID_CONFIG"):
            await client.admin.alter_config(TOPIC, "t", {"a": "?"})
        await client.admin.describe_config(ConfigResourceType.BROKER, "2")
        asked = [node for node, ask in cluster.log if isinstance(ask, DescribeConfigsRequest)]
        assert asked[-1] == 2  # each broker describes its own configuration
        with pytest.raises(PegelError, match="no live broker 9"):
            await client.admin.describe_config(ConfigResourceType.BROKER, "9")


async def test_the_cluster_is_described_and_leaders_are_elected() -> None:
    async with connected(brokers=2) as (cluster, client):
        cluster.add_topic("t", 2)
        cluster.brokers[2].stop()
        found = await client.admin.describe_cluster()
        assert [(b.node_id, b.fenced) for b in found.brokers] == [(1, False), (2, True)]
        results = await client.admin.elect_leaders()
        assert [(r.partition, r.error, r.elected) for r in results] == [
            (0, None, False),
            (1, None, False),
        ]


async def test_if_a_broker_fails_another_is_asked() -> None:
    async with connected(brokers=2) as (cluster, client):
        cluster.script(ApiKey.DESCRIBE_CLUSTER, Fault.DROP, Fault.DROP)
        assert (await client.admin.describe_cluster()).cluster_id == "fake"


@pytest.mark.parametrize("connected", [False, True])
async def test_changes_are_not_sent_to_another_broker_if_one_hangs(connected: bool) -> None:
    """A hung broker gets the whole timeout, because another might make the change a second time."""
    options = ClientOptions(request_timeout=1000.0, connect_timeout=1000.0)
    async with (
        FakeCluster(2) as cluster,
        AsyncClient(cluster.bootstrap, options=options, rng=random.Random(3)) as client,
        asyncio.timeout(120),
    ):
        if connected:
            await client.admin.describe_cluster()
            for broker in client._cluster.metadata.endpoints():
                await client._cluster.pool.get(broker)
        cluster.brokers[1].hung = True
        for number in range(5):
            await client.create_topic(f"t{number}")
        assert len(cluster.topics) == 5


async def test_without_a_cluster_a_call_fails_within_its_timeout() -> None:
    async with AsyncClient("127.0.0.1:1") as client:
        with pytest.raises(ConnectionFailedError, match=r"127\.0\.0\.1:1"):
            await client.admin.describe_cluster(timeout=0.1)
        with pytest.raises(ConnectionFailedError, match=r"127\.0\.0\.1:1"):
            await client.admin.list_topics(timeout=0.1)
    with pytest.raises(ClosedError):
        client.producer()


@pytest.mark.parametrize("argument", ["partitions", "replication"])
async def test_a_count_that_is_not_a_number_is_named(argument: str) -> None:
    async with connected() as (_, client):
        with pytest.raises(ValueError, match=f"{argument} must be a whole number, not str: '3'"):
            await client.create_topic("z", **{argument: "3"})


@pytest.mark.parametrize("call", ["list_offsets", "delete_records", "describe_producers"])
async def test_the_metadata_of_many_topics_is_requested_together(call: str) -> None:
    """A refresh for each further topic would describe all earlier ones again."""
    partitions = {TopicPartition(f"t{number}", 0): -1 for number in range(10)}
    async with running_node() as node:
        for topic, _ in partitions:
            await node.create(topic)
        listener, address = node.node.components().listener, node.node.addresses.client
        assert listener is not None
        assert address is not None
        async with AsyncClient(f"{address[0]}:{address[1]}") as client:
            assert (await getattr(client.admin, call)(partitions)).keys() == partitions.keys()
        assert listener.shared.accounting.by_api[ApiKey.METADATA].count <= 2


async def test_a_retention_time_in_seconds_is_refused_unless_it_is_text() -> None:
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        with pytest.raises(ValueError, match="pass 86400000"):
            await client.create_topic("t", config={"retention.ms": 86400})
        await client.create_topic("t", config={"retention.ms": "86400"})
        await client.admin.alter_config("topic", "t", {"retention.ms": 60_000})
