"""Admin calls about groups: lists, members, offsets and lag, and coordinators that move."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from pegel.admin.types import PartitionLag
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import AuthorizationError, BrokerError, GroupNotEmptyError, GroupNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_groups import DescribeGroupsRequest
from pegel.protocol.messages.offset_delete import (
    OffsetDeleteResponse,
    OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
)
from pegel.protocol.record_batch import encode_batch
from pegel.types import CommittedOffset, TopicPartition

T0, T1 = TopicPartition("t", 0), TopicPartition("t", 1)


@asynccontextmanager
async def connected(brokers: int = 2) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with FakeCluster(brokers) as cluster:
        cluster.add_topic("t", partitions=2)
        options = ClientOptions(request_timeout=2.0, topic_grace=0.05)
        async with AsyncClient(cluster.bootstrap, options=options) as client:
            async with asyncio.timeout(120):
                yield cluster, client


async def test_groups_are_listed_described_and_deleted() -> None:
    async with connected() as (cluster, client):
        admin = client.admin
        async with client.consumer("t", group="g") as consumer:
            await consumer.wait_for_assignment(60)
            cluster.group("other")
            listed = [(g.group, g.state, g.type) for g in await admin.list_groups()]
            assert listed == [("g", "Stable", "classic"), ("other", "Empty", "classic")]
            found = await admin.describe_group("g")
            assert (found.state, found.assignor, found.coordinator) == (
                "Stable",
                "cooperative-sticky",
                1,
            )
            assert [m.partitions for m in found.members] == [(T0, T1)]
            assert found.members[0].host == "127.0.0.1"
            with pytest.raises(GroupNotEmptyError, match="stop them"):
                await admin.delete_group("g")
            with pytest.raises(GroupNotEmptyError, match="stop them"):
                await admin.alter_group_offsets("g", {T0: 1})
        await admin.delete_group("g")
        with pytest.raises(GroupNotFoundError, match="groups list"):
            await admin.describe_group("g")
        with pytest.raises(GroupNotFoundError, match="groups list"):
            await admin.delete_group("g")


async def test_many_groups_on_any_coordinators_are_described_in_few_requests() -> None:
    async with connected() as (cluster, client):
        names = [f"g{i:04}" for i in range(1000)]
        for name in names:
            cluster.group(name)
        cluster.script(ApiKey.LIST_GROUPS, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        assert len(await client.admin.list_groups()) == 1000
        cluster.script(ApiKey.LIST_GROUPS, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        with pytest.raises(BrokerError, match=r"groups of broker [12]"):
            await client.admin.list_groups()
        cluster.script(ApiKey.DESCRIBE_GROUPS, ErrorCode.NOT_COORDINATOR, Fault.DROP)
        found = await client.admin.describe_groups([*names, "nope"])
        assert sorted(found) == names
        assert len(cluster.requests(DescribeGroupsRequest)) < 20
        cluster.script(ApiKey.DESCRIBE_GROUPS, ErrorCode.GROUP_AUTHORIZATION_FAILED)
        with pytest.raises(BrokerError, match="g0000"):
            await client.admin.describe_group("g0000")


async def test_who_deletes_offsets_needs_to_read_the_topics() -> None:
    denied = OffsetDeleteResponsePartition(error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    answer = OffsetDeleteResponse(topics=[OffsetDeleteResponseTopic(name="t", partitions=[denied])])

    async with connected() as (cluster, client):
        cluster.versions[ApiKey.OFFSET_DELETE] = 0
        cluster.script(ApiKey.OFFSET_DELETE, lambda *_: answer)
        with pytest.raises(AuthorizationError, match="pegel rights allow <user> read t"):
            await client.admin.delete_group_offsets("g", [T0])


async def test_offsets_and_lag_are_described_and_offsets_are_changed() -> None:
    async with connected(brokers=1) as (cluster, client):
        log = cluster.topics["t"].partitions[0]
        now = client._cluster.clock.wall_ms()
        for i in range(10):
            log.append(encode_batch([b"v"], timestamps=now - 1000 * (10 - i)))
        await client.admin.alter_group_offsets("g", {T0: 4, T1: CommittedOffset(0, -1, "note")})
        assert await client.admin.group_offsets("g") == {
            T0: CommittedOffset(4),
            T1: CommittedOffset(0, -1, "note"),
        }
        assert await client.admin.group_offsets("g", [("t", 1)]) == {
            T1: CommittedOffset(0, -1, "note")
        }
        assert await client.admin.group_lag("g") == [
            PartitionLag("t", 0, CommittedOffset(4), 0, 10, 6, None),
            PartitionLag("t", 1, CommittedOffset(0, -1, "note"), 0, 0, 0, None),
        ]
        behind, level = await client.admin.group_lag("g", seconds=True)
        assert behind.seconds is not None
        assert 6.0 <= behind.seconds < 60.0
        assert level.seconds == 0.0
        del cluster.topics["t"]  # offsets outlive their topic
        assert await client.admin.group_lag("g") == []


async def test_a_leaderless_partition_does_not_hide_the_lag_of_others() -> None:
    async with connected() as (cluster, client):
        cluster.topics["t"].partitions[0].append(encode_batch([b"v"], timestamps=1000))
        await client.admin.alter_group_offsets("g", {T0: 0, T1: 3})
        cluster.move("t", 1, -1)
        assert await client.admin.group_lag("g") == [
            PartitionLag("t", 0, CommittedOffset(0), 0, 1, 1, None),
            PartitionLag("t", 1, CommittedOffset(3), None, None, None, None),
        ]


@pytest.mark.parametrize(("start", "left"), [(7, 3), (10, 0)])
async def test_the_age_of_unread_records_if_the_log_starts_after_the_committed_offset(
    start: int, left: int
) -> None:
    """This must not take the whole timeout if everything unread has been deleted."""
    async with connected(brokers=1) as (cluster, client):
        log = cluster.topics["t"].partitions[0]
        log.append(encode_batch([b"v"] * 10, timestamps=1000))
        await client.admin.alter_group_offsets("g", {T0: 4})
        log.log_start_offset = start
        (found,) = await client.admin.group_lag("g", seconds=True, timeout=600.0)
        assert (found.records, bool(found.seconds)) == (left, bool(left))
