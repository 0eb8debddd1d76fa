"""``pegel exporter`` with scripted brokers: unknown values, and deleted topics and records."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest

from dev.support.fake_apis import on_list_offsets
from dev.support.fake_broker import FakeCluster
from pegel.client import AsyncClient
from pegel.cluster.network.connection import Connection
from pegel.config import ClientOptions
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_offsets import ListOffsetsRequest
from pegel.protocol.record_batch import encode_batch
from pegel.protocol.record_batch.batch import set_log_append_time
from pegel.protocol.schema import Message
from pegel.types import TopicPartition
from pegel_tools.exporter.collect import ClusterWatch, GroupLag
from pegel_tools.exporter.readings import readings
from tests.tools.refusals import refuse

KEY = ("g", "t")
AGE = 3_600.0


@asynccontextmanager
async def watched_cluster() -> AsyncIterator[tuple[FakeCluster, AsyncClient, ClusterWatch]]:
    """Topic ``t`` has a partition on each of two brokers, with ten records that are one hour
    old."""
    async with FakeCluster(2) as cluster:
        topic = cluster.add_topic("t", partitions=2)
        options = ClientOptions(request_timeout=2.0)
        async with AsyncClient(cluster.bootstrap, options=options) as client:
            written_at = client._cluster.clock.wall_ms() - int(AGE * 1000)
            for partition in topic.partitions:
                partition.append(encode_batch([b"v"] * 10, timestamps=written_at))
            everything = re.compile(".*")
            watch = ClusterWatch(client._cluster, topics=everything, groups=everything, timeout=1.0)
            async with asyncio.timeout(120):
                yield cluster, client, watch


async def test_members_of_both_protocols_are_counted() -> None:
    async with watched_cluster() as (cluster, client, watch):
        cluster.group_version = 1
        async with (
            client.consumer("t", group="new") as new,
            client.consumer("t", group="old", group_protocol="classic") as old,
        ):
            await new.wait_for_assignment(60)
            await old.wait_for_assignment(60)
            found = await watch.look()
            assert found.members == {"new": 1, "old": 1}


async def _commit(client: AsyncClient, *offsets: int) -> None:
    await client.admin.alter_group_offsets(
        "g", {TopicPartition("t", n): offset for n, offset in enumerate(offsets)}
    )


async def _page(watch: ClusterWatch) -> dict[str, dict[tuple[str, ...], float]]:
    return {metric.name: dict(points) for metric, points in readings(await watch.look())}  # type: ignore[arg-type]


async def test_a_leaderless_partition_has_no_lag_and_the_others_have() -> None:
    async with watched_cluster() as (cluster, client, watch):
        await _commit(client, 4, 10)
        page = await _page(watch)
        assert page["kafka_consumergroup_lag"] == {("g", "t", "0"): 6, ("g", "t", "1"): 0}
        cluster.topics["t"].partitions[1].leader = -1
        page = await _page(watch)
        assert page["kafka_consumergroup_current_offset"] == {
            ("g", "t", "0"): 4,
            ("g", "t", "1"): 10,
        }
        assert page["kafka_consumergroup_lag"] == {("g", "t", "0"): 6}
        assert page["kafka_consumergroup_lag_sum"] == {KEY: 6}
        assert page["kafka_consumergroup_lag_seconds_max"][KEY] == pytest.approx(AGE, abs=60)
        cluster.topics["t"].partitions[0].leader = -1
        page = await _page(watch)
        for name in ("", "_sum", "_seconds", "_seconds_max"):
            assert not page[f"kafka_consumergroup_lag{name}"]


async def test_a_failing_leader_does_not_hide_the_offsets_of_others() -> None:
    async with watched_cluster() as (cluster, client, watch):
        await _commit(client, 4, 4)
        two = cluster.brokers[2]
        answer = two.answer

        def refuse(message: Message, version: int) -> Any:
            if not isinstance(message, ListOffsetsRequest):
                return answer(message, version)
            error = ErrorCode.OFFSET_NOT_AVAILABLE
            return on_list_offsets(cluster, two.node_id, message, version, error)

        two.answer = refuse  # type: ignore[method-assign]
        found = await watch.look()
        topics = found.topics["t"]
        assert (topics[0].oldest, topics[0].newest) == (0, 10)
        assert (topics[1].oldest, topics[1].newest) == (None, None)
        assert found.lags[KEY][0].lag == 6
        assert watch.errors == 2  # the first offset and the last one


async def test_an_offset_beyond_the_end_gives_a_negative_lag() -> None:
    async with watched_cluster() as (_, client, watch):
        await _commit(client, 10, 13)
        found = await watch.look()
        assert found.lags[KEY] == {0: GroupLag(10, 0, 0.0), 1: GroupLag(13, -3, 0.0)}


async def test_deleted_records_have_no_age() -> None:
    async with watched_cluster() as (cluster, client, watch):
        await _commit(client, 4, 10)
        await watch.look()
        cluster.topics["t"].partitions[0].log_start_offset = 10
        assert (await watch.look()).lags[KEY][0] == GroupLag(4, 6, 0.0)


async def test_with_log_append_time_the_age_starts_at_the_append() -> None:
    async with watched_cluster() as (cluster, client, watch):
        await _commit(client, 4, 10)
        (partition, *_) = cluster.topics["t"].partitions
        ((_, data),) = partition.batches
        appended = bytearray(data)
        now = client._cluster.clock.wall_ms()
        set_log_append_time(appended, 0, now - 60_000)
        partition.batches = [(partition.batches[0][0], bytes(appended))]
        seconds = (await watch.look()).lags[KEY][0].seconds
        assert seconds == pytest.approx(60, abs=30)


@pytest.mark.parametrize("metadata", [8, 9])
async def test_old_and_partly_upgraded_brokers(metadata: int) -> None:
    """Before version 9 leader epochs may be stale; before version 10 there are no topic ids."""
    async with watched_cluster() as (cluster, client, watch):
        cluster.versions[ApiKey.METADATA] = metadata
        await _commit(client, 4, 10)
        page = await _page(watch)
        assert page["kafka_consumergroup_lag_seconds_max"][KEY] == pytest.approx(AGE, abs=60)
        asked = [
            r for r in cluster.requests(ListOffsetsRequest) if isinstance(r, ListOffsetsRequest)
        ]
        epochs = {p.current_leader_epoch for r in asked for t in r.topics for p in t.partitions}
        assert (epochs == {-1}) == (metadata == 8)


@pytest.mark.parametrize(
    ("api", "unchecked"),
    [
        (ApiKey.LIST_GROUPS, {"groups", "lag"}),
        (ApiKey.DESCRIBE_GROUPS, {"groups", "lag"}),
        (ApiKey.OFFSET_FETCH, {"lag"}),
        (ApiKey.FETCH, {"lag"}),
        (ApiKey.LIST_OFFSETS, {"topics", "lag"}),
    ],
)
async def test_an_error_in_a_response_is_not_taken_for_an_empty_one(
    monkeypatch, api: ApiKey, unchecked: set[str]
) -> None:
    async def ask(connection, request, **options):
        response = await honest(connection, request, **options)
        if request.api_key == api:
            refuse(response, ErrorCode.UNKNOWN_SERVER_ERROR)
        return response

    async with watched_cluster() as (_, client, watch):
        await _commit(client, 4, 10)
        honest = Connection.request
        with monkeypatch.context() as patch:
            patch.setattr(Connection, "request", ask)
            assert (await watch.look()).unchecked == unchecked
        assert watch.errors
        assert (await watch.look()).unchecked == set()


async def test_a_group_that_keeps_up_is_never_ahead_of_the_log(monkeypatch) -> None:
    async with watched_cluster() as (cluster, client, watch):
        await _commit(client, 10, 10)
        committed = watch._committed

        async def after_more_work(group):
            cluster.topics["t"].partitions[0].append(encode_batch([b"v"] * 5, timestamps=1))
            await _commit(client, 15, 10)
            return await committed(group)

        monkeypatch.setattr(watch, "_committed", after_more_work)
        assert [one.lag for one in (await watch.look()).lags[KEY].values()] == [0, 0]
