"""A group with the consumer protocol (KIP-848) for ``fake_broker``, as far as the tests need it."""

from __future__ import annotations

import uuid

from dev.support.fake_state import ClusterState, ModernMember, Parts
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import consumer_group_describe as describe
from pegel.protocol.messages import consumer_group_heartbeat as beat
from pegel.protocol.schema import Message


def on_heartbeat(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, beat.ConsumerGroupHeartbeatRequest)
    code = error or (0 if node_id == cluster.coordinator_id else ErrorCode.NOT_COORDINATOR)
    modern = cluster.group(message.group_id).modern
    member = modern.members.get(message.member_id)
    owned = message.topic_partitions
    parts = None if owned is None else {(t.topic_id, p) for t in owned for p in t.partitions}
    if not code and message.member_epoch < 0:
        if member is not None:
            modern.expel(message.member_id, cluster)
        return beat.ConsumerGroupHeartbeatResponse(member_epoch=message.member_epoch)
    if not code and member is None and message.member_epoch:
        code = ErrorCode.UNKNOWN_MEMBER_ID
    if not code and member is not None and message.member_epoch != member.epoch:
        code = (
            0 if parts is not None and parts <= member.assigned else ErrorCode.FENCED_MEMBER_EPOCH
        )
    if code:
        return beat.ConsumerGroupHeartbeatResponse(error_code=code)
    if member is None:
        member = modern.members[message.member_id] = ModernMember(
            message.member_id,
            message.instance_id,
            message.subscribed_topic_names or [],
            message.subscribed_topic_regex,
        )
        modern.rebalance(cluster)
    modern.reconcile(member, parts)
    full = message.rebalance_timeout_ms >= 0
    news = full or member.assigned != member.told
    member.told = set(member.assigned)
    return beat.ConsumerGroupHeartbeatResponse(
        member_id=member.member_id,
        member_epoch=member.epoch,
        heartbeat_interval_ms=5000,
        assignment=beat.Assignment(topic_partitions=_topics(member.assigned, beat.TopicPartitions))
        if news
        else None,
    )


def on_describe(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, describe.ConsumerGroupDescribeRequest)
    groups: list[describe.DescribedGroup] = []
    names = {topic.topic_id: name for name, topic in cluster.topics.items()}
    for name in message.group_ids:
        group = cluster.groups.get(name)
        wrong = 0 if node_id == cluster.coordinator_id else ErrorCode.NOT_COORDINATOR
        if error or wrong or group is None or not group.modern.members:
            code = error or wrong or ErrorCode.GROUP_ID_NOT_FOUND
            groups.append(describe.DescribedGroup(error_code=code, group_id=name))
            continue

        def assignment(parts: Parts) -> describe.Assignment:
            found = _topics(parts, describe.TopicPartitions)
            for topic in found:
                topic.topic_name = names[topic.topic_id]
            return describe.Assignment(topic_partitions=found)

        modern = group.modern
        settled = all(m.assigned == modern.target[m.member_id] for m in modern.members.values())
        groups.append(
            describe.DescribedGroup(
                group_id=name,
                group_state="Stable" if settled else "Reconciling",
                group_epoch=modern.epoch,
                assignment_epoch=modern.epoch,
                assignor_name="uniform",
                members=[
                    describe.Member(
                        member_id=m.member_id,
                        instance_id=m.instance_id,
                        member_epoch=m.epoch,
                        client_id="pegel",
                        client_host="/127.0.0.1",
                        subscribed_topic_names=m.names,
                        subscribed_topic_regex=m.pattern,
                        assignment=assignment(m.assigned),
                        target_assignment=assignment(modern.target[m.member_id]),
                        member_type=1,
                    )
                    for m in modern.members.values()
                ],
            )
        )
    return describe.ConsumerGroupDescribeResponse(groups=groups)


def _topics(parts: Parts, struct: type) -> list:
    found: dict[uuid.UUID, list[int]] = {}
    for topic, index in sorted(parts):
        found.setdefault(topic, []).append(index)
    return [struct(topic_id=topic, partitions=indexes) for topic, indexes in found.items()]
