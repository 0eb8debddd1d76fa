"""``pegel bench`` with brokers that reject requests: after a pause, permanently, or after a
leader change."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from dev.support.fake_apis import HANDLERS
from dev.support.fake_broker import FakeBroker, FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Message
from tests.bench.running import bench, finished, honest, row_of

pytestmark = pytest.mark.nightly


def stalls_then_refuses(cluster: FakeCluster, count: int, *others: ApiKey) -> None:
    """Like a broker whose lease expired during a pause: it holds the next ``count`` requests
    until all have arrived, and then rejects them together. ``others`` are rejected once after
    that."""
    held: list[tuple[asyncio.Future[Message], Message]] = []

    def refuse() -> None:
        for api in others:
            cluster.script(api, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        for answer, refusal in held:
            answer.set_result(refusal)

    def hold(broker: FakeBroker, message: Message, version: int) -> Any:
        loop = asyncio.get_running_loop()
        error = ErrorCode.NOT_LEADER_OR_FOLLOWER
        produce = HANDLERS[ApiKey.PRODUCE]
        refusal = produce(cluster, broker.node_id, message, version, error=error)
        held.append((loop.create_future(), refusal))
        if len(held) == count:
            loop.call_later(0.1, refuse)
        return held[-1][0]

    cluster.script(ApiKey.PRODUCE, *[hold] * count)


@pytest.mark.parametrize("command", ["latency", "end-to-end"])
async def test_latency_of_requests_rejected_after_a_pause_counts_from_their_due_time(
    command: str,
) -> None:
    """Like a broker whose lease expired meanwhile: it rejects everything in its queue."""
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, *[honest] * 50)
        stalls_then_refuses(cluster, 150, *[ApiKey.FETCH] * (command == "end-to-end"))
        mode = ["--mode", "open"] if command == "latency" else []
        process = await bench(
            command,
            "-b",
            cluster.bootstrap,
            *mode,
            "--acks",
            "1",
            "--rate",
            "100",
            "--seconds",
            "2",
            "--warm-up",
            "0",
            "--partitions",
            "1",
            "--json",
        )
        code, out, err = await finished(process)
        assert code == 0, err
        row = row_of(out)
        figures = row["figures"]
        assert figures["requests"] == figures["acknowledged"] == 200
        assert row["verified"]
        assert not row["errors"]
        assert not row["lower_bounds"]
        curves = [row["curve"]] if command == "latency" else [row["curve"], row["second_curve"]]
        for curve in curves:
            late = [percentile for percentile, milliseconds in curve if milliseconds >= 500]
            assert min(late) <= 100 - 100 * 95 / 200
        assert figures["max_ms"] >= 1450


@pytest.mark.parametrize(
    "arguments",
    [
        ["latency", "--mode", "open", "--rate", "100"],
        ["latency", "--mode", "pipelined"],
        ["end-to-end", "--rate", "100"],
    ],
)
async def test_a_load_follows_a_new_leader(arguments: list[str]) -> None:
    def move(broker: FakeBroker, message: Message, version: int) -> Message | None:
        """Triggered by a request, not by time: a load that was paused may send all the rest at
        once."""
        assert isinstance(message, ProduceRequest)
        (topic,) = message.topic_data
        broker.cluster.move(topic.name, topic.partition_data[0].index, 3 - broker.node_id)
        return broker.answer(message, version)

    async with FakeCluster(brokers=2) as cluster:
        cluster.script(ApiKey.PRODUCE, honest, move)
        process = await bench(
            *arguments,
            "-b",
            cluster.bootstrap,
            "--acks",
            "1",
            "--seconds",
            "1",
            "--warm-up",
            "0",
            "--partitions",
            "2",
            "--json",
        )
        code, out, err = await finished(process)
        assert code == 0, err
        row = row_of(out)
        assert row["verified"]
        assert row["figures"]["acknowledged"] == row["figures"]["sent"]
        assert any("sent again: NOT_LEADER_OR_FOLLOWER (" in note for note in row["notes"])


@pytest.mark.parametrize(
    "arguments",
    [
        ["latency", "--mode", "open", "--rate", "100"],
        ["latency", "--mode", "pipelined", "--connections", "2"],
        ["end-to-end", "--rate", "100"],
    ],
)
async def test_a_load_continues_after_losing_a_broker(arguments: list[str]) -> None:
    def end(broker: FakeBroker, message: Message, version: int) -> Message | None:
        """Stops the second broker; half a second later the first leads all partitions."""
        cluster = broker.cluster
        cluster.brokers[2].stop()
        (name,) = cluster.topics
        asyncio.get_running_loop().call_later(0.5, cluster.move, name, 1, 1)
        return None if broker.node_id == 2 else broker.answer(message, version)

    async with FakeCluster(brokers=2) as cluster:
        cluster.script(ApiKey.PRODUCE, honest, end)
        process = await bench(
            *arguments,
            "-b",
            cluster.bootstrap,
            "--acks",
            "1",
            "--seconds",
            "2",
            "--warm-up",
            "0",
            "--partitions",
            "2",
            "--json",
        )
        code, out, err = await finished(process)
        assert code == 0, err
        row = row_of(out)
        assert row["verified"]
        assert row["figures"]["acknowledged"] == row["figures"]["sent"]
        if "--rate" in arguments:  # a closed loop waits and sends nothing new
            assert row["figures"]["max_ms"] >= 450


async def test_after_over_a_thousand_errors_the_row_remains_and_says_that_the_rate_was_not_reached():  # noqa: E501
    async with FakeCluster() as cluster:
        stalls_then_refuses(cluster, 1200)
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "open",
            "--acks",
            "1",
            "--json",
            "--rate",
            "2000",
            "--seconds",
            "0.6",
            "--warm-up",
            "0",
            "--partitions",
            "1",
        )
        code, out, err = await finished(process)
        assert code == 0, err
        row = row_of(out)
        assert row["figures"]["acknowledged"] == 1200
        # Either the broker fell behind, or a busy machine did not even send that many.
        assert any("requests a second: " in note for note in row["notes"])


async def test_a_run_whose_requests_all_fail_has_no_rate_and_fails() -> None:
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, *[ErrorCode.MESSAGE_TOO_LARGE] * 50)
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "open",
            "--acks",
            "1",
            "--json",
            "--rate",
            "100",
            "--seconds",
            "0.5",
            "--warm-up",
            "0",
            "--partitions",
            "1",
        )
        code, out, _ = await finished(process)
        assert code == 1
        row = row_of(out)
        assert row["errors"] == {"MESSAGE_TOO_LARGE": 50}
        assert not row["ok"]
        assert not {"requests_per_s", "records_per_s", "mb_per_s"} & set(row["figures"])
        assert "max_ms" in row["lower_bounds"]


async def test_missing_acknowledgements_make_latencies_lower_bounds() -> None:
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, *[ErrorCode.MESSAGE_TOO_LARGE] * 5)
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "open",
            "--acks",
            "1",
            "--rate",
            "100",
            "--seconds",
            "1",
            "--warm-up",
            "0",
            "--partitions",
            "1",
        )
        code, out, _ = await finished(process)
        assert code == 1
        (line,) = [line for line in out.splitlines() if line.rstrip().endswith("FAILED")]
        assert "open loop 100/s" in line
        assert line.count("≥") == 3  # p99, p99.9 and the maximum
        assert "5 records were never acknowledged: MESSAGE_TOO_LARGE" in out
