"""The ack modes at a glance: a bar for each figure, and what each mode risks."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from rich.console import Console
from rich.table import Table
from rich.text import Text

from pegel_bench.report.conditions import conditions, listed
from pegel_bench.report.figures import LIMITED_P99, MEGABYTES, OFFERED, P50, P99, RECORDS, Figure
from pegel_bench.report.modes import RISKS, limited_latency
from pegel_bench.report.table import show_findings
from pegel_bench.results.cases import case_words
from pegel_bench.results.result import (
    HIGHEST_RATE,
    RATE_STEPS,
    Report,
    Row,
    Summary,
    figure_summary,
    grouped,
    summarize,
)

_BAR_WIDTH = 20
# In the curve of a search, a full bar is this many times the limit.
_FULL_BAR_LIMITS = 2


@dataclass(frozen=True, slots=True)
class _Bar:
    label: str
    rounds: Summary
    words: str


def show(console: Console, report: Report) -> None:
    """Print the result of ``pegel bench acks``, or of ``--find-rate``."""
    is_search = report.setup["find_rate"]
    (_show_search if is_search else _show_fixed_loads)(console, report)
    if (rounds := max(row.round for row in report.rows)) > 1:
        legend = (
            f"Medians of {rounds} rounds; {_blocks(console)[1]} spans the lowest to the highest."
        )
        console.print(Text(f"\n{legend}"))
    console.print(Text("\nWhat each mode risks", "bold"))
    risks = Table.grid(padding=(0, 2))
    for mode, risk in RISKS.items():
        risks.add_row(f"acks={mode}", risk)
    console.print(risks)
    console.print(
        Text("`pegel bench failover --acks 0,1,all` kills a leader and counts the losses.")
    )
    console.print(Text(f"\n{conditions(report)}"))
    is_checked = report.ok and all(row.verified for row in report.rows)
    found = "Every acknowledged record was found in the log. " if is_checked else ""
    console.print(Text(f"{found}{'--json' if is_search else '--details'} shows all figures."))
    show_findings(console, report)


def _show_fixed_loads(console: Console, report: Report) -> None:
    setup = report.setup
    size = setup["batch_bytes"]
    batch = f"{size / 1024:,.4g} KiB" if size else f"{listed(setup['batch_records'])} records"
    _show_bars(
        console,
        f"Throughput in batches of {batch} (more is better)",
        list(_bars(report, "throughput", MEGABYTES, _rates)),
    )
    _show_bars(
        console,
        f"Latency at {listed(setup['rate'])} records a second (less is better; acks=0 has none)",
        list(_bars(report, "latency", P50, _latencies)),
    )


def _show_search(console: Console, report: Report) -> None:
    limit = report.setup["max_p99_ms"]
    steps = [row for row in report.rows if row.workload == RATE_STEPS and "held" in row.figures]
    curves: dict[str, dict[float, Row]] = {}
    for row in steps:  # a later step at the same rate replaces the earlier one
        name = _name(report, row, "rate")
        curves.setdefault(name, {})[row.figures[OFFERED.name]] = row
    for name, by_rate in curves.items():
        bars = [_step_bar(row, limit) for _, row in sorted(by_rate.items())]
        _show_bars(console, f"Latency against load, {name}", bars, _FULL_BAR_LIMITS * limit)
    _show_bars(
        console,
        f"Highest rate with a p99 of at most {limit:g} {LIMITED_P99.unit} (more is better)",
        list(_bars(report, HIGHEST_RATE, RECORDS, _highest)),
    )
    console.print(Text(limited_latency(report)))


def _step_bar(row: Row, limit: float) -> _Bar:
    p99 = row.figures.get(LIMITED_P99.name, 0.0)
    words = f"p99 {LIMITED_P99.median([row]) or '?'}"
    if not row.figures["held"]:
        words += ", too slow" if p99 > limit else ", records pile up"
    return _Bar(OFFERED.median([row]).rjust(len("100,000 records/s")), summarize([p99]), words)


def _name(report: Report, row: Row, *without: str) -> str:
    return case_words(row.case, *without) + (f" {row.target}" if len(report.targets) > 1 else "")


def _bars(
    report: Report, workload: str, figure: Figure, describe: Callable[[Sequence[Row]], str]
) -> Iterator[_Bar]:
    rows = [row for row in report.rows if row.workload == workload]
    same = [key for key in ("partitions", "mode") if len({r.case.get(key) for r in rows}) == 1]
    for by_target in grouped(rows).values():
        for rounds in by_target.values():
            if summary := figure_summary(rounds, figure.name):
                name = _name(report, rounds[0], *same).replace("open loop ", "")
                yield _Bar(name, summary, describe(rounds))


def _rates(rows: Sequence[Row]) -> str:
    return f"{_with_spread(MEGABYTES, rows)}, {RECORDS.median(rows)}"


def _latencies(rows: Sequence[Row]) -> str:
    return f"median {_with_spread(P50, rows)}, p99 {P99.median(rows)}"


def _highest(rows: Sequence[Row]) -> str:
    return f"{RECORDS.median(rows)}, {MEGABYTES.median(rows)}"


def _with_spread(figure: Figure, rows: Sequence[Row]) -> str:
    spread = figure.spread(rows)
    return f"{figure.median(rows)} ({spread})" if spread else figure.median(rows)


def _blocks(console: Console) -> tuple[str, str]:
    """The characters for what every round reached, and for what only some reached."""
    return ("#", "-") if console.options.ascii_only else ("█", "░")


def _show_bars(console: Console, title: str, bars: Sequence[_Bar], full: float = 0.0) -> None:
    """``full``: the value that fills a bar; by default the highest."""
    if not bars:
        return
    full = full or max(bar.rounds.high for bar in bars) or 1.0
    solid, light = _blocks(console)
    chart = Table.grid(padding=(0, 2))
    chart.add_column(overflow="fold")
    chart.add_column(width=_BAR_WIDTH, style="cyan")
    chart.add_column(overflow="fold")
    for bar in bars:
        low, high = (
            max(value > 0, round(_BAR_WIDTH * min(value / full, 1.0)))
            for value in (bar.rounds.low, bar.rounds.high)
        )
        chart.add_row(Text(bar.label), solid * low + light * (high - low), bar.words)
    console.print(Text(f"\n{title}", "bold"))
    console.print(chart)
