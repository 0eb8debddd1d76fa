"""What ``pegel bench`` says and leaves behind when something goes wrong during a run."""

import asyncio
import os
import subprocess
import sys

import pytest

from dev.support.fake_broker import FakeCluster
from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.create_topics import CreateTopicsRequest
from pegel.protocol.messages.delete_groups import DeleteGroupsRequest
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.record_batch.batch import iter_batches
from pegel.protocol.record_batch.compression import Codec
from pegel_bench.load import budget
from pegel_bench.load.spec import EndToEndLoad, LoadResult, ProduceLoad, TransactionLoad
from pegel_bench.results.rows import to_row
from pegel_bench.run.fleet import Interrupt, run_workers
from pegel_bench.systems.targets import Target
from tests.bench.reports import report
from tests.bench.running import bench, finished, honest, row_of

pytestmark = pytest.mark.nightly
BRIEF = "--acks 1 --partitions 1 --rate 20 --seconds 0.2 --warm-up 0"


async def run(cluster, arguments):
    return await finished(await bench(*arguments.split(), "-b", cluster.bootstrap))


def spec_on(cluster, partitions=1, kind=ProduceLoad, **fields):
    cluster.add_topic("t", partitions)
    return kind(bootstrap=cluster.bootstrap, topic="t", partitions=partitions, warm_up=0, **fields)


async def load(spec):
    return await asyncio.to_thread(run_workers, spec, 1, Interrupt(), lambda *_: None)


def batches_sent(cluster):
    return [
        (data.index, header)
        for request in cluster.requests(ProduceRequest)
        for data in request.topic_data[0].partition_data
        for _, header in iter_batches(data.records)
    ]


@pytest.mark.parametrize(("kind", "driver"), [(ProduceLoad, "raw"), (EndToEndLoad, "pegel")])
async def test_records_that_may_still_be_on_their_way_are_not_lost(kind, driver):
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, *[lambda *_: None] * 4)
        spec = spec_on(cluster, kind=kind, driver=driver, acks=0, rate=20, seconds=0.2, drain=2)
        result = await load(spec)
        assert (result.lost, result.unarrived) == (0, 4)
        found = report(to_row(result, Target("t", "", ""), {"acks": "0"}, "throughput", 1))
        assert not found.ok
        (failure,) = found.failures
        assert "4 records did not reach the log in time" in failure


def test_unread_records_make_the_consumers_latencies_lower_bounds():
    result = LoadResult(unread=1, second_histogram="1000:1")
    assert "consumed_p99_ms" in to_row(result, Target("t", "", ""), {}, "", 1).lower_bounds


async def test_the_raw_consumer_skips_what_retention_has_deleted():
    async with FakeCluster() as cluster:

        def expire(broker, message, version):
            answer = broker.answer(message, version)
            (topic,) = cluster.topics.values()
            topic.partitions[0].batches.clear()
            topic.partitions[0].log_start_offset = 1
            return answer

        cluster.script(ApiKey.PRODUCE, expire)
        code, out, err = await run(cluster, f"end-to-end {BRIEF}")
        assert code == 0, err
        assert "retention deleted 1 of 4 records" in out


async def test_the_check_survives_a_change_of_the_leader():
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.FETCH, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        assert (await load(spec_on(cluster, rate=20, seconds=0.1))).verified


async def test_a_full_disk_ends_the_run():
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, ErrorCode.KAFKA_STORAGE_ERROR)
        code, _, err = await run(cluster, f"end-to-end {BRIEF}")
        assert (code, cluster.topics) == (1, {})
        assert "disk is full" in err


async def test_a_refused_record_gets_advice():
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.PRODUCE, ErrorCode.MESSAGE_TOO_LARGE)
        _, out, _ = await run(cluster, "end-to-end --acks 1 --records 1")
        assert "MESSAGE_TOO_LARGE (send smaller records" in out


async def test_no_topic_is_created_after_one_had_to_stay():
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.DELETE_TOPICS, honest, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        code, _, err = await run(cluster, f"end-to-end {BRIEF} --rounds 2")
        assert (code, len(cluster.requests(CreateTopicsRequest))) == (1, 1)
        assert "pegel topics delete pegel-bench-" in err


async def test_pressure_deletes_a_topic_whose_deletion_had_failed():
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.DELETE_TOPICS, honest, ErrorCode.UNKNOWN_SERVER_ERROR)
        code, _, err = await run(cluster, "pressure --programs 0 --rate 20 --seconds 1 --warm-up 0")
        assert (code, cluster.topics) == (0, {}), err


async def test_pressure_leaves_the_topic_of_another_run_with_the_same_process_id():
    """In containers, every run has the same id."""
    async with FakeCluster() as cluster:
        arguments = "pressure --programs 0 --rate 20 --seconds 1 --warm-up 0"
        process = await bench(*arguments.split(), "-b", cluster.bootstrap)
        foreign = f"pegel-bench-changed-{process.pid}-1-0-0"
        cluster.add_topic(foreign, 1)
        code, _, err = await finished(process)
        assert (code, list(cluster.topics)) == (0, [foreign]), err


async def test_a_group_that_stays_is_named_even_if_groups_cannot_be_listed():
    async with FakeCluster() as cluster:
        cluster.script(ApiKey.LIST_GROUPS, ErrorCode.UNKNOWN_SERVER_ERROR)
        cluster.script(ApiKey.DELETE_GROUPS, ErrorCode.GROUP_AUTHORIZATION_FAILED)
        _, _, err = await run(cluster, f"end-to-end {BRIEF} --groups 1")
        (request,) = cluster.requests(DeleteGroupsRequest)
        assert f"until the brokers expire them: group '{request.groups_names[0]}'" in err


async def test_the_first_warm_up_keeps_to_the_rate_on_an_existing_cluster():
    async with FakeCluster() as cluster:
        await run(cluster, f"end-to-end {BRIEF} --first-warm-up 0.5")
        assert len(batches_sent(cluster)) == 10 + 4


@pytest.mark.parametrize("client", ["raw", "pegel"])
async def test_a_low_rate_is_reported_as_it_is(client):
    async with FakeCluster() as cluster:
        _, out, _ = await run(cluster, f"end-to-end --acks -1 --rate 0.1 --client {client} --json")
        assert row_of(out)["case"] == {"acks": "all", "rate": "0.1/s"}
        assert row_of(out)["figures"]["records_per_s"] <= 0.1


async def test_lines_that_are_longer_than_the_mean_stay_within_the_budget(tmp_path):
    async with FakeCluster() as cluster:
        (tmp_path / "values").write_text("x" * 3000)
        spec = spec_on(
            cluster,
            kind=EndToEndLoad,
            driver="pegel",
            records=20,
            payload_file=f"{tmp_path}/values",
        )
        result = await load(budget.fitted(spec, 10_000))
        assert (result.sent, result.verified) == (3, True)
        assert budget.NOTE in result.notes


async def test_each_producer_writes_to_each_partition():
    async with FakeCluster() as cluster:
        await load(spec_on(cluster, 4, kind=EndToEndLoad, driver="pegel", records=8, producers=2))
        assert len({(index, header.producer_id) for index, header in batches_sent(cluster)}) == 8


async def test_transactions_are_compressed():
    async with FakeCluster() as cluster:
        await load(
            spec_on(
                cluster, kind=TransactionLoad, compression="gzip", batch_records=20, max_bytes=1
            )
        )
        assert {header.codec for _, header in batches_sent(cluster)} == {Codec.GZIP}


async def test_a_worker_that_prints_a_lot_does_not_block(monkeypatch):
    async with FakeCluster() as cluster:
        monkeypatch.setenv("PYTHONVERBOSE", "2")
        assert (await load(spec_on(cluster, rate=20, seconds=0.1))).verified


async def test_files_are_written_although_the_output_is_closed(tmp_path):
    async with FakeCluster() as cluster:
        reader, writer = os.pipe()

        def close_output(broker, message, version):
            os.close(reader)
            return broker.answer(message, version)

        cluster.script(ApiKey.PRODUCE, close_output)
        line = f"-m pegel bench end-to-end {BRIEF} -b {cluster.bootstrap} --csv {tmp_path}/rows"
        await asyncio.to_thread(subprocess.run, [sys.executable, *line.split()], stdout=writer)
        os.close(writer)
        assert len((tmp_path / "rows").read_text().splitlines()) == 2
        assert not cluster.topics
