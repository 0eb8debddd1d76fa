"""The result tables at the end of a run."""

from __future__ import annotations

import math
from collections.abc import Sequence

from rich.console import Console
from rich.text import Text

from pegel_bench.result import Report, Row, figure_summary, grouped, ratio, summarize
from pegel_tools.cli.tables import show_table

# Workload → columns: figure, heading, format, whether less is better.
Column = tuple[str, str, str, bool]
_LATENCY: tuple[Column, ...] = (
    ("p50_ms", "p50 ms", "ms", True),
    ("p90_ms", "p90", "ms", True),
    ("p99_ms", "p99", "ms", True),
    ("p99.9_ms", "p99.9", "ms", True),
    ("max_ms", "max", "ms", True),
)
COLUMNS: dict[str, tuple[Column, ...]] = {
    "throughput": (
        ("mb_per_s", "MB/s", "rate", False),
        ("records_per_s", "records/s", "count", False),
        # With acks=1, rates count up to the last response, but processor time until all replicas
        # have caught up: sustained throughput cannot exceed this rate.
        ("replicated_mb_per_s", "replicated", "rate", False),
        ("p50_ms", "p50 ms", "ms", True),
        ("p99_ms", "p99 ms", "ms", True),
        ("cpu_ms_per_mb", "broker CPU ms/MB", "rate", True),
    ),
    "latency": (
        ("requests_per_s", "requests/s", "count", False),
        *_LATENCY,
        ("cpu_us_per_request", "broker CPU µs/request", "rate", True),
    ),
    "consume": (
        ("mb_per_s", "MB/s", "rate", False),
        ("records_per_s", "records/s", "count", False),
    ),
    "end-to-end": (
        ("consumed_p50_ms", "consumed p50 ms", "ms", True),
        ("consumed_p99_ms", "p99", "ms", True),
        ("consumed_p99.9_ms", "p99.9", "ms", True),
        ("consumed_max_ms", "max", "ms", True),
        ("p50_ms", "acknowledged p50 ms", "ms", True),
        ("p99_ms", "p99", "ms", True),
        ("records_per_s", "records/s", "count", False),
    ),
    "failover": (
        ("gap_ms", "longest gap ms", "ms", True),
        ("acknowledged", "acknowledged", "count", False),
        ("lost", "lost", "count", True),
        ("doubled", "doubled", "count", True),
    ),
    "footprint": (
        ("ready_s", "ready s", "rate", True),
        ("create_s", "created s", "rate", True),
        ("taken_over_s", "taken over s", "rate", True),
        ("resident_mb", "MB each", "rate", True),
        ("idle_cpu_percent", "idle CPU % each", "rate", True),
        ("after_mb", "MB after load", "rate", True),
    ),
    "pressure": (
        *_LATENCY,
        ("changes", "changes", "count", False),
        ("changes_failed", "failed", "count", True),
        ("change_p50_ms", "change p50 ms", "ms", True),
        ("change_max_ms", "slowest", "ms", True),
        ("controller_elections", "controllers replaced", "count", True),
    ),
    "impaired": _LATENCY,
    "transactions": (
        ("requests_per_s", "commits/s", "count", False),
        ("records_per_s", "records/s", "count", False),
        *_LATENCY,
        ("cpu_us_per_request", "broker CPU µs/commit", "rate", True),
    ),
    "rebalance": (
        ("moved", "partitions moved", "count", True),
        ("needed", "needed", "count", True),
        ("stable_s", "stable s", "rate", True),
        ("calm_ms", "longest wait before ms", "ms", True),
        ("pause_ms", "longest wait ms", "ms", True),
        ("moved_pause_ms", "where moved", "ms", True),
        ("joined_s", "all joined s", "rate", True),
        ("broker_cpu_s", "broker CPU s", "rate", True),
    ),
    "queue": (
        ("records_per_s", "jobs/s", "count", False),
        *_LATENCY,
        ("joined_s", "joined s", "rate", True),
        ("cpu_us_per_request", "broker CPU µs/job", "rate", True),
    ),
    "clients": (
        ("records_per_s", "records/s", "count", False),
        ("client_cpu_us_per_record", "client CPU µs/record", "rate", True),
        ("standstill_ms", "event loop stands still ms", "ms", True),
    ),
    "crowd-clients": (
        ("requests_per_s", "records/s", "count", False),
        ("cpu_percent", "all brokers' CPU %", "rate", True),
        ("resident_mb", "MB each", "rate", True),
        ("p50_ms", "acknowledged p50 ms", "ms", True),
        ("p99_ms", "p99", "ms", True),
        ("consumed_p50_ms", "consumed p50 ms", "ms", True),
        ("consumed_p99_ms", "p99", "ms", True),
    ),
    "crowd-groups": (
        ("joined_s", "joined s", "rate", True),
        ("requests_per_s", "commits + heartbeats/s", "count", False),
        ("cpu_percent", "all brokers' CPU %", "rate", True),
        ("resident_mb", "MB each", "rate", True),
        ("p50_ms", "p50 ms", "ms", True),
        ("p99_ms", "p99 ms", "ms", True),
    ),
    "crowd-partitions": (
        ("created_s", "created s", "rate", True),
        ("written_s", "a record in each s", "rate", True),
        ("resident_mb", "MB each", "rate", True),
        ("idle_cpu_percent", "idle CPU % each", "rate", True),
        ("metadata_ms", "metadata ms", "ms", True),
        ("gap_ms", "one killed, longest gap ms", "ms", True),
        ("back_s", "all killed, back s", "rate", True),
    ),
    "sweep": (
        ("requests_per_s", "requests/s", "count", False),
        ("mb_per_s", "MB/s", "rate", False),
        ("cpu_us_per_request", "broker CPU µs/request", "rate", True),
        ("p50_ms", "p50 ms", "ms", True),
        ("p99_ms", "p99 ms", "ms", True),
    ),
}
# The figure used for the ratio between targets.
HEADLINE = {
    "throughput": ("mb_per_s", "replicated_mb_per_s", "cpu_ms_per_mb"),
    "latency": ("p50_ms", "p99_ms", "p99.9_ms"),
    "consume": ("mb_per_s",),
    "end-to-end": ("consumed_p50_ms", "consumed_p99_ms"),
    "failover": ("gap_ms",),
    "footprint": ("ready_s", "resident_mb", "idle_cpu_percent", "after_mb"),
    "pressure": ("p50_ms", "p99_ms", "max_ms", "change_p50_ms", "change_max_ms"),
    "impaired": ("p50_ms", "p99_ms", "max_ms"),
    "transactions": ("requests_per_s", "p50_ms", "p99_ms"),
    "rebalance": ("stable_s", "pause_ms", "moved_pause_ms", "joined_s", "broker_cpu_s"),
    "queue": ("records_per_s", "p50_ms", "p99_ms", "joined_s"),
    "clients": ("records_per_s",),
    "crowd-clients": ("cpu_percent", "resident_mb", "p50_ms", "p99_ms", "consumed_p99_ms"),
    "crowd-groups": ("joined_s", "cpu_percent", "resident_mb", "p50_ms", "p99_ms"),
    "crowd-partitions": (
        "written_s",
        "resident_mb",
        "idle_cpu_percent",
        "metadata_ms",
        "gap_ms",
        "back_s",
    ),
    "sweep": ("requests_per_s", "cpu_us_per_request"),
}


def number(value: float | None, kind: str) -> str:
    """Format with three significant digits, or as whole numbers with separators."""
    if value is None or math.isnan(value):
        return ""
    if kind == "count":
        return f"{value:,.0f}"
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if abs(value) >= 10 else f"{value:.2f}"


def heading(figure: str) -> str:
    for columns in COLUMNS.values():
        for name, title, _, _ in columns:
            if name == figure:
                return title
    return figure


def summary_rows(report: Report) -> list[tuple[str, list[str], list[list[str]]]]:
    """(workload, headings, rows): medians over the rounds, one row for each case and target."""
    tables = []
    workloads = list(dict.fromkeys(row.workload for row in report.rows))
    for workload in workloads:
        rows = [row for row in report.rows if row.workload == workload]
        columns = [c for c in COLUMNS[workload] if any(c[0] in row.figures for row in rows)]
        cases = list(dict.fromkeys(key for row in rows for key in row.case))
        several = len({row.target for row in rows}) > 1
        headings = [*cases, *(["target"] if several else []), *(c[1] for c in columns), "checked"]
        lines = []
        for by_target in grouped(rows).values():
            for target, group in by_target.items():
                case = [str(group[0].case.get(name, "")) for name in cases]
                cells = [_cell(group, c) for c in columns]
                lines.append([*case, *([target] if several else []), *cells, _checked(group)])
        tables.append((workload, headings, lines))
    return tables


def _cell(group: Sequence[Row], column: Column) -> str:
    summary = figure_summary(group, column[0])
    if summary is None:
        return ""
    text = number(summary.median, column[2])
    if summary.rounds > 2 and column[2] != "count":
        text += f" ({number(summary.low, column[2])}-{number(summary.high, column[2])})"
    return f"≥ {text}" if any(column[0] in row.lower_bounds for row in group) else text


def _checked(group: Sequence[Row]) -> str:
    if any(not row.ok for row in group):
        return "LOST" if any(row.has_losses for row in group) else "FAILED"
    if any(row.interrupted for row in group):
        return "interrupted"
    return "all there" if all(row.verified for row in group) else "-"


def ratio_rows(report: Report) -> list[list[str]]:
    """[workload, case, figure, ratio, spread, verdict] of the first target against each other."""
    lines = []
    for (workload, label), by_target in grouped(report.rows).items():
        names = list(by_target)
        for other in names[1:]:
            for figure in HEADLINE[workload]:
                found = ratio(by_target[names[0]], by_target[other], figure)
                if found is None:
                    continue
                less = next((c[3] for c in COLUMNS[workload] if c[0] == figure), False)
                better = found.median < 1 if less else found.median > 1
                lines.append(
                    [
                        workload,
                        label,
                        heading(figure),
                        f"{names[0]} / {other}",
                        f"{found.median:.2f}",
                        f"{found.low:.2f}-{found.high:.2f}",
                        str(found.rounds),
                        "better" if better else "worse",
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
        show_table(console, headings, lines, title=title, right=right, keys=keys)
    if ratios := ratio_rows(report):
        show_table(
            console,
            ("workload", "case", "figure", "targets", "ratio", "range", "rounds", ""),
            [[*r[:-1], Text(r[-1], "green" if r[-1] == "better" else "yellow")] for r in ratios],
            title="ratios, round by round: median and range",
            right=(4, 5, 6),
            keys=3,
        )
    show_findings(console, report)


def show_findings(console: Console, report: Report) -> None:
    """Print the notes and the failures."""
    in_one_line = not console.is_terminal  # a terminal would break a line inside a number
    for note in report.notes:
        console.print(f"note: {note}", highlight=False, soft_wrap=in_one_line)
    for failure in report.failures:
        console.print(f"[bold red]FAILED[/]: {failure}", highlight=False, soft_wrap=in_one_line)
