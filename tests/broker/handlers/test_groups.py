"""Consumer groups on the wire: the fields of each version, and the requests of tools."""

from __future__ import annotations

import asyncio
from collections import Counter
from unittest.mock import patch

import pytest

from dev.support.node import RawClient, produce, records, running_node
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import (
    CreatableTopic,
    CreateTopicsRequest,
    CreateTopicsResponse,
)
from pegel.protocol.messages.delete_groups import DeleteGroupsRequest, DeleteGroupsResponse
from pegel.protocol.messages.delete_topics import (
    DeleteTopicsRequest,
    DeleteTopicsResponse,
    DeleteTopicState,
)
from pegel.protocol.messages.describe_groups import (
    DescribedGroup,
    DescribeGroupsRequest,
    DescribeGroupsResponse,
)
from pegel.protocol.messages.find_coordinator import (
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.messages.heartbeat import HeartbeatRequest, HeartbeatResponse
from pegel.protocol.messages.leave_group import (
    LeaveGroupRequest,
    LeaveGroupResponse,
    MemberIdentity,
)
from pegel.protocol.messages.list_groups import ListGroupsRequest, ListGroupsResponse
from pegel.protocol.messages.metadata import (
    MetadataRequest,
    MetadataRequestTopic,
    MetadataResponse,
)
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
    OffsetCommitResponse,
)
from pegel.protocol.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteRequestPartition,
    OffsetDeleteRequestTopic,
    OffsetDeleteResponse,
)
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
)
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.runtime.replica_log import ReplicaLog
from pegel_broker.handlers import group_admin
from tests.broker.coordinator.group.harness import subscription
from tests.broker.handlers.classic_group_requests import (
    SETTINGS,
    commit,
    find,
    join,
    node_with_coordinator,
    sync,
)


async def fetch(
    client: RawClient, group: str = "g", version: int = 9, topic: str = "t"
) -> tuple[int, int, int, str | None]:
    """Error, offset, leader epoch, metadata of partition 0."""
    if version >= 8:
        topics = [OffsetFetchRequestTopics(name=topic, partition_indexes=[0])]
        request = OffsetFetchRequest(
            groups=[OffsetFetchRequestGroup(group_id=group, topics=topics)]
        )
        response = await client.ask(request, version, OffsetFetchResponse)
        found = response.groups[0]
        assert not found.error_code
        p = found.topics[0].partitions[0]
        return p.error_code, p.committed_offset, p.committed_leader_epoch, p.metadata
    old = OffsetFetchRequest(
        group_id=group, topics=[OffsetFetchRequestTopic(name=topic, partition_indexes=[0])]
    )
    answer = await client.ask(old, version, OffsetFetchResponse)
    q = answer.topics[0].partitions[0]
    return (
        q.error_code or answer.error_code,
        q.committed_offset,
        q.committed_leader_epoch,
        q.metadata,
    )


async def describe(client: RawClient, group: str = "g") -> DescribedGroup:
    request = DescribeGroupsRequest(groups=[group], include_authorized_operations=True)
    return (await client.ask(request, 5, DescribeGroupsResponse)).groups[0]


# -- FindCoordinator


@pytest.mark.parametrize("version", range(6))
async def test_finding_a_coordinator_creates_its_topic(version: int) -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        request = FindCoordinatorRequest(key="g", coordinator_keys=["g", "h"])
        response = await client.ask(request, version, FindCoordinatorResponse)
        found = response.coordinators if version >= 4 else [response]
        assert [c.error_code for c in found] == [0] * len(found)
        assert {c.node_id for c in found} == {1}
        assert {c.port for c in found} == {node.node.addresses.client[1]}  # type: ignore[index]
        asked = MetadataRequest(topics=[MetadataRequestTopic(name="__consumer_offsets")])
        (topic,) = (await client.ask(asked, 12, MetadataResponse)).topics
        assert topic.is_internal
        assert len(topic.partitions) == 3
        assert len(topic.partitions[0].replica_nodes) == 1  # of the three requested


async def test_unsupported_coordinator_types_are_rejected() -> None:
    async with running_node() as node:
        client = await node.connect()
        request = FindCoordinatorRequest(key_type=7, key="g", coordinator_keys=["g"])
        for version in (3, 4):
            response = await client.ask(request, version, FindCoordinatorResponse)
            found = response.coordinators[0] if version >= 4 else response
            assert (found.error_code, found.node_id) == (ErrorCode.INVALID_REQUEST, -1)
            assert "groups (key type 0)" in (found.error_message or "")


async def test_many_simultaneous_clients_create_the_topic_once() -> None:
    async with running_node(**SETTINGS) as node:
        clients = [await node.connect() for _ in range(20)]
        answers = await asyncio.gather(*(find(c, "g") for c in clients))
        assert {a.coordinators[0].error_code for a in answers} == {0}


async def test_a_metadata_request_creates_the_internal_topic_with_its_settings() -> None:
    async with running_node(**SETTINGS) as node:
        client = await node.connect()
        asked = MetadataRequest(topics=[MetadataRequestTopic(name="__consumer_offsets")])
        (topic,) = (await client.ask(asked, 12, MetadataResponse)).topics
        assert len(topic.partitions) == 3


async def test_clients_cannot_write_to_the_internal_topic() -> None:
    async with node_with_coordinator() as (_, client):
        answer = await produce(client, "__consumer_offsets", records(b"v", keys=[b"k"]))
        assert answer.error_code == ErrorCode.INVALID_TOPIC_EXCEPTION
        assert (
            answer.error_message
            == "only the brokers write to __consumer_offsets: choose another topic"
        )


async def test_there_is_no_coordinator_until_a_client_looks_for_one() -> None:
    async with running_node() as node:
        client = await node.connect()
        assert (await join(client)).error_code == ErrorCode.NOT_COORDINATOR
        beat = await client.ask(HeartbeatRequest(group_id="g"), 4, HeartbeatResponse)
        assert beat.error_code == ErrorCode.NOT_COORDINATOR
        listed = await client.ask(ListGroupsRequest(), 5, ListGroupsResponse)
        assert (listed.error_code, listed.groups) == (0, [])


# -- members


@pytest.mark.parametrize("version", range(10))
async def test_a_member_joins_in_each_version(version: int) -> None:
    async with node_with_coordinator() as (_, client):
        joined = await join(client, version=version)
        assert (joined.error_code, joined.generation_id) == (0, 1)
        assert joined.leader == joined.member_id
        assert [m.member_id for m in joined.members] == [joined.member_id]
        synced = await sync(client, joined, version=min(version, 5))
        assert (synced.error_code, synced.assignment) == (0, b"all")
        beat = HeartbeatRequest(group_id="g", generation_id=1, member_id=joined.member_id)
        answer = await client.ask(beat, min(version, 4), HeartbeatResponse)
        assert answer.error_code == 0
        leave = LeaveGroupRequest(
            group_id="g",
            member_id=joined.member_id,
            members=[MemberIdentity(member_id=joined.member_id), MemberIdentity(member_id="x")],
        )
        left = await client.ask(leave, min(version, 5), LeaveGroupResponse)
        assert left.error_code == 0
        if version >= 3:
            assert [m.error_code for m in left.members] == [0, ErrorCode.UNKNOWN_MEMBER_ID]
        assert (await describe(client)).group_state == "Empty"


async def test_a_client_may_disconnect_while_it_joins() -> None:
    async with node_with_coordinator() as (node, client):
        joined = await join(client)
        await sync(client, joined)
        other = await node.connect()
        waiting = asyncio.create_task(join(other))
        while (await describe(client)).group_state != "PreparingRebalance":
            await asyncio.sleep(0)
        other.close()
        with pytest.raises((asyncio.IncompleteReadError, ConnectionError)):
            await waiting
        again = await join(client, member_id=joined.member_id)
        assert again.generation_id == 2
        assert len(again.members) == 2  # its session timeout will remove it
        assert (await sync(client, again)).error_code == 0


async def test_heartbeats_wait_while_the_coordinator_loads() -> None:
    """aiokafka and others stop for good when a heartbeat returns an error that they do not know."""
    async with node_with_coordinator() as (node, client):
        joined = await join(client)
        await sync(client, joined)
        coordinators = node.node.broker.coordinators  # type: ignore[union-attr]
        replica = coordinators.groups.shard(coordinators.group_partition("g"))
        assert replica is not None
        replica.ready = False
        beat = HeartbeatRequest(group_id="g", generation_id=1, member_id=joined.member_id)
        assert (await client.ask(beat, 4, HeartbeatResponse)).error_code == 0
        assert (await sync(client, joined)).error_code == ErrorCode.REBALANCE_IN_PROGRESS
        loading = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
        assert (await join(client)).error_code == loading
        assert await commit(client, 1) == loading
        assert (await describe(client)).error_code == loading
        replica.ready = True
        assert (await client.ask(beat, 4, HeartbeatResponse)).error_code == 0


async def test_a_group_with_an_empty_name_cannot_have_members() -> None:
    async with node_with_coordinator() as (_, client):
        nameless = ErrorCode.INVALID_GROUP_ID
        joined = await join(client, "")
        assert joined.error_code == nameless
        assert (await sync(client, joined, "")).error_code == nameless
        assert (await client.ask(HeartbeatRequest(), 4, HeartbeatResponse)).error_code == nameless
        assert (await client.ask(LeaveGroupRequest(), 5, LeaveGroupResponse)).error_code == nameless
        deleted = await client.ask(OffsetDeleteRequest(), 0, OffsetDeleteResponse)
        assert deleted.error_code == nameless
        assert await commit(client, 42, group="") == 0
        assert (await fetch(client, ""))[1] == 42


# -- offsets


@pytest.mark.parametrize("version", [7, 9])
async def test_a_fetch_of_stable_offsets_waits_for_pending_commits(version: int) -> None:
    async with node_with_coordinator() as (node, client):
        coordinators = node.node.broker.coordinators  # type: ignore[union-attr]
        groups = coordinators.groups
        partition = coordinators.group_partition("g")
        replica = groups.shard(partition)
        assert replica is not None
        assert await commit(client, 1) == 0
        replica.log.watch(None)  # later commits are not seen
        other = await node.connect()
        committing = asyncio.create_task(commit(other, 2))
        while groups.is_settled(partition):
            await asyncio.sleep(0)
        topics = [OffsetFetchRequestTopics(name="t", partition_indexes=[0])]
        request = OffsetFetchRequest(
            group_id="g",
            topics=[OffsetFetchRequestTopic(name="t", partition_indexes=[0])],
            groups=[OffsetFetchRequestGroup(group_id="g", topics=topics)],
            require_stable=True,
        )
        fetching = asyncio.create_task(client.ask(request, version, OffsetFetchResponse))
        assert (await fetch(await node.connect()))[1] == 1  # without RequireStable it does not wait
        while replica.pending[-1].settled is None:
            await asyncio.sleep(0)
        assert not fetching.done()
        while replica.log.high_watermark < replica.pending[-1].end_offset:
            await asyncio.sleep(0)
        groups._on_high_watermark(replica)
        answer = await fetching
        assert await committing == 0
        found = answer.groups[0].topics if version >= 8 else answer.topics
        assert found[0].partitions[0].committed_offset == 2


@pytest.mark.parametrize("version", range(2, 10))
async def test_offsets_are_committed_and_fetched_in_each_version(version: int) -> None:
    async with node_with_coordinator() as (_, client):
        assert await fetch(client, version=version) == (0, -1, -1, "")
        assert await commit(client, 42, version=version, metadata="mine") == 0
        epoch = 5 if version >= 6 else -1
        for fetch_version in range(1, 10):
            expected = epoch if fetch_version >= 5 else -1
            assert await fetch(client, version=fetch_version) == (0, 42, expected, "mine")


async def test_null_topics_fetch_all_offsets_of_a_group() -> None:
    async with node_with_coordinator() as (node, client):
        await node.create("u")
        for topic, partition in (("t", 1), ("u", 0), ("t", 0)):
            assert await commit(client, 7, topic=topic, partition=partition) == 0
        old = await client.ask(
            OffsetFetchRequest(group_id="g", topics=None), 7, OffsetFetchResponse
        )
        new = await client.ask(
            OffsetFetchRequest(groups=[OffsetFetchRequestGroup(group_id="g", topics=None)]),
            8,
            OffsetFetchResponse,
        )
        for topics in (old.topics, new.groups[0].topics):
            found = [(t.name, [p.partition_index for p in t.partitions]) for t in topics]
            assert found == [("t", [0, 1]), ("u", [0])]


async def test_offsets_too_large_for_a_batch_are_compressed() -> None:
    async with node_with_coordinator() as (node, client):
        await node.create("many", partitions=300)
        partitions = [
            OffsetCommitRequestPartition(
                partition_index=n, committed_offset=n, committed_metadata="x" * 4_000
            )
            for n in range(300)
        ]
        topic = OffsetCommitRequestTopic(name="many", partitions=partitions)
        request = OffsetCommitRequest(group_id="g", topics=[topic])
        response = await client.ask(request, 9, OffsetCommitResponse)
        assert {p.error_code for p in response.topics[0].partitions} == {0}


async def test_an_offset_can_be_kept_for_the_longest_time_that_a_request_can_name() -> None:
    async with node_with_coordinator() as (_, client):
        part = OffsetCommitRequestPartition(partition_index=0, committed_offset=9)
        request = OffsetCommitRequest(
            group_id="g",
            retention_time_ms=2**63 - 1,
            topics=[OffsetCommitRequestTopic(name="t", partitions=[part])],
        )
        response = await client.ask(request, 4, OffsetCommitResponse)
        assert response.topics[0].partitions[0].error_code == 0
        assert (await fetch(client))[1] == 9


async def test_an_invalid_partition_does_not_affect_the_others() -> None:
    async with node_with_coordinator() as (_, client):
        unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        assert await commit(client, 1, topic="nowhere") == unknown
        assert await commit(client, 1, partition=2) == unknown
        too_long = await commit(client, 1, metadata="x" * 5_000)
        assert too_long == ErrorCode.OFFSET_METADATA_TOO_LARGE
        partitions = [
            OffsetCommitRequestPartition(partition_index=n, committed_offset=9) for n in (0, 99, 1)
        ]
        request = OffsetCommitRequest(
            group_id="g", topics=[OffsetCommitRequestTopic(name="t", partitions=partitions)]
        )
        response = await client.ask(request, 9, OffsetCommitResponse)
        errors = [p.error_code for p in response.topics[0].partitions]
        assert errors == [0, unknown, 0]


async def test_deleting_a_topic_deletes_its_offsets() -> None:
    async with node_with_coordinator() as (_, client):
        assert await commit(client, 42) == 0
        gone = DeleteTopicsRequest(topics=[DeleteTopicState(name="t")], timeout_ms=10_000)
        await client.ask(gone, 6, DeleteTopicsResponse)
        made = CreateTopicsRequest(
            topics=[CreatableTopic(name="t", num_partitions=1, replication_factor=1)],
            timeout_ms=10_000,
        )
        await client.ask(made, 7, CreateTopicsResponse)
        while (await fetch(client))[1] != -1:
            await asyncio.sleep(0)


async def test_a_coordinator_without_a_lease_does_not_miss_the_deletion_of_a_topic() -> None:
    async with node_with_coordinator() as (node, client):
        assert await commit(client, 42) == 0
        with patch.object(ReplicaLog, "may_serve", False):
            gone = DeleteTopicsRequest(topics=[DeleteTopicState(name="t")], timeout_ms=10_000)
            await client.ask(gone, 6, DeleteTopicsResponse)
            await node.create("t")
        assert (await fetch(client))[:2] == (0, -1)


async def test_offsets_of_single_partitions_can_be_deleted() -> None:
    async with node_with_coordinator() as (_, client):
        assert await commit(client, 42) == 0
        wanted = OffsetDeleteRequest(
            group_id="g",
            topics=[
                OffsetDeleteRequestTopic(
                    name=name, partitions=[OffsetDeleteRequestPartition(partition_index=0)]
                )
                for name in ("nowhere", "t")
            ],
        )
        response = await client.ask(wanted, 0, OffsetDeleteResponse)
        errors = {t.name: t.partitions[0].error_code for t in response.topics}
        assert errors == {"nowhere": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "t": 0}
        assert await fetch(client) == (0, -1, -1, "")
        wanted.group_id = "other"
        response = await client.ask(wanted, 0, OffsetDeleteResponse)
        assert response.error_code == ErrorCode.GROUP_ID_NOT_FOUND


# -- tools


async def test_a_group_is_described_in_each_state() -> None:
    async with node_with_coordinator() as (_, client):
        assert (await describe(client, "nobody")).group_state == "Dead"
        missing = DescribeGroupsRequest(groups=["nobody"])
        (found,) = (await client.ask(missing, 6, DescribeGroupsResponse)).groups
        assert (found.error_code, found.group_state) == (ErrorCode.GROUP_ID_NOT_FOUND, "Dead")
        assert found.error_message == "Group nobody not found."
        joined = await join(client)
        rebalancing = await describe(client)
        assert rebalancing.group_state == "CompletingRebalance"
        assert (rebalancing.protocol_data, rebalancing.members[0].member_metadata) == ("", b"")
        await sync(client, joined)
        stable = await describe(client)
        assert (stable.group_state, stable.protocol_type) == ("Stable", "consumer")
        assert (stable.protocol_data, stable.authorized_operations) == ("range", 3400)
        (member,) = stable.members
        assert (member.client_id, member.client_host) == ("raw", "/127.0.0.1")
        assert (member.member_assignment, member.member_metadata) == (b"all", subscription("t"))


async def test_groups_are_listed_by_state_and_type() -> None:
    async with node_with_coordinator() as (_, client):
        await commit(client, 1, group="idle")
        await sync(client, await join(client))

        async def listed(version: int = 5, **filters: list[str]) -> list[str]:
            request = ListGroupsRequest(
                states_filter=filters.get("states", []), types_filter=filters.get("types", [])
            )
            response = await client.ask(request, version, ListGroupsResponse)
            return [g.group_id for g in response.groups]

        for version in range(6):
            assert await listed(version) == ["g", "idle"]
        assert await listed(states=["Stable"]) == ["g"]
        assert await listed(states=["empty", "Dead"]) == ["idle"]
        assert await listed(types=["classic"]) == ["g", "idle"]
        assert await listed(types=["consumer"]) == []
        request = ListGroupsRequest(states_filter=["Empty"])
        (idle,) = (await client.ask(request, 5, ListGroupsResponse)).groups
        assert (idle.protocol_type, idle.group_type) == ("", "classic")


async def test_groups_are_deleted_independently() -> None:
    async with node_with_coordinator() as (_, client):
        await commit(client, 1, group="idle")
        await sync(client, await join(client))
        request = DeleteGroupsRequest(groups_names=["g", "idle", "nobody"])
        response = await client.ask(request, 2, DeleteGroupsResponse)
        assert [(r.group_id, r.error_code) for r in response.results] == [
            ("g", ErrorCode.NON_EMPTY_GROUP),
            ("idle", 0),
            ("nobody", ErrorCode.GROUP_ID_NOT_FOUND),
        ]
        assert await fetch(client, "idle") == (0, -1, -1, "")


async def test_many_groups_are_deleted_a_few_at_a_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(group_admin, "DELETED_AT_ONCE", 4)
    names = [f"group-{number}" for number in range(20)]
    delete, turn, deleted_in = GroupShard.delete_group, 0, Counter[int]()

    def counted(shard: GroupShard, group_id: str, handle: object) -> object:
        deleted_in[turn] += 1
        return delete(shard, group_id, handle)

    monkeypatch.setattr(GroupShard, "delete_group", counted)
    async with node_with_coordinator() as (_, client):
        for name in names:
            await commit(client, 1, group=name)
        request = DeleteGroupsRequest(groups_names=names)
        asked = asyncio.create_task(client.ask(request, 2, DeleteGroupsResponse))
        while not asked.done():
            turn += 1
            await asyncio.sleep(0)
        assert [result.error_code for result in asked.result().results] == [0] * len(names)
    assert max(deleted_in.values()) == 2


@pytest.mark.ci
async def test_a_thousand_groups_can_be_listed_and_described() -> None:
    names = [f"group-{n:04}" for n in range(1_000)]
    async with node_with_coordinator() as (_, client):
        for name in names:
            assert await commit(client, 1, group=name) == 0
        listed = await client.ask(ListGroupsRequest(), 5, ListGroupsResponse)
        assert [g.group_id for g in listed.groups] == names
        described = await client.ask(DescribeGroupsRequest(groups=names), 5, DescribeGroupsResponse)
        assert [g.group_state for g in described.groups] == ["Empty"] * 1_000
