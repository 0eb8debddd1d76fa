"""Describes consumer groups of both protocols and share groups, as their coordinator knows them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from types import MappingProxyType
from typing import NamedTuple

from pegel.admin.types import GroupDescription, GroupMember
from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.consumer.members.group_protocol import (
    PROTOCOL_TYPE,
    GroupProtocolError,
    decode_assignment,
)
from pegel.errors import UnsupportedVersionError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import consumer_group_describe as modern
from pegel.protocol.messages import share_group_describe as share
from pegel.protocol.messages.describe_groups import (
    DescribedGroup,
    DescribeGroupsRequest,
    DescribeGroupsResponse,
)
from pegel.types import TopicPartition

_CLASSIC_MEMBER = 0  # ``member_type`` in a response
# Brokers refuse to describe any, unless the feature share.version is enabled.
_NO_SHARE_GROUP = {ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION}
SHARE = "share"  # the type of such groups, and of their members


class GroupResult(NamedTuple):
    """One group. Without an error, ``description`` is ``None`` if the group does not exist."""

    group: str
    error_code: int
    description: GroupDescription | None


async def describe_at(
    cluster: Cluster,
    coordinator: Endpoint,
    groups: Sequence[str],
    timeout: float,
    types: Mapping[str, str] = MappingProxyType({}),
) -> list[GroupResult]:
    """Ask one coordinator about these groups.

    ``types`` has the type of groups for which it is known. That saves requests which would fail,
    and which the broker would count among its errors.

    Raises:
        PegelError: it does not respond.
    """
    found = {g: GroupResult(g, 0, None) for g in groups if types.get(g) in {"consumer", SHARE}}
    if classic := [group for group in groups if group not in found]:
        response = await cluster.pool.ask(
            coordinator,
            DescribeGroupsRequest(groups=classic),
            DescribeGroupsResponse,
            timeout=timeout,
        )
        found |= {g.group_id: _classic(g, coordinator.node_id) for g in response.groups}
    # That API says of all other kinds of groups that they do not exist.
    if others := [group for group in _unknown(found) if types.get(group) != SHARE]:
        with suppress(UnsupportedVersionError):
            answer = await cluster.pool.ask(
                coordinator,
                modern.ConsumerGroupDescribeRequest(group_ids=others),
                modern.ConsumerGroupDescribeResponse,
                timeout=timeout,
            )
            found |= {g.group_id: _modern(g, coordinator.node_id) for g in answer.groups}
    if others := _unknown(found):
        with suppress(UnsupportedVersionError):
            told = await cluster.pool.ask(
                coordinator,
                share.ShareGroupDescribeRequest(group_ids=others),
                share.ShareGroupDescribeResponse,
                timeout=timeout,
            )
            found |= {g.group_id: _share(g, coordinator.node_id) for g in told.groups}
    return list(found.values())


def _unknown(found: Mapping[str, GroupResult]) -> list[str]:
    return [one.group for one in found.values() if not one.error_code and not one.description]


def _classic(g: DescribedGroup, coordinator: int) -> GroupResult:
    if g.error_code == ErrorCode.GROUP_ID_NOT_FOUND or (
        not g.error_code and g.group_state == "Dead"
    ):
        return GroupResult(g.group_id, 0, None)
    if g.error_code:
        return GroupResult(g.group_id, g.error_code, None)
    members: list[GroupMember] = []
    for m in g.members:
        partitions: tuple[TopicPartition, ...] = ()
        if g.protocol_type == PROTOCOL_TYPE:
            with suppress(GroupProtocolError):  # malformed data from another client
                partitions = tuple(sorted(decode_assignment(bytes(m.member_assignment))))
        members.append(
            GroupMember(
                m.member_id, m.group_instance_id, m.client_id, m.client_host.lstrip("/"), partitions
            )
        )
    description = GroupDescription(
        g.group_id, g.group_state, g.protocol_type, g.protocol_data, coordinator, _sorted(members)
    )
    return GroupResult(g.group_id, 0, description)


def _modern(g: modern.DescribedGroup, coordinator: int) -> GroupResult:
    if g.error_code:
        code = 0 if g.error_code == ErrorCode.GROUP_ID_NOT_FOUND else g.error_code
        return GroupResult(g.group_id, code, None)
    members = [
        GroupMember(
            m.member_id,
            m.instance_id,
            m.client_id,
            m.client_host.lstrip("/"),
            _partitions(m.assignment),
            type="classic" if m.member_type == _CLASSIC_MEMBER else "consumer",
            epoch=m.member_epoch,
            target=_partitions(m.target_assignment),
        )
        for m in g.members
    ]
    description = GroupDescription(
        group=g.group_id,
        state=g.group_state,
        protocol_type=PROTOCOL_TYPE,
        assignor=g.assignor_name,
        coordinator=coordinator,
        members=_sorted(members),
        type="consumer",
        epoch=g.group_epoch,
    )
    return GroupResult(g.group_id, 0, description)


def _share(g: share.DescribedGroup, coordinator: int) -> GroupResult:
    if g.error_code:
        return GroupResult(g.group_id, 0 if g.error_code in _NO_SHARE_GROUP else g.error_code, None)
    members = [
        GroupMember(
            m.member_id,
            None,
            m.client_id,
            m.client_host.lstrip("/"),
            _partitions(m.assignment),
            type=SHARE,
            epoch=m.member_epoch,
        )
        for m in g.members
    ]
    description = GroupDescription(
        group=g.group_id,
        state=g.group_state,
        protocol_type=SHARE,
        assignor=g.assignor_name,
        coordinator=coordinator,
        members=_sorted(members),
        type=SHARE,
        epoch=g.group_epoch,
    )
    return GroupResult(g.group_id, 0, description)


def _partitions(assignment: modern.Assignment) -> tuple[TopicPartition, ...]:
    return tuple(
        sorted(
            TopicPartition(topic.topic_name, partition)
            for topic in assignment.topic_partitions
            for partition in topic.partitions
        )
    )


def _sorted(members: list[GroupMember]) -> tuple[GroupMember, ...]:
    return tuple(sorted(members, key=lambda m: (m.client_id, m.member_id)))
