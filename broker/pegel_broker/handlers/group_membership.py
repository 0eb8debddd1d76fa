"""JoinGroup, SyncGroup, Heartbeat, LeaveGroup: the classic consumer group protocol."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.protocol.fixed_texts import other_group_type_text
from pegel.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.protocol.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
    MemberResponse,
)
from pegel.protocol.messages.sync_group import SyncGroupRequest, SyncGroupResponse
from pegel.protocol.schema import Message
from pegel_broker.coordinator.group.caller import Caller
from pegel_broker.coordinator.group.classic.states import join_refused
from pegel_broker.coordinator.group.modern.group import ModernGroup
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment
from pegel_broker.coordinator.runtime.kinds import GROUPS
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.replies import Respond, coordinator_response
from pegel_broker.handlers.request import Answer, Request

G = TypeVar("G", bound=ModernGroup[Any])
# From this version of SyncGroup on, members send the protocol name (KIP-559).
NAMES_PROTOCOL_FROM = 5
Operation = Callable[[GroupShard, Moment, Handle], Effects]


def ask_group(
    broker: Broker, group_id: str, operation: Operation
) -> ErrorCode | asyncio.Future[Any]:
    """Run ``operation`` on the group's coordinator; returns an error if that is not this broker.

    ``operation(shard, now, handle)`` completes the future through the handle.
    """
    coordinators = broker.coordinators
    handle: asyncio.Future[Any] = coordinators.groups.loop.create_future()
    error = coordinators.groups.call(coordinators.group_partition(group_id), operation, handle)
    return error or handle


def ask_members(
    broker: Broker, group_id: str, operation: Operation
) -> ErrorCode | asyncio.Future[Any]:
    """Like ``ask_group``, for operations on members, which require a group name."""
    return ask_group(broker, group_id, operation) if group_id else ErrorCode.INVALID_GROUP_ID


def modern_group(broker: Broker, group_id: str, kind: type[G]) -> G | tuple[ErrorCode, str | None]:
    """The group of that kind, or why there is none, as tools are told."""
    if not group_id:
        return ErrorCode.INVALID_GROUP_ID, None
    coordinators = broker.coordinators
    partition = coordinators.group_partition(group_id)
    error = coordinators.groups.check(partition)
    if error:
        return error, None
    group = coordinators.groups.machine(partition).groups.get(group_id)
    if isinstance(group, kind) and not group.is_deleted:
        return group
    why = f"Group {group_id} not found."
    if group is not None:
        why = other_group_type_text(group_id, kind.group_type)
    return ErrorCode.GROUP_ID_NOT_FOUND, why


def group_response(broker: Broker, group_id: str, operation: Operation, respond: Respond) -> Answer:
    """Like ``ask_group``, for a handler that has nothing left to do but ``respond``."""
    coordinators = broker.coordinators
    partition = coordinators.partition_of(GROUPS, group_id)
    return coordinator_response(coordinators.groups, partition, operation, respond)


def caller_of(request: Request[Message]) -> Caller:
    host = request.peer.rpartition(":")[0]
    return Caller(request.client_id or "", f"/{host}", request.version)


@handles(JoinGroupRequest)
def join_group(request: Request[JoinGroupRequest]) -> Answer:
    message = request.message
    request.broker.member_connections.heard(message.group_id, message.member_id, request.peer)
    caller = caller_of(request)
    found = ask_members(
        request.broker, message.group_id, lambda s, now, h: s.join(now, message, caller, h)
    )
    if isinstance(found, ErrorCode):
        return join_refused(found, message.member_id, request.version)
    return found


@handles(SyncGroupRequest)
def sync_group(request: Request[SyncGroupRequest]) -> Answer:
    message = request.message
    request.broker.member_connections.heard(message.group_id, message.member_id, request.peer)
    if request.version >= NAMES_PROTOCOL_FROM and None in {
        message.protocol_type,
        message.protocol_name,
    }:
        return SyncGroupResponse(error_code=ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    caller = caller_of(request)
    found = ask_members(
        request.broker, message.group_id, lambda s, now, h: s.sync(now, message, caller, h)
    )
    if found is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
        # A member in the middle of a rebalance has to rejoin. All clients understand this error;
        # most would treat COORDINATOR_LOAD_IN_PROGRESS as fatal here.
        found = ErrorCode.REBALANCE_IN_PROGRESS
    return SyncGroupResponse(error_code=found) if isinstance(found, ErrorCode) else found


@handles(HeartbeatRequest)
def heartbeat(request: Request[HeartbeatRequest]) -> Answer:
    message = request.message
    request.broker.member_connections.heard(message.group_id, message.member_id, request.peer)
    if not message.group_id:
        return HeartbeatResponse(error_code=ErrorCode.INVALID_GROUP_ID)
    return group_response(
        request.broker,
        message.group_id,
        lambda s, now, h: s.heartbeat(now, message, h),
        _heartbeat_response,
    )


def _heartbeat_response(error: ErrorCode) -> HeartbeatResponse:
    if error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
        # When the group has been loaded, its sessions restart, so the member need not do anything;
        # and clients do not expect this error from a heartbeat.
        error = ErrorCode.NONE
    return HeartbeatResponse(error_code=error)


@handles(LeaveGroupRequest)
def leave_group(request: Request[LeaveGroupRequest]) -> Answer:
    """Before version 3, a single member leaves, and its error is the response's."""
    message = request.message
    leaving = message.members
    if request.version < 3:
        leaving = [MemberIdentity(member_id=message.member_id)]
    group_id = message.group_id
    if not group_id:
        return LeaveGroupResponse(error_code=ErrorCode.INVALID_GROUP_ID)

    def respond(errors: list[ErrorCode] | ErrorCode) -> LeaveGroupResponse:
        if isinstance(errors, ErrorCode):
            return LeaveGroupResponse(error_code=errors)
        if request.version < 3:
            return LeaveGroupResponse(error_code=errors[0])
        return LeaveGroupResponse(
            members=[
                MemberResponse(
                    member_id=identity.member_id,
                    group_instance_id=identity.group_instance_id,
                    error_code=error,
                )
                for identity, error in zip(leaving, errors, strict=True)
            ]
        )

    return group_response(
        request.broker, group_id, lambda s, now, h: s.leave(now, group_id, leaving, h), respond
    )
