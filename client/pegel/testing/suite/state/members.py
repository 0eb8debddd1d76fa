"""The members of a group, and its coordinator."""

from __future__ import annotations

from collections.abc import Collection

from pegel.client import AsyncClient
from pegel.cluster.coordinator import find_coordinators
from pegel.cluster.network.pool import Endpoint
from pegel.errors import GroupNotFoundError
from pegel.protocol.messages import RESPONSES
from pegel.protocol.messages.consumer_group_heartbeat import ConsumerGroupHeartbeatRequest
from pegel.protocol.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
)
from pegel.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest

_LEAVES = -1  # the member epoch that means leaving (KIP-848, KIP-932)
_TIMEOUT = 30.0
_HEARTBEATS = {"consumer": ConsumerGroupHeartbeatRequest, "share": ShareGroupHeartbeatRequest}


async def coordinator_of(client: AsyncClient, group: str) -> Endpoint:
    """Raises PegelError: there is no coordinator at the moment."""
    return (await find_coordinators(client.admin._cluster, [group], _TIMEOUT))[group]


async def expel(client: AsyncClient, group: str, *, sparing: Collection[str] = ()) -> int:
    """Remove all members, as their coordinator does when sessions expire; returns how many.

    They learn of it with their next heartbeat or commit. ``sparing`` has the ids that stay.

    Raises:
        PegelError: the coordinator does not respond.
    """
    cluster = client.admin._cluster
    coordinator = await coordinator_of(client, group)
    try:
        members = (await client.admin.describe_group(group)).members
    except GroupNotFoundError:
        return 0
    members = tuple(member for member in members if member.member_id not in sparing)
    if classic := [m for m in members if m.type == "classic"]:
        leaving = [
            MemberIdentity(member_id=m.member_id, group_instance_id=m.instance_id) for m in classic
        ]
        request = LeaveGroupRequest(group_id=group, members=leaving)
        await cluster.pool.ask(
            coordinator, request, LeaveGroupResponse, timeout=_TIMEOUT, min_version=3
        )
    for member in members:  # the newer protocols have heartbeats for that
        if kind := _HEARTBEATS.get(member.type):
            beat = kind(group_id=group, member_id=member.member_id, member_epoch=_LEAVES)
            await cluster.pool.ask(coordinator, beat, RESPONSES[beat.api_key], timeout=_TIMEOUT)
    return len(members)
