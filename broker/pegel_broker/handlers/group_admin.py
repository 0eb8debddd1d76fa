"""ListGroups, DescribeGroups, DeleteGroups: requests from people and their tools."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from pegel.protocol.errors import ErrorCode
from pegel.protocol.fixed_texts import other_group_type_text
from pegel.protocol.messages.delete_groups import (
    DeletableGroupResult,
    DeleteGroupsRequest,
    DeleteGroupsResponse,
)
from pegel.protocol.messages.describe_groups import (
    DescribedGroup,
    DescribedGroupMember,
    DescribeGroupsRequest,
    DescribeGroupsResponse,
)
from pegel.protocol.messages.list_groups import ListedGroup, ListGroupsRequest, ListGroupsResponse
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.coordinator.group.classic.group import ClassicGroup
from pegel_broker.coordinator.group.classic.states import State
from pegel_broker.coordinator.group.registry import Group, state_of, type_of
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.group_membership import ask_group
from pegel_broker.handlers.registry import delete_addon_group, handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.response_fields import ALL_GROUP_OPERATIONS, OPERATIONS_NOT_ASKED
from pegel_broker.handlers.turns import stepwise

SAYS_THAT_A_GROUP_IS_MISSING = 6  # from this version of DescribeGroups on (KIP-1043)
# A request that deletes many groups waits whenever it has begun to delete this many offsets.
DELETED_AT_ONCE = 1_000


@handles(ListGroupsRequest)
@stepwise
def list_groups(request: Request[ListGroupsRequest]) -> Steps[Message]:
    """The groups that this broker coordinates. Filters ignore case but match whole words.

    While a partition is being loaded, the list would be incomplete: COORDINATOR_LOAD_IN_PROGRESS.
    """
    message, coordinators = request.message, request.broker.coordinators
    states = {state.lower() for state in message.states_filter}
    types = {kind.lower() for kind in message.types_filter}
    error = ErrorCode.NONE
    groups: list[ListedGroup] = []
    listed: set[int] = set()
    for partition in coordinators.groups.partitions():
        problem = coordinators.groups.check(partition)
        if problem:
            if problem is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
                error = problem
            continue
        listed.add(partition)
        for group in list(coordinators.groups.machine(partition).groups.values()):
            yield 1
            if (not states or state_of(group).lower() in states) and (
                not types or type_of(group) in types
            ):
                groups.append(_listed(group))
    response = ListGroupsResponse(error_code=error, groups=sorted(groups, key=lambda g: g.group_id))
    if message.wants_left_out:
        omitted = coordinators.left_out(coordinators.groups, listed)
        response.left_out, response.leaderless, response.failed = omitted
        response.names_left_out = True
    return response


def _listed(group: Group) -> ListedGroup:
    return ListedGroup(
        group_id=group.group_id,
        protocol_type=group.protocol_type or "",
        group_state=state_of(group),
        group_type=type_of(group),
    )


@handles(DescribeGroupsRequest)
@stepwise
def describe_groups(request: Request[DescribeGroupsRequest]) -> Steps[Message]:
    """A missing group is described as dead, and from version 6 on also has an error."""
    message, broker = request.message, request.broker
    operations = OPERATIONS_NOT_ASKED
    if message.include_authorized_operations:
        operations = ALL_GROUP_OPERATIONS
    groups = []
    for group_id in dict.fromkeys(message.groups):
        groups.append(_describe(broker, group_id, operations, request.version))
        yield 1 + len(groups[-1].members)
    return DescribeGroupsResponse(groups=groups)


def _describe(broker: Broker, group_id: str, operations: int, version: int) -> DescribedGroup:
    coordinators = broker.coordinators
    partition = coordinators.group_partition(group_id)
    error = coordinators.groups.check(partition)
    group = None if error else coordinators.groups.machine(partition).groups.get(group_id)
    if error:
        return DescribedGroup(error_code=error, group_id=group_id)
    if not isinstance(group, ClassicGroup):
        # ConsumerGroupDescribe describes groups of other kinds.
        missing = version >= SAYS_THAT_A_GROUP_IS_MISSING
        return DescribedGroup(
            error_code=ErrorCode.GROUP_ID_NOT_FOUND if missing else ErrorCode.NONE,
            error_message=_why_not_described(group_id, group) if missing else None,
            group_id=group_id,
            group_state=State.DEAD.value,
            authorized_operations=OPERATIONS_NOT_ASKED if missing else operations,
        )
    stable = group.state is State.STABLE
    return DescribedGroup(
        group_id=group_id,
        group_state=group.state.value,
        protocol_type=group.protocol_type or "",
        protocol_data=(group.protocol_name or "") if stable else "",
        members=[
            DescribedGroupMember(
                member_id=member.member_id,
                group_instance_id=member.instance_id,
                client_id=member.client_id,
                client_host=member.client_host,
                member_metadata=member.metadata(group.protocol_name) if stable else b"",
                member_assignment=member.assignment,
            )
            for member in group.members.values()
        ],
        authorized_operations=operations,
    )


def _why_not_described(group_id: str, group: Group | None) -> str:
    if group is None:
        return f"Group {group_id} not found."
    return other_group_type_text(group_id, "classic")


@handles(DeleteGroupsRequest)
async def delete_groups(request: Request[DeleteGroupsRequest]) -> DeleteGroupsResponse:
    """Groups are deleted independently: one that cannot be deleted does not affect the others."""
    message, broker = request.message, request.broker
    names = list(dict.fromkeys(message.groups_names))
    by_addons = {group_id: await delete_addon_group(broker, group_id) for group_id in names}
    found: list[asyncio.Future[Any] | ErrorCode] = []
    begun = 0
    for group_id, error in by_addons.items():
        if error is not None:
            found.append(error)
            continue
        begun += 1 + _offset_count(broker, group_id)
        asked = ask_group(broker, group_id, lambda s, now, h, g=group_id: s.delete_group(g, h))  # type: ignore[misc]
        found.append(asked)
        if begun >= DELETED_AT_ONCE:
            begun = 0
            await (asyncio.wait({asked}) if isinstance(asked, asyncio.Future) else asyncio.sleep(0))
    results = []
    for group_id, handle in zip(names, found, strict=True):
        errors: Sequence[ErrorCode] = (
            await handle if isinstance(handle, asyncio.Future) else (handle,)
        )
        results.append(DeletableGroupResult(group_id=group_id, error_code=errors[0]))
    return DeleteGroupsResponse(results=results)


def _offset_count(broker: Broker, group_id: str) -> int:
    coordinators = broker.coordinators
    shard = coordinators.groups.shard(coordinators.group_partition(group_id))
    group = None if shard is None else shard.machine.groups.get(group_id)
    return 0 if group is None else len(group.offsets)
