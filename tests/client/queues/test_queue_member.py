"""Members of share groups: how they join, learn their partitions, and leave."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeCluster, Fault
from pegel import AsyncClient
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages import share_group_heartbeat as h
from pegel.queues.member import ShareMember

JOINS, LEAVES = 0, -1


class FakeGroup:
    """Like real coordinators, it tells an assignment once, or if the member names its topics.

    ``told`` has that of each member; ``target`` is what they get next.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.told: dict[str, list[int]] = {}
        self.target = [0]
        self.answers = asyncio.Event()
        self.answers.set()
        monkeypatch.setitem(HANDLERS, ApiKey.SHARE_GROUP_HEARTBEAT, self._heartbeat)

    def _heartbeat(
        self, cluster: FakeCluster, _node: int, message: h.ShareGroupHeartbeatRequest, _version: int
    ) -> Any:
        member = message.member_id
        if message.member_epoch == LEAVES:
            del self.told[member]
            return h.ShareGroupHeartbeatResponse(member_epoch=LEAVES)
        response = h.ShareGroupHeartbeatResponse(member_epoch=1, heartbeat_interval_ms=1)
        if message.subscribed_topic_names is not None or self.told[member] != self.target:
            topic_id = cluster.topics["t"].topic_id
            response.assignment = h.Assignment(
                topic_partitions=[h.TopicPartitions(topic_id=topic_id, partitions=self.target)]
            )
        self.told[member] = self.target
        return asyncio.ensure_future(self._later(response))

    async def _later(self, response: h.ShareGroupHeartbeatResponse) -> Any:
        await self.answers.wait()
        return response


async def test_a_member_leaves_although_its_first_heartbeat_has_no_answer_yet(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The coordinator knows it, and would keep its partitions from the others for 45 s."""
    group = FakeGroup(monkeypatch)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t")
        async with asyncio.timeout(60):
            member = ShareMember(client._cluster, "g", ["t"])
            group.answers.clear()
            member.start()
            while not group.told:
                await asyncio.sleep(0.001)
            closing = asyncio.create_task(member.close())
            await asyncio.sleep(0)
            group.answers.set()
            await closing
        assert not group.told


async def test_a_member_learns_its_partitions_although_an_answer_was_lost(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    group = FakeGroup(monkeypatch)
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.add_topic("t", 2)
        member = ShareMember(client._cluster, "g", ["t"])
        async with asyncio.timeout(60):
            member.start()
            await member.changed.wait()
            member.changed.clear()
            cluster.script(ApiKey.SHARE_GROUP_HEARTBEAT, Fault.DROP_AFTER)
            group.target = [1]
            await member.changed.wait()
            assert [partition for _, partition in member.places] == [1]
            await member.close()


async def test_a_member_that_never_found_its_coordinator_is_closed_at_once() -> None:
    async with FakeCluster() as cluster, AsyncClient(cluster.bootstrap) as client:
        cluster.script(ApiKey.FIND_COORDINATOR, Fault.SILENCE)
        member = ShareMember(client._cluster, "g", ["t"])
        member.start()
        while not any(m.api_key == ApiKey.FIND_COORDINATOR for _, m in cluster.log):
            await asyncio.sleep(0.001)
        await member.close()
        assert not any(m.api_key == ApiKey.SHARE_GROUP_HEARTBEAT for _, m in cluster.log)
