"""Checks whether the rounds of a run meet its goals."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from pegel_bench.results.goals import Against, Goal
from pegel_bench.results.result import Report, Row, Summary, figure_summary, ratio


@dataclass(frozen=True, slots=True)
class GoalVerdict:
    """A goal and the measured value; ``found`` is None if the run has no rows for it."""

    goal: Goal
    found: Summary | None

    @property
    def holds(self) -> bool | None:
        """Whether the median of the rounds meets the goal; None if it was not measured."""
        if self.found is None:
            return None
        if self.goal.less:
            return self.found.median <= self.goal.bound
        return self.found.median >= self.goal.bound


def judge(report: Report) -> list[GoalVerdict]:
    """Check each goal with the first target's figures; the second target is used for comparison."""
    return [GoalVerdict(goal, _found(goal, report)) for goal in report.goals]


def _found(goal: Goal, report: Report) -> Summary | None:
    first, *others = report.targets
    mine = _rows(report, first, goal.workload, goal.where)
    if goal.against is Against.NOTHING:
        return figure_summary(mine, goal.figure)
    if goal.against is Against.TARGET:
        if not others:
            return None
        return ratio(mine, _rows(report, others[0], goal.workload, goal.where), goal.figure)
    other = _rows(report, first, goal.workload, {**goal.where, **goal.over})
    summary, divisor = figure_summary(mine, goal.figure), figure_summary(other, goal.figure)
    if summary is None or divisor is None or not divisor.median:
        return None
    by = divisor.median
    return Summary(summary.median / by, summary.low / by, summary.high / by, summary.rounds)


def _rows(report: Report, target: str, workload: str, where: Mapping[str, object]) -> list[Row]:
    return [
        row
        for row in report.rows
        if row.target == target
        and row.workload == workload
        and where.items() <= row.case.items()
        and not row.interrupted
    ]
