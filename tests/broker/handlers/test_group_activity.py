"""DescribeGroupActivity: members of each kind of group that were killed, and offsets."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

from dev.support.node import RawClient, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_group_activity import (
    DescribeGroupActivityRequest,
    DescribeGroupActivityResponse,
    MemberActivity,
)
from pegel_broker.coordinator.group.offsets import CommittedOffset, OffsetTable
from tests.addons.queues.broker import share_group_requests as share
from tests.broker.handlers import classic_group_requests as classic
from tests.broker.handlers import consumer_group_requests as modern


async def ask(client: RawClient, group: str, *topics: str) -> DescribeGroupActivityResponse:
    request = DescribeGroupActivityRequest(group_id=group, topics=list(topics))
    return await client.ask(request, 1, DescribeGroupActivityResponse)


async def member_of(kind: str, client: RawClient) -> tuple[str, str, int, int]:
    """The group, the member, its session timeout and its heartbeat interval."""
    if kind == "share":
        await share.beat(client, 0, topics=["t"])
        return "workers", "one", 45_000, 5_000
    if kind == "consumer":
        await modern.join(client)
        return "g", "a", 45_000, 5_000
    joined = await classic.join(client)
    await classic.sync(client, joined)
    return "g", joined.member_id, 10_000, 0


@pytest.mark.parametrize("kind", ["classic", "consumer", "share"])
async def test_a_member_whose_process_was_killed(kind: str) -> None:
    async with running_node(
        group_initial_rebalance_delay_ms=0, offsets_topic_num_partitions=1
    ) as node:
        await node.create("t")
        tool, client = await node.connect(), await node.connect()
        await classic.find(tool, "g", "workers")
        while (await ask(tool, "g")).error_code != ErrorCode.GROUP_ID_NOT_FOUND:
            pass
        group, member_id, timeout_ms, interval_ms = await member_of(kind, client)
        (found,) = (await ask(tool, group)).members
        assert 0 <= found.silent_ms <= timeout_ms
        assert abs(found.silent_ms + found.session_left_ms - timeout_ms) <= 1
        assert (found.heartbeat_interval_ms, found.is_connected) == (interval_ms, True)
        while found.age_ms == 0:
            (found,) = (await ask(tool, group)).members
        assert 0 < found.age_ms <= timeout_ms
        client.close()
        while found.is_connected:
            (found,) = (await ask(tool, group)).members
        assert isinstance(found, MemberActivity)
        assert found.member_id == member_id


async def test_a_rebalance_waits_for_members_that_do_not_wait() -> None:
    async with classic.node_with_coordinator() as (node, client):
        joined = await classic.join(client)
        await classic.sync(client, joined)
        joining = asyncio.create_task(classic.join(await node.connect()))
        while len(found := (await ask(client, "g")).members) < 2:
            pass
        rest = {m.member_id: m.session_left_ms for m in found}
        assert rest.pop(joined.member_id) >= 0
        assert list(rest.values()) == [-1]
        joining.cancel()


async def test_offsets_are_told_for_the_topics_that_matter() -> None:
    async with classic.node_with_coordinator() as (node, client):
        await node.create("other")
        while await classic.commit(client, 5, partition=1):
            pass
        assert await classic.commit(client, 5, topic="other") == 0
        (topic,) = (await ask(client, "g", "t")).topics
        (partition,) = topic.partitions
        assert (topic.topic_name, partition.partition_index) == ("t", 1)
        while partition.unchanged_ms == 0:
            (partition,) = (await ask(client, "g", "t")).topics[0].partitions


async def test_offsets_are_gone_through_once_for_all_topics(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    passes = 0
    ordinary = OffsetTable.__iter__

    def count(table: OffsetTable) -> Iterator[tuple[str, int, CommittedOffset]]:
        nonlocal passes
        passes += 1
        return ordinary(table)

    async with classic.node_with_coordinator() as (node, client):
        await node.create("other")
        for topic in ("t", "other"):
            while await classic.commit(client, 5, topic=topic):
                pass
        monkeypatch.setattr(OffsetTable, "__iter__", count)
        found = (await ask(client, "g", "t", "other", "t", "none")).topics
        assert [(t.topic_name, len(t.partitions)) for t in found] == [
            ("t", 1),
            ("other", 1),
            ("none", 0),
        ]
    assert passes == 1
