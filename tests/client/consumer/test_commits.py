"""Manual commits: which are rejected, and how the error names the partition."""

from __future__ import annotations

import asyncio
from typing import cast

import pytest

from dev.support.fake_broker import FakeBroker
from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import BrokerError, CommitFailedError, GroupError, TopicNotFoundError
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.schema import Message
from pegel.types import CommittedOffset
from tests.client.consumer.group_members import T, committed, connected, drain, fill, member


@pytest.mark.parametrize(
    ("offset", "error"),
    [
        (-1, ValueError), (2**63, ValueError), (CommittedOffset(-1), ValueError), ("7", TypeError),
        (None, TypeError), (1.0, TypeError), (True, TypeError), (CommittedOffset("7"), TypeError),  # type: ignore[arg-type]
    ],
)  # fmt: skip
async def test_an_invalid_offset_is_rejected_with_its_partition(
    offset: object, error: type[Exception]
) -> None:
    async with connected() as (cluster, client), member(client, commit="manual") as consumer:
        await consumer.wait_for_assignment(60)
        with pytest.raises(error, match=r"t-1: .*offset"):
            await consumer.commit({("t", 0): 1, ("t", 1): offset})  # type: ignore[dict-item]
        assert not cluster.group("g").offsets


async def test_a_rejected_commit_names_the_partitions() -> None:
    async with connected() as (cluster, client), member(client, commit="manual") as consumer:
        await consumer.wait_for_assignment(60)
        cluster.script(ApiKey.OFFSET_COMMIT, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        with pytest.raises(TopicNotFoundError, match=r"group 'g'.* nowhere-3"):
            await consumer.commit({("nowhere", 3): 1})


@pytest.mark.parametrize(
    "code", [ErrorCode.COORDINATOR_NOT_AVAILABLE, ErrorCode.OFFSET_METADATA_TOO_LARGE]
)
async def test_a_failed_commit_does_not_end_the_membership(code: ErrorCode) -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual") as consumer:
            await consumer.next_batch()
            cluster.script(ApiKey.OFFSET_COMMIT, *[code] * 1000)
            with pytest.raises(BrokerError, match=code.name):
                await consumer.commit(timeout=0.2)
            await drain(consumer, [], 30)


async def test_a_coordinators_error_is_reported_rather_than_a_final_timeout() -> None:
    async with connected() as (cluster, client):
        fill(cluster, 10)
        async with member(client, commit="manual") as consumer:
            await consumer.next_batch()
            silent_from = asyncio.get_running_loop().time() + 0.95

            def find(broker: FakeBroker, message: Message, version: int) -> Message | None:
                if asyncio.get_running_loop().time() > silent_from:
                    return None
                return cast(Message, broker.answer(message, version))

            cluster.script(ApiKey.OFFSET_COMMIT, *[ErrorCode.NOT_COORDINATOR] * 1000)
            cluster.script(ApiKey.FIND_COORDINATOR, *[find] * 1000)
            with pytest.raises(BrokerError, match="NOT_COORDINATOR"):
                await consumer.commit(timeout=1.0)
            for api in (ApiKey.OFFSET_COMMIT, ApiKey.FIND_COORDINATOR):
                cluster._scripts[api].clear()


async def test_a_deleted_topic_delays_neither_commits_nor_rebalances() -> None:
    """Its offsets are neither retried for ever, nor do they end the consumer."""
    async with connected(options=ClientOptions(request_timeout=60.0, topic_grace=0.05)) as (
        cluster,
        client,
    ):
        cluster.add_topic("gone").partitions[0].append(encode_batch([b"x"], timestamps=1000))
        fill(cluster, 10)
        settings = {"group": "g", "offset_reset": "earliest", "heartbeat_interval": 0.02}
        async with client.consumer("t", "gone", **settings) as first:  # type: ignore[arg-type]
            await drain(first, [], 41)
            del cluster.topics["gone"]
            fill(cluster, 10)
            await drain(first, [], 40)
            async with member(client) as second:
                while len(second.assignment) < 2:
                    await asyncio.gather(*(c.next_batch(timeout=0.02) for c in (first, second)))
                await committed(cluster, 20, *T)


@pytest.mark.parametrize("by_record", [True, False])
async def test_a_fenced_member_returns_no_more_records(by_record: bool) -> None:
    """Prefetched records belong to another member, which may have processed them already."""
    async with connected() as (cluster, client):
        fill(cluster, 100)
        settings = {"instance_id": "one", "commit": "manual", "heartbeat_interval": 5.0}
        old = member(client, **settings)
        await (anext(old) if by_record else old.next_batch())
        async with member(client, **settings) as new:
            await new.wait_for_assignment(60)
            with pytest.raises(CommitFailedError) as caught:
                await old.commit()
            assert caught.value.code is ErrorCode.FENCED_INSTANCE_ID
            for _ in range(3):
                with pytest.raises(GroupError, match="took the place"):
                    await (anext(old) if by_record else old.next_batch(timeout=60))
            await old.close()


@pytest.mark.parametrize(
    ("options", "says"),
    [
        ({"group": "x" * 32_768}, "group must have at most 32767 bytes, not 32768"),
        ({"instance_id": "x" * 40_000}, "instance_id must have at most 32767 bytes"),
        ({"assignors": ("foo",)}, "assignors must be one or more of range, .*cooperative-sticky"),
        ({"assignors": ()}, "assignors must be one or more"),
        ({"max_wait": -1}, "max_wait"),
        ({"on_assigned": 5}, "on_assigned must be a function"),
        ({"on_lost": "x"}, "on_lost must be a function"),
    ],
)
async def test_arguments_are_checked_before_anything_is_sent(
    options: dict[str, object], says: str
) -> None:
    async with AsyncClient("127.0.0.1:1") as client:
        with pytest.raises((ValueError, TypeError), match=says):
            member(client, **options)
        for topics in ([["py"]], [b"py"]):
            with pytest.raises(TypeError, match="topic"):
                client.consumer(*topics)  # type: ignore[arg-type]
