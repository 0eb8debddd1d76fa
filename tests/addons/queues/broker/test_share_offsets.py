"""Members of share groups, and what tools see and change of such a group."""

from __future__ import annotations

import asyncio
from unittest.mock import AsyncMock

import pytest

from dev.support.node import NodeUnderTest, RawClient, running_node
from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import alter_share_group_offsets as a
from pegel.protocol.messages import delete_groups as dg
from pegel.protocol.messages import delete_share_group_offsets as d
from pegel.protocol.messages import describe_share_group_offsets as s
from pegel.protocol.messages import describe_share_partitions as dp
from pegel.protocol.messages import offset_commit as oc
from pegel.protocol.messages import offset_delete as od
from pegel.protocol.messages import share_group_describe as sd
from pegel.protocol.messages.share_group_heartbeat import (
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)
from pegel_addons.queues.broker.leader.persister import Persister
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.runtime.kinds import SHARE_STATES
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.standing import UNCONFIRMED
from tests.addons.queues.broker.share_group_requests import (
    ACCEPT,
    RELEASE,
    beat,
    coordinator,
    hired,
    jobs,
    offsets,
)


async def alter(client: RawClient, start: int) -> int:
    partition = a.AlterShareGroupOffsetsRequestPartition(partition_index=0, start_offset=start)
    topic = a.AlterShareGroupOffsetsRequestTopic(topic_name="jobs", partitions=[partition])
    request = a.AlterShareGroupOffsetsRequest(group_id="workers", topics=[topic])
    response = await client.ask(request, 0, a.AlterShareGroupOffsetsResponse)
    return response.error_code or response.responses[0].partitions[0].error_code


async def described(client: RawClient) -> sd.DescribedGroup:
    request = sd.ShareGroupDescribeRequest(group_ids=["workers"])
    return (await client.ask(request, 1, sd.ShareGroupDescribeResponse)).groups[0]


async def test_members_share_every_partition() -> None:
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        for member in ("one", "two"):
            response = await beat(client, 0, member, ["jobs"])
            assert response.error_code == 0, response.error_message
            assert response.assignment is not None
            (part,) = response.assignment.topic_partitions
            assert (part.topic_id, part.partitions) == (node.topic_id("jobs"), [0])
        group = await described(client)
        assert (group.group_state, len(group.members)) == ("Stable", 2)
        assert (await beat(client, response.member_epoch + 7)).error_code == (
            ErrorCode.FENCED_MEMBER_EPOCH
        )
        assert (await beat(client, 3, "who")).error_code == ErrorCode.UNKNOWN_MEMBER_ID
        assert (await beat(client, -1, "two")).member_epoch == -1
        assert len((await described(client)).members) == 1


async def test_tools_see_and_change_where_a_group_is() -> None:
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        assert (await beat(client, 0, topics=["jobs"])).error_code == 0
        (worker,) = await hired(node, "one")
        await worker.fetch()  # the group begins at the end of the log
        while await offsets(client) != [(0, 0, 0)]:
            pass
        await jobs(node, b"a", b"b", b"c", b"d", b"e")
        assert await worker.take(most=3) == [(0, 2, 1)]
        assert await worker.say(1, 2, ACCEPT) == 0
        assert await offsets(client) == [(0, 3, 0)]
        assert await alter(client, 4) == ErrorCode.NON_EMPTY_GROUP
        worker.client.close()
        await beat(client, -1)
        assert await alter(client, 4) == 0
        assert await offsets(client) == [(4, 1, 0)]
        (worker,) = await hired(node, "two")
        assert await worker.take() == [(4, 4, 1)]
        topic = d.DeleteShareGroupOffsetsRequestTopic(topic_name="jobs")
        deletion = d.DeleteShareGroupOffsetsRequest(group_id="workers", topics=[topic])
        deleted = await client.ask(deletion, 0, d.DeleteShareGroupOffsetsResponse)
        assert (deleted.error_code, deleted.responses[0].error_code) == (0, 0)
        assert await offsets(client) == []
        request = dg.DeleteGroupsRequest(groups_names=["workers"])
        gone = await client.ask(request, 2, dg.DeleteGroupsResponse)
        assert gone.results[0].error_code == 0
        assert (await described(client)).error_code == ErrorCode.GROUP_ID_NOT_FOUND


@pytest.mark.parametrize(("start", "taken"), [(0, (0, 2, 1)), (2, (2, 2, 1))])
async def test_a_worker_that_was_suspended_during_a_reset(start, taken) -> None:
    """Its share session lasts, although the coordinator has removed it from the group."""
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        (worker,) = await hired(node, "one")
        await worker.fetch()
        while await offsets(client) != [(0, 0, 0)]:
            pass
        await jobs(node, b"a")
        assert await worker.take() == [(0, 0, 1)]
        assert await worker.say(0, 0, ACCEPT) == 0
        await jobs(node, b"b", b"c")
        await beat(client, -1)
        (leader,) = node.node.broker.service(Queues).groups.leaders()
        leader._fetched_at -= 45
        assert await alter(client, start) == 0
        assert await worker.take() == [taken]


async def progress(client: RawClient, version: int = 2) -> dp.SharePartition:
    request = dp.DescribeSharePartitionsRequest(group_id="workers", topics=["jobs", "none"])
    response = await client.ask(request, version, dp.DescribeSharePartitionsResponse)
    found, unknown = response.topics
    assert unknown.error_code == ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    (partition,) = found.partitions
    return partition


async def test_who_works_on_what() -> None:
    """What was given up is remembered when the last worker has left, until the offsets change."""
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        await beat(client, -1)
        while await alter(client, 0):  # the persister may not be ready
            pass
        await jobs(node, b"a", b"b", b"c")
        (worker,) = await hired(node, "one")
        for delivery in range(1, 6):
            assert await worker.take(most=1) == [(0, 0, delivery)]
            assert await worker.say(0, 0, RELEASE) == 0
        assert await worker.take(most=2) == [(1, 2, 1)]
        found = await progress(client)
        assert (found.in_flight, found.max_in_flight) == (2, 2_000)
        assert (found.given_up, found.last_given_up) == (1, 0)
        assert (found.redelivered, found.rejected) == (4, 0)
        (holder,) = found.holders
        assert (holder.member_id, holder.records, holder.longest_offset) == ("one", 2, 1)
        assert found.idle_ms >= 0 <= holder.longest_ms
        assert (found.failing_offset, found.failed_deliveries, found.max_deliveries) == (-1, 0, 5)
        older = await progress(client, 0)
        assert (older.given_up, older.redelivered, older.max_deliveries) == (1, 0, 0)
        assert older.holders == [dp.Holder(member_id="one", records=2)]
        worker.client.close()
        while (found := await progress(client)).in_flight:
            pass
        assert (found.holders, found.given_up, found.last_given_up) == ([], 1, 0)
        assert await alter(client, 0) == 0
        for found in await asyncio.gather(progress(client), progress(await coordinator(node))):
            assert (found.given_up, found.last_given_up) == (0, -1)


@pytest.mark.parametrize("deletes", [True, False])
async def test_a_worker_that_stayed_too_long_does_not_keep_the_old_progress(deletes: bool) -> None:
    """It is out of the group, but its connection is open, so the leader has a state in memory."""
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        await beat(client, -1)
        while await alter(client, 0):  # the persister may not be ready
            pass
        await jobs(node, b"a", b"b", b"c")
        old, new = await hired(node, "old", "new")
        assert await old.take(most=1) == [(0, 0, 1)]
        assert await old.say(0, 0, ACCEPT) == 0
        if deletes:
            request = dg.DeleteGroupsRequest(groups_names=["workers"])
            gone = await client.ask(request, 2, dg.DeleteGroupsResponse)
            assert gone.results[0].error_code == 0
            await new.fetch()  # a new group begins at the end
            while (await offsets_of_the_persister(node)) != 3:
                await asyncio.sleep(0.01)
            await jobs(node, b"d")
            assert await new.take() == [(3, 3, 1)]
            assert await new.say(3, 3, ACCEPT) == 0
        else:
            assert await alter(client, 0) == 0
            assert await new.take() == [(0, 2, 1)]
            assert await new.say(0, 2, ACCEPT) == 0


async def offsets_of_the_persister(node: NodeUnderTest) -> int:
    assert node.node.broker is not None
    key = SharePartitionKey("workers", node.topic_id("jobs"), 0)
    return (await node.node.broker.service(Queues).groups.persister.summary(key)).start


async def test_other_requests_for_offsets() -> None:
    """Ordinary commits mean nothing to a share group, and no other group needs the persister."""
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        assert await offsets(client) == []
        assert node.node.broker is not None
        assert SHARE_STATES.topic not in node.node.broker.image.topics_by_name
        await beat(client, 0, topics=["jobs"])
        partition = oc.OffsetCommitRequestPartition(partition_index=0, committed_offset=1)
        topic = oc.OffsetCommitRequestTopic(name="jobs", partitions=[partition])
        commit = oc.OffsetCommitRequest(
            group_id="workers", generation_id_or_member_epoch=-1, topics=[topic]
        )
        response = await client.ask(commit, 9, oc.OffsetCommitResponse)
        assert response.topics[0].partitions[0].error_code == ErrorCode.GROUP_ID_NOT_FOUND
        deletion = od.OffsetDeleteRequest(
            group_id="workers",
            topics=[
                od.OffsetDeleteRequestTopic(
                    name="jobs", partitions=[od.OffsetDeleteRequestPartition()]
                )
            ],
        )
        answer = await client.ask(deletion, 0, od.OffsetDeleteResponse)
        assert answer.error_code == ErrorCode.GROUP_ID_NOT_FOUND


async def test_a_group_that_is_ahead_of_the_log_gets_what_comes_next() -> None:
    async with running_node() as node:
        await node.create("jobs")
        await jobs(node, b"a", b"b")
        client = await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        await beat(client, -1)
        while await alter(client, 100):  # the persister may not be ready
            pass
        (worker,) = await hired(node, "one")
        await worker.fetch()
        while await offsets(client) != [(2, 0, 0)]:
            pass
        await jobs(node, b"c")
        assert await worker.take() == [(2, 2, 1)]


async def test_a_group_whose_progress_cannot_be_deleted_stays(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def refuse(_self: Persister, _key: SharePartitionKey) -> ErrorCode:
        return ErrorCode.COORDINATOR_NOT_AVAILABLE

    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        await beat(client, -1)
        request = dg.DeleteGroupsRequest(groups_names=["workers"])
        with monkeypatch.context() as patch:
            patch.setattr(Persister, "delete", refuse)
            failed = await client.ask(request, 2, dg.DeleteGroupsResponse)
        assert failed.results[0].error_code == ErrorCode.COORDINATOR_NOT_AVAILABLE
        assert (await described(client)).group_state == "Empty"


async def test_a_group_is_deleted_and_opens_again_although_its_coordinator_had_no_lease(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with running_node() as node:
        await node.create("jobs")
        client = await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        await beat(client, -1)
        request = dg.DeleteGroupsRequest(groups_names=["workers"])
        with monkeypatch.context() as patch:

            async def lose_the_lease(_self: Persister, _key: SharePartitionKey) -> ErrorCode:
                patch.setattr(ReplicaManager, "standing", lambda *_: UNCONFIRMED)
                return ErrorCode.NONE

            patch.setattr(Persister, "delete", lose_the_lease)
            deleted = await client.ask(request, 2, dg.DeleteGroupsResponse)
        assert deleted.results[0].error_code == ErrorCode.NONE
        async with asyncio.timeout(20):
            assert (await beat(client, 0, topics=["jobs"])).error_code == 0


async def test_nobody_joins_while_the_progress_is_deleted_or_changed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A worker that came too early would lose its place, and skip jobs or do them again."""
    joined: list[int] = []

    async with running_node() as node:
        await node.create("jobs")
        client, worker = await coordinator(node), await coordinator(node)
        await beat(client, 0, topics=["jobs"])
        await beat(client, -1)
        while await alter(client, 0):  # the persister may not be ready
            pass

        async def join() -> None:
            request = ShareGroupHeartbeatRequest(
                group_id="workers", member_id="two", subscribed_topic_names=["jobs"]
            )
            response = await worker.ask(request, 1, ShareGroupHeartbeatResponse)
            joined.append(response.error_code)

        def joining(name: str) -> None:
            change = getattr(Persister, name)

            async def changed(self: Persister, *given: object) -> ErrorCode:
                await join()
                return await change(self, *given)

            monkeypatch.setattr(Persister, name, changed)

        joining("initialize")
        joining("delete")
        assert await alter(client, 0) == 0
        topic = d.DeleteShareGroupOffsetsRequestTopic(topic_name="jobs")
        deletion = d.DeleteShareGroupOffsetsRequest(group_id="workers", topics=[topic])
        deleted = await client.ask(deletion, 0, d.DeleteShareGroupOffsetsResponse)
        assert (deleted.error_code, deleted.responses[0].error_code) == (0, 0)
        assert await alter(client, 0) == 0
        request = dg.DeleteGroupsRequest(groups_names=["workers"])
        gone = await client.ask(request, 2, dg.DeleteGroupsResponse)
        assert gone.results[0].error_code == 0
        assert joined == [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS] * 4
        await join()
        assert joined[-1] == 0


async def test_what_is_unknown_of_a_partition_is_not_made_up(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def places(*names: str) -> list[tuple[int, ...]]:
        topics = [
            s.DescribeShareGroupOffsetsRequestTopic(topic_name=name, partitions=[1])
            for name in names
        ]
        asked = s.DescribeShareGroupOffsetsRequestGroup(group_id="workers", topics=topics or None)
        request = s.DescribeShareGroupOffsetsRequest(groups=[asked])
        (group,) = (await client.ask(request, 1, s.DescribeShareGroupOffsetsResponse)).groups
        return [
            (p.partition_index, p.start_offset, p.lag, p.error_code)
            for t in group.topics
            for p in t.partitions
        ]

    async with running_node() as node:
        await node.create("jobs", partitions=2)
        client = await coordinator(node)
        await jobs(node, b"a", b"b")
        assert await alter(client, 1) == 0
        assert await places() == [(0, 1, 1, 0)]
        assert await places("jobs", "missing") == [(1, -1, -1, 0)] * 2
        error = ErrorCode.NOT_COORDINATOR
        summaries = [(error, 0, 0, -1, -1), *[(ErrorCode.NONE, 0, 0, 1, 0)] * 2]
        monkeypatch.setattr(Persister, "summary", AsyncMock(side_effect=summaries))
        assert await places() == [(0, -1, -1, error)]
        assert await places("jobs") == [(1, 1, 0, 0)]
        monkeypatch.setattr(
            node.node.broker.peers, "ask", AsyncMock(side_effect=PegelError("down"))
        )
        assert await places() == [(0, 1, -1, 0)]
