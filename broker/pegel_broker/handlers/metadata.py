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
    MetadataResponse,
    MetadataResponseBroker,
    MetadataResponseTopic,
)
from pegel.protocol.schema import Message
from pegel_broker.config.topic_notation import TOPICS_KEY, parse_topics
from pegel_broker.coordinator.manager import internal_topic
from pegel_broker.handlers.context import Answer, Broker, Request
from pegel_broker.handlers.quota_client import quota_client
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.response_fields import (
    ALL_CLUSTER_OPERATIONS,
    ALL_TOPIC_OPERATIONS,
    OPERATIONS_NOT_ASKED,
    reported_controller,
)
from pegel_broker.handlers.topic_descriptions import describe, offline
from pegel_controller.metadata import PartitionState, TopicState
from pegel_controller.metadata.image import INTERNAL_TOPICS, MetadataImage
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.framing import RpcError

_NO_ID = UUID(int=0)
AUTO_CREATE_TIMEOUT = 5.0
BY_ID_FROM = 12
LISTENERS_FROM = 6  # from then on, clients know LISTENER_NOT_FOUND
# Per request. The others do not exist yet: the client retries, as it always does.
AUTO_CREATED_TOPICS_MAX = 100
_LEGAL_NAME = re.compile(r"[a-zA-Z0-9._-]{1,249}")


@handles(MetadataRequest)
def metadata(request: Request[MetadataRequest]) -> Answer:
    message, broker = request.message, request.broker
    missing = _to_create(broker, message, request.version)
    if missing:
        return _create_then_respond(request, message, missing, broker.image)
    return _respond(request, message, broker.image)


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


async def _create_then_respond(
    request: Request[Message], message: MetadataRequest, names: list[str], checked: MetadataImage
) -> Message:
    broker = request.broker
    wanted = tuple(_creatable(broker, name) for name in names)
    timeout_ms = int(AUTO_CREATE_TIMEOUT * 1000)
    asked = m.CreateTopicsRequest(wanted, False, timeout_ms, quota_client=quota_client(request))
    # A failure shows in the topic's error, and the client retries.
    with contextlib.suppress(RpcError):
        if await broker.knows_controller():
            await broker.controllers.call("create_topics", asked, AUTO_CREATE_TIMEOUT)
    return _respond(request, message, checked)


def _creatable(broker: Broker, name: str) -> m.CreatableTopic:
    """A declared topic gets its declared shape, also if a client asks before it was created."""
    declared = parse_topics(broker.static_configs.get(TOPICS_KEY, ""))
    internal = internal_topic(name, len(broker.image.brokers), broker.number_now)
    return internal or declared.get(name) or m.CreatableTopic(name)


def _respond(
    request: Request[Message], message: MetadataRequest, checked: MetadataImage
) -> MetadataResponse:
    """The client's rights were checked only for the topic ids that are in ``checked``."""
    broker = request.broker
    image = broker.image
    topics: list[MetadataResponseTopic] = []
    with_operations = message.include_topic_authorized_operations
    unseen = {i for i, b in image.brokers.items() if request.address_of(b) is None}
    if _names_by_id_too_soon(message, request.version):
        return _invalid(message)
    if _wants_all(message, request.version):
        states: Iterable[TopicState] = [t for _, t in sorted(image.topics_by_name.items())]
        topics = [_topic(broker, state, with_operations, kept=not unseen) for state in states]
    else:
        assert message.topics is not None
        # Each topic only once, as in Kafka: otherwise, listing a large topic many times would allow
        # a small request to cause a huge response.
        for asked in {(t.name, t.topic_id): t for t in message.topics}.values():
            if asked.name is not None:
                state = image.topics_by_name.get(asked.name)
                error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                if not _is_legal(asked.name):
                    error = ErrorCode.INVALID_TOPIC_EXCEPTION
            else:
                is_checked = asked.topic_id in checked.topics_by_id
                state = image.topics_by_id.get(asked.topic_id) if is_checked else None
                error = ErrorCode.UNKNOWN_TOPIC_ID
            if state is not None:
                topics.append(_topic(broker, state, with_operations, kept=not unseen))
            else:
                topics.append(
                    MetadataResponseTopic(
                        error_code=error,
                        name=asked.name if request.version >= 12 else asked.name or "",
                        topic_id=asked.topic_id,
                        # As in Kafka, also for a name that no topic has yet.
                        topic_authorized_operations=ALL_TOPIC_OPERATIONS
                        if with_operations and asked.name is not None
                        else OPERATIONS_NOT_ASKED,
                    )
                )
    if unseen:
        _hide_leaders(topics, unseen, request.version)
    return MetadataResponse(
        brokers=[
            MetadataResponseBroker(node_id=i, host=at[0], port=at[1], rack=b.rack)
            for i, b in broker.listed()
            if (at := request.address_of(b))
        ],
        cluster_id=image.cluster_id,
        controller_id=reported_controller(broker),
        topics=topics,
        cluster_authorized_operations=ALL_CLUSTER_OPERATIONS
        if message.include_cluster_authorized_operations
        else OPERATIONS_NOT_ASKED,
    )


def _hide_leaders(topics: Iterable[MetadataResponseTopic], unseen: set[int], version: int) -> None:
    """Hide leaders without a listener of the client's name: it could not connect to them."""
    error = ErrorCode.LISTENER_NOT_FOUND
    if version < LISTENERS_FROM:
        error = ErrorCode.LEADER_NOT_AVAILABLE
    for topic in topics:
        for partition in topic.partitions:
            if partition.leader_id in unseen:
                partition.error_code, partition.leader_id = error, -1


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


def _topic(
    broker: Broker, state: TopicState, with_operations: bool, *, kept: bool
) -> MetadataResponseTopic:
    """``kept``: the partitions can come from the cache, as nothing will modify them."""
    partitions: Any = (
        broker.described.partitions(broker.image, state)
        if kept
        else describe(broker.image.brokers, state)
    )
    return MetadataResponseTopic(
        name=state.name,
        topic_id=state.topic_id,
        is_internal=state.name in INTERNAL_TOPICS,
        partitions=partitions,
        topic_authorized_operations=ALL_TOPIC_OPERATIONS
        if with_operations
        else OPERATIONS_NOT_ASKED,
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
            error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            if not _is_legal(name):
                error = ErrorCode.INVALID_TOPIC_EXCEPTION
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
        isr_nodes=list(state.isr),
        eligible_leader_replicas=list(state.elr),
        last_known_elr=list(state.last_known_elr),
        offline_replicas=offline(broker.image.brokers, partition, state),
    )
