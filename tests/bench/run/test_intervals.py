"""The figures of each interval show a stall, and stay few in a long run."""

import json

import pytest

from dev.support.fake_broker import FakeCluster
from pegel_bench.load.latencies import Latencies
from pegel_bench.report.page import page
from pegel_bench.results.result import Row
from pegel_bench.run.intervals import INTERVALS_MAX, Progress, intervals
from tests.bench.reports import report
from tests.bench.running import bench, finished


def worker(records_by_step, *, offset=0.0, latency=0.004, acknowledges=True):
    progress, latencies, total = Progress(), Latencies(), 0
    for step, records in enumerate([0, *records_by_step]):
        total += records
        for _ in range(records * acknowledges):
            latencies.add(latency)
        progress.add(
            {
                "at": 100 + offset + step / 4,
                "sent": total,
                "acknowledged": total * acknowledges,
                "bytes": 1000 * total,
                "buckets": list(latencies.buckets),
                "latency_sum": latencies.total,
            }
        )
    return progress


def test_a_stall_is_an_interval_without_records_and_the_final_wait_is_none():
    found = intervals([worker([10, 0, 30, 0, 0])])
    assert [(one["start_s"], one["records_per_s"]) for one in found] == [
        (0, 40),
        (0.25, 0),
        (0.5, 120),
    ]
    assert "mean_ms" not in found[1]
    assert (found[2]["mb_per_s"], found[2]["at_most_ms"]) == (0.12, 5)
    assert found[2]["mean_ms"] == pytest.approx(4)


def test_workers_that_report_at_different_moments_are_added_up():
    found = intervals([worker([10] * 4), worker([30] * 4, offset=0.1, latency=0.008), Progress()])
    assert [one["records_per_s"] for one in found] == pytest.approx([160] * 4)
    assert [one["mean_ms"] for one in found] == pytest.approx([7] * 4)


def test_without_acknowledgements_the_sent_records_count():
    (only,) = intervals([worker([10], acknowledges=False)])
    assert only == {"start_s": 0, "seconds": 0.25, "records_per_s": 40, "mb_per_s": 0.04}


def test_a_long_run_has_longer_intervals():
    found = intervals([worker([1] * 20_000)])
    assert INTERVALS_MAX / 3 < len(found) <= INTERVALS_MAX
    assert {round(one["records_per_s"], 6) for one in found} == {4}
    assert found[-1]["start_s"] > 4_900


def test_the_report_draws_the_intervals():
    row = Row(target="pegel", workload="throughput", case={"acks": "1"}, verified=True)
    row.figures = {"mb_per_s": 0.05, "records_per_s": 50.0}
    assert "in each interval" not in page(report(row))
    row.intervals = intervals([worker([10, 0, 30])])
    drawn = page(report(row))
    assert "Throughput in each interval" in drawn
    assert "Mean latency in each interval" in drawn


@pytest.mark.ci
@pytest.mark.process
async def test_each_codec_gets_a_row_with_its_intervals():
    async with FakeCluster() as cluster:
        load = "--acks", "1", "--compression", "none, GZIP,none", "--seconds", "1", "--warm-up", "0"
        code, out, err = await finished(
            await bench("latency", "-b", cluster.bootstrap, "--mode", "open", *load, "--json")
        )
    assert code == 0, err
    rows = json.loads(out)["rows"]
    assert [row["case"]["compression"] for row in rows] == ["none", "gzip"]
    assert all(row["intervals"] for row in rows)
