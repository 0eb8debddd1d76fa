"""Serves members that still use the classic protocol while their group migrates to KIP-848.

To these members, the group looks like a classic one without a leader: JoinGroup returns the
member's epoch as the generation, and SyncGroup returns its partitions. A rebalance involves only
the members whose partitions change.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from uuid import UUID

from pegel.consumer.members.group_protocol import (
    GroupProtocolError,
    MemberSubscription,
    decode_subscription,
    encode_assignment,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.heartbeat import HeartbeatRequest
from pegel.protocol.messages.join_group import JoinGroupRequest, JoinGroupResponse
from pegel.protocol.messages.leave_group import MemberIdentity
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.types import TopicPartition
from pegel_broker.coordinator.group.assignors.spec import Partitions
from pegel_broker.coordinator.group.classic.member import CONSUMER_PROTOCOL_TYPE
from pegel_broker.coordinator.group.classic.requests import KNOWS_MEMBER_ID_REQUIRED
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.heartbeat import (
    check_static,
    new_member_id,
    take_over,
    unknown_member,
)
from pegel_broker.coordinator.group.consumer.member import ConsumerMember
from pegel_broker.coordinator.group.consumer.rebalance import (
    GroupOperation,
    advance,
    follow_topics,
    subscribe,
    update_target,
)
from pegel_broker.coordinator.group.consumer.reconcile import ReportedPartitions
from pegel_broker.coordinator.group.consumer.records import ClassicMemberMetadata, ClassicProtocol
from pegel_broker.coordinator.group.modern.errors import GroupRequestError
from pegel_broker.coordinator.group.modern.group import MemberState
from pegel_broker.coordinator.group.modern.topics import TopicIndex
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind


def check_join(
    work: GroupOperation, group: ConsumerGroup, request: JoinGroupRequest
) -> JoinGroupResponse | None:
    """Check a JoinGroup request, and return None if the member may join.

    If the client must first rejoin with a member id, returns the response that tells it so. Raises
    GroupRequestError if the request is refused.
    """
    assert work.caller is not None
    if not work.options.may_upgrade and not work.options.may_downgrade:
        raise GroupRequestError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    if not group.has_room_for(request.member_id, request.group_instance_id, work.options.max_size):
        raise GroupRequestError(ErrorCode.GROUP_MAX_SIZE_REACHED)
    names = {protocol.name for protocol in request.protocols}
    in_common = not group.members or any(
        group.classic_protocols[name] == group.classic_members for name in names
    )
    if request.protocol_type != CONSUMER_PROTOCOL_TYPE or not names or not in_common:
        raise GroupRequestError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    needs_id = work.caller.version >= KNOWS_MEMBER_ID_REQUIRED
    if request.member_id or request.group_instance_id is not None or not needs_id:
        return None
    return JoinGroupResponse(
        error_code=ErrorCode.MEMBER_ID_REQUIRED, member_id=new_member_id(work.random)
    )


def joining_member(
    work: GroupOperation, group: ConsumerGroup, request: JoinGroupRequest
) -> tuple[ConsumerMember, ConsumerMember]:
    """Return the member's state before and after the request. Raises GroupRequestError."""
    assert work.caller is not None
    subscription = subscription_of(request.protocols[0].metadata)
    known = _known(work, group, request)
    # Version 0 of the request has no rebalance timeout, and the field is then negative.
    timeout_ms = request.rebalance_timeout_ms
    updated = replace(
        known,
        instance_id=request.group_instance_id or known.instance_id,
        rack_id=subscription.rack or known.rack_id,
        rebalance_timeout_ms=timeout_ms if timeout_ms >= 0 else request.session_timeout_ms,
        topics=frozenset(subscription.topics),
        regex="",
        client_id=work.caller.client_id,
        client_host=work.caller.host,
        classic=ClassicMemberMetadata(
            session_timeout_ms=request.session_timeout_ms,
            supported_protocols=[
                ClassicProtocol(name=protocol.name, metadata=bytes(protocol.metadata))
                for protocol in request.protocols
            ],
        ),
    )
    return known, updated


def _known(work: GroupOperation, group: ConsumerGroup, request: JoinGroupRequest) -> ConsumerMember:
    member_id = request.member_id or new_member_id(work.random)
    if request.group_instance_id is None:
        return group.members.get(member_id) or ConsumerMember(member_id)
    if request.member_id:
        return check_static(group, member_id, request.group_instance_id)
    old = group.static_member(request.group_instance_id)
    return ConsumerMember(member_id) if old is None else take_over(work, group, old, member_id)


def subscription_of(metadata: bytes) -> MemberSubscription:
    """Decode the member's subscription. Raises GroupRequestError."""
    try:
        return decode_subscription(metadata)
    except GroupProtocolError as error:
        raise GroupRequestError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, str(error)) from None


def join(
    work: GroupOperation,
    group: ConsumerGroup,
    request: JoinGroupRequest,
    known: ConsumerMember,
    updated: ConsumerMember,
) -> JoinGroupResponse:
    """Move the member one step towards its target assignment, as a heartbeat would."""
    owned = subscription_of(request.protocols[0].metadata).owned
    changed = subscribe(work, group, known, updated)
    update_target(work, group)
    reported = ReportedPartitions(partitions_by_id(owned, work.topics))
    member = advance(work, group, updated.member_id, reported, resubscribed=changed)
    group_id, member_id = group.group_id, member.member_id
    work.timers.cancel(TimerKey(TimerKind.CLASSIC_JOIN, group_id, member_id))
    work.set_timer(TimerKind.MEMBER, group_id, member_id, request.session_timeout_ms)
    work.set_timer(TimerKind.CLASSIC_SYNC, group_id, member_id, member.rebalance_timeout_ms)
    return joined(member, member.epoch)


def joined(member: ConsumerMember, generation: int) -> JoinGroupResponse:
    assert member.classic is not None
    return JoinGroupResponse(
        member_id=member.member_id,
        generation_id=generation,
        protocol_type=CONSUMER_PROTOCOL_TYPE,
        protocol_name=member.classic.supported_protocols[0].name,
    )


def partitions_by_id(partitions: Iterable[TopicPartition], topics: TopicIndex) -> Partitions:
    """Group the partitions by topic id, leaving out topics that do not exist."""
    found: dict[UUID, set[int]] = {}
    for name, partition in partitions:
        topic = topics.named(name)
        if topic is not None:
            found.setdefault(topic.topic_id, set()).add(partition)
    return {topic_id: frozenset(numbers) for topic_id, numbers in found.items()}


def encode_partitions_of(
    partitions: Mapping[UUID, Iterable[int]], topics: TopicIndex, subscription: bytes
) -> bytes:
    """Encode the partitions as a classic assignment with the same version as ``subscription``."""
    named = [
        TopicPartition(topic.name, partition)
        for topic_id, numbers in partitions.items()
        if (topic := topics.with_id(topic_id)) is not None
        for partition in numbers
    ]
    return subscription[:2] + encode_assignment(named)[2:]


# -- SyncGroup, Heartbeat, LeaveGroup


def _classic_member(
    group: ConsumerGroup, member_id: str, instance_id: str | None, generation: int
) -> tuple[ConsumerMember, ClassicMemberMetadata]:
    """Return the member, which must use the classic protocol. Raises GroupRequestError."""
    if instance_id is not None:
        member = check_static(group, member_id, instance_id)
    elif member_id in group.members:
        member = group.members[member_id]
    else:
        raise unknown_member(group, member_id)
    if member.classic is None:
        raise unknown_member(group, member_id)
    if member.epoch != generation:
        raise GroupRequestError(ErrorCode.ILLEGAL_GENERATION)
    return member, member.classic


def _expect_join(work: GroupOperation, group: ConsumerGroup, member: ConsumerMember) -> None:
    """Set the timer that removes the member unless it joins again."""
    key = TimerKey(TimerKind.CLASSIC_JOIN, group.group_id, member.member_id)
    if key not in work.timers:
        work.timers.set(key, work.now.seconds + member.rebalance_timeout_ms / 1000)


def sync(
    work: GroupOperation, group: ConsumerGroup, request: SyncGroupRequest
) -> SyncGroupResponse:
    """Answer a SyncGroup request with the member's assignment. Raises GroupRequestError."""
    member, classic = _classic_member(
        group, request.member_id, request.group_instance_id, request.generation_id
    )
    chosen = classic.supported_protocols[0]
    if request.protocol_type not in (None, CONSUMER_PROTOCOL_TYPE) or (
        request.protocol_name not in (None, chosen.name)
    ):
        raise GroupRequestError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    if (
        group.assignment_epoch > member.epoch
        and member.state is not MemberState.UNREVOKED_PARTITIONS
    ):
        _expect_join(work, group, member)
        raise GroupRequestError(ErrorCode.REBALANCE_IN_PROGRESS)
    work.timers.cancel(TimerKey(TimerKind.CLASSIC_SYNC, group.group_id, member.member_id))
    work.set_timer(TimerKind.MEMBER, group.group_id, member.member_id, classic.session_timeout_ms)
    return SyncGroupResponse(
        protocol_type=request.protocol_type,
        protocol_name=request.protocol_name,
        assignment=encode_partitions_of(member.assigned, work.topics, chosen.metadata),
    )


def heartbeat(work: GroupOperation, group: ConsumerGroup, request: HeartbeatRequest) -> ErrorCode:
    """Handle a heartbeat; return REBALANCE_IN_PROGRESS if the member has to join again.

    A member has to join again in order to give up partitions or to receive new ones. This function
    also computes a new target assignment if one is due, because the group might have no other
    member whose request would trigger that computation.
    """
    member, classic = _classic_member(
        group, request.member_id, request.group_instance_id, request.generation_id
    )
    work.set_timer(TimerKind.MEMBER, group.group_id, member.member_id, classic.session_timeout_ms)
    follow_topics(work, group)
    update_target(work, group)
    match member.state:
        case _ if member.epoch < group.assignment_epoch:
            rejoins = True
        case MemberState.UNRELEASED_PARTITIONS:
            rejoins = not _waits_for_partitions(group, member)
        case state:
            rejoins = state is MemberState.UNREVOKED_PARTITIONS
    if rejoins:
        _expect_join(work, group, member)
    return ErrorCode.REBALANCE_IN_PROGRESS if rejoins else ErrorCode.NONE


def _waits_for_partitions(group: ConsumerGroup, member: ConsumerMember) -> bool:
    """Whether other members still own partitions that are assigned to this member."""
    return any(
        group.owners.get((topic_id.int, partition), member.member_id) != member.member_id
        for topic_id, partitions in group.target_of(member.member_id).items()
        for partition in partitions
    )


def leaving(
    group: ConsumerGroup, identities: list[MemberIdentity]
) -> tuple[list[str], list[ErrorCode]]:
    """Return the members that leave, and one result for each entry of ``identities``.

    Admin clients may identify a member by its instance id alone.
    """
    found: dict[str, None] = {}
    errors = []
    for identity in identities:
        member_id, instance_id = identity.member_id, identity.group_instance_id
        if instance_id is not None and not member_id:
            member_id = group.static_ids.get(instance_id, "")
        try:
            if instance_id is not None:
                check_static(group, member_id, instance_id)
            elif member_id not in group.members:
                raise unknown_member(group, member_id)
        except GroupRequestError as refusal:
            errors.append(refusal.code)
        else:
            found[member_id] = None
            errors.append(ErrorCode.NONE)
    return list(found), errors
