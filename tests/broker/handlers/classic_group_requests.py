"""A node with a group coordinator, and the requests of a classic group's members."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from dev.support.node import NodeUnderTest, RawClient, unhurried_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from pegel.protocol.messages.join_group import (
    JoinGroupRequest,
    JoinGroupRequestProtocol,
    JoinGroupResponse,
)
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
)
from pegel.protocol.messages.sync_group import (
    SyncGroupRequest,
    SyncGroupRequestAssignment,
    SyncGroupResponse,
)
from tests.broker.coordinator.group.harness import subscription

SETTINGS = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 3}


@asynccontextmanager
async def node_with_coordinator(
    **settings: object,
) -> AsyncIterator[tuple[NodeUnderTest, RawClient]]:
    """A node with a group coordinator and a topic ``t`` of two partitions, and a connection."""
    merged = {**SETTINGS, **{k.replace("_", "."): v for k, v in settings.items()}}
    async with unhurried_node(**merged) as node:
        await node.create("t", partitions=2)
        client = await node.connect()
        await find(client, "g")
        yield node, client


async def find(client: RawClient, *groups: str) -> FindCoordinatorResponse:
    request = FindCoordinatorRequest(key_type=0, coordinator_keys=list(groups))
    return await client.ask(request, 5, FindCoordinatorResponse)


async def join(
    client: RawClient, group: str = "g", member_id: str = "", *, version: int = 9
) -> JoinGroupResponse:
    request = JoinGroupRequest(
        group_id=group,
        session_timeout_ms=10_000,
        rebalance_timeout_ms=10_000,
        member_id=member_id,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol(name="range", metadata=subscription("t"))],
    )
    response = await client.ask(request, version, JoinGroupResponse)
    if response.error_code == ErrorCode.MEMBER_ID_REQUIRED:
        return await join(client, group, response.member_id, version=version)
    return response


async def sync(
    client: RawClient, joined: JoinGroupResponse, group: str = "g", *, version: int = 5
) -> SyncGroupResponse:
    request = SyncGroupRequest(
        group_id=group,
        generation_id=joined.generation_id,
        member_id=joined.member_id,
        protocol_type="consumer",
        protocol_name="range",
        assignments=[SyncGroupRequestAssignment(member_id=joined.member_id, assignment=b"all")],
    )
    return await client.ask(request, version, SyncGroupResponse)


async def commit(
    client: RawClient,
    offset: int,
    *,
    group: str = "g",
    topic: str = "t",
    partition: int = 0,
    version: int = 9,
    metadata: str | None = None,
) -> int:
    part = OffsetCommitRequestPartition(
        partition_index=partition,
        committed_offset=offset,
        committed_leader_epoch=5,
        committed_metadata=metadata,
    )
    request = OffsetCommitRequest(
        group_id=group, topics=[OffsetCommitRequestTopic(name=topic, partitions=[part])]
    )
    response = await client.ask(request, version, OffsetCommitResponse)
    return response.topics[0].partitions[0].error_code
