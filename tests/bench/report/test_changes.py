"""A run is compared with one that ``--json`` has saved."""

import json
from dataclasses import replace

import pytest
from click.testing import CliRunner

from pegel_bench.cli import bench as command
from pegel_bench.report import changes
from pegel_bench.report.files import document
from pegel_bench.report.page import page
from pegel_bench.results.result import Row
from pegel_bench.results.saved import read_saved
from tests.bench.reports import report


def run_of(values, figure="mb_per_s", workload="throughput", acks="all"):
    rows = [
        Row(target="pegel", workload=workload, case={"acks": acks}, round=n, figures={figure: v})
        for n, v in enumerate(values, 1)
    ]
    return report(*rows)


def compared(saved, now, limit=0.1, **how):
    return replace(run_of(now, **how), saved=run_of(saved, **how), max_regression=limit)


@pytest.mark.parametrize(
    ("saved", "now", "verdict"),
    [
        ([99, 100, 101], [74, 75, 76], "regression"),
        ([99, 100, 101], [92, 93, 94], "worse"),
        ([99, 100, 101], [124, 125, 126], "better"),
        ([85, 100, 101], [74, 75, 90], "in spread"),
        ([20, 99, 100, 101, 102], [73, 74, 75, 76, 200], "regression"),
        ([100], [49, 50, 51], "no verdict"),
        ([99, 100, 101], [50], "no verdict"),
    ],
)
def test_a_regression_exceeds_both_the_limit_and_the_spread(saved, now, verdict):
    found = compared(saved, now)
    assert [one.verdict for one in changes.changes(found)] == [verdict]
    assert bool(changes.misses(found)) == (verdict in {"regression", "no verdict"})


def test_a_longer_latency_is_worse_but_fails_only_with_a_limit():
    found = compared([2.0, 2.0], [2.5, 2.5], figure="p50_ms", workload="latency")
    assert changes.misses(found) == [
        "latency, acks=all: p50 ms has gone from 2.00 to 2.50 (+25%), but may be at most 10% worse"
    ]
    assert not changes.misses(replace(found, max_regression=None))


@pytest.mark.parametrize(
    ("workload", "figure", "now", "bounded", "verdict"),
    [
        ("latency", "p99_ms", 900, ["now"], "regression"),
        ("latency", "p99_ms", 50, ["now"], "no verdict"),
        ("latency", "p99_ms", 900, ["saved"], "no verdict"),
        ("latency", "p99_ms", 900, ["saved", "now"], "no verdict"),
        ("highest-rate", "records_per_s", 50, ["saved"], "regression"),
        ("highest-rate", "records_per_s", 50, ["now"], "no verdict"),
    ],
)
def test_a_lower_bound_gets_the_verdict_that_it_proves(workload, figure, now, bounded, verdict):
    found = compared([100, 100], [now, now], figure=figure, workload=workload)
    for name in bounded:
        for row in (found if name == "now" else found.saved).rows:
            row.lower_bounds = [figure]
    assert [one.verdict for one in changes.changes(found)] == [verdict]


def test_a_figure_that_the_system_does_not_provide_is_not_compared():
    unknown = [float("nan")] * 2
    assert not changes.changes(compared(unknown, unknown, figure="cpu_ms_per_mb"))


def test_a_limit_does_not_hold_if_the_runs_have_no_case_in_common():
    found = replace(compared([1, 1], [1, 1]), saved=run_of([1, 1], acks="1"))
    assert "nothing could be compared" in changes.misses(found)[0]
    assert "lacks 1 of the cases" in changes.summary(found)


def test_the_page_has_both_runs_and_names_what_else_differs(tmp_path):
    old = run_of([99.0, 101.0])
    old.environment |= {"cpu": "<b>\x1b", "at": "last week", "copy_gb_per_s": 9.0}
    old.targets["pegel"] = {"version": "0", "settings": {"a": "b"}}
    (tmp_path / "old.json").write_text(json.dumps(document(old)), "utf-16")
    now = replace(run_of([50.0, 51.0]), saved=read_saved(f"{tmp_path}/old.json"))
    now.targets["pegel"]["settings"] = {}
    _, *others = changes.differences(now)
    assert others == ["version: was 0, is 1", "settings: was a=b, is none"]
    text = page(now)
    assert "cpu: was &lt;b&gt;" in text
    assert "\x1b" not in text
    assert "100 MB/s</b> <span>saved run</span>" in text
    assert [row["target"] for row in document(now)["rows"]] == ["pegel", "pegel"]


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("--compare one.json --max-regression 10%", "a single round gets no verdict"),
        ("--compare two.json --max-regression 10% --rounds 1", "a single round gets no verdict"),
        ("--compare two.json --max-regression 0.1", "not a percentage such as 10%"),
        ("--compare two.json --compare one.json", "only one saved run"),
        ("--compare two.json --html two.json", "would overwrite the file of --compare"),
        ("--compare empty.json", "is not a saved run"),
        ("--compare other.json", "is not a saved run"),
        ("--compare missing.json", "is not kafka, no-sync, NAME=HOST:PORT or a file"),
        ("--max-regression 10%", "needs --compare FILE"),
    ],
)
def test_a_comparison_that_cannot_work_is_refused(tmp_path, monkeypatch, arguments, said):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "one.json").write_text(json.dumps(document(run_of([1.0]))))
    (tmp_path / "two.json").write_text(json.dumps(document(run_of([1.0, 1.0]))))
    (tmp_path / "empty.json").write_text("")
    (tmp_path / "other.json").write_text("[1]")
    result = CliRunner().invoke(command, arguments.split())
    assert result.exit_code == 2
    assert said in " ".join(result.output.split())
