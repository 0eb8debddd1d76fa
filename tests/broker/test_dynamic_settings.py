"""A running node applies each dynamic broker setting, when it is changed and when it is reset.

A new dynamic setting needs a row in ``SETTINGS``: another value, and its effect on the node.
If the effect needs a request, a look-up is enough here, and another test shows the effect.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import pytest

from dev.support.certificates import NODE
from dev.support.node import NodeUnderTest, RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from pegel_addons.queues.broker.service import Queues
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.stats import ApiStats
from pegel_broker.network import listener as listener_module
from pegel_broker.network.accounting import ResponseSlot, Sender
from pegel_broker.network.client_stats import ClientStats
from pegel_broker.network.listener import ClientListener
from pegel_broker.node.broker_part import BrokerPart
from pegel_broker.node.storage_part import StoragePart
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.security.tls import TlsContexts
from pegel_controller.config import BROKER_CONFIGS, Effect
from pegel_controller.control.controller import Controller
from pegel_controller.control.replacement import Replacements
from tests.broker.handlers.classic_group_requests import commit, find, join

SET, DELETE = 0, 1
ADDRESS = "10.0.0.1"


def _log(node: NodeUnderTest) -> PartitionLog:
    assert node.node.logs is not None
    log = node.node.logs.get("t", 0)
    assert log is not None
    return log


def _replicas(node: NodeUnderTest) -> ReplicaManager:
    assert node.node.replicas is not None
    return node.node.replicas


def _listener(node: NodeUnderTest) -> ClientListener:
    assert node.node.listener is not None
    return node.node.listener


def _controller(node: NodeUnderTest) -> Controller:
    assert node.node.controller is not None
    return node.node.controller.controller


def _group_options(node: NodeUnderTest) -> object:
    assert node.node.coordinators is not None
    return node.node.coordinators.group_settings.consumer("g")


def _dead_letter_settings(node: NodeUnderTest) -> object:
    """The writer reads them for each batch; ``test_dead_letters.py`` shows their effects."""
    assert node.node.broker is not None
    writer = node.node.broker.service(Queues).groups._dead_letters
    return [writer._setting(name) for name in SETTINGS if "deadletterqueue" in name]


def _offset_metadata_limit(node: NodeUnderTest) -> int:
    assert node.node.coordinators is not None
    return node.node.coordinators.group_settings.offset_metadata_max_bytes()


def _initial_rebalance_delay(node: NodeUnderTest) -> float:
    assert node.node.coordinators is not None
    return node.node.coordinators.group_settings.initial_rebalance_delay()


def _tls(node: NodeUnderTest) -> TlsContexts:
    return node.node.context.tls.at("").contexts


def _makes_connections_wait(node: NodeUnderTest) -> bool:
    listener = _listener(node)
    connection = next(iter(listener._connections))
    return any(listener._delay(ADDRESS, connection) for _ in range(100))


def _slow_requests(node: NodeUnderTest) -> int:
    """Of one that took half a second."""
    stats = ApiStats("Metadata")
    _listener(node).accounting.finished(
        ResponseSlot(1, 0, stats, arrived=0.0, started=0.0), 0.5, Sender(ClientStats(), "")
    )
    return stats.slow


def _moves_at_a_time(node: NodeUnderTest) -> int:
    """``control.replacement`` reads it whenever it plans, and has its own tests."""
    return _controller(node).proposed.number_now("replica.replacement.moves.max")


def _lost_after(node: NodeUnderTest) -> float:
    replacements = Replacements()
    replacements._gone_since[2] = 0.0
    return replacements.next_deadline(_controller(node).proposed)


# The setting, another value, and its effect. All settings that become a ``LogConfig`` share one row
# function; ``tests/controller/config`` shows that logs use each of its fields.
SETTINGS: dict[str, tuple[str, Callable[[NodeUnderTest], object]]] = {
    "async.brokers": ("1", lambda n: _replicas(n).all_replicas()[0].core.async_brokers),
    "compression.gzip.level": ("3", lambda n: _log(n).config),
    "compression.lz4.level": ("3", lambda n: _log(n).config),
    "compression.type": ("lz4", lambda n: _log(n).config),
    "compression.zstd.level": ("4", lambda n: _log(n).config),
    "connections.max.idle.ms": ("7", lambda n: _listener(n)._idle_max()),
    "errors.deadletterqueue.auto.create.topics.enable": ("true", _dead_letter_settings),
    "errors.deadletterqueue.topic.name.prefix": ("failed-", _dead_letter_settings),
    "follower.replication.throttled.rate": ("7", lambda n: _replicas(n)._fetchers.limit.rate),
    "group.consumer.assignment.interval.ms": ("7", _group_options),
    "group.initial.rebalance.delay.ms": ("7", _initial_rebalance_delay),
    "leader.replication.throttled.rate": ("7", lambda n: _replicas(n).leader_limit.rate),
    "clock.doubt.ms": ("7", lambda n: n.node.part(StoragePart).clock._hold_ms()),
    "log.check.interval.ms": (
        "7",
        lambda n: n.node.part(BrokerPart).maintenance._background_pass._interval_ms(),
    ),
    "log.cleaner.backoff.ms": (
        "7",
        lambda n: n.node.part(BrokerPart).maintenance.compaction_interval(),
    ),
    "log.cleaner.dedupe.buffer.size": (
        "7000",
        lambda n: n.node.part(BrokerPart).maintenance.compaction_memory(),
    ),
    "log.cleaner.delete.retention.ms": ("7", lambda n: _log(n).config),
    "log.cleaner.io.max.bytes.per.second": (
        "7.5",
        lambda n: n.node.part(BrokerPart).maintenance.compaction_limit(),
    ),
    "log.cleaner.max.compaction.lag.ms": ("7", lambda n: _log(n).config),
    "log.cleaner.min.cleanable.ratio": ("0.7", lambda n: _log(n).config),
    "log.cleaner.min.compaction.lag.ms": ("7", lambda n: _log(n).config),
    "log.cleanup.policy": ("compact", lambda n: _log(n).config),
    "log.flush.interval.messages": ("7", lambda n: _log(n).config),
    "log.flush.interval.ms": ("7", lambda n: _log(n).config),
    "write.caching": ("true", lambda n: _log(n).config),
    "log.index.interval.bytes": ("7", lambda n: _log(n).config),
    "log.index.size.max.bytes": ("70", lambda n: _log(n).config),
    "log.message.timestamp.after.max.ms": ("7", lambda n: _log(n).config),
    "log.message.timestamp.before.max.ms": ("7", lambda n: _log(n).config),
    "log.message.timestamp.type": ("LogAppendTime", lambda n: _log(n).config),
    "log.retention.bytes": ("7", lambda n: _log(n).config),
    "log.retention.ms": ("7", lambda n: _log(n).config),
    "log.roll.jitter.ms": ("7", lambda n: _log(n).config),
    "log.roll.ms": ("7", lambda n: _log(n).config),
    "log.segment.bytes": ("1048576", lambda n: _log(n).config),
    "max.connection.creation.rate": ("1", _makes_connections_wait),
    "max.connections": ("7", lambda n: _listener(n)._most_connections()),
    "max.connections.per.ip": ("7", lambda n: _listener(n)._may_have(ADDRESS)),
    "max.connections.per.ip.overrides": (f"{ADDRESS}:7", lambda n: _listener(n)._may_have(ADDRESS)),
    "max.decompressed.message.bytes": ("7", lambda n: _log(n).config),
    "message.max.bytes": ("7", lambda n: _log(n).config),
    "min.insync.replicas": ("2", lambda n: _replicas(n).all_replicas()[0].min_insync_replicas),
    "offset.metadata.max.bytes": ("7", _offset_metadata_limit),
    "producer.id.expiration.ms": ("7", lambda n: _log(n).config),
    "reassignment.throttled.rate": ("7", lambda n: _replicas(n)._fetchers.limit.rate),
    "replica.replacement.moves.max": ("7", _moves_at_a_time),
    "replica.replacement.timeout.ms": ("7", _lost_after),
    "replica.slow.threshold.ms": ("7", lambda n: _replicas(n)._pace._threshold()),
    "request.slow.log.ms": ("7", _slow_requests),
    "ssl.cipher.suites": (
        "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
        lambda n: len(_tls(n).accepting.get_ciphers()),
    ),
    "ssl.client.auth": ("required", lambda n: _tls(n).accepting.verify_mode),
    "ssl.enabled.protocols": ("TLSv1.3", lambda n: _tls(n).accepting.minimum_version),
    "ssl.endpoint.identification.algorithm": ("", lambda n: _tls(n).connecting.check_hostname),
    "unclean.leader.election.enable": (
        "true",
        lambda n: _controller(n).proposed.policy(n.topic_id("t"))[1],
    ),
}


async def _alter(client: RawClient, name: str, operation: int, value: str | None) -> None:
    """For all brokers if Kafka allows that."""
    config = AlterableConfig(name=name, config_operation=operation, value=value)
    broker = "1" if name.startswith("ssl.") else ""
    resource = AlterConfigsResource(resource_type=4, resource_name=broker, configs=[config])
    request = IncrementalAlterConfigsRequest(resources=[resource])
    response = await client.ask(request, 1, IncrementalAlterConfigsResponse)
    assert response.responses[0].error_code == 0, response.responses[0].error_message


async def test_a_running_node_applies_each_dynamic_setting() -> None:
    dynamic = {n for n, key in BROKER_CONFIGS.items() if key.dynamic and key.effect is Effect.WORKS}
    assert SETTINGS.keys() == dynamic

    async with running_node(certificate=NODE, only_tls=False, pages=False) as node:
        await node.create("t")
        client = await node.connect()
        for name, (value, observe) in SETTINGS.items():
            before = observe(node)
            await _alter(client, name, SET, value)
            await node.node.context.tls.at("").refresh()  # it checks every few seconds itself
            assert observe(node) != before, name
            if name == "min.insync.replicas":  # Kafka's rule: the cluster must keep a value
                await _alter(client, name, SET, "1")
            else:
                await _alter(client, name, DELETE, None)
            await node.node.context.tls.at("").refresh()
            assert observe(node) == before, name


async def test_a_shorter_compaction_interval_applies_at_once() -> None:
    async with running_node(log_cleaner_backoff_ms=3_600_000) as node:
        client = await node.connect()
        checked = asyncio.Event()
        node.node.part(BrokerPart).maintenance.cleaner.roll_overdue = checked.set  # type: ignore[method-assign]
        await _alter(client, "log.cleaner.backoff.ms", SET, "1")
        async with asyncio.timeout(60):
            await checked.wait()


async def test_a_shorter_idle_time_applies_to_open_connections(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(listener_module, "SWEEP_INTERVAL", 0.01)
    async with running_node() as node:
        idle, client = await node.connect(), await node.connect()
        await _alter(client, "connections.max.idle.ms", SET, "1")
        assert await idle.is_closed()


async def test_the_limit_of_texts_with_offsets_applies_to_the_next_commit() -> None:
    async with running_node() as node:
        await node.create("t")
        client = await node.connect()
        await find(client, "g")
        text = "x" * 5_000
        assert await commit(client, 1, metadata=text) == ErrorCode.OFFSET_METADATA_TOO_LARGE
        await _alter(client, "offset.metadata.max.bytes", SET, "5000")
        assert await commit(client, 1, metadata=text) == ErrorCode.NONE
        await _alter(client, "offset.metadata.max.bytes", SET, "4999")
        assert await commit(client, 1, metadata=text) == ErrorCode.OFFSET_METADATA_TOO_LARGE


async def test_a_shorter_initial_rebalance_delay_applies_to_the_next_group() -> None:
    async with running_node(group_initial_rebalance_delay_ms=3_600_000) as node:
        client = await node.connect()
        await find(client, "g")
        await _alter(client, "group.initial.rebalance.delay.ms", SET, "0")
        async with asyncio.timeout(60):
            assert (await join(client)).error_code == ErrorCode.NONE


@pytest.mark.parametrize("name", sorted(SETTINGS))
def test_the_initial_value_of_a_dynamic_setting_is_not_used_directly(name: str) -> None:
    config = NodeConfig(1, "/data", {1: ("127.0.0.1", 9093)})
    with pytest.raises(AssertionError, match="value_now"):
        config.value_at_start(name)
