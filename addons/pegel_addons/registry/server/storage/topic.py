"""Creates the registry's topic, or checks that an existing one is safe for schemas."""

from __future__ import annotations

import logging
from contextlib import suppress

from pegel import (
    AsyncClient,
    BrokerError,
    ErrorCode,
    PegelError,
    TopicExistsError,
    TopicNotFoundError,
)
from pegel.admin.types import ConfigSource, TopicDescription

_log = logging.getLogger("pegel.registry")

_ATTEMPTS = 20
_REPLICAS = 3
# The largest schema has a megabyte, and escaping it for JSON can double that.
RECORD_BYTES_MAX = 4 * 1024 * 1024
_CONFIG: dict[str, str | int | bool] = {
    "cleanup.policy": "compact",
    "unclean.leader.election.enable": False,
    "max.message.bytes": RECORD_BYTES_MAX,
}


class UnsafeTopicError(Exception):
    """The topic would lose schemas, or their order."""


async def prepare_topic(client: AsyncClient, name: str) -> float:
    """Returns for how many seconds compaction keeps the topic's tombstones.

    Raises:
        UnsafeTopicError, PegelError.
    """
    return await check_topic(client, await _describe_or_create(client, name))


async def check_topic(client: AsyncClient, topic: TopicDescription) -> float:
    """Like ``prepare_topic``, for a topic that exists."""
    name = topic.name
    if len(topic.partitions) != 1:
        raise UnsafeTopicError(
            f"the topic {name} has {len(topic.partitions)} partitions, but the registry needs "
            "exactly one: name another topic with --topic"
        )
    config = {each.name: each.value for each in await client.admin.describe_config("topic", name)}
    if config["cleanup.policy"] != "compact":
        raise UnsafeTopicError(
            f"the topic {name} has cleanup.policy={config['cleanup.policy']}, so retention would "
            "delete schemas: name another topic with --topic, or if this one is meant for them, "
            f"run `pegel topics alter {name} --set cleanup.policy=compact`"
        )
    return int(config["delete.retention.ms"] or 0) / 1000


async def _describe_or_create(client: AsyncClient, name: str) -> TopicDescription:
    # Brokers of Apache Kafka learn of a new topic a moment after it was created.
    for _ in range(_ATTEMPTS):
        try:
            return await client.admin.describe_topic(name)
        except TopicNotFoundError:
            with suppress(TopicExistsError):
                await _create(client, name)
    return await client.admin.describe_topic(name)


async def _has_safe_default(client: AsyncClient) -> bool:
    """Whether topics get enough replicas without asking. Only those follow a shrinking cluster."""
    with suppress(PegelError):  # The registry's login may lack the right to ask.
        broker = next(b for b in (await client.admin.describe_cluster()).brokers if not b.fenced)
        for each in await client.admin.describe_config("broker", str(broker.node_id)):
            if each.name == "default.replication.factor":
                return each.source is ConfigSource.DEFAULT and each.value == str(_REPLICAS)
    return False


async def _create(client: AsyncClient, name: str) -> None:
    if await _has_safe_default(client):
        await client.create_topic(name, partitions=1, config=_CONFIG)
        return
    try:
        config = _CONFIG | {"min.insync.replicas": _REPLICAS - 1}
        await client.create_topic(name, partitions=1, replication=_REPLICAS, config=config)
    except BrokerError as error:
        if error.code != ErrorCode.INVALID_REPLICATION_FACTOR:
            raise
        # The brokers' default tells a small cluster from a large one that has not fully started.
        await client.create_topic(name, partitions=1, config=_CONFIG)
        _log.info("there are fewer than %d brokers, so %s has fewer replicas", _REPLICAS, name)
