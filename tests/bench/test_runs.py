"""``pegel bench`` as users run it, with brokers in this process that pause, lose records or are
missing."""

from __future__ import annotations

import asyncio
import contextlib
import csv
import json
import platform
import signal
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from dev.support.fake_broker import FakeBroker, FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Message
from pegel_tools.cli.main import pegel
from tests.bench.running import bench, finished, honest, row_of


async def until_produced(cluster: FakeCluster, requests: int) -> None:
    while len(cluster.requests(ProduceRequest)) < requests:
        await asyncio.sleep(0.005)


@contextlib.asynccontextmanager
async def stalled_for_a_second(cluster: FakeCluster) -> AsyncIterator[None]:
    """Its only broker reads nothing during the block, and then handles the rest."""
    (broker,) = cluster.brokers.values()
    for connection in broker.connections:
        connection.pause_reading()
    await asyncio.sleep(1.0)
    yield
    for connection in broker.connections:
        connection.resume_reading()


@pytest.mark.nightly
@pytest.mark.parametrize("client", ["raw", "pegel"])
async def test_a_pause_of_a_second_counts_for_all_requests_due_in_it(client: str) -> None:
    """No coordinated omission: 100 requests were due, and half of them were at least half a
    second late."""
    async with FakeCluster() as cluster:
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
            "3",
            "--warm-up",
            "0",
            "--partitions",
            "1",
            "--client",
            client,
            "--json",
        )
        await until_produced(cluster, 50)
        async with stalled_for_a_second(cluster):
            pass
        code, out, err = await finished(process)
        assert code == 0, err
        figures = row_of(out)["figures"]
        assert figures["requests"] == figures["acknowledged"] == 300
        # Only lower bounds: a slow machine increases latencies.
        assert figures["max_ms"] >= 950
        late = [p for p, milliseconds in row_of(out)["curve"] if milliseconds >= 500]
        assert min(late) <= 100 - 100 * 45 / 300


@pytest.mark.nightly
async def test_our_client_sends_no_batches_above_the_brokers_limit() -> None:
    async with FakeCluster() as cluster:
        process = await bench(
            "throughput",
            "-b",
            cluster.bootstrap,
            "--client",
            "pegel",
            "--acks",
            "1",
            "--partitions",
            "1",
            "--seconds",
            "0.3",
            "--warm-up",
            "0",
        )
        code, _, err = await finished(process)
        assert code == 0, err
        sent = [
            len(partition.records)
            for request in cluster.requests(ProduceRequest)
            for topic in request.topic_data
            for partition in topic.partition_data
        ]
        assert 900_000 < max(sent) <= 1_000_000


@pytest.mark.ci
@pytest.mark.process
async def test_a_lost_acknowledged_record_fails_the_run() -> None:
    def lie(broker: FakeBroker, message: Message, version: int) -> Message | None:
        """Acknowledges a record and removes it from the log."""
        answer = broker.answer(message, version)
        (topic,) = broker.cluster.topics.values()
        topic.partitions[0].batches.pop()
        return answer

    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, lie)
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "one",
            "--acks",
            "1",
            "--warm-up",
            "0",
            "--seconds",
            "0.5",
            "--partitions",
            "1",
            "--batch-records",
            "3",
        )
        code, out, _ = await finished(process)
        assert code == 1
        assert "3 acknowledged records lost" in out
        assert "LOST" in out


@pytest.mark.ci
@pytest.mark.process
async def test_a_batch_with_other_content_counts_as_lost() -> None:
    def swap(broker: FakeBroker, message: Message, version: int) -> Message | None:
        """There is a batch, but it is the previous one."""
        answer = broker.answer(message, version)
        (topic,) = broker.cluster.topics.values()
        batches = topic.partitions[0].batches
        header, data = batches[-1]
        other = bytearray(batches[-2][1])
        other[:8] = data[:8]
        batches[-1] = (header, bytes(other))
        return answer

    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, honest, swap)  # a slow machine sends only these
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "one",
            "--acks",
            "1",
            "--warm-up",
            "0",
            "--seconds",
            "0.3",
            "--partitions",
            "1",
        )
        code, out, _ = await finished(process)
        assert code == 1
        assert "1 acknowledged records lost" in out


@pytest.mark.process
async def test_without_a_command_the_ack_modes_are_compared() -> None:
    async with FakeCluster() as cluster:
        short = "--seconds", "0.2", "--warm-up", "0"
        code, out, err = await finished(await bench("-b", cluster.bootstrap, *short))
        assert code == 0, err
        bars = [line.split()[0] for line in out.splitlines() if "█" in line]
        assert bars == ["acks=0", "acks=1", "acks=all", "acks=1", "acks=all"]
        assert "What each mode risks" in out
        assert "Every acknowledged record was found in the log." in out


@pytest.mark.ci
@pytest.mark.process
async def test_an_unreachable_bootstrap_address() -> None:
    async with FakeCluster() as cluster:
        (broker,) = cluster.brokers.values()
        broker.stop()
        code, out, err = await finished(await bench("throughput", "-b", cluster.bootstrap))
        assert code == 1
        assert err.startswith("pegel: no broker answers at 127.0.0.1:")
        assert err.count("\n") == 1
        assert "Traceback" not in out + err


@pytest.mark.ci
@pytest.mark.parametrize(
    ("arguments", "complaint"),
    [
        (["throughput", "-b", "host:no"], "is not an address"),
        (["throughput", "--acks", "2"], 'acks must be 0, 1 or "leader", or "all" or -1'),
        (["throughput", "--partitions", "1,x"], "is not a list such as 1,3,100"),
        (["throughput", "--processes", "2", "--partitions", "1"], "need as many partitions"),
        (["latency", "--client", "java"], "'java' is not one of"),
        (["failover", "--how", "unplug"], "'unplug' is not one of"),
        (["sweep", "--over", "moons"], "moons"),
        (["latency", "--client", "librdkafka", "--connections", "2"], "one connection per broker"),
        (["latency", "--rate", "5Mb/s"], "may be bits"),
        (["latency", "--rate", "10x"], "such as 500, 10k or 1M"),
        (["latency", "--rate", "1,5MB/s"], "a fraction is 1.5MB/s"),
        (["latency", "--rate", "1,000KB/s"], "write 1000KB/s"),
        (["latency", "--rate", "1B/s"], "0.01 records of 100 bytes a second"),
        (["failover", "--rate", "1KB/s"], "cannot be in bytes"),
        (["sweep", "--over", "record-bytes", "--rate", "1MB/s"], "without bytes"),
        (["throughput", "--min-records-per-s", "1MB/s"], "use --min-mb-per-s"),
        (["sweep", "--values", "1", "--processes", "2"], "need as many partitions"),
        (["sweep", "--over", "connections", "--processes", "2"], "need as many partitions"),
        (["throughput", "-b", "h:1", "--set", "a=1"], "--set is for brokers that are started"),
        (["throughput", "-b", "h:1", "--brokers", "5"], "--brokers is for brokers that are"),
        (["throughput", "--kafka-heap", "2g"], "--kafka-heap needs --compare kafka"),
        (["throughput", "--kafka-set", "a=1"], "--kafka-set needs --compare kafka"),
        (["throughput", "-b", "h:1", "--costs"], "leave --bootstrap out"),
        (["failover", "--costs"], "unlike failover"),
        (["throughput", "--client", "librdkafka", "--in-flight", "1"], "max.in.flight"),
        (["consume", "--client-set", "queued.min.messages=1"], "add --client librdkafka"),
        (["consume", "--client", "librdkafka", "--client-set", "q=1"], "configuration property"),
        (["throughput", "--client", "librdkafka", "--client-set", "linger.ms=x"], "Invalid value"),
    ],
)
def test_usage_errors_are_reported_before_anything_starts(
    arguments: list[str], complaint: str
) -> None:
    done = CliRunner().invoke(pegel, ["bench", *arguments])
    assert done.exit_code == 2
    assert complaint in done.stderr
    assert not done.stdout


@pytest.mark.ci
@pytest.mark.process
async def test_failover_rejects_a_cluster_that_it_cannot_kill() -> None:
    async with FakeCluster() as cluster:
        code, _, err = await finished(await bench("failover", "-b", cluster.bootstrap))
        assert code == 2
        assert "needs a cluster that it has started itself" in err
        assert not cluster.topics


@pytest.mark.ci
@pytest.mark.process
async def test_a_metrics_port_in_use_is_reported_in_one_line() -> None:
    async with FakeCluster() as cluster:
        (broker,) = cluster.brokers.values()
        code, out, err = await finished(
            await bench("latency", "-b", cluster.bootstrap, "--prometheus", str(broker.port))
        )
        assert code == 2
        assert not out
        assert err.startswith("pegel: ")
        assert str(broker.port) in err
        assert err.count("\n") == 1


@pytest.mark.ci
@pytest.mark.process
async def test_one_request_at_a_time_whatever_the_number_of_connections() -> None:
    async with FakeCluster() as cluster:
        unanswered = most = 0

        def later(broker: FakeBroker, message: Message, version: int) -> Any:
            """Responds after all requests that arrive at about the same time."""
            nonlocal unanswered, most
            unanswered += 1
            most = max(most, unanswered)
            answer: asyncio.Future[Message] = asyncio.get_running_loop().create_future()

            def give() -> None:
                nonlocal unanswered
                unanswered -= 1
                answer.set_result(broker.answer(message, version))

            asyncio.get_running_loop().call_later(0.02, give)
            return answer

        cluster.script(ApiKey.PRODUCE, *[later] * 1000)
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "one",
            "--acks",
            "1",
            "--warm-up",
            "0",
            "--seconds",
            "0.3",
            "--connections",
            "8",
        )
        code, _, err = await finished(process)
        assert code == 0, err
        assert most == 1


@pytest.mark.nightly
async def test_an_unreachable_rate_is_reported() -> None:
    async with FakeCluster() as cluster:
        process = await bench(
            "latency",
            "-b",
            cluster.bootstrap,
            "--mode",
            "open",
            "--acks",
            "1",
            "--rate",
            "400000",
            "--seconds",
            "0.1",
            "--warm-up",
            "0",
            "--partitions",
            "1",
        )
        code, out, err = await finished(process)
        assert code == 0, err
        assert "of 400,000 requests a second" in out
        assert "latencies include the wait for the load generator itself" in out


@pytest.mark.nightly
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
async def test_ctrl_c_prints_partial_results_and_deletes_the_topic(number: signal.Signals) -> None:
    async with FakeCluster() as cluster:
        process = await bench(
            "throughput",
            "-b",
            cluster.bootstrap,
            "--acks",
            "1",
            "--partitions",
            "1",
            "--seconds",
            "600",
            "--warm-up",
            "0",
        )
        await until_produced(cluster, 20)
        assert len(cluster.topics) == 1
        process.send_signal(number)
        code, out, err = await finished(process)
        assert code == 130
        assert "interrupted" in out
        assert "MB/s" in out
        assert err == "pegel: interrupted: the results above are partial\n"
        assert not cluster.topics


@pytest.mark.nightly
async def test_two_targets_alternate_and_the_files_contain_every_round(tmp_path: Path) -> None:
    async with FakeCluster() as one, FakeCluster() as other:
        process = await bench(
            "throughput",
            "-b",
            one.bootstrap,
            "--compare",
            f"other={other.bootstrap}",
            "--rounds",
            "2",
            "--acks",
            "0,1",
            "--partitions",
            "1",
            "--seconds",
            "0.2",
            "--warm-up",
            "0",
            "--first-warm-up",
            "0",
            "--batch-bytes",
            "5000",
            "--processes",
            "1",
            "--json",
            "--seed",
            "7",
            "--csv",
            str(tmp_path / "a.csv"),
            "--html",
            str(tmp_path / "a.html"),
        )
        code, out, err = await finished(process)
    assert code == 0, err
    document = json.loads(out)
    order = [(r["target"], r["case"]["acks"], r["round"]) for r in document["rows"]]
    assert order == [
        ("target", "0", 1),
        ("other", "0", 1),
        ("target", "1", 1),
        ("other", "1", 1),
        ("other", "1", 2),
        ("target", "1", 2),
        ("other", "0", 2),
        ("target", "0", 2),
    ]
    assert all(row["verified"] and row["ok"] for row in document["rows"])
    assert all(row["figures"]["mb_per_s"] > 0 for row in document["rows"])
    assert document["setup"]["seed"] == 7
    assert document["setup"]["first_warm_up"] == 0.0
    assert document["environment"]["cores"] >= 1
    assert {r["case"] for r in document["ratios"]} == {
        "acks 0, partitions 1",
        "acks 1, partitions 1",
    }
    with (tmp_path / "a.csv").open() as file:
        lines = list(csv.DictReader(file))
    assert [line["round"] for line in lines] == ["1"] * 4 + ["2"] * 4
    told = [(x["made_by"], x["replication"], x["min_insync_replicas"]) for x in lines]
    assert set(told) == {("raw", "1", "1")}
    assert all("does not require a sync" in line["durability"] for line in lines)
    assert all(line["version"].startswith("Kafka protocol, ") for line in lines)
    assert {(x["system"], x["python"]) for x in lines} == {
        (document["environment"]["system"], platform.python_version())
    }
    page = (tmp_path / "a.html").read_text()
    assert page.count('<div class="bar acks-') == 6  # both targets: 2 throughputs, 1 latency
    assert "http" not in page.replace("http://www.w3.org", "")
    assert "<script" not in page


@pytest.mark.nightly
async def test_several_load_generators_divide_the_partitions() -> None:
    async with FakeCluster() as cluster:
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
            "0.5",
            "--warm-up",
            "0",
            "--partitions",
            "3",
            "--processes",
            "2",
            "--json",
        )
        code, out, err = await finished(process)
        assert code == 0, err
        row = row_of(out)
        assert row["verified"]
        assert row["figures"]["requests"] == row["figures"]["acknowledged"] == 50
        used = {
            partition.index
            for message in cluster.requests(ProduceRequest)
            if isinstance(message, ProduceRequest)
            for topic in message.topic_data
            for partition in topic.partition_data
        }
        assert used == {0, 1, 2}


@pytest.mark.ci
@pytest.mark.process
@pytest.mark.parametrize(
    ("options", "complaint"),
    [
        ("--set foo=1", "--set: unknown setting 'foo'"),
        ("--set async.brokers=2", "--set: async.brokers names broker 2, but the brokers are 1"),
        ("--records 9000 --budget 1", "raise --budget"),
    ],
)
async def test_a_wrong_option_that_shows_late_is_no_failed_run(options, complaint):
    code, _, err = await finished(await bench("latency", "--brokers", "1", *options.split()))
    assert code == 2
    assert complaint in err
