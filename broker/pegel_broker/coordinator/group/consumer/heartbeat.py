"""ConsumerGroupHeartbeat, with which members join, get their assignment, stay alive and leave."""

from __future__ import annotations

import uuid
from base64 import urlsafe_b64encode
from dataclasses import replace
from random import Random
from typing import Any

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    Assignment,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from pegel_broker.coordinator.group.consumer import records as r
from pegel_broker.coordinator.group.consumer.group import ConsumerGroup
from pegel_broker.coordinator.group.consumer.member import AWAY, NOTHING, ConsumerMember
from pegel_broker.coordinator.group.consumer.rebalance import (
    GroupOperation,
    advance,
    drop_member,
    subscribe,
    update_target,
)
from pegel_broker.coordinator.group.consumer.reconcile import ReportedPartitions
from pegel_broker.coordinator.group.modern.errors import GroupRequestError
from pegel_broker.coordinator.group.modern.group import MemberState
from pegel_broker.coordinator.group.modern.records import target_value
from pegel_broker.coordinator.group.timer_keys import TimerKey, TimerKind

JOINS = 0
LEAVES = -1
# From this version of ConsumerGroupHeartbeat on, members choose their own member ids.
_HAS_ID_FROM = 1
# The longest heartbeat interval for a member that has not reached its target assignment yet.
SOON_MS = 1_000


def check_request(
    request: ConsumerGroupHeartbeatRequest, version: int, assignors: tuple[str, ...]
) -> None:
    """Validate what can be checked without the group's state. Raises GroupRequestError."""
    epoch = request.member_epoch
    if version >= _HAS_ID_FROM or epoch > 0 or epoch == LEAVES:
        _check_text(request.member_id, "MemberId")
    _check_text(request.group_id, "GroupId")
    _check_text(request.instance_id, "InstanceId")
    _check_text(request.rack_id, "RackId")
    problem = None
    if epoch == JOINS:
        if request.rebalance_timeout_ms == -1:
            problem = "A member that joins must give its rebalance timeout."
        elif request.topic_partitions is None or request.topic_partitions:
            problem = "A member that joins must send an empty list of owned partitions."
        elif request.subscribed_topic_names is None and request.subscribed_topic_regex is None:
            problem = "A member that joins must name its topics, or give a pattern."
    elif epoch == AWAY and request.instance_id is None:
        problem = "A static member must give its instance id."
    elif epoch < AWAY:
        problem = "The member epoch is invalid."
    if problem is not None:
        raise GroupRequestError(ErrorCode.INVALID_REQUEST, problem)
    if request.server_assignor is not None and request.server_assignor not in assignors:
        raise GroupRequestError(
            ErrorCode.UNSUPPORTED_ASSIGNOR,
            f"There is no assignor {request.server_assignor}: choose one of "
            f"{', '.join(assignors)}.",
        )


def kept_names(request: ConsumerGroupHeartbeatRequest) -> tuple[str, ...]:
    """Return those strings of a request that become part of record keys."""
    return request.group_id, request.member_id, request.subscribed_topic_regex or ""


def _check_text(value: str | None, name: str) -> None:
    if value is not None and not value.strip():
        raise GroupRequestError(ErrorCode.INVALID_REQUEST, f"{name} can't be empty.")


def new_member_id(random: Random) -> str:
    """Return a random member id in Kafka's format: a UUID as 22 base64 characters."""
    number = uuid.UUID(int=random.getrandbits(128), version=4)
    return urlsafe_b64encode(number.bytes).rstrip(b"=").decode()


# -- heartbeats


def heartbeat(
    work: GroupOperation, group: ConsumerGroup, request: ConsumerGroupHeartbeatRequest
) -> ConsumerGroupHeartbeatResponse:
    """Let a member join, or renew the member's session. Raises GroupRequestError."""
    assert work.caller is not None
    limit = work.options.max_size
    if not group.has_room_for(request.member_id, request.instance_id, limit):
        raise GroupRequestError(
            ErrorCode.GROUP_MAX_SIZE_REACHED,
            f"The group is full with {limit} members: stop one, or raise group.consumer.max.size.",
        )
    listed = request.topic_partitions
    reported = ReportedPartitions(
        None if listed is None else {t.topic_id: frozenset(t.partitions) for t in listed}
    )
    known = _member(work, group, request, reported)
    updated = _with_request(known, request, work.caller.client_id, work.caller.host)
    changed = subscribe(work, group, known, updated)
    update_target(work, group)
    member = advance(work, group, updated.member_id, reported, resubscribed=changed)
    session_ms = work.options.session_timeout_ms
    work.set_timer(TimerKind.MEMBER, group.group_id, member.member_id, session_ms)
    response = ConsumerGroupHeartbeatResponse(
        member_id=member.member_id,
        member_epoch=member.epoch,
        heartbeat_interval_ms=_interval_ms(work, group, member),
    )
    has_all = (
        request.rebalance_timeout_ms != -1
        and (request.subscribed_topic_names, request.subscribed_topic_regex) != (None, None)
        and listed is not None
    )
    if request.member_epoch == JOINS or has_all or member.assigned != known.assigned:
        response.assignment = Assignment(
            topic_partitions=[
                TopicPartitions(topic_id=topic_id, partitions=sorted(partitions))
                for topic_id, partitions in sorted(member.assigned.items())
            ]
        )
    return response


def _interval_ms(work: GroupOperation, group: ConsumerGroup, member: ConsumerMember) -> int:
    interval_ms = work.options.heartbeat_interval_ms
    settled = group.is_reconciled(member) and group.assignment_epoch >= group.epoch
    return interval_ms if settled else min(interval_ms, SOON_MS)


def _with_request(
    member: ConsumerMember, request: ConsumerGroupHeartbeatRequest, client_id: str, host: str
) -> ConsumerMember:
    """Return the member, updated from the request.

    Fields that the request omits keep their values.
    """
    names, timeout_ms = request.subscribed_topic_names, request.rebalance_timeout_ms
    regex, assignor = request.subscribed_topic_regex, request.server_assignor
    said: dict[str, Any] = {
        "instance_id": request.instance_id or member.instance_id,
        "rack_id": request.rack_id or member.rack_id,
        "rebalance_timeout_ms": member.rebalance_timeout_ms if timeout_ms == -1 else timeout_ms,
        "assignor": member.assignor if assignor is None else assignor,
        "topics": member.topics if names is None else frozenset(names),
        "regex": member.regex if regex is None else regex,
        "client_id": client_id,
        "client_host": host,
        "classic": None,
    }
    changed = {name: value for name, value in said.items() if value != getattr(member, name)}
    return replace(member, **changed) if changed else member


# -- identifying the member


def _member(
    work: GroupOperation,
    group: ConsumerGroup,
    request: ConsumerGroupHeartbeatRequest,
    reported: ReportedPartitions,
) -> ConsumerMember:
    """Return the member that sent the request, creating one if the sender is joining.

    Raises GroupRequestError.
    """
    joins = request.member_epoch == JOINS
    member_id = request.member_id or new_member_id(work.random)
    if request.instance_id is None:
        member = group.members.get(member_id)
    else:
        member = group.static_member(request.instance_id)
        if member is not None and joins:
            if member.classic is None and member.epoch != AWAY:
                raise GroupRequestError(
                    ErrorCode.UNRELEASED_INSTANCE_ID,
                    f"Member {member.member_id} still has the instance id {request.instance_id}: "
                    f"stop that member, or give {member_id} another instance id.",
                )
            return take_over(work, group, member, member_id)
        if not joins:
            member = check_static(group, member_id, request.instance_id)
    if member is None:
        if joins:
            return ConsumerMember(member_id)
        raise unknown_member(group, member_id)
    _check_epoch(member, request.member_epoch, reported)
    return member


def unknown_member(group: ConsumerGroup, member_id: str) -> GroupRequestError:
    return GroupRequestError(
        ErrorCode.UNKNOWN_MEMBER_ID,
        f"Group {group.group_id} has no member {member_id}: join again.",
    )


def check_static(group: ConsumerGroup, member_id: str, instance_id: str) -> ConsumerMember:
    """Return the static member if ``member_id`` is its current id. Raises GroupRequestError."""
    member = group.static_member(instance_id)
    if member is None:
        raise GroupRequestError(
            ErrorCode.UNKNOWN_MEMBER_ID, f"Instance id {instance_id} is unknown."
        )
    if member.member_id != member_id:
        raise GroupRequestError(
            ErrorCode.FENCED_INSTANCE_ID,
            f"Member {member.member_id} has taken the instance id {instance_id} from {member_id}: "
            "give each its own.",
        )
    return member


def _check_epoch(member: ConsumerMember, epoch: int, reported: ReportedPartitions) -> None:
    """Raise FENCED_MEMBER_EPOCH unless the request is a join or has the member's epoch.

    The response that told the member its current epoch may have been lost. The previous epoch is
    therefore accepted too, provided that the member reports only partitions that are still assigned
    to it.
    """
    if epoch in (JOINS, member.epoch):
        return
    if epoch == member.previous_epoch < member.epoch and reported.is_within(member.assigned):
        return
    raise GroupRequestError(
        ErrorCode.FENCED_MEMBER_EPOCH,
        f"The member sent epoch {epoch}, but is at epoch {member.epoch}, so it has lost its "
        "partitions: join again.",
    )


def take_over(
    work: GroupOperation, group: ConsumerGroup, old: ConsumerMember, member_id: str
) -> ConsumerMember:
    """Transfer a static member's state from its former member id to its new one."""
    member = replace(old, member_id=member_id, epoch=0, previous_epoch=0)
    target = group.target_of(old.member_id)
    drop_member(work, group, old.member_id)
    work.changes.write(group, r.MEMBER, member.metadata_value(), member_id)
    work.changes.write(group, r.TARGET, target_value(target), member_id)
    work.changes.write(group, r.CURRENT_ASSIGNMENT, member.assignment_value(), member_id)
    return member


# -- leaving


def leaving_member(group: ConsumerGroup, request: ConsumerGroupHeartbeatRequest) -> ConsumerMember:
    """Return the member that the request asks to remove. Raises GroupRequestError."""
    if request.instance_id is not None:
        return check_static(group, request.member_id, request.instance_id)
    member = group.members.get(request.member_id)
    if member is None:
        raise unknown_member(group, request.member_id)
    return member


def leave_temporarily(work: GroupOperation, group: ConsumerGroup, member: ConsumerMember) -> None:
    """Mark a static member as away. The member keeps its partitions until its session ends."""
    kept = {t: dict.fromkeys(partitions, 0) for t, partitions in member.assigned.items()}
    away = replace(member, epoch=AWAY, state=MemberState.STABLE, assigned=kept, revoking=NOTHING)
    work.timers.cancel(TimerKey(TimerKind.REVOCATION, group.group_id, member.member_id))
    work.changes.write(group, r.CURRENT_ASSIGNMENT, away.assignment_value(), member.member_id)
