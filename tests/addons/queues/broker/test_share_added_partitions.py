"""A share group skips no jobs in partitions that are newer than the group."""

from __future__ import annotations

import asyncio

import pytest

from dev.support.node import NodeUnderTest, RawClient, produce, records, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import create_partitions as cp
from pegel.protocol.messages.delete_topics import DeleteTopicsRequest, DeleteTopicsResponse
from pegel.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatResponse
from pegel_addons.queues.broker.leader.persister import Persister, StateSummary
from tests.addons.queues.broker.share_group_requests import beat, coordinator, hired, jobs, offsets


def given(response: ShareGroupHeartbeatResponse) -> list[int]:
    assert response.assignment is not None, response
    return [p for topic in response.assignment.topic_partitions for p in topic.partitions]


async def joined(node: NodeUnderTest) -> RawClient:
    await node.create("jobs")
    client = await coordinator(node)
    assert given(await beat(client, 0, topics=["jobs"])) == [0]
    return client


async def add_partition_with_two_jobs(node: NodeUnderTest, client: RawClient) -> None:
    topic = cp.CreatePartitionsTopic(name="jobs", count=2, assignments=None)
    request = cp.CreatePartitionsRequest(topics=[topic], timeout_ms=60_000)
    assert (await client.ask(request, 3, cp.CreatePartitionsResponse)).results[0].error_code == 0
    while (await produce(client, "jobs", records(b"a", b"b"), partition=1)).error_code:
        await asyncio.sleep(0)


async def rejoin_until(client: RawClient, partitions: list[int]) -> None:
    while given(await beat(client, 0, topics=["jobs"])) != partitions:
        await asyncio.sleep(0)


@pytest.mark.parametrize("has_members", [True, False])
async def test_an_added_partition_begins_with_its_first_job(has_members: bool) -> None:
    async with running_node() as node:
        client = await joined(node)
        if not has_members:
            await beat(client, -1)
        await add_partition_with_two_jobs(node, client)
        await rejoin_until(client, [0, 1])
        assert (await offsets(client))[1] == (0, 2, 0)


async def test_a_new_group_still_begins_at_the_end_of_every_partition() -> None:
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        await add_partition_with_two_jobs(node, client)
        for _ in range(2):
            assert given(await beat(client, 0, topics=["jobs"])) == [0, 1]
        assert [start for start, _, _ in await offsets(client)] == [-1, -1]


async def test_nobody_gets_an_added_partition_while_the_persister_is_away() -> None:
    async def away(*_: object) -> StateSummary:
        return StateSummary(ErrorCode.COORDINATOR_NOT_AVAILABLE)

    async with running_node() as node:
        client = await joined(node)
        await add_partition_with_two_jobs(node, client)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Persister, "summary", away)
            response = await beat(client, 0, topics=["jobs"])
            assert given(response) == [0]
        epoch = response.member_epoch
        while (response := await beat(client, epoch)).assignment is None:
            await asyncio.sleep(0)
        assert given(response) == [0, 1]
        assert response.member_epoch > epoch


async def test_a_topic_that_was_created_again_begins_with_its_first_job() -> None:
    async with running_node() as node:
        client = await joined(node)
        request = DeleteTopicsRequest(topic_names=["jobs"], timeout_ms=60_000)
        await client.ask(request, 5, DeleteTopicsResponse)
        await rejoin_until(client, [])
        await node.create("other")  # the list of the group's topics is written again
        await beat(client, 0, topics=["jobs", "other"])
        await node.create("jobs")
        await jobs(node, b"a", b"b")
        await rejoin_until(client, [0])
        (worker,) = await hired(node, "one")
        assert await worker.take() == [(0, 1, 1)]
