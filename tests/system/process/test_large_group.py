"""Two hundred consumers in one group with two hundred partitions, frame by frame.

The members assign partitions themselves: the coordinator does not look for the topic.
"""

from __future__ import annotations

import asyncio
import struct
from typing import TypeVar

import pytest

from dev.support.node import RawClient
from dev.support.processes import PATIENT
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pegel.protocol.messages.join_group import (
    JoinGroupRequest,
    JoinGroupRequestProtocol,
    JoinGroupResponse,
)
from pegel.protocol.messages.sync_group import (
    SyncGroupRequest,
    SyncGroupRequestAssignment,
    SyncGroupResponse,
)
from pegel.protocol.schema import Message
from pegel.testing import LocalCluster

pytestmark = [pytest.mark.process, pytest.mark.nightly]

MEMBERS = PARTITIONS = 200
GROUP = "many"
PATIENCE = 180.0
HEARTBEAT_S = 0.5
M = TypeVar("M", HeartbeatResponse, JoinGroupResponse, SyncGroupResponse)


class Member:
    """A consumer's part in its group: joins, assigns partitions if it leads, sends heartbeats."""

    def __init__(self, client: RawClient) -> None:
        self.share: list[int] = []
        self.generation = -1
        self._client = client
        self._id = ""

    async def run(self) -> None:
        while True:
            await self._take_part()
            error = ErrorCode.NONE
            while not error:
                await asyncio.sleep(HEARTBEAT_S)
                request = HeartbeatRequest(
                    group_id=GROUP, generation_id=self.generation, member_id=self._id
                )
                answer = await self._ask(request, 4, HeartbeatResponse)
                error = ErrorCode(answer.error_code)
            assert error in {ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.ILLEGAL_GENERATION}

    async def _ask(self, request: Message, version: int, kind: type[M]) -> M:
        """Retries while the coordinator has no lease, as after a pause: no other takes over."""
        while True:
            answer = await self._client.ask(request, version, kind)
            if answer.error_code != ErrorCode.NOT_COORDINATOR:
                return answer
            await asyncio.sleep(HEARTBEAT_S)

    async def _take_part(self) -> None:
        self.generation, self.share = -1, []
        request = JoinGroupRequest(
            group_id=GROUP,
            session_timeout_ms=10_000,
            rebalance_timeout_ms=30_000,
            member_id=self._id,
            protocol_type="consumer",
            protocols=[JoinGroupRequestProtocol(name="range", metadata=b"")],
        )
        joined = await self._ask(request, 9, JoinGroupResponse)
        self._id = joined.member_id
        if joined.error_code == ErrorCode.MEMBER_ID_REQUIRED:
            return await self._take_part()
        assert joined.error_code == 0, ErrorCode(joined.error_code)
        ids = sorted(m.member_id for m in joined.members)
        shares = [
            SyncGroupRequestAssignment(
                member_id=member, assignment=_encode(range(n, PARTITIONS, len(ids)))
            )
            for n, member in enumerate(ids)
        ]
        sync = SyncGroupRequest(
            group_id=GROUP,
            generation_id=joined.generation_id,
            member_id=self._id,
            protocol_type="consumer",
            protocol_name=joined.protocol_name,
            assignments=shares,
        )
        synced = await self._ask(sync, 5, SyncGroupResponse)
        if synced.error_code == ErrorCode.REBALANCE_IN_PROGRESS:
            return await self._take_part()
        assert synced.error_code == 0, ErrorCode(synced.error_code)
        self.share, self.generation = _decode(synced.assignment), joined.generation_id
        return None


def _encode(partitions: range) -> bytes:
    return struct.pack(f">{len(partitions)}i", *partitions)


def _decode(data: bytes) -> list[int]:
    return [p for (p,) in struct.iter_unpack(">i", data)]


async def until_settled(members: list[Member]) -> int:
    """Waits until everybody is in one generation with an assignment; returns the generation."""
    async with asyncio.timeout(PATIENCE):
        while True:
            held = sorted(p for m in members for p in m.share)
            generations = {m.generation for m in members}
            if len(generations) == 1 and held == list(range(PARTITIONS)):
                return generations.pop()
            await asyncio.sleep(0.02)


async def coordinator(bootstrap: str) -> tuple[str, int]:
    host, port = bootstrap.split(",", maxsplit=1)[0].split(":")
    client = RawClient(*await asyncio.open_connection(host, int(port)))
    request = FindCoordinatorRequest(coordinator_keys=[GROUP])
    (found,) = (await client.ask(request, 4, FindCoordinatorResponse)).coordinators
    client.close()
    return found.host, found.port


async def _scenario(bootstrap: str) -> None:
    address = await coordinator(bootstrap)
    clients = [RawClient(*await asyncio.open_connection(*address)) for _ in range(MEMBERS)]
    members = [Member(client) for client in clients]
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(member.run()) for member in members]
        # They join together: the first generation waits for them, or the second has them all.
        assert await until_settled(members) <= 3
        for task, client in zip(tasks[:20], clients, strict=False):
            task.cancel()
            client.close()
        # Twenty crash: their sessions expire, with one rebalance or a few.
        first = members[20].generation
        assert await until_settled(members[20:]) <= first + 5
        for task in tasks:
            task.cancel()
    for client in clients:
        client.close()


async def test_a_group_of_two_hundred_consumers_stabilizes() -> None:
    settings = PATIENT | {"group.min.session.timeout.ms": "1000"}
    with LocalCluster(brokers=3, settings=settings) as cluster:
        await _scenario(cluster.bootstrap)
