"""Creates and configures the topics of a restore."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.cluster.network.pool import Endpoint
from pegel.errors import (
    BrokerError,
    ConnectionFailedError,
    RequestTimeoutError,
    TopicExistsError,
    TopicNotFoundError,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.types import TopicPartition
from pegel_addons.backups.restoring.plan import TopicPlan
from pegel_tools.copying.asking import each
from pegel_tools.copying.settings import FENCING_LOCK, RESTORE_LOCK, Changes, difference

_TOPIC = ConfigResourceType.TOPIC


async def prepare_topics(client: AsyncClient, topics: Sequence[TopicPlan], timeout: float) -> None:
    """Give each its partitions, and the settings that it has while it is written."""

    async def prepare(topic: TopicPlan) -> None:
        partitions = len(topic.checked.partitions)
        if topic.existing is None:
            await _create(client, topic, timeout)
            return
        changes = difference(topic.existing.settings.own, topic.meanwhile)
        await _alter(client, topic.name, changes, timeout)
        if len(topic.existing.ends) < partitions:
            await client.admin.grow_topic(topic.name, partitions, timeout=timeout)

    await each(topics, prepare)


async def _create(client: AsyncClient, topic: TopicPlan, timeout: float) -> None:
    partitions = len(topic.checked.partitions)
    try:
        await client.admin.create_topic(
            topic.name,
            partitions=partitions,
            replication=topic.replication,
            config=topic.meanwhile,
            timeout=timeout,
        )
    except TopicExistsError:
        # Either the response to a first attempt was lost, or a client has just had it created.
        with suppress(TopicNotFoundError):
            found = await client.admin.describe_topic(topic.name, timeout=timeout)
            if (len(found.partitions), found.replication) == (partitions, topic.replication):
                await _alter(client, topic.name, topic.meanwhile, timeout)
                return
        raise


async def trim(client: AsyncClient, tp: TopicPartition, start: int, timeout: float) -> None:
    """Let the log start where it did; there is nothing before."""
    try:
        await client.admin.delete_records({tp: start}, timeout=timeout)
    except BrokerError as error:
        if error.code is not ErrorCode.POLICY_VIOLATION:  # a topic that is only compacted
            raise


async def open_topics(client: AsyncClient, topics: Sequence[TopicPlan], timeout: float) -> None:
    """Give each its final settings. On return, no live broker rejects producers any more."""

    async def open_one(topic: TopicPlan) -> None:
        await _alter(client, topic.name, difference(topic.meanwhile, topic.settings), timeout)

    fenced = [topic for topic in topics if topic.meanwhile.get(FENCING_LOCK) == RESTORE_LOCK]
    last = fenced[-1] if fenced else None
    await each([topic for topic in topics if topic is not last], open_one)
    if last is not None:
        await open_one(last)
        for broker in list(client._cluster.metadata.view.brokers.values()):
            with suppress(ConnectionFailedError):  # it reads the metadata before it serves again
                # Brokers apply changes in their order, so the last one stands for all.
                await _until_open(client, broker, last.name, timeout)


async def _until_open(client: AsyncClient, broker: Endpoint, name: str, timeout: float) -> None:
    cluster, attempts = client._cluster, 0
    deadline = cluster.clock.monotonic() + timeout
    resource = DescribeConfigsResource(
        resource_type=_TOPIC, resource_name=name, configuration_keys=[FENCING_LOCK]
    )
    request = DescribeConfigsRequest(resources=[resource])
    while True:
        response = await cluster.pool.ask(broker, request, DescribeConfigsResponse, timeout=timeout)
        if all(c.value != RESTORE_LOCK for result in response.results for c in result.configs):
            return
        if cluster.clock.monotonic() >= deadline:
            raise RequestTimeoutError(
                f"timed out waiting for {broker} to learn that topic {name!r} is restored"
            )
        await asyncio.sleep(cluster.retry_pause(attempts))
        attempts += 1


async def _alter(client: AsyncClient, name: str, changes: Changes, timeout: float) -> None:
    if changes:
        await client.admin.alter_config(_TOPIC, name, changes, timeout=timeout)
