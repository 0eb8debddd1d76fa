"""Removes members whose processes have died, and which would block a change until their timeout.

A member counts as dead if its connection has closed, and it has not come back in time for its next
heartbeat. Silence alone proves nothing: a process that is paused or cut off may continue.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from pegel.text.plurals import counted
from pegel_tools.cli.shared.output import echo

if TYPE_CHECKING:
    from pegel.admin.types import GroupDescription
    from pegel.client import AsyncClient

# In seconds. Classic members choose their interval themselves; this is the clients' default.
_CLASSIC_HEARTBEAT_INTERVAL = 3.0
_TIME_TO_RECONNECT = 1.0
_CHECK_INTERVAL = 0.25


async def despite_dead_members(
    client: AsyncClient, name: str, timeout: float, change: Callable[[], Awaitable[None]]
) -> None:
    """Make a change that needs a group without members; if all of them are dead, remove them."""
    from pegel.errors import GroupNotEmptyError

    try:
        await change()
    except GroupNotEmptyError:
        if (group := await with_only_dead_members(client, name, timeout)) is None:
            raise
        if group.members:
            await _remove_members(client, group, timeout)
            removed = counted(len(group.members), "dead member")
            echo(f"pegel: removed {removed} from group {name}", err=True)
        await change()


async def with_only_dead_members(
    client: AsyncClient, name: str, timeout: float
) -> GroupDescription | None:
    """Describe the group; None if a member may be alive. Waits for a heartbeat that is due."""
    from pegel.errors import GroupNotFoundError, UnsupportedFeatureError

    clock = client._cluster.clock
    began = clock.monotonic()
    try:
        group = await client.admin.describe_group(name, timeout=timeout)
        if group.type == "streams":  # only a member itself can leave such a group
            return None
        known = {member.member_id for member in group.members}
        while True:
            members = (await client.admin.group_activity(name, timeout=timeout)).members
            if members.keys() - known or any(one.is_connected for one in members.values()):
                return None
            # The coordinator reports no silence for a member that waits for a rebalance.
            watched = clock.monotonic() - began
            if all(
                max(one.silence, watched)
                > (one.heartbeat_interval or _CLASSIC_HEARTBEAT_INTERVAL) + _TIME_TO_RECONNECT
                for one in members.values()
            ):
                return group
            if watched > timeout:
                return None
            await asyncio.sleep(_CHECK_INTERVAL)
    except (GroupNotFoundError, UnsupportedFeatureError):  # only Pegel's brokers tell
        return None


async def _remove_members(client: AsyncClient, group: GroupDescription, timeout: float) -> None:
    """Leave in their name. If a member stays, the change that follows is refused."""
    from pegel.cluster.coordinator import Coordinator
    from pegel.protocol.messages import leave_group, share_group_heartbeat

    coordinator = Coordinator(client._cluster, group.group, needs="read")
    if group.type == "share":
        for member in group.members:
            await coordinator.ask(
                share_group_heartbeat.ShareGroupHeartbeatRequest(
                    group_id=group.group, member_id=member.member_id, member_epoch=-1
                ),
                share_group_heartbeat.ShareGroupHeartbeatResponse,
                timeout=timeout,
            )
        return
    leaving = [
        leave_group.MemberIdentity(
            member_id=member.member_id,
            group_instance_id=member.instance_id,
            reason="its process has died",
        )
        for member in group.members
    ]
    await coordinator.ask(
        leave_group.LeaveGroupRequest(group_id=group.group, members=leaving),
        leave_group.LeaveGroupResponse,
        timeout=timeout,
    )
