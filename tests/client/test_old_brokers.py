"""Clusters that are old, partly upgraded, or not Apache Kafka, and the features they lack."""

from __future__ import annotations

import asyncio
import random
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

import pegel
from dev.support.fake_broker import FakeBroker, FakeCluster
from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.cluster.list_offsets import MAX_TIMESTAMP
from pegel.config import ClientOptions
from pegel.errors import (
    BrokerError,
    UnsupportedFeatureError,
    UnsupportedVersionError,
    broker_error,
)
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.alter_user_scram_credentials import (
    AlterUserScramCredentialsRequest,
    AlterUserScramCredentialsResponse,
)
from pegel.protocol.messages.create_partitions import CreatePartitionsResponse
from pegel.protocol.messages.create_topics import CreateTopicsResponse
from pegel.protocol.messages.delete_groups import DeleteGroupsResponse
from pegel.protocol.messages.delete_topics import DeleteTopicsResponse
from pegel.protocol.messages.describe_configs import DescribeConfigsResponse
from pegel.protocol.messages.fetch import FetchRequest, FetchResponse
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest
from pegel.protocol.messages.incremental_alter_configs import IncrementalAlterConfigsResponse
from pegel.protocol.messages.metadata import MetadataRequest
from pegel.protocol.messages.offset_for_leader_epoch import OffsetForLeaderEpochRequest
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.schema import NULL_UUID, Message
from pegel.types import TopicPartition
from pegel_addons.locks.cli.waiting import lock_queues

OPTIONS = ClientOptions(request_timeout=2.0, connect_timeout=2.0, topic_grace=0.05, stall=0.05)


@asynccontextmanager
async def connected(
    brokers: int = 1, **versions: int
) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    """``versions``: the highest versions of some APIs that the brokers support."""
    async with FakeCluster(brokers) as cluster:
        cluster.versions = {ApiKey[name]: highest for name, highest in versions.items()}
        cluster.add_topic("t", partitions=brokers)
        async with AsyncClient(cluster.bootstrap, options=OPTIONS, rng=random.Random(3)) as client:
            async with asyncio.timeout(120):
                yield cluster, client


async def test_locks_need_brokers_that_know_them() -> None:
    async with connected() as (_, client):
        with pytest.raises(UnsupportedFeatureError, match="does not support locks"):
            await client.lock("a").acquire()
        with pytest.raises(UnsupportedFeatureError, match="does not support locks"):
            await lock_queues(client, 2)


A, B = uuid.UUID(int=1), uuid.UUID(int=2)


@pytest.mark.parametrize(
    ("ids", "again"),
    [
        ([NULL_UUID, A], False),  # the cluster was upgraded
        ([A, NULL_UUID, A], False),  # some brokers were
        ([A, NULL_UUID, NULL_UUID], False),  # and went back
        ([A, B], True),  # deleted, and created again
        ([A, NULL_UUID, B], True),
    ],
)
async def test_only_a_recreated_topic_is_read_from_its_beginning(
    ids: list[uuid.UUID], again: bool
) -> None:
    async with connected() as (cluster, client):
        topic = cluster.topics["t"]
        topic.topic_id = ids[0]
        topic.partitions[0].append(encode_batch([b"a", b"b"], timestamps=1))
        async with client.consumer("t", offset_reset="earliest") as consumer:
            read = []
            for topic_id in ids:
                topic.topic_id = topic_id
                await client._cluster.metadata.refresh()
                topic.partitions[0].append(encode_batch([b"next"], timestamps=1))
                while not read or read[-1] != topic.partitions[0].log_end_offset - 1:
                    batch = await consumer.next_batch()
                    assert batch is not None
                    read += batch.offsets
        assert (read != sorted(set(read))) == again


async def test_leaders_are_followed_whatever_epoch_old_metadata_contains() -> None:
    """Before Kafka 2.4 epochs can be stale during reassignments, and Redpanda has no newer
    version."""
    async with connected(brokers=2, METADATA=8, PRODUCE=9, FETCH=11) as (cluster, client):
        partition = cluster.topics["t"].partitions[0]
        partition.leader_epoch = 5
        await client.send("t", b"1", partition=0)
        async with client.consumer(partitions=[("t", 0)], offset_reset="earliest") as consumer:
            records = aiter(consumer)
            assert (await anext(records)).value == b"1"
            partition.leader, partition.leader_epoch = 2, 4
            await client.send("t", b"2", partition=0)
            assert (await anext(records)).value == b"2"
        assert not cluster.requests(OffsetForLeaderEpochRequest)


async def test_positions_are_not_validated_if_only_brokers_may_request_it() -> None:
    async with connected(brokers=2, OFFSET_FOR_LEADER_EPOCH=2) as (cluster, client):
        await client.send("t", b"1", partition=0)
        async with client.consumer(partitions=[("t", 0)], offset_reset="earliest") as consumer:
            records = aiter(consumer)
            assert (await anext(records)).value == b"1"
            cluster.move("t", 0, 2)
            await client.send("t", b"2", partition=0)
            assert (await anext(records)).value == b"2"
        assert not cluster.requests(OffsetForLeaderEpochRequest)


async def test_requests_for_the_controller_are_sent_to_it_wherever_it_is() -> None:
    async with connected(brokers=3) as (cluster, client):
        cluster.forwards = False
        admin = client.admin
        for controller in (3, 1, 2):
            cluster.controller_id = controller
            name = f"made-by-{controller}"
            await client.create_topic(name, partitions=1, replication=1)
            await admin.grow_topic(name, 2)
            await admin.elect_leaders()
            await admin.list_reassignments()
            await admin.set_user(f"user-{controller}", "secret")
            await client.delete_topic(name)
        assert cluster.users == [(f"user-{n}", m) for n in (3, 1, 2) for m in (1, 2)]
        cluster.controller_id = -1
        with pytest.raises(BrokerError, match="controller"):
            await client.create_topic("nobody", timeout=0.2)


async def test_a_partly_changed_user_is_reported() -> None:
    async with connected() as (cluster, client):
        with pytest.raises(ValueError, match="SCRAM-MD5"):
            await client.admin.set_user(
                "alice", "secret", mechanisms=["SCRAM-SHA-256", "SCRAM-MD5"]
            )
        assert not cluster.users
        answered = AlterUserScramCredentialsResponse()
        refused = ErrorCode.UNACCEPTABLE_CREDENTIAL
        cluster.script(ApiKey.ALTER_USER_SCRAM_CREDENTIALS, answered, refused)
        with pytest.raises(BrokerError) as caught:
            await client.admin.set_user("alice", "secret")
        assert "only applies to SCRAM-SHA-256" in caught.value.__notes__[0]


async def test_a_user_is_deleted_where_a_request_may_name_it_only_once(monkeypatch) -> None:
    async with connected() as (cluster, client):
        both = [SimpleNamespace(mechanism=f"SCRAM-SHA-{bits}") for bits in (256, 512)]
        described = AsyncMock(return_value=[SimpleNamespace(credentials=both)])
        monkeypatch.setattr(type(client.admin), "describe_users", described)
        api, answered = ApiKey.ALTER_USER_SCRAM_CREDENTIALS, AlterUserScramCredentialsResponse()
        cluster.script(api, ErrorCode.DUPLICATE_RESOURCE, answered, answered)
        await client.admin.delete_user("alice")
        sent = cluster.requests(AlterUserScramCredentialsRequest)
        assert [[d.mechanism for d in one.deletions] for one in sent] == [[1, 2], [1], [2]]


async def test_options_that_an_old_broker_does_not_support_are_rejected_and_not_omitted() -> None:
    async with connected(
        ELECT_LEADERS=0, LIST_GROUPS=3, CREATE_TOPICS=3, LIST_OFFSETS=6, JOIN_GROUP=4
    ) as (cluster, client):
        before = len(cluster.log)
        with pytest.raises(UnsupportedVersionError, match="ElectLeaders version 0 cannot carry"):
            await client.admin.elect_leaders([TopicPartition("t", 0)], unclean=True)
        with pytest.raises(UnsupportedVersionError, match="states_filter="):
            await client.admin.list_groups(states=["Empty"])
        with pytest.raises(UnsupportedVersionError, match="partitions=…"):
            await client.create_topic("other", partitions=3)
        with pytest.raises(UnsupportedVersionError, match="ListOffsets"):
            await client.admin.list_offsets({TopicPartition("t", 0): MAX_TIMESTAMP})
        with pytest.raises(UnsupportedVersionError, match="group_instance_id='one'"):
            async with client.consumer(
                "t", group="g", instance_id="one", offset_reset="earliest"
            ) as consumer:
                await consumer.next_batch(timeout=1)
        asked = {type(message) for _, message in cluster.log[before:]}
        assert asked <= {MetadataRequest, FindCoordinatorRequest}
        await client.admin.elect_leaders([TopicPartition("t", 0)])
        await client.admin.list_groups()
        await client.create_topic("other", partitions=3, replication=1)


@pytest.mark.parametrize("highest", [-1, 0, 1, 2])
async def test_every_cluster_can_be_described(highest: int) -> None:
    async with connected(brokers=2, DESCRIBE_CLUSTER=highest) as (_, client):
        found = await client.admin.describe_cluster()
        assert found.cluster_id == "fake"
        assert found.controller_id == 1
        assert [broker.node_id for broker in found.brokers] == [1, 2]


@pytest.mark.parametrize("version", [5, 6])
async def test_the_client_waits_for_a_quota_only_if_the_broker_has_not(version: int) -> None:
    """Before KIP-219, brokers delayed responses of clients over their quota, and reported the
    delay."""

    def throttled(broker: FakeBroker, message: Message, _: int) -> Message | None:
        response = broker.answer(message, version)
        response.throttle_time_ms = 600_000
        return response  # type: ignore[no-any-return]

    async with connected(PRODUCE=version) as (cluster, client):
        cluster.script(ApiKey.PRODUCE, throttled)
        async with client.producer() as producer:
            await producer.send("t", b"1")
            (broker,) = producer._sender._brokers.values()
            assert (broker.not_before > 0) == (version == 6)


@pytest.mark.parametrize("version", [7, 8])
async def test_a_consumer_waits_for_a_quota_only_if_the_broker_has_not(version: int) -> None:
    def throttled(broker: FakeBroker, message: Message, _: int) -> Message | None:
        response = broker.answer(message, version)
        response.throttle_time_ms = 600_000
        return response  # type: ignore[no-any-return]

    async with connected(FETCH=version) as (cluster, client):
        await client.send("t", b"1")
        cluster.script(ApiKey.FETCH, throttled)
        async with client.consumer("t", offset_reset="earliest") as consumer:
            assert (await anext(consumer)).value == b"1"
            (node,) = consumer._running.fetcher._nodes.values()
            assert (node.not_before > 0) == (version == 8)


async def test_a_truncated_batch_is_fetched_again_with_a_higher_limit() -> None:
    """Before version 3, Fetch responses are truncated at the limit; some other systems still do
    it."""

    def piece(broker: FakeBroker, message: Message, version: int) -> Message | None:
        response = broker.answer(message, version)
        assert isinstance(response, FetchResponse)
        (data,) = response.responses[0].partitions
        data.records = bytes(data.records)[:100]
        return response

    async with connected() as (cluster, client):
        await client.send("t", b"x" * 1000)
        cluster.script(ApiKey.FETCH, piece, piece)
        async with client.consumer("t", offset_reset="earliest") as consumer:
            assert (await anext(consumer)).value == b"x" * 1000
        asked = [r.topics[0].partitions[0].partition_max_bytes for r in _fetches(cluster)[:3]]
        assert asked == [asked[0], 2 * asked[0], 4 * asked[0]]


def _fetches(cluster: FakeCluster) -> list[FetchRequest]:
    return [r for r in cluster.requests(FetchRequest) if isinstance(r, FetchRequest) and r.topics]


async def test_an_unsupported_api_gets_a_readable_error() -> None:
    async with connected(DELETE_GROUPS=-1, DESCRIBE_CONFIGS=0, INIT_PRODUCER_ID=-1) as (_, client):
        admin = client.admin
        with pytest.raises(
            UnsupportedVersionError, match=r"does not know DeleteGroups, .* too old"
        ):
            await admin.delete_group("g")
        with pytest.raises(
            UnsupportedVersionError, match=r"DescribeConfigs up to version 0, .* 1 on"
        ):
            await admin.describe_config(ConfigResourceType.TOPIC, "t")
        with pytest.raises(UnsupportedVersionError, match=r"twice, .*idempotent=False"):
            await client.send("t", b"1")
        async with client.producer(idempotent=False) as producer:
            await producer.send("t", b"1")


async def test_a_cluster_too_old_for_authentication_is_not_asked_again() -> None:
    async with FakeCluster() as cluster:
        cluster.add_topic("t")
        login = pegel.Scram512("alice", "secret")
        options = replace(OPTIONS, request_timeout=1000.0, credentials=login)
        async with AsyncClient(cluster.bootstrap, options=options) as client:
            async with asyncio.timeout(120):
                for call in (client.send("t", b"1"), client.admin.list_topics()):
                    with pytest.raises(UnsupportedVersionError, match="SaslAuthenticate"):
                        await call


async def test_simultaneous_requests_are_all_answered() -> None:
    """The first response contains the brokers' addresses; the others arrive on the previous
    connection."""

    def late(broker: FakeBroker, message: Message, version: int) -> Any:
        answer = asyncio.get_running_loop().create_future()
        asyncio.get_running_loop().call_later(
            0.05, answer.set_result, broker.answer(message, version)
        )
        return answer

    async with connected() as (cluster, client):
        cluster.script(ApiKey.METADATA, lambda b, m, v: b.answer(m, v), late, late)
        found = await asyncio.gather(*(client.admin.list_topics() for _ in range(3)))
        assert [[t.name for t in topics] for topics in found] == [["t"]] * 3


async def test_zstd_is_not_sent_to_brokers_that_do_not_support_it() -> None:
    async with connected(PRODUCE=6) as (cluster, client):
        async with client.producer(compression="zstd") as producer:
            with pytest.raises(UnsupportedVersionError, match="use lz4"):
                await producer.send("t", b"1")
        assert not cluster.requests(ProduceRequest)


async def test_empty_responses_do_not_count_as_success() -> None:
    async with connected() as (cluster, client):
        admin, topic = client.admin, ConfigResourceType.TOPIC
        for api, empty, call in (
            (ApiKey.CREATE_TOPICS, CreateTopicsResponse(), admin.create_topic("x")),
            (ApiKey.DELETE_TOPICS, DeleteTopicsResponse(), admin.delete_topic("t")),
            (ApiKey.CREATE_PARTITIONS, CreatePartitionsResponse(), admin.grow_topic("t", 2)),
            (
                ApiKey.INCREMENTAL_ALTER_CONFIGS,
                IncrementalAlterConfigsResponse(),
                admin.alter_config(topic, "t", {"retention.ms": 1}),
            ),
            (ApiKey.DELETE_GROUPS, DeleteGroupsResponse(), admin.delete_group("g")),
            (ApiKey.DESCRIBE_CONFIGS, DescribeConfigsResponse(), admin.describe_config(topic, "t")),
        ):
            cluster.script(api, empty)
            with pytest.raises(BrokerError, match="returned no result for it"):
                await call


def test_the_code_of_an_unknown_error_is_shown() -> None:
    error = broker_error(999, "t-0")
    assert str(error) == (
        "t-0: the broker answered with error 999, which this release does not know (error 999)"
    )
