"""ShareFetch and ShareAcknowledge, with a whole node and its persister."""

from __future__ import annotations

import asyncio
from unittest.mock import Mock

import pytest

from dev.support.node import NodeUnderTest, RawClient, produce, records, running_node
from dev.support.waiting import until
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.messages.incremental_alter_configs import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
)
from pegel.runtime.scheduling import turns
from pegel.runtime.scheduling.steps import at_once
from pegel_addons.queues.broker.service import Queues
from pegel_broker.replication.partition.standing import WAIT
from pegel_controller.metadata.group_configs import groups_with_configs
from pegel_controller.metadata.image import RESOURCE_GROUP
from tests.addons.queues.broker.share_group_requests import ACCEPT, RELEASE, hired, jobs


async def test_members_share_a_partition() -> None:
    async with running_node() as node:
        await node.create("jobs")
        one, two = await hired(node, "one", "two")
        first = asyncio.create_task(one.take(most=2))
        await one.client._writer.drain()
        while not node.node.broker.service(Queues).groups.leaders():  # type: ignore[union-attr]
            await asyncio.sleep(0)
        while node.node.broker.service(Queues).groups.leaders()[0].core is None:  # type: ignore[union-attr]
            await asyncio.sleep(0)
        await jobs(node, b"a", b"b", b"c", b"d")
        assert await first == [(0, 1, 1)]
        assert await two.take(most=9) == [(2, 3, 1)]
        assert await one.say(0, 0, ACCEPT) == 0
        assert await one.say(1, 1, RELEASE) == 0
        assert await two.say(1, 1, ACCEPT) == ErrorCode.INVALID_RECORD_STATE
        assert await two.take((2, 2, ACCEPT)) == [(1, 1, 2)]
        two.client.close()
        assert await one.take() == [(1, 1, 3), (3, 3, 2)]


async def test_a_job_that_was_released_without_a_lease_is_delivered_with_the_next_lease(
    monkeypatch,
):
    async with running_node() as node:
        await node.create("jobs")
        one, two = await hired(node, "one", "two")
        groups = node.node.broker.service(Queues).groups
        first = asyncio.create_task(one.take())
        await until(lambda: any(leader.core is not None for leader in groups.leaders()))
        await jobs(node, b"a")
        assert await first == [(0, 0, 1)]
        (leader,) = groups.leaders()
        second = asyncio.create_task(two.fetch(wait_ms=10_000))  # less than the lock lasts
        await until(lambda: leader._queue and leader._writing is None)
        with monkeypatch.context() as patch:
            lapsed = Mock(clock=node.node.replicas.clock)
            lapsed.standing.return_value.timers = WAIT
            patch.setattr(leader, "_replicas", lapsed)
            leader.release("one")
            await asyncio.sleep(0)
            assert leader._queue, "another broker may lead by now"
        (acquired,) = (await second).responses[0].partitions[0].acquired_records
        assert (acquired.first_offset, acquired.delivery_count) == (0, 2)


async def partitions(
    node: NodeUnderTest, client: RawClient, epoch: int, most: int = 100, wait_ms: int = 0
) -> list[int]:
    """Fetch from two partitions; returns those that have jobs."""
    both = [f.FetchPartition(partition_index=number) for number in range(2)]
    response = await client.ask(
        f.ShareFetchRequest(
            group_id="workers",
            member_id="one",
            share_session_epoch=epoch,
            max_wait_ms=wait_ms,
            max_records=most,
            batch_size=most,
            share_acquire_mode=1,
            topics=[] if epoch else [f.FetchTopic(topic_id=node.topic_id("jobs"), partitions=both)],
        ),
        2,
        f.ShareFetchResponse,
    )
    found = [p for topic in response.responses for p in topic.partitions]
    return sorted(p.partition_index for p in found if p.acquired_records)


async def with_two_partitions(node: NodeUnderTest, jobs: int) -> RawClient:
    """Returns the client of a member that may now fetch from both."""
    await node.create("jobs", partitions=2)
    client, broker = await node.connect(), node.node.broker
    assert broker is not None
    assert await partitions(node, client, 0) == []
    while not all(leader.core for leader in broker.service(Queues).groups.leaders()):
        await asyncio.sleep(0)
    for number in range(2):
        for _ in range(jobs):
            await produce(client, "jobs", records(b"job"), partition=number)
    return client


async def test_members_that_never_wait_get_jobs() -> None:
    """Their fetches do not overlap, and the state of the group is read again for new ones only."""
    async with running_node() as node:
        await node.create("jobs")
        broker = node.node.broker
        assert broker is not None
        taken: list[int] = []
        for number, worker in enumerate(3 * await hired(node, "one", "two")):
            response = await worker.fetch(most=1)
            taken += [p.partition_index for t in response.responses for p in t.partitions]
            if taken:
                break
            (leader,) = broker.service(Queues).groups.leaders()
            while not leader.is_idle:  # it reads the state
                await asyncio.sleep(0)
            if number == 1:
                await jobs(node, b"a")
        assert taken == [0]


async def test_a_full_partition_does_not_hold_up_the_next_one() -> None:
    async with running_node() as node:
        client = await with_two_partitions(node, jobs=4)
        taken = [await partitions(node, client, epoch, 1) for epoch in range(1, 5)]
        assert sorted(taken) == [[0], [0], [1], [1]]


async def test_a_group_can_begin_with_the_records_of_more_years_than_there_were() -> None:
    async with running_node() as node:
        await node.create("jobs")
        await jobs(node, b"a", b"b")
        (worker,) = await hired(node, "one")
        config = AlterableConfig(name="share.auto.offset.reset", value="by_duration:P40000D")
        resource = AlterConfigsResource(
            resource_type=RESOURCE_GROUP, resource_name="workers", configs=[config]
        )
        request = IncrementalAlterConfigsRequest(resources=[resource])
        response = await worker.client.ask(request, 1, IncrementalAlterConfigsResponse)
        assert response.responses[0].error_code == 0
        while not groups_with_configs(node.node.broker.image):  # type: ignore[union-attr]
            await asyncio.sleep(0)
        assert await worker.take() == [(0, 1, 1)]


async def test_a_new_group_begins_in_all_partitions_at_once() -> None:
    """Also in those that its first fetch takes nothing from."""
    async with running_node() as node:
        await node.create("jobs", partitions=2)
        broker = node.node.broker
        assert broker is not None
        (worker,) = await hired(node, "two")
        await worker.fetch()
        while not all(leader.core for leader in broker.service(Queues).groups.leaders()):
            await asyncio.sleep(0)
        await jobs(node, b"a")
        client = await node.connect()
        assert await partitions(node, client, 0, most=1, wait_ms=60_000) == [0]
        assert len(broker.service(Queues).groups.leaders()) == 2
        while not all(leader.core for leader in broker.service(Queues).groups.leaders()):
            await asyncio.sleep(0)
        await produce(client, "jobs", records(b"b"), partition=1)
        assert await partitions(node, client, 1) == [1]


async def test_on_its_last_delivery_a_job_is_alone_among_all_partitions() -> None:
    async with running_node(group_share_delivery_count_limit=2) as node:
        client = await with_two_partitions(node, jobs=1)
        assert await partitions(node, client, 1) == [0, 1]
        # A new session: the jobs of the last one are released.
        taken = [await partitions(node, client, epoch) for epoch in range(2)]
        assert sorted(taken) == [[0], [1]]


async def test_there_is_a_limit_of_sessions() -> None:
    async with running_node(group_share_max_share_sessions=1) as node:
        await node.create("jobs")
        one, two = await hired(node, "one", "two")
        assert (await one.fetch()).error_code == 0
        assert (await two.fetch()).error_code == ErrorCode.SHARE_SESSION_LIMIT_REACHED
        one.client.close()
        while (await two.fetch()).error_code:
            pass


async def test_the_state_is_written_whole_after_some_changes() -> None:
    async with running_node(share_coordinator_snapshot_update_records_per_snapshot=2) as node:
        await node.create("jobs")
        (worker,) = await hired(node, "one")
        await worker.fetch()
        broker = node.node.broker
        assert broker is not None
        while not all(leader.core for leader in broker.service(Queues).groups.leaders()):
            await asyncio.sleep(0)
        await jobs(node, *[b"job"] * 5)
        assert await worker.take() == [(0, 4, 1)]
        for offset in range(5):
            assert await worker.say(offset, offset, ACCEPT) == 0
        states = broker.service(Queues).states
        known = [k for p in states.partitions() for k in states.machine(p)._known.values()]
        assert [state.snapshot_epoch >= 2 for state in known] == [True]


async def test_a_fetch_that_takes_turns_gets_the_jobs_of_all_partitions(monkeypatch) -> None:
    monkeypatch.setattr(turns, "ELEMENTS_PER_TURN", 1)
    async with running_node() as node:
        client = await with_two_partitions(node, jobs=1)
        assert await partitions(node, client, 1, wait_ms=60_000) == [0, 1]


def paused_fetch(groups, places):
    """Return the steps of a fetch that has joined its first partition."""
    steps = groups.fetch(
        "workers", "one", places, max_records=1, max_bytes=1, max_wait=0, whole=False
    )
    next(steps)
    return steps


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_a_session_that_ends_between_two_steps_leaves_nothing_behind(is_cancelled) -> None:
    async with running_node() as node:
        await with_two_partitions(node, jobs=0)
        groups, owner = node.node.broker.service(Queues).groups, ("workers", "one")
        steps = paused_fetch(groups, groups.sessions.places(owner))
        groups.on_disconnected(groups.sessions.get(owner).peer)
        if is_cancelled:
            steps.close()
        else:
            at_once(steps)
        await until(lambda: not groups.leaders())


async def test_releasing_an_old_session_in_turns_takes_nothing_from_the_new_one(
    monkeypatch,
) -> None:
    monkeypatch.setattr("pegel_addons.queues.broker.leader.groups.RELEASED_PER_TURN", 1)
    async with running_node() as node:
        client = await with_two_partitions(node, jobs=1)
        assert await partitions(node, client, 1, wait_ms=60_000) == [0, 1]
        await partitions(node, client, 0)
        leaders = node.node.broker.service(Queues).groups.leaders()
        assert [leader.members for leader in leaders] == [{"one"}, {"one"}]


async def test_a_paused_fetch_takes_no_job_after_its_session_has_ended() -> None:
    async with running_node() as node:
        await with_two_partitions(node, jobs=0)
        groups = node.node.broker.service(Queues).groups
        steps = paused_fetch(groups, [(node.topic_id("jobs"), 0)])
        groups.on_disconnected(groups.sessions.get(("workers", "one")).peer)
        await jobs(node, b"a")
        deliveries, _ = at_once(steps)
        assert not await deliveries
