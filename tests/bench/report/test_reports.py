"""Latencies, ratios and reports, from known numbers."""

from __future__ import annotations

import io
import itertools
import re
import xml.etree.ElementTree as ElementTree

import pytest
from rich.console import Console

from pegel_bench.load.latencies import Latencies, curve_ms, merge, percentiles_ms
from pegel_bench.load.spec import ConsumeLoad, LoadResult, ProduceLoad
from pegel_bench.report import svg
from pegel_bench.report.figures import HEADLINE
from pegel_bench.report.files import document
from pegel_bench.report.markdown import markdown
from pegel_bench.report.metrics import Metrics
from pegel_bench.report.page import page
from pegel_bench.report.table import ratio_rows, show, summary_rows
from pegel_bench.results.result import Row
from pegel_bench.results.rows import to_row
from pegel_bench.run.fleet import add_up
from pegel_bench.systems.targets import Target
from tests.bench.reports import report


def row(target: str, number: int, rate: float, **more: object) -> Row:
    return Row(
        target=target,
        workload="throughput",
        case={"acks": "all"},
        round=number,
        figures={"mb_per_s": rate, "records_per_s": rate * 1e4, "p50_ms": 1.0, "p99_ms": 2.0},
        curve=[(0.0, 0.5), (50.0, 1.0), (99.0, 2.0)],
        verified=True,
        **more,  # type: ignore[arg-type]
    )


def test_percentiles_have_three_digits() -> None:
    latencies = Latencies()
    for i in range(1, 1001):
        latencies.add(i / 1000)
    found = percentiles_ms(latencies.histogram)
    for name, wanted in (("p50", 500), ("p90", 900), ("p99", 990), ("p99.9", 999), ("max", 1000)):
        assert abs(found[name] / wanted - 1) < 0.002, name
    assert sum(latencies.buckets) == 1000
    assert curve_ms(latencies.histogram)[0][0] == 0.0


def test_histograms_of_several_processes_are_added_up() -> None:
    slow, quick = Latencies(), Latencies()
    for _ in range(99):
        quick.add(0.001)
    slow.add(5.0)
    results = [
        LoadResult(histogram=x.encode(), seconds=1.0, sent=n, verified=True)
        for x, n in ((slow, 1), (quick, 99))
    ]
    total = add_up(results)
    found = percentiles_ms(merge([total.histogram]))
    assert total.sent == 100
    assert abs(found["p50"] - 1.0) < 0.01
    assert abs(found["max"] / 5000 - 1) < 0.002


def test_the_cpu_time_of_shared_brokers_counts_once() -> None:
    assert add_up([LoadResult(broker_cpu_seconds=s) for s in (1.0, 1.1)]).broker_cpu_seconds == 1.1


def test_the_ratios_in_json_keep_their_names() -> None:
    figures = {name: 1.0 for names in HEADLINE.values() for name in names}
    rows = [
        Row(target=target, workload=workload, case={}, figures=figures)
        for workload in HEADLINE
        for target in ("pegel", "kafka")
    ]
    found: dict[str, list[str]] = {}
    for ratio in document(report(*rows))["ratios"]:
        found.setdefault(ratio["workload"], []).append(ratio["figure"])
    assert {workload: ", ".join(names) for workload, names in found.items()} == {
        "throughput": "MB/s, broker CPU ms/MB",
        "latency": "p50 ms, p99 ms, p99.9",
        "consume": "MB/s",
        "end-to-end": "consumed p50 ms, p99",
        "failover": "longest gap ms",
        "footprint": "ready s, MB each, idle CPU % each, MB after load",
        "pressure": "p50 ms, p99 ms, max, change p50 ms, slowest",
        "impaired": "p50 ms, p99 ms, max",
        "transactions": "requests/s, p50 ms, p99 ms",
        "rebalance": "stable s, longest wait ms, where moved, all joined s, broker CPU s",
        "queue": "records/s, p50 ms, p99 ms, all joined s",
        "clients": "records/s",
        "crowd-clients": "all brokers' CPU %, MB each, p50 ms, p99 ms, p99",
        "crowd-groups": "all joined s, all brokers' CPU %, MB each, p50 ms, p99 ms",
        "crowd-partitions": "a record in each s, MB each, idle CPU % each, metadata ms, "
        "longest gap ms, all killed, back s",
        "sweep": "requests/s, broker CPU µs/request",
        "highest-rate": "records/s",
        "backlog": "time to catch up s, consumed p50 during ms, consumed p99 during ms",
    }


def test_ratios_are_computed_by_round() -> None:
    lines = ratio_rows(
        report(
            row("pegel", 1, 100),
            row("kafka", 1, 50),
            row("kafka", 2, 100),
            row("pegel", 2, 150),
            row("pegel", 3, 90),
            row("kafka", 3, 100),
        )
    )
    assert lines == [
        ["throughput", "acks all", "MB/s", "pegel / kafka", "1.50", "0.90-2.00", "3", "better"]
    ]


def test_the_ratio_of_a_single_round_gets_no_verdict() -> None:
    (line,) = ratio_rows(report(row("pegel", 1, 100), row("kafka", 1, 50)))
    assert line[4:] == ["2.00", "2.00-2.00", "1", "no verdict"]


def test_an_unfinished_gap_is_a_lower_bound_and_has_no_ratio() -> None:
    """Runs with Kafka are longer: the ratio would be that of the durations."""

    def gap(target: str, number: int, milliseconds: float, *bounds: str) -> Row:
        return Row(
            target=target,
            workload="failover",
            case={"how": "stop"},
            round=number,
            figures={"gap_ms": milliseconds},
            lower_bounds=list(bounds),
        )

    found = report(gap("pegel", 1, 5000, "gap_ms"), gap("kafka", 1, 18000, "gap_ms"))
    assert not ratio_rows(found)
    ((_, _, lines),) = summary_rows(found)
    assert [line[2] for line in lines] == ["≥ 5,000", "≥ 18,000"]
    found.rows += [gap("pegel", 2, 50), gap("kafka", 2, 100)]
    ((*_, median, _, rounds, _),) = ratio_rows(found)
    assert (median, rounds) == ("0.50", "1")


def test_lost_records_are_in_every_report() -> None:
    lost = row("pegel", 1, 100, ok=False)
    lost.figures["lost"] = 7
    found = report(lost)
    assert not found.ok
    text = io.StringIO()
    show(Console(file=text, width=120), found)
    assert "FAILED: pegel, acks all: 7 acknowledged records lost" in text.getvalue()
    assert "7 acknowledged records lost" in page(found)


def test_every_plot_is_well_formed_and_escaped() -> None:
    rows = [row("pegel", 1, 100), row("k<afka", 1, 50)]
    failed = Row(
        target="pegel",
        workload="failover",
        case={"how": "kill", "client": "prober"},
        figures={"gap_ms": 50.0},
        series=[(-10.0, 1.0), (40.0, 1.0)],
        events=[(0.0, "SIGKILL"), (40.0, "acknowledged again")],
    )
    grown = [
        Row(
            target="pegel",
            workload="sweep",
            case={"partitions": n},
            figures={"cpu_us_per_request": 100.0 + n, "p50_ms": 1.0, "p99_ms": 2.0},
        )
        for n in (1, 1000)
    ]
    text = page(report(*rows, failed, *grown))
    plots = re.findall(r"<svg.*?</svg>", text, re.DOTALL)
    assert len(plots) == 1 + 3 * 2  # a timeline, and three curves with their legends
    for plot in plots:
        ElementTree.fromstring(plot)
    assert "k<afka" not in text
    assert "pegel bench &lt;test&gt;" in text


def test_labels_of_events_a_millisecond_apart_do_not_overlap() -> None:
    names = ("SIGKILL", "noticed", "fenced", "elected", "longest gap ends")
    plot = svg.timeline([-5.0, 31.0], [(float(i), n) for i, n in enumerate(names)], "ms", "c")
    said = {e.text or "": float(e.get("y", 0)) for e in ElementTree.fromstring(plot).iter("text")}
    heights = sorted(y for text, y in said.items() if text.startswith(names))
    assert len(heights) == len(names)
    assert all(b - a >= 10 for a, b in itertools.pairwise(heights))
    strokes = re.search(r'class="strokes c" d="M[\d.]+ ([\d.]+)v', plot)
    assert strokes is not None
    assert heights[-1] < float(strokes[1])


def test_the_markdown_report_contains_the_conditions_of_the_run() -> None:
    found = report(row("pegel", 1, 100))
    found.setup |= {"replication": 3, "min.insync.replicas": 2, "rounds": 5, "first_warm_up": 8.0}
    found.targets["pegel"]["syncs"] = "writes are not synced"
    text = markdown(found)
    for part in (
        "Replication factor 3, min.insync.replicas=2, writes are not synced",
        "seed 0",
        "Rounds 5",
        "of warm-up before the first 8.0",
    ):
        assert part in text


def _samples(metrics: Metrics) -> dict[tuple[str, str, str], float]:
    return {
        (
            s.name.removeprefix("pegel_bench_"),
            s.labels.get("acks", ""),
            s.labels.get("le", ""),
        ): s.value
        for family in metrics.collect()
        for s in family.samples
    }


def _load(acks: int = -1, rate: float = 0.0) -> ProduceLoad:
    return ProduceLoad(bootstrap="", topic="t", acks=acks, rate=rate)


def test_metrics_include_running_and_completed_loads() -> None:
    metrics = Metrics()
    metrics.begin([_load()])
    buckets = [0] * 17
    buckets[3] = 5
    running = {"sent": 6, "acknowledged": 5, "buckets": buckets, "latency_sum": 0.01}
    metrics.update("pegel, acks all", "measure", [running])
    metrics.update("pegel, acks all", "verify", [{"checked": 5}])
    finished = row("pegel", 1, 1.0)
    finished.figures |= {"sent": 6, "acknowledged": 5, "lost": 1}
    for step in (False, True):
        if step:
            metrics.begin([])
            metrics.done(finished)
        samples = _samples(metrics)
        assert samples["records_sent_total", "", ""] == 6
        assert samples["records_acked_total", "", ""] == 5
        assert samples["records_lost_total", "", ""] == step
        assert samples["ack_duration_seconds_count", "all", ""] == 5
        assert samples["ack_duration_seconds_sum", "all", ""] == 0.01
        assert samples["ack_duration_seconds_bucket", "all", "0.001"] == 0
        assert samples["ack_duration_seconds_bucket", "all", "0.002"] == 5


def test_records_and_bytes_are_counted_for_each_ack_mode() -> None:
    metrics = Metrics()
    for acks, acknowledged in ((0, 0), (-1, 8), (-1, 8)):
        metrics.begin([_load(acks)])
        for part in (0.5, 1):
            told = {"sent": 10 * part, "acknowledged": acknowledged * part, "bytes": 800 * part}
            metrics.update("", "measure", [told])
        metrics.begin([])
    metrics.begin([ConsumeLoad()])
    metrics.update("", "measure", [{"acknowledged": 5, "bytes": 500}])
    samples = _samples(metrics)
    modes = "0", "1", "all"
    assert [samples["written_records_total", acks, ""] for acks in modes] == [10, 0, 16]
    assert [samples["written_bytes_total", acks, ""] for acks in modes] == [800, 0, 1600]


def test_latencies_are_reported_by_acks_and_by_outcome() -> None:
    metrics = Metrics()
    buckets = [1] * 17
    told = {
        "buckets": buckets,
        "latency_sum": 1.0,
        "end_to_end_buckets": buckets,
        "end_to_end_sum": 2.0,
    }
    for acks in (1, -1):
        metrics.begin([_load(acks)])
        metrics.update("", "measure", [told, told])
        metrics.begin([])
        metrics.done(row("pegel", 1, 1.0))
    samples = _samples(metrics)
    for name in ("1", "all"):
        assert samples["ack_duration_seconds_count", name, ""] == 34
        assert samples["end_to_end_duration_seconds_count", name, ""] == 34
        assert samples["end_to_end_duration_seconds_sum", name, ""] == 4.0


def test_the_requested_rate_is_that_of_the_running_loads() -> None:
    metrics = Metrics()
    assert _samples(metrics)["target_rate", "", ""] == 0
    metrics.begin([_load(rate=100.0), _load(rate=50.0)])
    assert _samples(metrics)["target_rate", "", ""] == 150
    metrics.begin([])
    assert _samples(metrics)["target_rate", "", ""] == 0


def test_totals_never_decrease_between_rows_with_simultaneous_loads() -> None:
    metrics = Metrics()
    metrics.update("", "measure", [{"sent": 6, "acknowledged": 6}, {"sent": 4, "acknowledged": 4}])
    seen = [_samples(metrics)["records_sent_total", "", ""]]
    for sent in (6, 4):
        one = row("pegel", 1, 1.0)
        one.figures |= {"sent": sent, "acknowledged": sent}
        metrics.done(one)
        seen.append(_samples(metrics)["records_sent_total", "", ""])
    assert seen == [10, 10, 10]


@pytest.mark.parametrize(
    ("answered", "sent_rate", "is_said"),
    [(2_364, 3_000.0, True), (2_960, 3_000.0, False), (2_364, 0.0, False)],
)
def test_a_cluster_that_falls_behind_the_requested_rate_is_reported(
    answered: int, sent_rate: float, is_said: bool
) -> None:
    result = LoadResult(seconds=1.0, requests=answered, sent_rate=sent_rate)
    row = to_row(result, Target("kafka", "h:1", "4"), {}, "latency", 1)
    said = "kafka answered only 2,364 of 3,000 requests a second"
    assert any(said in note for note in row.notes) is is_said


def test_the_reported_rate_is_one_that_followers_sustain() -> None:
    result = LoadResult(seconds=2.0, bytes=300_000_000, requests=300, replication_seconds=1.0)
    figures = to_row(result, Target("pegel", "h:1", "1"), {}, "throughput", 1).figures
    assert figures["mb_per_s"] == 100
