"""A result has one clock for all modes, shows its spread, and names what shaped it."""

import asyncio
import csv
import io
from itertools import islice
from pathlib import Path
from random import Random
from unittest.mock import Mock

import pytest
from rich.console import Console

from dev.support.fake_broker import FakeCluster
from pegel.protocol.messages.list_offsets import ListOffsetsRequest
from pegel.protocol.record_batch import Codec
from pegel.protocol.record_batch.encode import encode_batch
from pegel_bench.load import own_produce
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.replication import await_replicas
from pegel_bench.load.spec import LoadResult, ProduceLoad
from pegel_bench.load.values import Values, json_values
from pegel_bench.load.wire import prepare
from pegel_bench.report import files, glance, markdown, page, table
from pegel_bench.report.conditions import conditions
from pegel_bench.results.limits import Limits
from pegel_bench.results.result import Row
from pegel_bench.results.rows import add_offered_rate, to_row
from pegel_bench.results.stored import describe_batches
from pegel_bench.results.verdict import judge
from pegel_bench.systems import durability
from pegel_bench.systems.targets import Target
from tests.bench.reports import report
from tests.bench.running import rows_of


def lagging_row(number=1, name="pegel", lag=3.0, **counts):
    """100 MB that the leader acknowledges in a second."""
    result = LoadResult(seconds=1.0, bytes=10**8, sent=1000, acknowledged=1000, **counts)
    result.replication_seconds = lag
    return to_row(result, Target(name, "", ""), {"acks": "1"}, "throughput", number)


def sampled_row(values, codec):
    row = lagging_row()
    describe_batches(row, memoryview(encode_batch(values, timestamps=0, codec=codec)))
    return row


def shown(module, found):
    found.setup |= {"find_rate": False, "batch_bytes": 16384, "rate": 200}
    console = Console(file=io.StringIO(), width=300)
    module.show(console, found)
    return console.file.getvalue()


def test_bars_cards_and_limits_have_the_rate_that_replication_sustains():
    found = report(lagging_row())
    assert "25.0 MB/s, 250 records/s" in shown(glance, found)
    assert '<b class="amount">25.0 MB/s</b>' in page.page(found)
    found.goals = Limits(min_mb_per_s=60, min_records_per_s=600).goals(found)
    assert [verdict.holds for verdict in judge(found)] == [False, False]


def test_json_keeps_its_keys_and_has_the_rate_of_acknowledgements():
    document = files.document(report(lagging_row(), lagging_row(name="other")))
    figures = document["rows"][0]["figures"]
    assert figures["mb_per_s"] == 25
    assert (figures["acknowledged_mb_per_s"], figures["acknowledged_records_per_s"]) == (100, 1000)
    assert [ratio["figure"] for ratio in document["ratios"]] == ["MB/s"]


@pytest.mark.parametrize(("lag", "rate"), [(0.04, 20), (0.545, 10)])
def test_replication_lowers_a_fixed_rate_only_if_it_outlasts_the_schedule(lag, rate):
    result = LoadResult(requests=10, sent=10, acknowledged=10, sent_rate=10 / 0.45)
    result.replication_seconds = lag
    result.stop_clock(ProduceLoad(rate=20), began_at=100.0, answered_at=100.455)
    row = to_row(result, Target("pegel", "", ""), {"acks": "1"}, "latency", 1)
    assert row.figures["records_per_s"] == pytest.approx(rate)
    assert not row.notes


def test_the_rate_of_acknowledgements_does_not_wait_for_the_consumers():
    figures = lagging_row(lag=0.0, reading_seconds=0.5).figures
    assert (figures["mb_per_s"], figures["acknowledged_mb_per_s"]) == (100, 200)


def test_records_that_the_followers_still_lack_do_not_count():
    assert lagging_row(unreplicated=600).figures["mb_per_s"] == pytest.approx(10)


@pytest.mark.parametrize(("seconds", "is_behind"), [(5.4, False), (6.0, True)])
def test_the_round_trips_of_the_last_request_are_no_backlog(seconds, is_behind):
    result = LoadResult(seconds=seconds, requests=1000, sent=1000, sent_rate=200)
    row = to_row(result, Target("pegel", "", "", delay_ms=100), {}, "latency", 1)
    assert any("falls behind" in note for note in row.notes) is is_behind


async def test_the_clock_does_not_include_a_request_for_each_partition():
    async with FakeCluster(brokers=1) as cluster:
        for partition in cluster.add_topic("t", partitions=50).partitions:
            partition.log_end_offset = 7
        client, ends = BlockingClient(cluster.bootstrap), dict.fromkeys(range(50), 7)
        _, lacking = await asyncio.to_thread(await_replicas, client, "t", ends, 60)
        client.close()
        assert (lacking, len(cluster.requests(ListOffsetsRequest))) == (0, 1)


def test_bars_show_the_spread_of_their_rounds():
    found = report(*(lagging_row(n, lag=lag) for n, lag in enumerate((3.0, 1.0, 1.5), 1)))
    assert f"{'█' * 10}{'░' * 10}  40.0 MB/s (25.0-50.0)" in shown(glance, found)
    assert 'width:80.0%"></i><span class="whisker" style="left:50.0%;right:0.0%' in page.page(found)


def test_every_report_names_the_batches_the_syncs_and_a_broker_that_is_down():
    found = report(sampled_row(json_values(Random(1), 100, 1000), Codec.ZSTD))
    found.setup |= {"min.insync.replicas": 2, "replication": 2, "flush_ms": 5.123}
    found.targets["pegel"] |= {"syncs": "each write is synced", "brokers_down": [3]}
    text = conditions(found)
    assert text.startswith("Batches of 100 records (9")
    assert " times with zstd" in text
    assert text.endswith(
        "Replication factor 2, min.insync.replicas=2, each write is synced, a flush of this disk "
        "takes 5.12 ms. Broker 3 was down."
    )
    reports = shown(glance, found), shown(table, found), page.page(found), markdown.markdown(found)
    assert all(text in each for each in reports)


@pytest.mark.parametrize(
    ("cluster", "settings", "config", "syncs"),
    [
        ("own", {}, {}, "writes are not synced"),
        ("own", {"log.flush.interval.messages": "1"}, {}, "each write is synced"),
        ("own", {}, {"flush.ms": "100"}, "writes are synced by flush.ms=100"),
        (None, {}, {}, durability.UNKNOWN),
    ],
)
def test_syncs_follow_from_the_topic_and_the_brokers(cluster, settings, config, syncs):
    assert durability.planned(Target("t", "", "", cluster, settings), config)["syncs"] == syncs


@pytest.mark.parametrize("size", [120, 1000, 10_000])
def test_generated_events_compress_like_real_ones(size):
    row = sampled_row(json_values(Random(1), 200_000 // size, size), Codec.ZSTD)
    assert 2 < row.figures["compression_ratio"] < 5
    assert not row.notes


@pytest.mark.parametrize(
    ("lines", "codec", "is_noted"),
    [(20, Codec.ZSTD, True), (20, Codec.NONE, False), (500, Codec.ZSTD, False)],
)
def test_lines_that_repeat_get_a_note_if_they_are_compressed(tmp_path, lines, codec, is_noted):
    path = tmp_path / "events"
    path.write_bytes(b"\n".join(json_values(Random(1), lines, 120)))
    values = Values(ProduceLoad(payload_file=str(path), record_bytes=150)).batch(Random(1), 500)
    assert len(set(values)) == lines
    assert any("compresses" in note for note in sampled_row(values, codec).notes) is is_noted


def test_a_client_that_forms_its_batches_gets_each_line_before_any_comes_again(tmp_path):
    path = tmp_path / "events"
    path.write_bytes(b"\n".join(json_values(Random(1), 300, 120)))
    values = Values(ProduceLoad(payload_file=str(path), record_bytes=20_000)).endless(Random(1))
    assert len(set(islice(values, 300))) == 300


@pytest.mark.parametrize(
    ("over", "words"),
    [
        ("record-bytes", "Records of 1 and 2 bytes. Replication factor 3, min.insync.replicas=2."),
        ("replicas", "100 bytes. Replication factor 1 and 2, min.insync.replicas=2 at most."),
    ],
)
def test_a_sweep_names_its_own_values_instead_of_the_defaults(over, words):
    found = report(*(Row(target="pegel", workload="sweep", case={over: n}) for n in (1, 2)))
    found.setup |= {"over": over, "record_bytes": 100, "replication": 3, "min.insync.replicas": 2}
    assert conditions(found).endswith(words)


@pytest.mark.ci
@pytest.mark.process
def test_transactions_and_reads_name_their_batches_without_counting_markers():
    written, *read = rows_of(
        *("transactions", "--brokers=1", "--records=10", "--producers=1", "--partitions=1"),
        *("--megabytes=1", "--compression=zstd", "--seconds=0.3", "--warm-up=0"),
    )
    assert written["figures"]["records_per_batch"] == 10
    assert [row["compression"] for row in (written, *read)] == ["zstd"] * 3


async def test_a_load_that_is_interrupted_in_its_warm_up_has_no_rate():
    async with FakeCluster(brokers=1) as cluster:
        load = ProduceLoad(bootstrap=cluster.bootstrap, topic="t")
        result = await asyncio.to_thread(own_produce.run, load, Mock(stopped=True))
    assert "mb_per_s" not in to_row(result, Target("pegel", "", ""), {}, "throughput", 1).figures


def test_single_raw_records_have_the_sizes_of_the_whole_file(tmp_path: Path) -> None:
    path = tmp_path / "events"
    path.write_bytes(b"short\n" * 99 + b"long" * 1000)
    load = ProduceLoad(payload_file=str(path), record_bytes=45, partitions=2)
    values = Values(load)
    sizes = [each.record_bytes for p in range(2) for each in prepare(load, p, values)]
    assert sum(sizes) / len(sizes) == pytest.approx(45, abs=1)


def test_raw_batches_with_fewer_lines_lower_the_offered_rate_and_get_a_note() -> None:
    row = lagging_row(requests=25)
    add_offered_rate(row, ProduceLoad(payload_file="events", batch_records=50, rate=25.0))
    assert row.figures["offered_per_s"] == 1000
    assert "only 1,000 of 1,250 records" in row.notes[0]


def test_a_delay_that_only_one_cluster_has_is_named_with_that_cluster() -> None:
    found = report(lagging_row(), lagging_row(name="other"))
    found.setup["delay_ms"] = found.targets["pegel"]["delay_ms"] = 20.0
    assert conditions(found).endswith("between the brokers of pegel only.")
    found.targets["other"]["delay_ms"] = 20.0
    assert conditions(found).endswith("between the brokers.")


def test_a_comparison_of_clients_names_its_single_replica() -> None:
    found = report(Row(target="pegel", workload="clients", case={}))
    found.setup["replication"] = 3
    assert "one replica where clients are compared" in conditions(found)


def test_csv_names_the_codec_the_brokers_that_are_down_and_the_delay() -> None:
    found = report(sampled_row([b"value"], Codec.GZIP))
    found.setup |= {"min.insync.replicas": 2, "replication": 2}
    found.targets["pegel"] |= {"durability": "", "brokers_down": [3, 4], "delay_ms": 20.0}
    files.csv_into(found, text := io.StringIO())
    heading, line = text.getvalue().splitlines()
    assert ",seed,compression,brokers_down,delay_ms," in heading
    assert ",0,gzip,3 4,20.0," in line


def test_each_column_of_the_csv_has_its_own_name_and_its_rows_value():
    row = sampled_row([b"value"], Codec.GZIP)
    row.case |= {"compression": "lz4", "jobs": 5}
    row.figures["jobs"] = 4
    row.replication, row.min_insync, row.lower_bounds = 1, 1, ["p99_ms", "max_ms"]
    found = report(row)
    found.setup |= {"min.insync.replicas": 2, "replication": 3}
    found.targets["pegel"]["durability"] = ""
    files.csv_into(found, text := io.StringIO())
    heading, line = csv.reader(text.getvalue().splitlines())
    assert len(set(heading)) == len(heading) == len(line)
    cells = dict(zip(heading, line, strict=True))
    assert (cells["compression"], cells["case_compression"]) == ("gzip", "lz4")
    assert (cells["jobs"], cells["case_jobs"]) == ("4", "5")
    assert (cells["replication"], cells["lower_bounds"]) == ("1", "p99_ms max_ms")


def test_each_report_names_the_security_and_the_settings():
    found = report(sampled_row([b"value"], Codec.GZIP))
    found.setup |= {"min.insync.replicas": 2, "replication": 3}
    target = found.targets["pegel"]
    target |= {"durability": "", "tls": False, "sasl": None}
    assert conditions(found).endswith("Clients use no TLS and no SASL.")
    target |= {"tls": True, "sasl": "PLAIN", "settings": {"a": "1"}, "topic_config": {"b": "2"}}
    assert conditions(found).endswith(
        "Clients use TLS and SASL PLAIN. Broker settings: a=1. Topic settings: b=2."
    )
    files.csv_into(found, text := io.StringIO())
    assert ",True,PLAIN,a=1,b=2," in text.getvalue()


def test_a_run_that_ended_with_an_error_is_not_ok_in_any_file():
    found = report(sampled_row([b"value"], Codec.GZIP))
    found.rows[0].verified, found.error = True, "a broker is gone"
    assert (files.document(found)["ok"], files.document(found)["error"]) == (False, found.error)
    assert "a broker is gone" in page.page(found)
    assert "Every acknowledged record" not in page.page(found)
