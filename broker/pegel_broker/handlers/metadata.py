"""Metadata and DescribeTopicPartitions: brokers, topics, leaders.

Lists only brokers that are active or were fenced recently. A partition without a leader has the
error LEADER_NOT_AVAILABLE. If a topic requested by name does not exist, it is created, if both
broker and client allow that.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterable
from typing import Any
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_topic_partitions import (
    Cursor,
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
)
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponseTopic,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.turns import completed
from pegel_broker.config.topic_notation import TOPICS_KEY, parse_topics
from pegel_broker.coordinator.manager import internal_topic
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.quota_client import quota_client
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import (
    ALL_CLUSTER_OPERATIONS,
    ALL_TOPIC_OPERATIONS,
    OPERATIONS_NOT_ASKED,
    reported_controller,
)
from pegel_broker.handlers.topic_descriptions import describe, offline
from pegel_broker.handlers.turns import stepwise
from pegel_controller.config import async_brokers_of
from pegel_controller.metadata import PartitionState, TopicState
from pegel_controller.metadata.image import INTERNAL_TOPICS, MetadataImage
from pegel_controller.metadata.replication_defaults import members
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.framing import RpcError

AUTO_CREATE_TIMEOUT = 5.0
BY_ID_FROM = 12
LISTENERS_FROM = 6  # from then on, clients know LISTENER_NOT_FOUND
# Per request. The others do not exist yet: the client retries, as it always does.
AUTO_CREATED_TOPICS_MAX = 100
_LEGAL_NAME = re.compile(r"[a-zA-Z0-9._-]{1,249}")


@handles(MetadataRequest)
@stepwise
def metadata(request: Request[MetadataRequest]) -> Steps[Answer]:
    missing = _to_create(request.broker, request.message, request.version)
    if missing:
        return _create_then_respond(request, missing)
    return (yield from _respond(request))


def _wants_all(message: MetadataRequest, version: int) -> bool:
    return message.topics is None or (version == 0 and not message.topics)


def _to_create(broker: Broker, message: MetadataRequest, version: int) -> list[str]:
    if _wants_all(message, version) or not message.allow_auto_topic_creation:
        return []
    if broker.value_now("auto.create.topics.enable") is not True:
        return []
    assert message.topics is not None
    names = broker.image.topics_by_name
    missing = dict.fromkeys(
        topic.name
        for topic in message.topics
        if topic.name and topic.name not in names and _is_legal(topic.name)
    )
    return list(missing)[:AUTO_CREATED_TOPICS_MAX]


def _is_legal(name: str) -> bool:
    return name not in {".", ".."} and _LEGAL_NAME.fullmatch(name) is not None


async def _create_then_respond(request: Request[MetadataRequest], names: list[str]) -> Message:
    broker = request.broker
    wanted = tuple(_creatable(broker, name) for name in names)
    timeout_ms = int(AUTO_CREATE_TIMEOUT * 1000)
    asked = m.CreateTopicsRequest(wanted, False, timeout_ms, quota_client=quota_client(request))
    # A failure shows in the topic's error, and the client retries.
    with contextlib.suppress(RpcError):
        if await broker.knows_controller():
            await broker.controllers.call("create_topics", asked, AUTO_CREATE_TIMEOUT)
    return await completed(_respond(request))


def _creatable(broker: Broker, name: str) -> m.CreatableTopic:
    """A declared topic gets its declared shape, also if a client asks before it was created."""
    declared = parse_topics(broker.static_configs.get(TOPICS_KEY, ""))
    internal = internal_topic(
        name, len(members(broker.image)), broker.number_now, broker.static_configs
    )
    return internal or declared.get(name) or m.CreatableTopic(name)


def _respond(request: Request[MetadataRequest]) -> Steps[MetadataResponse]:
    """Describe brokers and topics from one image, so that every leader is among the brokers."""
    message, broker, image = request.message, request.broker, request.broker.image
    if _names_by_id_too_soon(message, request.version):
        return _invalid(message)
    response = MetadataResponse(
        brokers=[
            MetadataResponseBroker(node_id=i, host=at[0], port=at[1], rack=b.rack)
            for i, b in broker.listed()
            if (at := request.address_of(b))
        ],
        cluster_id=image.cluster_id,
        controller_id=reported_controller(broker),
        cluster_authorized_operations=ALL_CLUSTER_OPERATIONS
        if message.include_cluster_authorized_operations
        else OPERATIONS_NOT_ASKED,
    )
    unseen = {i for i, b in image.brokers.items() if request.address_of(b) is None}
    if _wants_all(message, request.version):
        # All clients ask this at once after a restart. With pauses, the broker would begin further
        # responses before it has finished one, which makes the turns longer instead of shorter.
        states = [state for _, state in sorted(image.topics_by_name.items())]
        response.topics = [_topic(request, image, state, unseen) for state in states]
    for name, topic_id in _asked_topics(message):
        known = request.topic_name(topic_id) if name is None else name
        state = None if known is None else image.topics_by_name.get(known)
        topic = _missing(name, topic_id) if state is None else _topic(request, image, state, unseen)
        response.topics.append(topic)
        yield 1
    if message.include_topic_authorized_operations:
        for topic in response.topics:
            if topic.name is not None:  # As in Kafka, also for a name that no topic has yet.
                topic.topic_authorized_operations = ALL_TOPIC_OPERATIONS
    return response


def _asked_topics(message: MetadataRequest) -> Iterable[tuple[str | None, UUID]]:
    # Each topic only once, as in Kafka: otherwise, listing a large topic many times would allow a
    # small request to cause a huge response.
    return dict.fromkeys((_asked_name(t), t.topic_id) for t in message.topics or ())


def _asked_name(topic: MetadataRequestTopic) -> str | None:
    """None if the client asks by id. Java's admin client then sends an empty name, not null."""
    return None if not topic.name and topic.topic_id.int else topic.name


def _missing(name: str | None, topic_id: UUID) -> MetadataResponseTopic:
    error = ErrorCode.UNKNOWN_TOPIC_ID if name is None else _why_missing(name)
    return MetadataResponseTopic(error_code=error, name=name, topic_id=topic_id)


def _why_missing(name: str) -> ErrorCode:
    if _is_legal(name):
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return ErrorCode.INVALID_TOPIC_EXCEPTION


def _topic(
    request: Request[MetadataRequest], image: MetadataImage, state: TopicState, unseen: set[int]
) -> MetadataResponseTopic:
    """Describe a topic. The client cannot connect to ``unseen`` brokers, so they lead nothing."""
    partitions: Any
    async_brokers: list[int] = []
    if request.message.wants_async:
        async_brokers = sorted(async_brokers_of(image, state.name, request.broker.static_configs))
    if unseen or async_brokers:
        error = ErrorCode.LISTENER_NOT_FOUND
        if request.version < LISTENERS_FROM:
            error = ErrorCode.LEADER_NOT_AVAILABLE
        partitions = describe(image.brokers, state)  # The cached ones must not be changed.
        for partition, known in zip(partitions, state.partitions, strict=True):
            if async_brokers:
                partition.async_replicas = list(known.async_replicas)
            if partition.leader_id in unseen:
                partition.error_code, partition.leader_id = error, -1
    else:
        partitions = request.broker.described.partitions(image, state)
    return MetadataResponseTopic(
        name=state.name,
        topic_id=state.topic_id,
        is_internal=state.name in INTERNAL_TOPICS,
        partitions=partitions,
        async_brokers=async_brokers,
    )


def _names_by_id_too_soon(message: MetadataRequest, version: int) -> bool:
    """Versions 10 and 11 have a field for topic ids, but clients may not use it yet."""
    asked = message.topics or ()
    return version < BY_ID_FROM and any(t.name is None or t.topic_id.int for t in asked)


def _invalid(message: MetadataRequest) -> MetadataResponse:
    error = ErrorCode.INVALID_REQUEST
    named = dict.fromkeys((topic.name or "", topic.topic_id) for topic in message.topics or ())
    return MetadataResponse(
        topics=[
            MetadataResponseTopic(error_code=error, name=name, topic_id=topic_id)
            for name, topic_id in named
        ],
        cluster_id=None,
        controller_id=-1,
    )


@handles(DescribeTopicPartitionsRequest)
def describe_topic_partitions(
    request: Request[DescribeTopicPartitionsRequest],
) -> DescribeTopicPartitionsResponse:
    """Paginated: at most ``response_partition_limit`` partitions, then a cursor (KIP-966)."""
    message, broker = request.message, request.broker
    asked = {topic.name for topic in message.topics}
    names = sorted(asked or broker.image.topics_by_name)
    start = 0
    if message.cursor is not None:
        first = message.cursor.topic_name
        if message.cursor.partition_index < 0 or (asked and first not in asked):
            error = ErrorCode.INVALID_REQUEST
            return DescribeTopicPartitionsResponse(
                topics=[
                    DescribeTopicPartitionsResponseTopic(error_code=error, name=name)
                    for name in names
                ]
            )
        names = [name for name in names if name >= first]
        start = message.cursor.partition_index if names and names[0] == first else 0
    most = broker.number_now("max.request.partition.size.limit")
    left = max(1, min(message.response_partition_limit, most))
    topics: list[DescribeTopicPartitionsResponseTopic] = []
    cursor: Cursor | None = None
    for name in names:
        state = broker.image.topics_by_name.get(name)
        if state is None:
            error = _why_missing(name)
            topics.append(
                DescribeTopicPartitionsResponseTopic(
                    error_code=error, name=name, topic_authorized_operations=ALL_TOPIC_OPERATIONS
                )
            )
            continue
        if left <= 0:
            cursor = Cursor(topic_name=name, partition_index=0)
            break
        chosen = state.partitions[start : start + left]
        topics.append(
            DescribeTopicPartitionsResponseTopic(
                name=name,
                topic_id=state.topic_id,
                is_internal=name in INTERNAL_TOPICS,
                partitions=[
                    _described(broker, (state.topic_id, number), p)
                    for number, p in enumerate(chosen, start)
                ],
                topic_authorized_operations=ALL_TOPIC_OPERATIONS,
            )
        )
        left -= len(chosen)
        if start + len(chosen) < len(state.partitions):
            cursor = Cursor(topic_name=name, partition_index=start + len(chosen))
            break
        start = 0
    return DescribeTopicPartitionsResponse(topics=topics, next_cursor=cursor)


def _described(
    broker: Broker, partition: tuple[UUID, int], state: PartitionState
) -> DescribeTopicPartitionsResponsePartition:
    return DescribeTopicPartitionsResponsePartition(
        error_code=ErrorCode.NONE if state.leader >= 0 else ErrorCode.LEADER_NOT_AVAILABLE,
        partition_index=partition[1],
        leader_id=state.leader,
        leader_epoch=state.leader_epoch,
        replica_nodes=list(state.replicas),
        isr_nodes=list(state.keeping_up),
        eligible_leader_replicas=list(state.elr),
        last_known_elr=list(state.last_known_elr),
        offline_replicas=offline(broker.image.brokers, partition, state),
    )
