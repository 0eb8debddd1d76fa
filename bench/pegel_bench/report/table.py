"""The result tables at the end of a run."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from rich.console import Console
from rich.text import Text

from pegel_bench.report.changes import BETTER, NO_VERDICT, WORSE
from pegel_bench.report.conditions import conditions
from pegel_bench.report.figures import COLUMNS, HEADLINE, Figure, figure_of
from pegel_bench.results.result import (
    RATE_STEPS,
    Report,
    Row,
    figure_summary,
    grouped,
    ratio,
    summarize,
)
from pegel_bench.systems.targets import TWIN_SUFFIX
from pegel_tools.cli.shared.tables import show_table


def summary_rows(report: Report) -> list[tuple[str, list[str], list[list[str]]]]:
    """(workload, headings, rows): medians over the rounds, one row for each case and target."""
    tables = []
    workloads = list(dict.fromkeys(row.workload for row in report.rows))
    for workload in workloads:
        rows = [row for row in report.rows if row.workload == workload]
        if workload == RATE_STEPS:  # a repeated step replaces the earlier one
            rows = list({(row.key, row.target, row.round): row for row in rows}.values())
            rows.sort(key=lambda row: (row.mode, row.figures.get("offered_per_s", 0.0)))
        columns = [c for c in COLUMNS[workload] if any(c.name in row.figures for row in rows)]
        cases = list(dict.fromkeys(key for row in rows for key in row.case))
        several = len({row.target for row in rows}) > 1
        headings = [
            *cases,
            *(["target"] if several else []),
            *(c.heading for c in columns),
            "checked",
        ]
        lines = []
        for by_target in grouped(rows).values():
            for target, group in by_target.items():
                case = [str(group[0].case.get(name, "")) for name in cases]
                cells = [_cell(group, c) for c in columns]
                lines.append([*case, *([target] if several else []), *cells, checked(group)])
        tables.append((workload, headings, lines))
    return tables


def _cell(group: Sequence[Row], figure: Figure) -> str:
    summary = figure_summary(group, figure.name)
    if summary is None:
        return ""
    text = figure.at_least(group) + figure.number(summary.median)
    if summary.rounds > 2 and not figure.is_whole:
        text += f" ({figure.spread(group)})"
    return text


def checked(group: Sequence[Row]) -> str:
    """What the check of the log says about these rows."""
    if any(not row.ok for row in group):
        return "LOST" if any(row.has_losses for row in group) else "FAILED"
    if any(row.interrupted for row in group):
        return "interrupted"
    if any(row.has_losses for row in group):
        return "expected loss"
    return "all there" if all(row.verified for row in group) else "-"


def _pairs(names: list[str]) -> list[tuple[str, str]]:
    """Pair the first target with each other one, but its twin without syncs with Kafka."""
    twin = names[0] + TWIN_SUFFIX if len(names) > 1 and "kafka" in names else None
    return [(name, "kafka") if name == twin else (names[0], name) for name in names[1:]]


def ratio_rows(
    report: Report,
    name_of: Callable[[Figure], str] = lambda figure: figure.heading,
) -> list[list[str]]:
    """[workload, case, figure, ratio, spread, verdict] of the first target against each other."""
    lines = []
    for (workload, label), by_target in grouped(report.rows).items():
        names = [name for name in report.targets if name in by_target]
        for one, other in _pairs(names):
            headline = [figure_of(workload, name) for name in HEADLINE[workload]]
            for figure in headline:
                found = ratio(by_target[one], by_target[other], figure.name)
                if found is None:
                    continue
                better = found.median < 1 if figure.less_is_better else found.median > 1
                verdict = BETTER if better else WORSE
                lines.append(
                    [
                        workload,
                        label,
                        name_of(figure),
                        f"{one} / {other}",
                        f"{found.median:.2f}",
                        f"{found.low:.2f}-{found.high:.2f}",
                        str(found.rounds),
                        verdict if found.rounds > 1 else NO_VERDICT,
                    ]
                )
    return lines


def show(console: Console, report: Report) -> None:
    """Print tables, ratios, notes and the verdict."""
    if not report.rows:
        console.print("nothing was measured")
        return
    for workload, headings, lines in summary_rows(report):
        rounds = summarize([row.round for row in report.rows if row.workload == workload]).high
        title = workload if rounds < 2 else f"{workload}: median of {rounds:.0f} rounds (range)"
        rows = [row for row in report.rows if row.workload == workload]
        keys = len({name for row in rows for name in row.case}) + ("target" in headings)
        right = range(keys, len(headings) - 1)
        show_table(console, headings, lines, title=title, right=right, keys=keys, verdict=True)
    if ratios := ratio_rows(report):
        colours = {BETTER: "green", WORSE: "yellow"}
        show_table(
            console,
            ("workload", "case", "figure", "targets", "ratio", "range", "rounds", ""),
            [[*r[:-1], Text(r[-1], colours.get(r[-1], "dim"))] for r in ratios],
            title="ratios, round by round: median and range",
            right=(4, 5, 6),
            keys=3,
            verdict=True,
        )
    console.print(Text(conditions(report)))
    show_findings(console, report)


def show_findings(console: Console, report: Report) -> None:
    """Print the notes and the failures."""
    in_one_line = not console.is_terminal  # a terminal would break a line inside a number
    for note in report.notes:
        console.print(Text(f"note: {note}"), soft_wrap=in_one_line)
    for failure in report.failures:
        console.print(Text.assemble(("FAILED", "bold red"), f": {failure}"), soft_wrap=in_one_line)
