"""DescribeConfigs, IncrementalAlterConfigs and AlterConfigs on the wire."""

from __future__ import annotations

import pytest

from dev.support.node import RawClient, produce, records, running_node
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import alter_configs as full
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsResourceResult,
)
from tests.broker.handlers.config_requests import alter, describe

TOPIC, BROKER = 2, 4
SET, DELETE, APPEND, SUBTRACT = range(4)
(TOPIC_CONFIG, BROKER_CONFIG, DEFAULT_BROKER_CONFIG, STATIC_CONFIG, DEFAULT_CONFIG) = range(1, 6)
LONG, LIST = 5, 7


async def _one(client: RawClient, kind: int, name: str, key: str) -> DescribeConfigsResourceResult:
    (result,) = await describe(client, (kind, name), keys=[key])
    assert (result.error_code, result.error_message) == (0, "")
    return result.configs[0]


def _sources(entry: DescribeConfigsResourceResult) -> list[tuple[str, str | None, int]]:
    return [(s.name, s.value, s.source) for s in entry.synonyms]


async def _until_value(client: RawClient, topic: str, key: str, value: str) -> None:
    async def has_value() -> bool:
        return (await _one(client, TOPIC, topic, key)).value == value

    await until(has_value, f"{key}={value}")


@pytest.mark.parametrize("version", range(1, 5))
async def test_every_key_of_a_topic_is_described_with_its_source(version: int) -> None:
    async with running_node() as node:
        await node.create("t", retention_ms=1_000)
        client = await node.connect()
        (result,) = await describe(client, (TOPIC, "t"), version=version)
        entries = {c.name: c for c in result.configs}
        assert {"cleanup.policy", "min.insync.replicas", "segment.bytes"} <= set(entries)
        changed, untouched = entries["retention.ms"], entries["retention.bytes"]
        assert (changed.value, changed.config_source) == ("1000", TOPIC_CONFIG)
        assert (untouched.value, untouched.config_source) == ("-1", DEFAULT_CONFIG)
        # By default it follows from log.retention.hours, which Kafka does not tell as a synonym.
        assert _sources(changed) == [("retention.ms", "1000", TOPIC_CONFIG)]
        if version >= 3:
            assert untouched.config_type == LONG
            assert entries["cleanup.policy"].config_type == LIST
            assert all(c.documentation for c in result.configs)
        assert not any(c.is_sensitive for c in result.configs)
        assert {c.name for c in result.configs if c.read_only} == {
            "async.brokers",
            "fencing.lock",
            "write.caching",
        }


async def test_chosen_keys_and_missing_resources() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        good, missing, stranger, kind = await describe(
            client,
            (TOPIC, "t"),
            (TOPIC, "nope"),
            (BROKER, "99"),
            (77, "x"),
            keys=["retention.ms", "no.such.key"],
        )
        assert [c.name for c in good.configs] == ["retention.ms"]
        assert missing.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        assert stranger.error_code == ErrorCode.INVALID_REQUEST
        assert kind.error_code == ErrorCode.INVALID_REQUEST
        assert missing.error_message
        assert stranger.error_message


async def test_settings_from_the_start_of_a_broker_are_static_and_read_only() -> None:
    async with running_node(num_partitions=3) as node:
        client = await node.connect()
        assert node.node.addresses.client is not None
        entry = await _one(client, BROKER, "1", "advertised.listeners")
        assert entry.value == "PLAINTEXT://{}:{}".format(*node.node.addresses.client)
        assert (entry.config_source, entry.read_only) == (STATIC_CONFIG, True)
        assert _sources(entry) == [("advertised.listeners", entry.value, STATIC_CONFIG)]
        for key, value in (("node.id", "1"), ("log.dirs", "/node/log")):
            entry = await _one(client, BROKER, "1", key)
            assert (entry.value, entry.config_source) == (value, STATIC_CONFIG)
        entry = await _one(client, BROKER, "1", "num.partitions")
        assert (entry.value, entry.config_source) == ("3", STATIC_CONFIG)


async def test_a_cluster_wide_default_applies_to_topics() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        assert await alter(client, (BROKER, "", [("message.max.bytes", SET, "5000")])) == [
            (0, None)
        ]
        await _until_value(client, "t", "max.message.bytes", "5000")
        entry = await _one(client, TOPIC, "t", "max.message.bytes")
        assert entry.config_source == DEFAULT_BROKER_CONFIG
        assert _sources(entry) == [
            ("message.max.bytes", "5000", DEFAULT_BROKER_CONFIG),
            ("message.max.bytes", "1048588", DEFAULT_CONFIG),
        ]
        (default,) = await describe(client, (BROKER, ""))
        # min.insync.replicas is a cluster default from the first on: ELR needs one (KIP-966).
        assert [(c.name, c.value) for c in default.configs] == [
            ("message.max.bytes", "5000"),
            ("min.insync.replicas", "1"),
        ]
        answer = await produce(client, "t", records(b"x" * 6_000))
        assert answer.error_code == ErrorCode.MESSAGE_TOO_LARGE


async def test_incremental_operations() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        for operation, value, expected in (
            (APPEND, "compact", "delete,compact"),
            (APPEND, "compact", "delete,compact"),
            (SUBTRACT, "delete", "compact"),
            (SET, "delete", "delete"),
            (DELETE, None, "delete"),
        ):
            assert await alter(client, (TOPIC, "t", [("cleanup.policy", operation, value)])) == [
                (0, None)
            ]
            await _until_value(client, "t", "cleanup.policy", expected)
        entry = await _one(client, TOPIC, "t", "cleanup.policy")
        assert entry.config_source == DEFAULT_CONFIG


async def test_an_invalid_resource_does_not_affect_the_others() -> None:
    async with running_node() as node:
        for name in ("a", "b", "c", "d", "e"):
            await node.create(name)
        client = await node.connect()
        told = await alter(
            client,
            (TOPIC, "a", [("no.such.key", SET, "1")]),
            (TOPIC, "b", [("retention.ms", SET, "1234")]),
            (TOPIC, "c", [("retention.ms", SET, "soon")]),
            (TOPIC, "d", [("retention.ms", APPEND, "1")]),
            (TOPIC, "e", [("retention.ms", SET, "1"), ("retention.ms", SET, "2")]),
            (TOPIC, "nope", [("retention.ms", SET, "1")]),
            (BROKER, "1", [("node.id", SET, "7")]),
        )
        assert [error for error, _ in told] == [
            ErrorCode.INVALID_CONFIG,
            0,
            ErrorCode.INVALID_CONFIG,
            ErrorCode.INVALID_CONFIG,
            ErrorCode.INVALID_REQUEST,
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            ErrorCode.INVALID_REQUEST,
        ]
        await _until_value(client, "b", "retention.ms", "1234")


async def test_kafkas_broker_settings_without_a_meaning_here_are_accepted() -> None:
    """Tests and tools written for Kafka set keys that have no meaning here."""
    async with running_node() as node:
        client = await node.connect()
        told = await alter(client, (BROKER, "1", [("log.cleaner.threads", SET, "2")]))
        assert told == [(0, None)]
        told = await alter(client, (BROKER, "1", [("node.id", SET, "7")]))
        assert told[0][0] == ErrorCode.INVALID_REQUEST
        told = await alter(client, (BROKER, "7", [("log.cleaner.threads", SET, "2")]))
        assert told[0][0] != 0


async def test_validate_only_changes_nothing() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        good: tuple[int, str, list[tuple[str, int, str | None]]]
        good = (TOPIC, "t", [("retention.ms", SET, "5")])
        assert await alter(client, good, validate_only=True) == [(0, None)]
        bad: tuple[int, str, list[tuple[str, int, str | None]]]
        bad = (TOPIC, "t", [("retention.ms", SET, "x")])
        ((error, message),) = await alter(client, bad, validate_only=True)
        assert error == ErrorCode.INVALID_CONFIG
        assert "retention.ms" in (message or "")
        assert (await _one(client, TOPIC, "t", "retention.ms")).config_source == DEFAULT_CONFIG


@pytest.mark.parametrize("version", range(3))
async def test_alter_configs_replaces_all_settings(version: int) -> None:
    async with running_node() as node:
        await node.create("t", retention_ms=5, segment_bytes=1_000_000)
        client = await node.connect()
        request = full.AlterConfigsRequest(
            resources=[
                full.AlterConfigsResource(
                    resource_type=TOPIC,
                    resource_name="t",
                    configs=[full.AlterableConfig(name="retention.ms", value="6")],
                )
            ]
        )
        response = await client.ask(request, version, full.AlterConfigsResponse)
        assert response.responses[0].error_code == 0
        await _until_value(client, "t", "retention.ms", "6")
        assert (await _one(client, TOPIC, "t", "segment.bytes")).config_source == DEFAULT_CONFIG
