"""Finds each partition's leader, even while isolated brokers still report outdated metadata."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping

from pegel.admin.types import ConfigResourceType
from pegel.client import AsyncClient
from pegel.cluster.metadata_cache import EPOCHS_COUNT_FROM
from pegel.cluster.network.pool import Endpoint, ask
from pegel.errors import PegelError, RequestTimeoutError, TopicNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.describe_configs import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
    DescribeConfigsResponse,
)
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
)
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.testing.suite import real_time
from pegel.text.plurals import no_partition
from pegel.types import TopicPartition

# Seconds to wait for a broker that does not respond, and until a majority has responded.
_TIMEOUT, _MAJORITY_TIMEOUT = 2.0, 20.0
_AGREE_SECONDS, _AGREE_INTERVAL = 5.0, 0.01


async def newest_epochs(
    client: AsyncClient, topics: Collection[str]
) -> Mapping[TopicPartition, int]:
    """The leader epoch of each partition, from the latest election that any broker knows of.

    Every broker is asked. From then on the client uses the latest answer: a leader that was
    replaced without knowing it rejects requests with the later epoch. Topics that do not exist are
    omitted.

    Raises:
        PegelError: no broker responds.
    """
    metadata, pool = client.admin._cluster.metadata, client.admin._cluster.pool
    request = MetadataRequest(
        topics=[MetadataRequestTopic(name=topic) for topic in topics],
        allow_auto_topic_creation=False,
    )

    async def question(broker: Endpoint) -> tuple[MetadataResponse, int]:
        async with time_limit(_TIMEOUT):
            if pool.is_failing(broker):  # the connection pool would wait before trying again
                _, writer = await asyncio.open_connection(broker.host, broker.port)
                writer.close()
            connection, left = await pool.reach(broker, timeout=_TIMEOUT)
            version = connection.version_for(ApiKey.METADATA)
            return await ask(connection, request, MetadataResponse, timeout=left), version

    metadata.want(topics)
    brokers: dict[int, Endpoint] = {}
    ends = real_time.monotonic() + _MAJORITY_TIMEOUT
    while True:
        endpoints = metadata.endpoints()
        answers = await asyncio.gather(*map(question, endpoints), return_exceptions=True)
        heard, silent, last_error = 0, 0, PegelError("no broker answers")
        for answer in answers:
            if isinstance(answer, tuple):
                heard += 1
                response, version = answer
                # A broker that does not know a topic yet must not make the client forget it.
                response.topics = [topic for topic in response.topics if not topic.error_code]
                metadata.view.apply(response, epochs_count=version >= EPOCHS_COUNT_FROM)
                brokers |= metadata.view.brokers
            elif isinstance(answer, TimeoutError | RequestTimeoutError):
                silent += 1
            elif isinstance(answer, PegelError):
                last_error = answer
            elif not isinstance(answer, OSError):
                raise answer
        # The only broker to respond may be the isolated one, while the others are slow.
        if heard > silent or real_time.monotonic() > ends:
            break
    if not heard:
        raise last_error
    # An isolated broker may not know the address of the current leader.
    metadata.view.brokers = brokers
    metadata.notify()
    return {
        TopicPartition(topic, partition.index): partition.leader_epoch
        for topic in topics
        if (known := metadata.view.topics.get(topic)) is not None
        for partition in known.partitions
    }


async def leader_of(client: AsyncClient, topic: str, partition: int) -> int:
    """The broker that leads the partition; -1 if there is none.

    Raises:
        TopicNotFoundError, PegelError.
    """
    count = len((await client.admin.describe_topic(topic)).partitions)
    if partition >= count:
        raise TopicNotFoundError(no_partition(topic, count, partition))
    await newest_epochs(client, [topic])
    known = client.admin._cluster.metadata.view.partition(topic, partition)
    return -1 if known is None else known.leader


async def brokers_agree(client: AsyncClient, topic: str) -> None:
    """Wait until a change of a topic has reached all brokers that no fault keeps from it."""
    cluster = client.admin._cluster
    metadata = MetadataRequest(
        topics=[MetadataRequestTopic(name=topic)], allow_auto_topic_creation=False
    )
    resource = DescribeConfigsResource(
        resource_type=ConfigResourceType.TOPIC, resource_name=topic, configuration_keys=None
    )
    configs = DescribeConfigsRequest(resources=[resource])

    async def describe(broker: Endpoint) -> object:
        try:
            found = await cluster.pool.ask(broker, metadata, MetadataResponse, timeout=_TIMEOUT)
            own = await cluster.pool.ask(broker, configs, DescribeConfigsResponse, timeout=_TIMEOUT)
        except PegelError:
            return None
        settings = frozenset((one.name, one.value) for one in own.results[0].configs)
        return found.topics[0].topic_id, len(found.topics[0].partitions), settings

    ends = real_time.monotonic() + _AGREE_SECONDS
    while real_time.monotonic() < ends:
        answers = await asyncio.gather(*map(describe, cluster.metadata.endpoints()))
        if len(set(answers) - {None}) < 2:
            break
        await asyncio.sleep(_AGREE_INTERVAL)
    cluster.metadata.view.forget(topic)
