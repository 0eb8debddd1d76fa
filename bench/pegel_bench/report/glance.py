"""The ack modes at a glance: a bar for each figure, and what each mode risks."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from rich.console import Console
from rich.table import Table
from rich.text import Text

from pegel_bench.report.table import number, show_findings
from pegel_bench.result import Report, Row, figure_summary, grouped

_BAR_WIDTH = 24
_RISKS = {
    "0": "The producer waits for nothing, so it does not learn of records that are lost.",
    "1": "The leader alone confirms. If it fails, records that no follower has copied are lost.",
    "all": "All in-sync replicas confirm. No record is lost as long as one of them survives.",
}


@dataclass(frozen=True, slots=True)
class _Bar:
    label: str
    value: float
    words: str


def show(console: Console, report: Report) -> None:
    """Print the result of ``pegel bench acks``."""
    setup = report.setup
    sections = (
        (
            f"Throughput in batches of {setup['batch_bytes'] / 1024:,.4g} KiB (more is better)",
            list(_bars(report, "throughput", "mb_per_s", _rates)),
        ),
        (
            f"Latency at {setup['rate']:,.10g} records a second (less is better; acks=0 has none)",
            list(_bars(report, "latency", "p50_ms", _latencies)),
        ),
    )
    for title, bars in sections:
        if bars:
            console.print(Text(f"\n{title}", "bold"))
            console.print(_chart(bars, "#" if console.options.ascii_only else "█"))
    console.print(Text("\nWhat each mode risks", "bold"))
    risks = Table.grid(padding=(0, 2))
    for mode, risk in _RISKS.items():
        risks.add_row(f"acks={mode}", risk)
    console.print(risks)
    console.print(
        Text("`pegel bench failover --acks 0,1,all` kills a leader and counts the losses.")
    )
    console.print(Text(f"\n{_method(report)} --details shows all figures."))
    show_findings(console, report)


def _bars(
    report: Report, workload: str, figure: str, describe: Callable[[Sequence[Row]], str]
) -> Iterator[_Bar]:
    for by_target in grouped([row for row in report.rows if row.workload == workload]).values():
        for target, rows in by_target.items():
            if summary := figure_summary(rows, figure):
                whose = f" {target}" if len(report.targets) > 1 else ""
                yield _Bar(f"acks={rows[0].case['acks']}{whose}", summary.median, describe(rows))


def _median(rows: Sequence[Row], figure: str, kind: str) -> str:
    summary = figure_summary(rows, figure)
    at_least = "≥ " if any(figure in row.lower_bounds for row in rows) else ""
    return at_least + number(summary.median, kind) if summary else "?"


def _rates(rows: Sequence[Row]) -> str:
    records = _median(rows, "records_per_s", "count")
    return f"{_median(rows, 'mb_per_s', 'rate')} MB/s, {records} records/s"


def _latencies(rows: Sequence[Row]) -> str:
    return f"median {_median(rows, 'p50_ms', 'ms')} ms, p99 {_median(rows, 'p99_ms', 'ms')} ms"


def _chart(bars: Sequence[_Bar], block: str) -> Table:
    longest = max(bar.value for bar in bars) or 1.0
    chart = Table.grid(padding=(0, 2))
    chart.add_column(overflow="fold")
    chart.add_column(width=_BAR_WIDTH, style="cyan")
    chart.add_column(overflow="fold")
    for bar in bars:
        blocks = max(1, round(_BAR_WIDTH * bar.value / longest))
        chart.add_row(Text(bar.label), block * blocks, bar.words)
    return chart


def _method(report: Report) -> str:
    setup = report.setup
    text = f"Records of {setup['record_bytes']:,} bytes, replication factor {setup['replication']}."
    if report.ok and all(row.verified for row in report.rows):
        text += " Every acknowledged record was found in the log."
    return text
