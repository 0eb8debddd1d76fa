"""``pegel bench baseline``: goals, their evaluation, and a run of one of its rows."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from dev.support.fake_broker import FakeCluster
from pegel_bench.report import goals as words
from pegel_bench.report.figures import COLUMNS
from pegel_bench.report.markdown import markdown
from pegel_bench.report.page import page
from pegel_bench.results.goals import Against, Goal
from pegel_bench.results.result import Report, Row
from pegel_bench.results.verdict import judge
from pegel_bench.workloads.baseline import SECTIONS
from tests.bench.reports import report as report_of
from tests.bench.running import bench, finished


def row(target: str, number: int, rate: float, **case: object) -> Row:
    return Row(
        target=target,
        workload="consume",
        case={"row": "r", **case},
        round=number,
        figures={"mb_per_s": rate, "records_per_s": rate},
    )


def report(goals: list[Goal], *rows: Row) -> Report:
    made = report_of(*rows)
    made.goals = goals
    return made


def goal(bound: float, *, less: bool = False, **more: object) -> Goal:
    fields: dict[str, object] = {"workload": "consume", "where": {"row": "r", "client": "a"}}
    return Goal(figure="mb_per_s", bound=bound, less=less, **(fields | more))  # type: ignore[arg-type]


ROUNDS = [
    row(target, number, rate, client="a")
    for number, (mine, other) in enumerate([(10, 5), (12, 5), (30, 10)], 1)
    for target, rate in (("pegel", mine), ("kafka", other))
]


@pytest.mark.parametrize(
    ("made", "holds", "median"),
    [
        (goal(2.4), True, 2.4),  # ratios 2.0, 2.4, 3.0 by round, and their median
        (goal(2.41), False, 2.4),
        (goal(12.0, less=True, against=Against.NOTHING), True, 12.0),
        (goal(11.9, less=True, against=Against.NOTHING), False, 12.0),
        (goal(1.0, where={"row": "r", "client": "nobody"}), None, None),
    ],
)
def test_a_goal_is_evaluated_with_the_median_of_the_rounds(
    made: Goal, holds: bool | None, median: float | None
) -> None:
    (verdict,) = judge(report([made], *ROUNDS))
    assert verdict.holds is holds
    assert (None if verdict.found is None else verdict.found.median) == median


def test_two_clients_on_the_same_cluster_are_compared() -> None:
    rows = [*ROUNDS, *(row("pegel", n, 4.0, client="b") for n in (1, 2, 3))]
    over = {"row": "r", "client": "b"}
    (verdict,) = judge(report([goal(3.0, against=Against.CASE, over=over)], *rows))
    assert verdict.found is not None
    assert verdict.found.median == pytest.approx(3.0)
    assert verdict.holds


def test_an_interrupted_row_is_not_evaluated_and_a_single_target_has_no_ratio() -> None:
    broken = row("pegel", 1, 99.0, client="a")
    broken.interrupted = True
    (verdict,) = judge(report([goal(1.0, against=Against.NOTHING)], broken))
    assert verdict.holds is None
    (verdict,) = judge(report([goal(1.0)], row("pegel", 1, 99.0, client="a")))
    assert verdict.holds is None


def test_goals_are_in_every_report_format() -> None:
    made = report([goal(2.0), goal(9.0), goal(1.0, where={"row": "none"})], *ROUNDS)
    assert words.tally(judge(made)).startswith("1 of 2 goals hold; 1 were not measured")
    for text in (markdown(made), page(made)):
        assert "1 of 2 goals hold" in text
        assert "missed" in text
    figure = "MB/s, relative to the other cluster"
    assert f"| r, client a | {figure} | ≥ 2× | 2.40 | 2.00-3.00 | 3 | holds |" in markdown(made)


def test_a_goal_names_the_value_it_is_compared_with() -> None:
    assert words.text(goal(0.5, less=True)) == (
        "r, client a: MB/s ≤ 0.5× that of the cluster given with --compare"
    )


def test_each_goal_refers_to_a_metric_of_its_workload() -> None:
    assert len({section.name for section in SECTIONS}) == len(SECTIONS)
    for section in SECTIONS:
        assert section.goals or section.name == "clients-as-called"  # only measured
        assert "," not in section.name
        for each in section.goals:
            shown = {column[0] for column in COLUMNS[each.workload]}
            assert each.figure in shown, (section.name, each.figure)


@pytest.mark.nightly
async def test_a_row_with_an_existing_cluster_is_measured_and_evaluated(tmp_path: Path) -> None:
    async with FakeCluster() as cluster:
        file = tmp_path / "tables.md"
        code, out, err = await finished(
            await bench(
                "baseline",
                "-b",
                cluster.bootstrap,
                "--rows",
                "footprint,one-at-a-time",
                "--rounds",
                "1",
                "--seconds",
                "0.5",
                "--warm-up",
                "0",
                "--json",
                "--markdown",
                str(file),
            )
        )
        assert code == 0, err
        assert "footprint: skipped" in err
        document = json.loads(out)
        assert {r["case"]["row"] for r in document["rows"]} == {"one-at-a-time"}
        assert {r["case"]["acks"] for r in document["rows"]} == {"1", "all"}
        assert {g["holds"] for g in document["goals"]} == {None}  # nothing to compare with
        assert "### latency" in file.read_text()


@pytest.mark.process
async def test_an_unknown_row_is_rejected_by_name() -> None:
    code, _, err = await finished(await bench("baseline", "--rows", "fetsch"))
    assert code == 2
    assert "'fetsch' is not one of footprint, produce-1mb" in err
