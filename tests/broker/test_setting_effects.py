"""Effects of settings that no other test covers."""

from __future__ import annotations

import asyncio
import struct
from functools import partial

import pytest

from dev.support.logs import NOW, TOPIC_ID, Harness, batch, config, drain, settle
from dev.support.node import fetch_request, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.delete_topics import (
    DeleteTopicsRequest,
    DeleteTopicsResponse,
    DeleteTopicState,
)
from pegel.protocol.messages.describe_topic_partitions import (
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    TopicRequest,
)
from pegel.protocol.messages.fetch import FetchResponse
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.coordinator.group.options import GroupOptions
from pegel_broker.coordinator.manager import internal_topic
from pegel_broker.coordinator.transaction.options import TransactionOptions
from pegel_broker.log.compaction.cleaner import Cleaner
from pegel_broker.log.errors import LogError
from pegel_controller.config import (
    BROKER_CONFIGS,
    TOPIC_CONFIGS,
    ConfigType,
    Effect,
    Value,
    effective_topic_config,
)
from pegel_controller.config.kinds import write
from pegel_controller.config.resolution import value_now
from pegel_controller.metadata import MetadataImage


def _numbers(**settings: str) -> NodeConfig:
    named = {name.replace("_", "."): value for name, value in settings.items()}
    return NodeConfig(1, "/data", {1: ("127.0.0.1", 9093)}, settings=named)


# -- topics


@pytest.mark.parametrize(
    "name",
    sorted(n for n, k in TOPIC_CONFIGS.items() if k.broker_synonym and k.effect is Effect.WORKS),
)
def test_broker_settings_are_the_defaults_of_topics(name: str) -> None:
    key = TOPIC_CONFIGS[name]
    assert key.default is not None
    other: Value
    match key.type:
        case ConfigType.BOOLEAN:
            other = key.default != "true"
        case ConfigType.DOUBLE:
            other = 0.25
        case ConfigType.LIST:
            other = ["compact"]
        case ConfigType.STRING:
            other = key.choices[key.choices[0] == key.default]
        case _:
            other = 17
    static = {key.broker_synonym: write(other)}
    assert effective_topic_config(MetadataImage(), "t", static)[name] == other


@pytest.mark.parametrize(
    ("static", "expected"),
    [
        ({"log.retention.hours": "2"}, 7_200_000),
        ({"log.retention.hours": "2", "log.retention.minutes": "3"}, 180_000),
        ({"log.retention.minutes": "3", "log.retention.ms": "4"}, 4),
        ({"log.retention.hours": "-1"}, -1),
    ],
)
def test_retention_in_larger_units(static: dict[str, str], expected: int) -> None:
    assert effective_topic_config(MetadataImage(), "t", static)["retention.ms"] == expected


@pytest.mark.parametrize(
    ("static", "name", "expected"),
    [
        ({"log.roll.hours": "3"}, "segment.ms", 10_800_000),
        ({"log.roll.jitter.hours": "1"}, "segment.jitter.ms", 3_600_000),
        ({"log.flush.scheduler.interval.ms": "9"}, "flush.ms", 9),
    ],
)
def test_other_larger_units(static: dict[str, str], name: str, expected: int) -> None:
    assert effective_topic_config(MetadataImage(), "t", static)[name] == expected


def test_a_setting_of_one_broker_takes_precedence_in_any_unit() -> None:
    """Hours in the properties file do not apply if milliseconds are set for all brokers."""
    image = MetadataImage(configs={(4, ""): {"log.retention.ms": "5"}})
    static = {"log.retention.hours": "2"}
    assert effective_topic_config(image, "t", static)["retention.ms"] == 5


def test_values_stored_by_an_older_release_keep_their_meaning() -> None:
    """That release parsed numbers like Python; with the default, a year's retention would become
    a week's."""
    image = MetadataImage(configs={(2, "t"): {"retention.ms": "31_536_000_000"}})
    assert effective_topic_config(image, "t", {})["retention.ms"] == 31_536_000_000


@pytest.mark.parametrize(
    ("settings", "segments"),
    [
        ({"segment_ms": 1_000}, [0, 2]),
        ({"segment_index_bytes": 16, "index_interval_bytes": 1}, [0, 2]),
        ({}, [0]),
    ],
)
async def test_segments_are_rolled_by_age_and_index_size(
    settings: dict[str, int], segments: list[int]
) -> None:
    manager = await Harness().manager(config(**settings))
    log = manager.create("t", 0, TOPIC_ID)
    for age in (0, 1_000, 1_001):
        log.append_as_leader(batch(timestamp=NOW + age), 0, NOW + age)
    assert [segment.base_offset for segment in log.segments] == segments
    await manager.close()


async def test_timestamps_beyond_the_configured_difference_are_rejected() -> None:
    manager = await Harness().manager(config(message_timestamp_before_max_ms=1_000))
    log = manager.create("t", 0, TOPIC_ID)
    log.append_as_leader(batch(timestamp=NOW - 1_000), 0, NOW)
    with pytest.raises(LogError) as refused:
        log.append_as_leader(batch(timestamp=NOW - 1_001), 0, NOW)
    assert refused.value.code == ErrorCode.INVALID_TIMESTAMP
    await manager.close()


async def test_max_compaction_lag_applies_however_clean_the_log_is() -> None:
    h = Harness()
    manager = await h.manager(
        config(
            cleanup_policy="compact",
            segment_bytes=150,
            min_cleanable_dirty_ratio=1,
            max_compaction_lag_ms=1_000,
        )
    )
    log = manager.create("t", 0, TOPIC_ID)
    for _ in range(3):
        log.append_as_leader(encode_batch([b"x" * 50], keys=[b"k"], timestamps=NOW), 0, NOW)
    log.high_watermark = log.log_end_offset
    await settle(log)
    await drain()
    cleaner = Cleaner(h.world, manager)
    assert not await cleaner.clean_dirtiest()
    h.clock.now_ms = NOW + 1_001
    assert await cleaner.clean_dirtiest()
    await manager.close()


def test_consumer_offsets_is_created_with_its_settings() -> None:
    settings = {
        "offsets.topic.num.partitions": "3",
        "offsets.topic.replication.factor": "2",
        "offsets.topic.segment.bytes": "5000",
    }
    topic = internal_topic("__consumer_offsets", 0, _numbers(**settings).number_at_start)
    assert topic is not None
    assert (topic.num_partitions, topic.replication_factor) == (3, 1)  # no broker is there yet
    assert ("segment.bytes", "5000") in topic.configs


def test_transaction_state_is_created_with_its_settings() -> None:
    settings = {
        "transaction.state.log.num.partitions": "3",
        "transaction.state.log.replication.factor": "2",
        "transaction.state.log.segment.bytes": "5000",
        "transaction.state.log.min.isr": "2",
    }
    topic = internal_topic("__transaction_state", 0, _numbers(**settings).number_at_start)
    assert topic is not None
    assert (topic.num_partitions, topic.replication_factor) == (3, 1)
    assert {("segment.bytes", "5000"), ("min.insync.replicas", "1")} <= set(topic.configs)


@pytest.mark.parametrize(
    ("name", "brokers", "settings", "minimum"),
    [
        ("__transaction_state", 3, {}, "2"),
        ("__transaction_state", 2, {}, "1"),
        ("__share_group_state", 2, {}, "1"),
        ("__transaction_state", 2, {"default.replication.factor": "2"}, "1"),
        ("__transaction_state", 2, {"default.replication.factor": "3"}, "2"),
        ("__transaction_state", 2, {"transaction.state.log.min.isr": "2"}, "2"),
        ("__share_group_state", 2, {"min.insync.replicas": "2"}, "2"),
    ],
)
def test_only_an_explicit_minimum_needs_all_replicas(name, brokers, settings, minimum):
    image = MetadataImage(brokers=dict.fromkeys(range(brokers)))
    number_now = partial(value_now, image, settings)
    topic = internal_topic(name, brokers, number_now, settings)
    assert ("min.insync.replicas", minimum) in topic.configs


# -- what a node is made of


def test_transaction_settings_are_applied() -> None:
    told = _numbers(
        transaction_max_timeout_ms="1",
        transactional_id_expiration_ms="2",
        transaction_remove_expired_transaction_cleanup_interval_ms="3",
    )
    assert TransactionOptions.from_numbers(told.number_at_start) == TransactionOptions(1, 2, 3)


def test_group_settings_are_applied() -> None:
    told = _numbers(
        group_min_session_timeout_ms="2",
        group_max_session_timeout_ms="3",
        group_max_size="4",
        group_max_groups="5",
        offsets_retention_minutes="7",
        offsets_retention_check_interval_ms="8000",
    )
    assert GroupOptions.from_numbers(told.number_at_start) == GroupOptions(
        session_timeout_min_ms=2,
        session_timeout_max_ms=3,
        max_size=4,
        max_groups=5,
        offsets_retention_ms=420_000,
        offsets_retention_check_interval=8.0,
    )


async def test_a_node_passes_on_its_settings() -> None:
    async with running_node(
        replica_fetch_wait_max_ms=300,
        replica_fetch_max_bytes=5_000,
        replica_fetch_response_max_bytes=6_000,
        leader_imbalance_check_interval_seconds=7,
        unclean_recovery_timeout_ms=8_000,
        log_cleaner_enable=False,
        log_dir_reserved_bytes=4_000,
        offsets_commit_timeout_ms=9_000,
        broker_heartbeat_interval_ms=100,
        broker_disk_timeout_ms=3_000,
    ) as under_test:
        node = under_test.node
        assert node.replicas is not None
        options = node.replicas.options
        assert (options.fetch_max_bytes, options.fetch_response_max_bytes) == (5_000, 6_000)
        assert options.fetch_wait_max_ms == 300
        assert node.controller is not None
        assert node.controller.controller.options.balance_interval == 7
        assert node.controller.controller.options.recovery_timeout == 8.0
        assert "compaction" not in {task.get_name() for task in asyncio.all_tasks()}
        assert node.logs is not None
        assert node.logs._reserve == 4_000
        assert node.session is not None
        assert node.session.disk_timeout == 3.0


# -- what clients see


async def test_default_replication_factor() -> None:
    async with running_node(default_replication_factor=2) as node:
        client = await node.connect()
        request = CreateTopicsRequest(
            topics=[CreatableTopic(name="t", num_partitions=1, replication_factor=-1)],
            timeout_ms=10_000,
        )
        response = await client.ask(request, 7, CreateTopicsResponse)
        assert response.topics[0].error_code == ErrorCode.INVALID_REPLICATION_FACTOR
        assert "factor cannot be 2" in (response.topics[0].error_message or "")


async def test_requests_before_authentication_have_a_limit() -> None:
    async with running_node(users="alice:secret", sasl_server_max_receive_size=1_000) as node:
        small, large = await node.connect(), await node.connect()
        await small.write(struct.pack(">i", 1_000))
        await large.write(struct.pack(">i", 1_001))
        assert await large.is_closed()
        assert node.node.listener is not None
        assert node.node.listener.connections == 1


@pytest.mark.parametrize(("version", "error"), [(6, 73), (3, 73), (2, 42)])
async def test_topic_deletion_can_be_disabled(version: int, error: int) -> None:
    async with running_node(delete_topic_enable=False) as node:
        await node.create("t")
        client = await node.connect()
        request = DeleteTopicsRequest(
            topics=[DeleteTopicState(name="t")], topic_names=["t"], timeout_ms=10_000
        )
        response = await client.ask(request, version, DeleteTopicsResponse)
        assert [r.error_code for r in response.responses] == [error]
        assert node.topic_id("t")


async def test_the_partitions_in_a_response_are_limited() -> None:
    async with running_node(max_request_partition_size_limit=2) as node:
        await node.create("t", 5)
        client = await node.connect()
        request = DescribeTopicPartitionsRequest(topics=[TopicRequest(name="t")])
        response = await client.ask(request, 0, DescribeTopicPartitionsResponse)
        assert [p.partition_index for p in response.topics[0].partitions] == [0, 1]
        assert response.next_cursor is not None


async def test_fetch_sessions_can_be_disabled() -> None:
    async with running_node(max_incremental_fetch_session_cache_slots=0) as node:
        await node.create("t")
        client = await node.connect()
        request = fetch_request("t", 0, session=(0, 0))
        assert (await client.ask(request, 12, FetchResponse)).session_id == 0


@pytest.mark.parametrize(
    "settings",
    [
        {"max_connections_per_ip": 2},
        {"max_connections_per_ip": 1, "max_connections_per_ip_overrides": "::1:9,127.0.0.1:2"},
        {"max_connections_per_ip": 1, "max_connections_per_ip_overrides": "::ffff:127.0.0.1:2"},
    ],
)
async def test_connections_per_address_are_limited(settings: dict[str, object]) -> None:
    async with running_node(**settings) as node:
        assert node.node.listener is not None
        first, _ = await node.connect(), await node.connect()
        assert await (await node.connect()).is_closed()
        first.close()
        async with asyncio.timeout(120):
            while node.node.listener.connections > 1:
                await asyncio.sleep(0.001)
        await node.create("t")  # by a connection of its own


def test_all_settings_that_limit_addresses_are_validated() -> None:
    key = BROKER_CONFIGS["max.connections.per.ip.overrides"]
    assert key.check is not None
    assert key.check("127.0.0.1:5, ::1:6") == ""
    for wrong in ("127.0.0.1", "127.0.0.1:x", "127.0.0.1:-1", "somewhere:5"):
        assert "is not address:number" in key.check(wrong)
