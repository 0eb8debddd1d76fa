"""ShareGroupHeartbeat, ShareGroupDescribe: the members of share groups (KIP-932)."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_describe import Assignment, TopicPartitions
from pegel.protocol.messages.share_group_describe import (
    DescribedGroup,
    Member,
    ShareGroupDescribeRequest,
    ShareGroupDescribeResponse,
)
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel_addons.queues.broker.feature import share_groups_offered
from pegel_addons.queues.broker.group.group import ShareGroup, ShareMember
from pegel_addons.queues.broker.group.groups import JOINS, ShareGroupMembers
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.find_coordinator import ensure_topic
from pegel_broker.handlers.group_membership import ask_group, caller_of, modern_group
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import ALL_GROUP_OPERATIONS, OPERATIONS_NOT_ASKED
from pegel_broker.handlers.turns import stepwise
from pegel_controller.metadata import MetadataImage

NOT_OFFERED = (
    "This cluster does not offer share groups: `pegel cluster features upgrade share.version` "
    "enables them."
)
ASSIGNOR = "simple"
# Seconds that a heartbeat waits for the persister. After that, the member keeps its session and the
# partitions that it has, and its next heartbeat tries again.
_INITIALIZE_TIMEOUT = 2.0


@handles(ShareGroupHeartbeatRequest)
def heartbeat(request: Request[ShareGroupHeartbeatRequest]) -> Answer:
    message, broker = request.message, request.broker
    if not share_groups_offered(broker.image):
        return ShareGroupHeartbeatResponse(
            error_code=ErrorCode.UNSUPPORTED_VERSION, error_message=NOT_OFFERED
        )
    broker.member_connections.heard(message.group_id, message.member_id, request.peer)
    added = _added_partitions(broker, message.group_id) if message.member_epoch >= JOINS else []
    return _initialize_then_beat(request, message, added) if added else _beat(request, message)


def _added_partitions(broker: Broker, group_id: str) -> list[tuple[UUID, int]]:
    group = modern_group(broker, group_id, ShareGroup)
    if not isinstance(group, ShareGroup):
        return []
    shard = broker.coordinators.groups.machine(broker.coordinators.group_partition(group_id))
    return shard.of_kind(ShareGroupMembers).added_partitions(group)


async def _initialize_then_beat(
    request: Request[Message],
    message: ShareGroupHeartbeatRequest,
    added: Sequence[tuple[UUID, int]],
) -> Message:
    await prepare_persister(request.broker)
    persister = request.broker.service(Queues).groups.persister
    tasks = {
        place: persister.initialize_added(SharePartitionKey(message.group_id, *place))
        for place in added
    }
    done, _ = await asyncio.wait(tasks.values(), timeout=_INITIALIZE_TIMEOUT)
    initialized = [place for place, task in tasks.items() if task in done and not task.result()]
    answer = _beat(request, message, initialized)
    return answer if isinstance(answer, Message) else await answer


def _beat(
    request: Request[Message],
    message: ShareGroupHeartbeatRequest,
    initialized: Sequence[tuple[UUID, int]] = (),
) -> Message | asyncio.Future[Message]:
    caller = caller_of(request)
    found = ask_group(
        request.broker,
        message.group_id,
        lambda shard, now, handle: shard.of_kind(ShareGroupMembers).heartbeat(
            now, message, caller, handle, initialized
        ),
    )
    if isinstance(found, ErrorCode):
        return ShareGroupHeartbeatResponse(error_code=found, error_message=found.message)
    return found


@handles(ShareGroupDescribeRequest)
@stepwise
def describe(request: Request[ShareGroupDescribeRequest]) -> Steps[Message]:
    message, broker = request.message, request.broker
    offered = share_groups_offered(broker.image)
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
    return ShareGroupDescribeResponse(groups=groups)


def _failed(group_id: str, error: ErrorCode, message: str | None = None) -> DescribedGroup:
    return DescribedGroup(group_id=group_id, error_code=error, error_message=message)


async def prepare_persister(broker: Broker) -> None:
    """Create the topic of the persister, if this is the first share group."""
    image = broker.image
    if share_groups_offered(image) and SHARE_STATES.topic not in image.topics_by_name:
        await ensure_topic(broker, SHARE_STATES.topic)


def _describe(broker: Broker, group_id: str, operations: int) -> DescribedGroup:
    group = modern_group(broker, group_id, ShareGroup)
    if not isinstance(group, ShareGroup):
        return _failed(group_id, *group)
    return DescribedGroup(
        group_id=group_id,
        group_state=group.state,
        group_epoch=group.epoch,
        assignment_epoch=group.assignment_epoch,
        assignor_name=ASSIGNOR,
        members=[_member(member, broker.image) for member in group.members.values()],
        authorized_operations=operations,
    )


def _member(member: ShareMember, image: MetadataImage) -> Member:
    return Member(
        member_id=member.member_id,
        rack_id=member.rack_id,
        member_epoch=member.epoch,
        client_id=member.client_id,
        client_host=member.client_host,
        subscribed_topic_names=sorted(member.topics),
        assignment=Assignment(
            topic_partitions=[
                TopicPartitions(
                    topic_id=topic_id,
                    topic_name=image.topics_by_id[topic_id].name,
                    partitions=sorted(numbers),
                )
                for topic_id, numbers in sorted(member.assigned.items())
                if topic_id in image.topics_by_id
            ]
        ),
    )
