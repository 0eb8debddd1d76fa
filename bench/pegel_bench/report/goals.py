"""Goals and their results as text."""

from __future__ import annotations

from collections.abc import Sequence

from rich.console import Console
from rich.text import Text

from pegel_bench.report.figures import figure_of, number
from pegel_bench.results.cases import case_words
from pegel_bench.results.goals import Against, Goal
from pegel_bench.results.result import Report
from pegel_bench.results.verdict import GoalVerdict, judge
from pegel_tools.cli.shared.tables import show_table

HEADINGS = ("row", "figure", "goal", "median", "range", "rounds", "")
_CONTEXT = "row"


def text(goal: Goal) -> str:
    """The goal in one line."""
    other = "the cluster given with --compare" if goal.against is Against.TARGET else _other(goal)
    whose = f" that of {other}" if other else ""
    return f"{label(goal)}: {_heading(goal)} {_bound(goal)}{whose}"


def label(goal: Goal) -> str:
    """What is measured, in one line."""
    case = case_words(goal.where, _CONTEXT)
    row = str(goal.where.get(_CONTEXT, goal.workload))
    return f"{row}, {case}" if case else row


def lines(verdicts: Sequence[GoalVerdict]) -> list[list[str]]:
    """A row of cells for each verdict, matching HEADINGS."""
    found = []
    for verdict in verdicts:
        goal, summary = verdict.goal, verdict.found
        cells = ["", "", ""]
        if summary is not None:
            cells = [
                number(summary.median),
                f"{number(summary.low)}-{number(summary.high)}",
                str(summary.rounds),
            ]
        held = {True: "holds", False: "missed", None: "not measured"}[verdict.holds]
        other = _other(goal)
        figure = _heading(goal) + (f", relative to {other}" if other else "")
        found.append([label(goal), figure, _bound(goal), *cells, held])
    return found


def tally(verdicts: Sequence[GoalVerdict]) -> str:
    """How many goals were met, in one sentence."""
    judged = [verdict.holds for verdict in verdicts if verdict.holds is not None]
    left = len(verdicts) - len(judged)
    sentence = f"{sum(judged)} of {len(judged)} goals hold"
    if left:
        sentence += f"; {left} were not measured"
    if any(v.holds is None and v.goal.against is Against.TARGET for v in verdicts):
        sentence += " (most need --compare)"
    return sentence


def misses(verdicts: Sequence[GoalVerdict]) -> list[str]:
    """A sentence for each absolute goal that was not shown to hold."""
    found = []
    for verdict in verdicts:
        goal = verdict.goal
        figure = figure_of(goal.workload, goal.figure)
        limit = f"{'at most' if goal.less else 'at least'} {goal.bound:,.10g} {figure.unit}"
        what = f"{label(goal)}: {figure.title or 'the throughput'}"
        if verdict.found is None:
            found.append(f"{what} was not measured, but must be {limit}")
        elif not verdict.holds:
            value = f"{figure.number(verdict.found.median)} {figure.unit}"
            found.append(f"{what} is {value}, but must be {limit}")
    return found


def show(console: Console, report: Report) -> None:
    """Print a table of the verdicts; nothing if the run has no goals."""
    verdicts = judge(report)
    if not verdicts:
        return
    colours = {"holds": "green", "missed": "yellow"}
    numbers = {"goal", "median", "range", "rounds"}
    console.print()
    show_table(
        console,
        HEADINGS,
        [[*line[:-1], Text(line[-1], colours.get(line[-1], "dim"))] for line in lines(verdicts)],
        title="goals: median of the rounds",
        right=[i for i, name in enumerate(HEADINGS) if name in numbers],
        verdict=True,
    )
    console.print(tally(verdicts), highlight=False)


def _heading(goal: Goal) -> str:
    return figure_of(goal.workload, goal.figure).heading


def _bound(goal: Goal) -> str:
    unit = "×" if goal.against is not Against.NOTHING else ""
    return f"{'≤' if goal.less else '≥'} {goal.bound:,.7g}{unit}"


def _other(goal: Goal) -> str:
    """What the figure is compared with; "" for an absolute goal."""
    if goal.against is Against.TARGET:
        return "the other cluster"
    if goal.against is Against.CASE:
        return ", ".join(f"{key} {value}" for key, value in goal.over.items() if key != _CONTEXT)
    return ""
