"""A consumer with the consumer protocol (KIP-848), and when it uses the classic one."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dev.support.fake_broker import FakeCluster, Fault
from pegel.client import AsyncClient
from pegel.consumer.topics import parse_topics
from pegel.errors import CommitFailedError, GroupError
from pegel.protocol import codec
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.consumer_group_heartbeat import (
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
)
from pegel.protocol.messages.join_group import JoinGroupRequest
from pegel.types import TopicPartition
from tests.client.consumer.group_members import (
    OPTIONS,
    T,
    committed,
    connected,
    drain,
    fill,
    member,
)
from tests.client.sync.served import served

LOOKING = replace(OPTIONS, metadata_max_age=0.02)  # checks for new topics all the time


@asynccontextmanager
async def connected_to_new_brokers(
    partitions: int = 4,
) -> AsyncIterator[tuple[FakeCluster, AsyncClient]]:
    async with connected(partitions=partitions) as (cluster, client):
        cluster.group_version = 1
        yield cluster, client


def beats(cluster: FakeCluster) -> list[ConsumerGroupHeartbeatRequest]:
    return [r for _, r in cluster.log if isinstance(r, ConsumerGroupHeartbeatRequest)]


async def test_a_consumer_commits_leaves_and_continues_where_it_stopped() -> None:
    async with connected_to_new_brokers() as (cluster, client):
        fill(cluster, 20)
        seen: list[bytes | None] = []
        async with member(client) as consumer:
            await drain(consumer, seen, 80)
            assert sorted(consumer.assignment) == T
            await consumer.next_batch(timeout=0.01)  # came back: the last batch is finished
            await committed(cluster, 20, *T)
        assert not cluster.group("g").modern.members
        assert beats(cluster)[-1].member_epoch == -1
        fill(cluster, 10)
        async with member(client) as consumer:
            await drain(consumer, seen, 120)
        assert len(set(seen)) == 120
        assert not cluster.requests(JoinGroupRequest)


async def test_a_new_member_takes_only_its_share() -> None:
    async with connected_to_new_brokers() as (cluster, client):
        fill(cluster, 20)
        first: list[bytes | None] = []
        second: list[bytes | None] = []
        given_back: list[TopicPartition] = []
        async with member(client, on_revoked=given_back.extend) as one:
            await drain(one, first, 80)
            async with member(client) as two:
                reading = asyncio.create_task(drain(two, second, 20))
                while len(one.assignment) != 2:
                    await one.next_batch(timeout=0.02)
                assert sorted(given_back + one.assignment) == T
                fill(cluster, 10)
                await reading
                await drain(one, first, 100)
                assert sorted(one.assignment + two.assignment) == T
                await two.next_batch(timeout=0.01)
            while len(one.assignment) != 4:
                await one.next_batch(timeout=0.02)
        assert len(first + second) == len(set(first + second)) == 120


@pytest.mark.parametrize(
    "options",
    [
        {"group_protocol": "classic"},
        {"assignors": ["range"]},
        {"instance_id": "one"},
        {"session_timeout": 10},
    ],
    ids=str,
)
async def test_features_of_the_classic_protocol_select_it(options: dict[str, object]) -> None:
    async with connected_to_new_brokers() as (cluster, client):
        async with member(client, **options) as consumer:
            assert len(await consumer.wait_for_assignment(60)) == 4
        assert not beats(cluster)


async def test_older_brokers_get_the_classic_protocol() -> None:
    async with connected() as (cluster, client):
        async with member(client) as consumer:
            assert len(await consumer.wait_for_assignment(60)) == 4
        assert not beats(cluster)
        cluster.versions[ApiKey.CONSUMER_GROUP_HEARTBEAT] = -1
        cluster.brokers[1].stop()
        await cluster.brokers[1].start()
        async with member(client, group_protocol="consumer") as consumer:
            with pytest.raises(GroupError, match="do not offer the consumer protocol"):
                await consumer.wait_for_assignment(60)


async def test_a_group_that_cannot_be_migrated_is_joined_with_its_own_protocol() -> None:
    async with connected_to_new_brokers() as (cluster, client):
        cluster.script(ApiKey.CONSUMER_GROUP_HEARTBEAT, ErrorCode.GROUP_ID_NOT_FOUND)
        async with member(client) as consumer:
            assert len(await consumer.wait_for_assignment(60)) == 4
        assert len(beats(cluster)) == 1
        assert cluster.requests(JoinGroupRequest)
        cluster.script(ApiKey.CONSUMER_GROUP_HEARTBEAT, ErrorCode.GROUP_ID_NOT_FOUND)
        async with member(client, group_protocol="consumer") as consumer:
            with pytest.raises(GroupError, match="cannot be migrated"):
                await consumer.next_batch()


@pytest.mark.ci
async def test_more_partitions_than_fit_into_a_heartbeat(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(codec.MORE_REQUEST_ELEMENTS, ApiKey.CONSUMER_GROUP_HEARTBEAT, 1)
    async with connected_to_new_brokers() as (cluster, client):
        async with member(client) as consumer:
            assert len(await consumer.wait_for_assignment(60)) == 4
            assert cluster.group("g").members
            assert not cluster.group("g").modern.members  # it has left before it rejoined
        async with member(client, group_protocol="consumer") as consumer:
            with pytest.raises(GroupError, match="more topics and partitions than Pegel accepts"):
                await consumer.next_batch()


async def test_a_lost_response_does_not_cost_a_member_its_partitions() -> None:
    """The coordinator has advanced the member's epoch, which the member does not know."""
    async with connected_to_new_brokers() as (cluster, client):
        lost: list[TopicPartition] = []
        async with member(client, on_lost=lost.extend) as one:
            await one.wait_for_assignment(60)
            group = cluster.group("g").modern
            for _ in range(3):
                epoch = group.epoch
                group.rebalance(cluster)
                cluster.script(ApiKey.CONSUMER_GROUP_HEARTBEAT, Fault.DROP_AFTER)
                while one._running.group.core.generation == epoch:
                    await one.next_batch(timeout=0.01)
            assert sorted(one.assignment) == T
        assert not lost


async def test_a_commit_with_the_previous_epoch_is_repeated() -> None:
    async with connected_to_new_brokers(partitions=1) as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual", heartbeat_interval=30.0) as consumer:
            await consumer.next_batch()
            group = cluster.group("g").modern
            (known,) = group.members.values()
            group.rebalance(cluster)
            group.reconcile(known, None)
            told = ConsumerGroupHeartbeatResponse(  # the pending response
                member_id=known.member_id, member_epoch=known.epoch, heartbeat_interval_ms=5000
            )
            cluster.script(ApiKey.CONSUMER_GROUP_HEARTBEAT, told)
            await consumer.commit()
            assert list(cluster.group("g").offsets.values()) == [(10, 0, "")]


async def test_commits_of_a_removed_member_fail() -> None:
    async with connected_to_new_brokers(partitions=1) as (cluster, client):
        fill(cluster, 10)
        lost: list[TopicPartition] = []
        async with member(
            client, commit="manual", heartbeat_interval=30.0, on_lost=lost.extend
        ) as consumer:
            await consumer.next_batch()
            group = cluster.group("g").modern
            group.expel(next(iter(group.members)), cluster)
            with pytest.raises(CommitFailedError, match="read again") as caught:
                await consumer.commit()
            assert caught.value.code is ErrorCode.UNKNOWN_MEMBER_ID
            assert await consumer.next_batch() is not None  # a member again, from the beginning
            assert lost == T[:1]


def test_heartbeats_continue_while_the_event_loop_is_blocked() -> None:
    async def main(cluster: FakeCluster) -> None:
        async with (
            AsyncClient(cluster.bootstrap, options=OPTIONS) as client,
            member(client) as consumer,
        ):
            await consumer.wait_for_assignment(60)
            before = len(beats(cluster))
            deadline = time.monotonic() + 120
            while len(beats(cluster)) < before + 5:
                time.sleep(0.01)  # the event loop is blocked, as by a long computation
                assert time.monotonic() < deadline, "no heartbeat while it is blocked"

    with served() as cluster:  # the brokers have their own event loop: this one will be blocked
        cluster.group_version = 1
        cluster.add_topic("t", partitions=4)
        asyncio.run(main(cluster))


async def test_a_member_that_exceeds_the_poll_interval_leaves_the_group() -> None:
    async with connected_to_new_brokers() as (cluster, client):
        fill(cluster, 20)
        lost: list[TopicPartition] = []
        async with member(client, max_poll_interval=0.1, on_lost=lost.extend) as consumer:
            await consumer.next_batch()
            while beats(cluster)[-1].member_epoch != -1:
                await asyncio.sleep(0.01)
            await consumer.next_batch()
            assert sorted(lost) == T
            assert not cluster.group("g").offsets  # too late to commit the first batch
            assert len(await consumer.wait_for_assignment(60)) == 4


async def test_a_static_member_waits_until_its_predecessor_has_left() -> None:
    async with connected_to_new_brokers() as (cluster, client):
        cluster.script(ApiKey.CONSUMER_GROUP_HEARTBEAT, *[ErrorCode.UNRELEASED_INSTANCE_ID] * 3)
        async with member(client, instance_id="one", group_protocol="consumer") as consumer:
            assert len(await consumer.wait_for_assignment(60)) == 4
        assert beats(cluster)[-1].member_epoch == -2  # it is still a member


@pytest.mark.parametrize("version", [0, 1], ids=["classic", "consumer"])
@pytest.mark.parametrize("pattern", ["^t[a-z]", re.compile("T[a-z]", re.IGNORECASE)], ids=str)
async def test_topics_that_match_a_pattern(version: int, pattern: str | re.Pattern[str]) -> None:
    """Including those that are created later."""
    async with connected(options=LOOKING) as (cluster, client):
        cluster.group_version = version
        cluster.add_topic("tee", partitions=2)
        options = {"group": "g", "offset_reset": "earliest", "heartbeat_interval": 0.02}
        async with client.consumer(pattern, **options) as consumer:
            expected = [TopicPartition("tee", 0), TopicPartition("tee", 1)]
            assert sorted(await consumer.wait_for_assignment(60)) == expected
            cluster.add_topic("tea")
            cluster.add_topic("coffee")
            cluster.group("g").modern.rebalance(cluster)  # like a broker
            while len(consumer.assignment) < 3:
                await consumer.next_batch(timeout=0.01)
            assert sorted(consumer.assignment) == [TopicPartition("tea", 0), *expected]
        assert bool(beats(cluster)) == bool(version)


@pytest.mark.parametrize("pattern", ["^te{,2}", re.compile("t e", re.VERBOSE)], ids=str)
def test_patterns_with_another_meaning_in_re2(pattern: str | re.Pattern[str]) -> None:
    """They are changed so that RE2 rejects them, and the client searches for the topics itself."""
    expression = parse_topics([pattern]).for_brokers
    assert expression is not None
    assert "(?x:" in expression


async def test_a_pattern_without_a_group() -> None:
    async with (
        connected(options=LOOKING) as (cluster, client),
        client.consumer("^x", "t") as consumer,
    ):
        assert consumer.assignment == T
        cluster.add_topic("x1")
        while len(consumer.assignment) < 5:
            await consumer.next_batch(timeout=0.01)
        del cluster.topics["x1"]
        while len(consumer.assignment) > 4:
            await consumer.next_batch(timeout=0.01)


async def test_invalid_patterns_are_rejected_at_once() -> None:
    async with connected_to_new_brokers() as (_, client):
        with pytest.raises(ValueError, match="not a regular expression: unterminated"):
            client.consumer("^t[a", group="g")
        with pytest.raises(TypeError, match="text"):
            client.consumer(re.compile(b"t"), group="g")  # type: ignore[arg-type]
