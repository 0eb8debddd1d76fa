"""DescribeGroupActivity: when members were last heard, and since when offsets have not changed."""

from __future__ import annotations

from collections.abc import Iterable

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_group_activity import (
    DescribeGroupActivityRequest,
    DescribeGroupActivityResponse,
    MemberActivity,
    PartitionActivity,
    TopicActivity,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.coordinator.group.offsets import CommittedOffset
from pegel_broker.coordinator.group.registry import is_of_addon
from pegel_broker.coordinator.group.sessions import MemberConnections, Session
from pegel_broker.coordinator.group.waits import Wait
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.turns import stepwise


@handles(DescribeGroupActivityRequest)
@stepwise
def describe(request: Request[DescribeGroupActivityRequest]) -> Steps[Message]:
    message, broker = request.message, request.broker
    group_id, coordinators = message.group_id, broker.coordinators
    partition = coordinators.group_partition(group_id)
    error = coordinators.groups.check(partition)
    shard = None if error else coordinators.groups.machine(partition)
    group = None if shard is None else shard.groups.get(group_id)
    if shard is None or group is None:
        error = error or ErrorCode.GROUP_ID_NOT_FOUND
        return DescribeGroupActivityResponse(error_code=error, error_message=error.message)
    now = broker.world.clock.monotonic()
    topics = yield from _topics(broker, message, shard.all_offsets(group_id))
    if is_of_addon(group):
        yield from _add_positions(broker, group_id, topics)
    return DescribeGroupActivityResponse(
        members=[
            _member(group_id, member_id, session, broker.member_connections)
            for member_id, session in shard.sessions(now, group).items()
        ],
        topics=topics,
    )


def _member(
    group_id: str, member_id: str, session: Session, connections: MemberConnections
) -> MemberActivity:
    age = connections.age(group_id, member_id)
    return MemberActivity(
        member_id=member_id,
        silent_ms=int(1000 * session.silence),
        session_left_ms=-1 if session.left is None else int(1000 * session.left),
        heartbeat_interval_ms=int(1000 * session.interval),
        is_connected=not connections.is_lost(group_id, member_id),
        was_heard=age is not None,
        age_ms=-1 if age is None else int(1000 * age),
    )


def _topics(
    broker: Broker,
    message: DescribeGroupActivityRequest,
    offsets: Iterable[tuple[str, int, CommittedOffset]],
) -> Steps[list[TopicActivity]]:
    found = {name: TopicActivity(topic_name=name) for name in message.topics}
    now_ms = broker.world.clock.wall_ms()
    for topic, partition, offset in offsets:
        if topic in found:
            unchanged_ms = max(now_ms - offset.reached_timestamp, 0)
            activity = PartitionActivity(partition_index=partition, unchanged_ms=unchanged_ms)
            if losses := broker.lost_records.of((message.group_id, topic)).get(partition):
                activity.lost_records, activity.counted_to = losses.records, losses.counted_to
                _add_wait(activity, losses.wait, offset.offset, now_ms)
            found[topic].partitions.append(activity)
        yield 1
    return list(found.values())


def _add_positions(broker: Broker, group_id: str, topics: list[TopicActivity]) -> Steps[None]:
    """For a group that commits no offsets, report the positions that the lag metrics have found."""
    now_ms = broker.world.clock.wall_ms()
    for topic in topics:
        for partition, losses in list(broker.lost_records.of((group_id, topic.topic_name)).items()):
            activity = PartitionActivity(partition_index=partition)
            _add_wait(activity, losses.wait, losses.committed, now_ms)
            topic.partitions.append(activity)
            yield 1


def _add_wait(activity: PartitionActivity, wait: Wait | None, position: int, now_ms: int) -> None:
    if wait is not None and (arrived_at := wait.arrived_at(position, now_ms / 1000)) is not None:
        activity.waited_ms = max(now_ms - int(1000 * arrived_at), 0)
