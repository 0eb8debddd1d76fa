"""ConsumerGroupHeartbeat, ConsumerGroupDescribe: consumer groups with the protocol of KIP-848."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_describe import (
    Assignment,
    ConsumerGroupDescribeRequest,
    ConsumerGroupDescribeResponse,
    DescribedGroup,
    Member,
    TopicPartitions,
)
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel.security.acl.rules import Operation, Resource
from pegel_broker.coordinator.feature_levels import consumer_groups_offered
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.member import ConsumerMember
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.group_membership import caller_of, group_response, modern_group
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import ALL_GROUP_OPERATIONS, OPERATIONS_NOT_ASKED
from pegel_broker.handlers.turns import stepwise
from pegel_controller.metadata import MetadataImage

NOT_OFFERED = (
    "This cluster does not offer the consumer group protocol: set group.protocol=classic, or "
    "enable it with `pegel cluster features upgrade group.version`."
)
# As in Kafka.
_CLASSIC_MEMBER, _CONSUMER_MEMBER = 0, 1


@handles(ConsumerGroupHeartbeatRequest)
def heartbeat(request: Request[ConsumerGroupHeartbeatRequest]) -> Answer:
    message, broker = request.message, request.broker
    if not consumer_groups_offered(broker.image):
        return ConsumerGroupHeartbeatResponse(
            error_code=ErrorCode.UNSUPPORTED_VERSION, error_message=NOT_OFFERED
        )
    broker.member_connections.heard(message.group_id, message.member_id, request.peer)
    caller, may_describe = caller_of(request), _may_describe(request)
    return group_response(
        broker,
        message.group_id,
        lambda s, now, h: s.consumers.heartbeat(now, message, caller, h, may_describe),
        _heartbeat_response,
    )


def _heartbeat_response(
    reply: ConsumerGroupHeartbeatResponse | ErrorCode,
) -> ConsumerGroupHeartbeatResponse:
    if isinstance(reply, ErrorCode):
        return ConsumerGroupHeartbeatResponse(error_code=reply, error_message=reply.message)
    return reply


def _may_describe(request: Request[Message]) -> Callable[[str], bool]:
    """Regular expressions do not reveal topics that the client may not see."""
    authorizer = request.broker.authorizer
    if authorizer is None:
        return lambda _topic: True
    principal, address = request.principal, request.address
    return lambda topic: authorizer.allows(
        principal, address, Operation.DESCRIBE, Resource.TOPIC, topic
    )


@handles(ConsumerGroupDescribeRequest)
@stepwise
def describe(request: Request[ConsumerGroupDescribeRequest]) -> Steps[Message]:
    """Tools try this first, and DescribeGroups for groups that it does not find."""
    message, broker = request.message, request.broker
    offered = consumer_groups_offered(broker.image)
    operations = OPERATIONS_NOT_ASKED
    if message.include_authorized_operations:
        operations = ALL_GROUP_OPERATIONS
    groups = []
    for group_id in dict.fromkeys(message.group_ids):
        if offered:
            groups.append(_describe(broker, group_id, operations))
        else:
            groups.append(_failed(group_id, ErrorCode.UNSUPPORTED_VERSION, NOT_OFFERED))
        yield 1 + sum(2 + len(m.assignment.topic_partitions) for m in groups[-1].members)
    return ConsumerGroupDescribeResponse(groups=groups)


def _failed(group_id: str, error: ErrorCode, message: str | None = None) -> DescribedGroup:
    return DescribedGroup(group_id=group_id, error_code=error, error_message=message)


def _describe(broker: Broker, group_id: str, operations: int) -> DescribedGroup:
    group = modern_group(broker, group_id, ConsumerGroup)
    if not isinstance(group, ConsumerGroup):
        return _failed(group_id, *group)
    coordinators = broker.coordinators
    shard = coordinators.groups.machine(coordinators.group_partition(group_id))
    return DescribedGroup(
        group_id=group_id,
        group_state=group.state,
        group_epoch=group.epoch,
        assignment_epoch=group.assignment_epoch,
        assignor_name=shard.consumers.assignor_of(group),
        members=[_member(group, member, broker.image) for member in group.members.values()],
        authorized_operations=operations,
    )


def _member(group: ConsumerGroup, member: ConsumerMember, image: MetadataImage) -> Member:
    held: dict[UUID, set[int]] = {}
    for topic_id, partitions in (*member.assigned.items(), *member.revoking.items()):
        held.setdefault(topic_id, set()).update(partitions)
    return Member(
        member_id=member.member_id,
        instance_id=member.instance_id,
        rack_id=member.rack_id,
        member_epoch=member.epoch,
        client_id=member.client_id,
        client_host=member.client_host,
        subscribed_topic_names=sorted(member.topics),
        subscribed_topic_regex=member.regex,
        assignment=_assignment(held, image),
        target_assignment=_assignment(group.target_of(member.member_id), image),
        member_type=_CONSUMER_MEMBER if member.classic is None else _CLASSIC_MEMBER,
    )


def _assignment(partitions: Mapping[UUID, Iterable[int]], image: MetadataImage) -> Assignment:
    """Without those of deleted topics."""
    return Assignment(
        topic_partitions=[
            TopicPartitions(
                topic_id=topic_id,
                topic_name=image.topics_by_id[topic_id].name,
                partitions=sorted(numbers),
            )
            for topic_id, numbers in sorted(partitions.items())
            if topic_id in image.topics_by_id
        ]
    )
