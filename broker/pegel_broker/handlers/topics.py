"""CreateTopics, DeleteTopics, CreatePartitions, ElectLeaders: forwarded to the controller."""

from __future__ import annotations

from dataclasses import replace

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_partitions import (
    CreatePartitionsRequest,
    CreatePartitionsResponse,
    CreatePartitionsTopicResult,
)
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreatableTopicConfigs,
    CreatableTopicResult,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.delete_topics import (
    DeletableTopicResult,
    DeleteTopicsRequest,
    DeleteTopicsResponse,
)
from pegel.protocol.messages.elect_leaders import (
    ElectLeadersRequest,
    ElectLeadersResponse,
    PartitionResult,
    ReplicaElectionResult,
)
from pegel.runtime.scheduling.steps import listed
from pegel.runtime.scheduling.turns import completed
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.forwarding import ask
from pegel_broker.handlers.quota_client import quota_client
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import CONFIGS_COST
from pegel_controller.config import describe_topic_config
from pegel_controller.metadata.image import RESOURCE_BROKER, RESOURCE_TOPIC
from pegel_controller.rpc import messages as m

PREFERRED = 0  # election type


def _creatable(topic: CreatableTopic) -> m.CreatableTopic:
    return m.CreatableTopic(
        topic.name,
        topic.num_partitions,
        topic.replication_factor,
        tuple((a.partition_index, tuple(a.broker_ids)) for a in topic.assignments),
        tuple((c.name, c.value) for c in topic.configs),
    )


@handles(CreateTopicsRequest)
async def create_topics(request: Request[CreateTopicsRequest]) -> CreateTopicsResponse:
    message, broker = request.message, request.broker
    asked = m.CreateTopicsRequest(
        tuple(_creatable(t) for t in message.topics),
        message.validate_only,
        message.timeout_ms,
        quota_client=quota_client(request, strict=request.version >= 6),
    )
    answer = await ask(request, "create_topics", asked, message.timeout_ms, m.CreateTopicsResponse)
    if isinstance(answer, ErrorCode):
        return CreateTopicsResponse(
            topics=[
                CreatableTopicResult(name=t.name, error_code=answer, error_message=answer.message)
                for t in message.topics
            ]
        )
    results = (
        CreatableTopicResult(
            name=result.name,
            topic_id=result.topic_id,
            error_code=result.error,
            error_message=result.message or None,
            num_partitions=result.num_partitions,
            replication_factor=result.replication_factor,
            configs=[] if result.error else _configs(broker, result),
        )
        for result in answer.topics
    )
    topics = await completed(listed(results, CONFIGS_COST))
    return CreateTopicsResponse(throttle_time_ms=answer.throttle_ms, topics=topics)


def _configs(broker: Broker, topic: m.CreateTopicResult) -> list[CreatableTopicConfigs]:
    """Return the configs that the topic has, or would have if it were created."""
    image = broker.image
    if topic.configs:
        of_brokers = (RESOURCE_BROKER, ""), (RESOURCE_BROKER, str(broker.node_id))
        configs = {key: image.configs.get(key, {}) for key in of_brokers}
        image = replace(
            image, configs=configs | {(RESOURCE_TOPIC, topic.name): dict(topic.configs)}
        )
    described = describe_topic_config(image, topic.name, broker.static_configs, broker.node_id)
    return [
        CreatableTopicConfigs(name=name, value=entry.value, config_source=entry.source)
        for name, entry in sorted(described.items())
    ]


@handles(DeleteTopicsRequest)
async def delete_topics(request: Request[DeleteTopicsRequest]) -> DeleteTopicsResponse:
    message = request.message
    if request.version >= 6:
        wanted = tuple(m.DeletableTopic(t.name, t.topic_id) for t in message.topics)
    else:
        wanted = tuple(m.DeletableTopic(name) for name in message.topic_names)
    by = quota_client(request, strict=request.version >= 5)
    asked = m.DeleteTopicsRequest(wanted, message.timeout_ms, quota_client=by)
    answer = await ask(request, "delete_topics", asked, message.timeout_ms, m.DeleteTopicsResponse)
    if isinstance(answer, ErrorCode):
        return DeleteTopicsResponse(
            responses=[
                DeletableTopicResult(
                    name=t.name,
                    topic_id=t.topic_id,
                    error_code=answer,
                    error_message=answer.message,
                )
                for t in wanted
            ]
        )
    return DeleteTopicsResponse(
        throttle_time_ms=answer.throttle_ms,
        responses=[
            DeletableTopicResult(
                name=result.name,
                topic_id=result.topic_id,
                error_code=_known_to(request.version, result.error),
                error_message=result.message or None,
            )
            for result in answer.topics
        ],
    )


def _known_to(version: int, error: int) -> int:
    """Older clients do not know the error for disabled topic deletion."""
    if error == ErrorCode.TOPIC_DELETION_DISABLED and version < 3:
        return ErrorCode.INVALID_REQUEST
    return error


@handles(CreatePartitionsRequest)
async def create_partitions(request: Request[CreatePartitionsRequest]) -> CreatePartitionsResponse:
    message = request.message
    wanted = tuple(
        m.CreatePartitionsTopic(
            t.name,
            t.count,
            None if t.assignments is None else tuple(tuple(a.broker_ids) for a in t.assignments),
        )
        for t in message.topics
    )
    asked = m.CreatePartitionsRequest(
        wanted,
        message.validate_only,
        message.timeout_ms,
        quota_client=quota_client(request, strict=request.version >= 3),
    )
    answer = await ask(
        request, "create_partitions", asked, message.timeout_ms, m.CreatePartitionsResponse
    )
    if isinstance(answer, ErrorCode):
        return CreatePartitionsResponse(
            results=[
                CreatePartitionsTopicResult(
                    name=t.name, error_code=answer, error_message=answer.message
                )
                for t in message.topics
            ]
        )
    return CreatePartitionsResponse(
        throttle_time_ms=answer.throttle_ms,
        results=[
            CreatePartitionsTopicResult(
                name=result.name, error_code=result.error, error_message=result.message or None
            )
            for result in answer.topics
        ],
    )


@handles(ElectLeadersRequest)
async def elect_leaders(request: Request[ElectLeadersRequest]) -> ElectLeadersResponse:
    message = request.message
    partitions = None
    if message.topic_partitions is not None:
        partitions = tuple((t.topic, p) for t in message.topic_partitions for p in t.partitions)
    asked = m.ElectLeadersRequest(message.election_type, partitions, message.timeout_ms)
    answer = await ask(
        request,
        "elect_leaders",
        asked,
        message.timeout_ms,
        m.ElectLeadersResponse,
    )
    if isinstance(answer, ErrorCode):
        return ElectLeadersResponse(error_code=answer)
    by_topic: dict[str, list[PartitionResult]] = {}
    for result in answer.partitions:
        by_topic.setdefault(result.topic, []).append(
            PartitionResult(
                partition_id=result.partition,
                error_code=result.error,
                error_message=result.message or None,
            )
        )
    return ElectLeadersResponse(
        error_code=answer.error,
        replica_election_results=[
            ReplicaElectionResult(topic=topic, partition_result=results)
            for topic, results in by_topic.items()
        ],
    )
