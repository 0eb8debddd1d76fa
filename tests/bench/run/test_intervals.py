"""The figures of each interval show a stall, and stay few in a long run."""

import json

import pytest

from dev.support.fake_broker import FakeCluster
from pegel_bench.load.latencies import Latencies
from pegel_bench.load.spec import LoadResult
from pegel_bench.report.page import page
from pegel_bench.results.result import Row
from pegel_bench.run.intervals import INTERVALS_MAX, Progress, intervals
from tests.bench.reports import report
from tests.bench.running import bench, finished


def worker(records_by_step, *, offset=0.0, latency=0.004, acknowledges=True, reported=None):
    """Only the first ``reported`` steps have a report; the result has all of them."""
    progress, latencies, total = Progress(has_responses=acknowledges), Latencies(), 0
    for step, records in enumerate(records_by_step, 1):
        total += records
        for _ in range(records * acknowledges):
            latencies.add(latency)
        if reported is None or step <= reported:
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
    result = LoadResult(began_at=100, seconds=len(records_by_step) / 4, bytes=1000 * total)
    result.sent, result.acknowledged = total, total * acknowledges
    return progress, result


def rates(found):
    return [one["records_per_s"] for one in found]


def test_a_stall_is_an_interval_without_records_even_at_the_end():
    found = intervals([worker([10, 0, 30, 0, 0])], 1.25)
    assert [one["start_s"] for one in found] == [0, 0.25, 0.5, 0.75, 1]
    assert rates(found) == [40, 0, 120, 0, 0]
    assert "mean_ms" not in found[1]
    assert (found[2]["mb_per_s"], found[2]["at_most_ms"]) == (0.12, 5)
    assert found[2]["mean_ms"] == pytest.approx(4)


def test_a_final_report_right_after_another_one_counts():
    progress, result = worker([10, 0, 0])
    (latencies := Latencies()).add(2.0)
    for _ in range(10):
        latencies.add(0.004)
    progress.add({"at": 100.76, "buckets": latencies.buckets, "latency_sum": latencies.total})
    result.acknowledged, result.seconds = 11, 0.76
    assert intervals([(progress, result)], 0.76)[-1]["mean_ms"] == pytest.approx(2000)


def test_records_after_the_last_report_count():
    assert rates(intervals([worker([10, 20, 40], reported=1)], 0.75)) == [40, 120]


def test_workers_that_report_at_different_moments_add_up_to_the_result():
    late = worker([30] * 4, offset=0.1, latency=0.008)
    found = intervals([worker([10] * 4), late, (Progress(), LoadResult())], 1.0)
    assert sum(one["records_per_s"] * one["seconds"] for one in found) == pytest.approx(160)
    assert [one["mean_ms"] for one in found] == pytest.approx([7] * 4)


def test_without_acknowledgements_the_sent_records_count():
    (only,) = intervals([worker([10], acknowledges=False)], 0.25)
    assert only == {"start_s": 0, "seconds": 0.25, "records_per_s": 40, "mb_per_s": 0.04}


def test_with_high_watermarks_records_count_when_the_replicas_have_them():
    warm_up = 500
    samples = [(99.9, 400), *((100 + n / 4, warm_up + 20 * n) for n in (1, 2, 3)), (105, 580)]
    found = intervals([worker([40, 40, 0, 0], acknowledges=False)], 1.0, samples)
    assert rates(found) == pytest.approx([80] * 4)
    assert [one["mb_per_s"] for one in found] == pytest.approx([0.08] * 4)


def test_high_watermarks_show_a_stall_during_which_the_worker_does_not_report():
    samples = [(100.25, 10), (100.75, 10), (101, 40)]
    found = intervals([worker([10] * 4, acknowledges=False, reported=1)], 1.0, samples)
    assert rates(found) == pytest.approx([40, 0, 0, 120])


def test_a_long_run_has_longer_intervals():
    found = intervals([worker([1] * 20_000)], 5_000)
    assert INTERVALS_MAX / 3 < len(found) <= INTERVALS_MAX
    assert {round(rate, 6) for rate in rates(found)} == {4}
    assert found[-1]["start_s"] + found[-1]["seconds"] == 5_000


def test_the_report_draws_the_intervals():
    row = Row(target="pegel", workload="throughput", case={"acks": "1"}, verified=True)
    row.figures = {"mb_per_s": 0.05, "records_per_s": 50.0}
    assert "in each interval" not in page(report(row))
    row.intervals = intervals([worker([10, 0, 30])], 0.75)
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
    for row in rows:
        figures, found = row["figures"], row["intervals"]
        assert sum(one["seconds"] for one in found) == pytest.approx(figures["seconds"])
        records = sum(one["records_per_s"] * one["seconds"] for one in found)
        assert records == pytest.approx(figures["acknowledged"])
