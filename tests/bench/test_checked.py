"""``pegel bench`` really checks that all records are there, and counts alike for every client."""

from __future__ import annotations

import asyncio
import json
from typing import cast

import pytest

from dev.support.fake_broker import FakeBroker, FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_offsets import ListOffsetsRequest, ListOffsetsResponse
from pegel.protocol.schema import Message
from pegel_bench.load import raw_produce
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.consuming import Meter
from pegel_bench.load.control import Control
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.spec import ConsumeLoad, LoadResult, ProduceLoad
from tests.bench.running import bench, finished, honest

pytestmark = pytest.mark.nightly


class Alone:
    """A worker's connection to its parent, without a parent."""

    stopped = False

    def wait_for_go(self) -> None:
        """At once."""

    def due(self, _: float) -> bool:
        return False

    def progress(self, *_: object, **__: object) -> None:
        """Discards it."""

    tell = progress


ALONE = cast("Control", Alone())


def drop(broker: FakeBroker, message: Message, version: int) -> Message | None:
    """Records are accepted, acknowledged if requested, and then removed from the log."""
    answer = broker.answer(message, version)
    (topic,) = broker.cluster.topics.values()
    topic.partitions[0].batches.pop()
    return answer


@pytest.mark.parametrize("acks", ["0", "1"])
@pytest.mark.parametrize("client", ["raw", "pegel", "librdkafka"])
async def test_records_dropped_by_a_broker_are_detected_for_every_client(
    client: str, acks: str
) -> None:
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, drop)  # on a slow machine there is only one
        code, out, err = await finished(
            await bench(
                "throughput",
                "-b",
                cluster.bootstrap,
                "--client",
                client,
                "--acks",
                acks,
                "--partitions",
                "1",
                "--seconds",
                "0.2",
                "--warm-up",
                "0",
                "--batch-bytes",
                "5000",
            )
        )
        assert code == 1, err
        assert "LOST" in out
        assert "all there" not in out


async def test_a_topic_that_lost_records_is_not_read() -> None:
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, honest, drop)
        code, out, err = await finished(
            await bench(
                "consume",
                "-b",
                cluster.bootstrap,
                "--client",
                "raw",
                "--partitions",
                "1",
                "--megabytes",
                "2",
                "--seconds",
                "0.2",
                "--warm-up",
                "0",
            )
        )
        assert code == 1
        assert "filling the topic" in err
        assert "acknowledged records lost" in err
        assert "all there" not in out


def read(*runs: tuple[int, int, int, int]) -> LoadResult:
    """(partition, first offset, end, records) of a topic with 10, 10 and no records."""
    meter = Meter(ConsumeLoad(bootstrap="", topic="t"), ALONE, {0: 10, 1: 10, 2: 0})
    for partition, base, end, records in runs:
        meter.take(partition, base, end, records, 100 * records)
    return meter.finish()


def test_a_partly_read_topic_is_not_reported_as_complete() -> None:
    part = read((0, 0, 10, 10), (1, 0, 9, 9))
    assert not part.verified
    assert part.notes == ["1 partitions were not read to their end: raise --seconds"]
    whole = read((0, 0, 10, 10), (1, 0, 9, 9), (1, 9, 10, 1))
    assert whole.verified
    assert not whole.lost
    assert not whole.notes


def test_records_missing_between_others_are_lost() -> None:
    assert read((0, 0, 10, 8), (1, 0, 10, 10)).lost == 2


async def test_megabytes_read_count_only_values_for_every_client() -> None:
    async with FakeCluster() as cluster:
        code, out, err = await finished(
            await bench(
                "consume",
                "-b",
                cluster.bootstrap,
                "--client",
                "raw,pegel,librdkafka",
                "--partitions",
                "1",
                "--record-bytes",
                "100",
                "--compression",
                "zstd",
                "--megabytes",
                "1",
                "--seconds",
                "0.3",
                "--warm-up",
                "0",
                "--json",
            )
        )
        assert code == 0, err
        rows = json.loads(out)["rows"]
        assert len(rows) == 3
        for row in rows:
            figures = row["figures"]
            assert figures["mb_per_s"] * 1e6 == pytest.approx(figures["records_per_s"] * 100)


async def test_with_acks_1_cpu_time_counts_until_the_replicas_are_complete(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def behind(broker: FakeBroker, message: Message, version: int) -> Message | None:
        """The followers have no records yet."""
        answer = broker.answer(message, version)
        assert isinstance(answer, ListOffsetsResponse)
        answer.topics[0].partitions[0].offset = 0
        return answer

    async with FakeCluster() as cluster:
        # Once after the warm-up, once at the end.
        cluster.script(ApiKey.LIST_OFFSETS, *[behind, behind, honest] * 2)
        cluster.add_topic("t")
        # The CPU time is the number of requests for it.
        monkeypatch.setattr(
            raw_produce,
            "total_cpu_seconds",
            lambda _: float(len(cluster.requests(ListOffsetsRequest))),
        )
        spec = ProduceLoad(
            bootstrap=cluster.bootstrap, topic="t", acks=1, seconds=0.05, warm_up=0.01
        )
        result = await asyncio.to_thread(lambda: raw_produce.RawProduce(spec, ALONE).run())
        assert result.broker_cpu_seconds == 3
        assert result.replication_seconds >= 0.002
        assert result.verified
        assert not result.lost


async def test_replicas_are_awaited_across_leader_changes_but_not_for_ever() -> None:
    def wait(client: BlockingClient, longest_wait: float) -> int:
        return await_replicas(client, "t", {0: 7}, longest_wait)[1]

    async with FakeCluster() as cluster:
        partition = cluster.add_topic("t").partitions[0]
        client = BlockingClient(cluster.bootstrap)
        assert await asyncio.to_thread(wait, client, 0.01) == 7
        partition.log_end_offset = 7
        cluster.script(ApiKey.LIST_OFFSETS, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        assert await asyncio.to_thread(wait, client, 10.0) == 0
        client.close()
