"""A group coordinator for ``fake_broker``: the classic protocol, as far as the tests need it."""

from __future__ import annotations

import asyncio

from dev.support.fake_state import ClusterState, FakeGroup, FakeMember, resolve
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import (
    delete_groups,
    describe_groups,
    find_coordinator,
    heartbeat,
    list_groups,
    offset_commit,
    offset_fetch,
)
from pegel.protocol.messages import join_group as join
from pegel.protocol.messages import leave_group as leave
from pegel.protocol.messages import sync_group as sync
from pegel.protocol.schema import Message
from pegel.types import TopicPartition

Answer = Message | asyncio.Future[Message]


def on_find_coordinator(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, find_coordinator.FindCoordinatorRequest)
    broker = cluster.brokers[cluster.coordinator_id]
    code = error or (0 if broker.alive else ErrorCode.COORDINATOR_NOT_AVAILABLE)
    return find_coordinator.FindCoordinatorResponse(
        coordinators=[
            find_coordinator.Coordinator(
                key=key,
                node_id=broker.node_id,
                host="127.0.0.1",
                port=broker.port,
                error_code=code,
                error_message=None,
            )
            for key in message.coordinator_keys
        ],
        node_id=broker.node_id,
        host="127.0.0.1",
        port=broker.port,
        error_code=code,
        error_message=None,
    )


def on_join_group(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Answer:
    assert isinstance(message, join.JoinGroupRequest)
    code = error or _wrong_node(cluster, node_id)
    if code:
        return join.JoinGroupResponse(error_code=code)
    group = cluster.group(message.group_id)
    member_id, instance = message.member_id, message.group_instance_id
    if not member_id:
        cluster.next_member += 1
        member_id = f"member-{cluster.next_member:03}"
        if instance is None:
            group.promised.add(member_id)
            return join.JoinGroupResponse(
                error_code=ErrorCode.MEMBER_ID_REQUIRED, member_id=member_id
            )
        for old in [m for m in group.members.values() if m.instance_id == instance]:
            del group.members[old.member_id]
        group.promised.add(member_id)
    member = group.members.get(member_id)
    if member is None:
        if member_id not in group.promised:
            return join.JoinGroupResponse(error_code=ErrorCode.UNKNOWN_MEMBER_ID)
        group.promised.discard(member_id)
        member = group.members[member_id] = FakeMember(member_id, instance)
    member.protocols = {p.name: bytes(p.metadata) for p in message.protocols}
    member.joining = asyncio.get_running_loop().create_future()
    group.begin_rebalance()
    group.complete_if_all_joined()
    return member.joining


def on_sync_group(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Answer:
    assert isinstance(message, sync.SyncGroupRequest)
    group = cluster.group(message.group_id)
    code = error or _check(
        cluster, node_id, group, message.member_id, message.generation_id, message.group_instance_id
    )
    if code:
        return sync.SyncGroupResponse(error_code=code)
    member = group.members[message.member_id]
    if message.member_id == group.leader and group.state == "CompletingRebalance":
        for share in message.assignments:
            group.members[share.member_id].assignment = bytes(share.assignment)
        group.state = "Stable"
        for other in group.members.values():
            resolve(other.syncing, sync.SyncGroupResponse(assignment=other.assignment))
            other.syncing = None
    if group.state == "Stable":
        return sync.SyncGroupResponse(assignment=member.assignment)
    member.syncing = asyncio.get_running_loop().create_future()
    return member.syncing


def _wrong_node(cluster: ClusterState, node_id: int) -> int:
    return 0 if node_id == cluster.coordinator_id else ErrorCode.NOT_COORDINATOR


def _check(
    cluster: ClusterState,
    node_id: int,
    group: FakeGroup,
    member_id: str,
    generation: int,
    instance_id: str | None,
) -> int:
    if _wrong_node(cluster, node_id):
        return ErrorCode.NOT_COORDINATOR
    if member_id in group.modern.members:
        same = group.modern.members[member_id].epoch == generation
        return 0 if same else ErrorCode.STALE_MEMBER_EPOCH
    if member_id not in group.members:
        if instance_id is not None and any(
            m.instance_id == instance_id for m in group.members.values()
        ):
            return ErrorCode.FENCED_INSTANCE_ID
        return ErrorCode.UNKNOWN_MEMBER_ID
    if generation != group.generation:
        return ErrorCode.ILLEGAL_GENERATION
    return 0


def on_heartbeat(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, heartbeat.HeartbeatRequest)
    group = cluster.group(message.group_id)
    code = error or _check(
        cluster, node_id, group, message.member_id, message.generation_id, message.group_instance_id
    )
    if not code and group.state == "PreparingRebalance":
        code = ErrorCode.REBALANCE_IN_PROGRESS
    return heartbeat.HeartbeatResponse(error_code=code)


def on_leave_group(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, leave.LeaveGroupRequest)
    group = cluster.group(message.group_id)
    for member in message.members or [leave.MemberIdentity(member_id=message.member_id)]:
        if not error and member.member_id in group.members:
            group.expel(member.member_id)
    return leave.LeaveGroupResponse(error_code=error or _wrong_node(cluster, node_id))


def on_offset_commit(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, offset_commit.OffsetCommitRequest)
    group = cluster.group(message.group_id)
    if error or message.generation_id_or_member_epoch < 0:
        code = error or _wrong_node(cluster, node_id)
        if not code and (group.members or group.modern.members):
            code = ErrorCode.UNKNOWN_MEMBER_ID
    else:
        code = _check(
            cluster,
            node_id,
            group,
            message.member_id,
            message.generation_id_or_member_epoch,
            message.group_instance_id,
        )
    response = offset_commit.OffsetCommitResponse()
    for topic in message.topics:
        out = offset_commit.OffsetCommitResponseTopic(name=topic.name)
        gone = 0 if topic.name in cluster.topics else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        for p in topic.partitions:
            if not (code or gone):
                group.offsets[TopicPartition(topic.name, p.partition_index)] = (
                    p.committed_offset,
                    p.committed_leader_epoch,
                    p.committed_metadata or "",
                )
            out.partitions.append(
                offset_commit.OffsetCommitResponsePartition(
                    partition_index=p.partition_index, error_code=code or gone
                )
            )
        response.topics.append(out)
    return response


def on_offset_fetch(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, offset_fetch.OffsetFetchRequest)
    code = error or _wrong_node(cluster, node_id)
    groups: list[offset_fetch.OffsetFetchResponseGroup] = []
    for wanted in message.groups:
        group = cluster.groups.get(wanted.group_id)
        known = {} if group is None else group.offsets
        asked = (
            sorted(known)
            if wanted.topics is None
            else [TopicPartition(t.name, p) for t in wanted.topics for p in t.partition_indexes]
        )
        topics: dict[str, offset_fetch.OffsetFetchResponseTopics] = {}
        for tp in () if code else asked:
            offset, epoch, text = known.get(tp, (-1, -1, ""))
            topic = topics.setdefault(
                tp.topic, offset_fetch.OffsetFetchResponseTopics(name=tp.topic)
            )
            topic.partitions.append(
                offset_fetch.OffsetFetchResponsePartitions(
                    partition_index=tp.partition,
                    committed_offset=offset,
                    committed_leader_epoch=epoch,
                    metadata=text,
                )
            )
        groups.append(
            offset_fetch.OffsetFetchResponseGroup(
                group_id=wanted.group_id, topics=list(topics.values()), error_code=code
            )
        )
    return offset_fetch.OffsetFetchResponse(groups=groups)


def on_list_groups(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    mine = node_id == cluster.coordinator_id
    groups = [
        list_groups.ListedGroup(
            group_id=g.name,
            protocol_type="consumer",
            group_state="Stable" if g.modern.members else g.state,
            group_type="consumer" if g.modern.members else "classic",
        )
        for g in (cluster.groups.values() if mine else ())
    ]
    return list_groups.ListGroupsResponse(error_code=error, groups=groups)


def on_describe_groups(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, describe_groups.DescribeGroupsRequest)
    groups: list[describe_groups.DescribedGroup] = []
    for name in message.groups:
        group = cluster.groups.get(name)
        if group is None or group.modern.members:  # another API describes those
            groups.append(describe_groups.DescribedGroup(group_id=name, group_state="Dead"))
            continue
        groups.append(
            describe_groups.DescribedGroup(
                error_code=error or _wrong_node(cluster, node_id),
                group_id=name,
                group_state=group.state,
                protocol_type="consumer" if group.generation or group.members else "",
                protocol_data=group.protocol,
                members=[
                    describe_groups.DescribedGroupMember(
                        member_id=m.member_id,
                        group_instance_id=m.instance_id,
                        client_id="pegel",
                        client_host="/127.0.0.1",
                        member_assignment=m.assignment,
                    )
                    for m in group.members.values()
                ],
            )
        )
    return describe_groups.DescribeGroupsResponse(groups=groups)


def on_delete_groups(
    cluster: ClusterState, node_id: int, message: Message, version: int, error: int = 0
) -> Message:
    assert isinstance(message, delete_groups.DeleteGroupsRequest)
    results: list[delete_groups.DeletableGroupResult] = []
    for name in message.groups_names:
        group = cluster.groups.get(name)
        code = error or _wrong_node(cluster, node_id)
        if not code and group is None:
            code = ErrorCode.GROUP_ID_NOT_FOUND
        elif not code and group is not None and group.members:
            code = ErrorCode.NON_EMPTY_GROUP
        elif not code:
            del cluster.groups[name]
        results.append(delete_groups.DeletableGroupResult(group_id=name, error_code=code))
    return delete_groups.DeleteGroupsResponse(results=results)
