"""Goals and their results as text."""

from __future__ import annotations

from collections.abc import Sequence

from rich.console import Console
from rich.text import Text

from pegel_bench.goals import Against, Goal
from pegel_bench.report.table import heading, number
from pegel_bench.result import Report
from pegel_bench.verdict import GoalVerdict, judge
from pegel_tools.cli.tables import show_table

HEADINGS = ("row", "figure", "goal", "median", "range", "rounds", "")
_CONTEXT = "row"


def text(goal: Goal) -> str:
    """The goal in one line."""
    other = "the cluster given with --compare" if goal.against is Against.TARGET else _other(goal)
    whose = f" that of {other}" if other else ""
    return f"{label(goal)}: {heading(goal.figure)} {_bound(goal)}{whose}"


def label(goal: Goal) -> str:
    """What is measured, in one line."""
    case = ", ".join(f"{key} {value}" for key, value in goal.where.items() if key != _CONTEXT)
    row = str(goal.where.get(_CONTEXT, goal.workload))
    return f"{row}, {case}" if case else row


def lines(verdicts: Sequence[GoalVerdict]) -> list[list[str]]:
    """A row of cells for each verdict, matching HEADINGS."""
    found = []
    for verdict in verdicts:
        goal, summary = verdict.goal, verdict.found
        cells = ["", "", ""]
        if summary is not None:
            kind = "rate"
            cells = [
                number(summary.median, kind),
                f"{number(summary.low, kind)}-{number(summary.high, kind)}",
                str(summary.rounds),
            ]
        held = {True: "holds", False: "missed", None: "not measured"}[verdict.holds]
        other = _other(goal)
        figure = heading(goal.figure) + (f", relative to {other}" if other else "")
        found.append([label(goal), figure, _bound(goal), *cells, held])
    return found


def tally(verdicts: Sequence[GoalVerdict]) -> str:
    """How many goals were met, in one sentence."""
    judged = [verdict.holds for verdict in verdicts if verdict.holds is not None]
    left = len(verdicts) - len(judged)
    sentence = f"{sum(judged)} of {len(judged)} goals hold"
    return sentence + (f"; {left} were not measured (most need --compare)" if left else "")


def show(console: Console, report: Report) -> None:
    """Print a table of the verdicts; nothing if the run has no goals."""
    verdicts = judge(report)
    if not verdicts:
        return
    colours = {"holds": "green", "missed": "yellow"}
    numbers = {"goal", "median", "range", "rounds"}
    show_table(
        console,
        HEADINGS,
        [[*line[:-1], Text(line[-1], colours.get(line[-1], "dim"))] for line in lines(verdicts)],
        title="goals: median of the rounds",
        right=[i for i, name in enumerate(HEADINGS) if name in numbers],
    )
    console.print(tally(verdicts), highlight=False)


def _bound(goal: Goal) -> str:
    unit = "×" if goal.against is not Against.NOTHING else ""
    return f"{'≤' if goal.less else '≥'} {goal.bound:,.5g}{unit}"


def _other(goal: Goal) -> str:
    """What the figure is compared with; "" for an absolute goal."""
    if goal.against is Against.TARGET:
        return "the other cluster"
    if goal.against is Against.CASE:
        return ", ".join(f"{key} {value}" for key, value in goal.over.items() if key != _CONTEXT)
    return ""
