"""Removes the topic and the groups of a measurement."""

from __future__ import annotations

import asyncio
import contextlib

import pegel
from pegel.cluster.coordinator import Coordinator
from pegel.errors import GroupNotEmptyError, GroupNotFoundError, PegelError, TopicNotFoundError
from pegel.protocol.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
)
from pegel_bench.systems.targets import ADMIN_TIMEOUT

_GROUPS_AT_ONCE = 50


async def check_right_to_delete(unused_name: str, client: pegel.AsyncClient) -> None:
    """Raises PegelError: a topic with this name would have to stay on the cluster."""
    with contextlib.suppress(TopicNotFoundError):
        await client.delete_topic(unused_name)


async def delete_with_groups(
    topic: str, known: set[str], client: pegel.AsyncClient
) -> list[PegelError]:
    """Delete the topic, and the groups whose names begin with its name.

    The ``known`` groups are deleted even if a failed broker prevents a list of all groups.

    Returns:
        An error for each group that stays.

    Raises:
        PegelError: the topic stays.
    """
    with contextlib.suppress(TopicNotFoundError):
        await client.delete_topic(topic)
    groups = sorted(known)
    with contextlib.suppress(PegelError):
        listed = await client.admin.list_groups()
        groups = [one.group for one in listed if one.group.startswith(topic)]
    errors: list[PegelError] = []
    for first in range(0, len(groups), _GROUPS_AT_ONCE):
        some = groups[first : first + _GROUPS_AT_ONCE]
        errors += filter(None, await asyncio.gather(*(_delete_group(client, g) for g in some)))
    return errors


async def _delete_group(client: pegel.AsyncClient, group: str) -> PegelError | None:
    try:
        try:
            await client.admin.delete_group(group)
        except GroupNotEmptyError:
            await _remove_members(client, group)
            await client.admin.delete_group(group)
    except PegelError as error:
        return None if isinstance(error, GroupNotFoundError) else error
    return None


async def _remove_members(client: pegel.AsyncClient, group: str) -> None:
    """The members of a load that has ended would stay until their sessions time out."""
    described = await client.admin.describe_group(group)
    members = [MemberIdentity(member_id=member.member_id) for member in described.members]
    await Coordinator(client._cluster, group).ask(
        LeaveGroupRequest(group_id=group, members=members),
        LeaveGroupResponse,
        timeout=ADMIN_TIMEOUT,
    )
