"""The first screen of the HTML report: a card for each ack mode, with its figures and its risk."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from html import escape

from pegel_bench.report import figures as f
from pegel_bench.report.charts import bar
from pegel_bench.report.modes import RISKS
from pegel_bench.report.table import checked
from pegel_bench.results.cases import case_words
from pegel_bench.results.result import BACKLOG, HIGHEST_RATE, Report, Row, figure_summary

_CHECKED = {
    "all there": ("good", "all records found"),
    "LOST": ("bad", "records lost"),
    "expected loss": ("dim", "records lost, as expected"),
    "FAILED": ("bad", "failed"),
    "interrupted": ("dim", "interrupted"),
    "-": ("dim", "not fully checked"),
}


@dataclass(frozen=True, slots=True)
class _Fact:
    """One entry of a card: a figure with a bar, and further figures in small print."""

    workload: str
    title: str
    figure: f.Figure
    more: tuple[f.Figure, ...] = ()


_AT = f.OFFERED._replace(title="at")
_UNDER_FULL_LOAD = _Fact("throughput", "Median latency under full load", f.P50, (f.P99,))
_FACTS = (
    _Fact(HIGHEST_RATE, "Highest rate", f.RECORDS, (f.MEGABYTES,)),
    _Fact(HIGHEST_RATE, "p99 latency at that rate", f.LIMITED_P99),
    _Fact("throughput", "Throughput", f.MEGABYTES, (f.RECORDS,)),
    _UNDER_FULL_LOAD,
    _Fact("latency", "Median latency", f.P50, (f.P99, _AT)),
    _Fact("latency", "Median until consumed", f.CONSUMED_P50, (f.CONSUMED_P99, _AT)),
    _Fact("end-to-end", "Median latency", f.P50, (f.P99, _AT)),
    _Fact("end-to-end", "Median until consumed", f.CONSUMED_P50, (f.CONSUMED_P99, f.RECORDS)),
    _Fact(BACKLOG, "Time to catch up", f.CATCH_UP, (f.CATCH_UP_RATE,)),
    *(
        _Fact(
            BACKLOG,
            f"Median until consumed, {phase} that time",
            f.in_phase(phase, f.CONSUMED_P50),
            (
                f.in_phase(phase, f.CONSUMED_P99)._replace(title="p99"),
                f.in_phase(phase, f.P99)._replace(title="ack p99"),
            ),
        )
        for phase in ("before", "during")
    ),
    _Fact("failover", "Pause when the leader fails", f.GAP),
    _Fact("failover", "Records lost", f.LOST),
)


def cards(report: Report) -> str:
    """Return "" if the run does not measure ack modes."""
    facts = [(fact, rows) for fact in _facts(report) if (rows := _shown(report, fact))]
    modes = [mode for mode in RISKS if any(row.mode == mode for _, rows in facts for row in rows)]
    if not modes:
        return ""
    cases = dict.fromkeys(
        f"{fact.workload}: {words}"
        for fact, rows in facts
        if has_more_cases(report, fact.workload) and (words := case_words(rows[0].case, "acks"))
    )
    hint = f"These cards show one case ({'; '.join(cases)}). The others follow." if cases else ""
    each = "".join(_card(report, mode, facts) for mode in modes)
    return f'<div class="cards">{each}</div>' + (f'<p class="dim">{escape(hint)}</p>' * bool(hint))


def has_more_cases(report: Report, workload: str) -> bool:
    """Whether the workload has results that no card shows."""
    rows = [row for row in report.rows if row.workload == workload]
    has_cards = any(fact.workload == workload for fact in _FACTS) and all(row.mode for row in rows)
    return not has_cards or len({case_words(row.case, "acks") for row in rows}) > 1


def _facts(report: Report) -> Iterator[_Fact]:
    has_latency = any(row.workload == "latency" for row in report.rows)
    return (fact for fact in _FACTS if fact is not _UNDER_FULL_LOAD or not has_latency)


def _shown(report: Report, fact: _Fact) -> list[Row]:
    """The rows of the first case among those that the most modes have; none without the figure."""
    by_case: dict[str, list[Row]] = {}
    for row in report.rows:
        if row.workload == fact.workload and row.mode:
            by_case.setdefault(case_words(row.case, "acks"), []).append(row)
    rows = max(by_case.values(), key=lambda rows: len({row.mode for row in rows}), default=[])
    return rows if any(fact.figure.name in row.figures for row in rows) else []


def _card(report: Report, mode: str, facts: Sequence[tuple[_Fact, list[Row]]]) -> str:
    css, verdict = _CHECKED[checked([row for row in report.rows if row.mode == mode])]
    entries = "".join(_entry(report, mode, fact, rows) for fact, rows in facts)
    return (
        f'<section class="card acks-{mode}"><div class="line"><h2>acks={mode}</h2>'
        f'<span class="{css}">{verdict}</span></div><div class="facts">{entries}</div>'
        f"<p><b>Risk.</b> {RISKS[mode]}</p></section>"
    )


def _entry(report: Report, mode: str, fact: _Fact, rows: Sequence[Row]) -> str:
    def rounds_of(target: str, of_mode: str) -> list[Row]:
        return [row for row in rows if row.target == target and row.mode == of_mode]

    summaries = {
        (target, each): summary
        for target in report.targets
        for each in RISKS
        if (summary := figure_summary(rounds_of(target, each), fact.figure.name))
    }
    full = max((summary.high for summary in summaries.values()), default=0.0) or 1.0
    out = []
    for target in (target for target in report.targets if (target, mode) in summaries):
        rounds = rounds_of(target, mode)
        whose = f" <span>{escape(target)}</span>" if len(report.targets) > 1 else ""
        more = (
            f"{figure.title.removeprefix('consumed ')} {figure.median(rounds)}".strip()
            for figure in fact.more
            if figure.median(rounds)
        )
        out += [
            f'<div><b class="amount">{escape(fact.figure.median(rounds))}</b>{whose}</div>',
            bar(summaries[target, mode], full, f"acks-{mode}"),
            *(f"<small>{escape(text)}</small>" for text in more),
        ]
    missing = (
        "There is no acknowledgement." if mode == "0" and fact.figure is f.P50 else "not measured"
    )
    title = fact.title
    if fact.figure is f.LIMITED_P99 and not any(
        row.figures.get(f.RECORDS.name) for row in rows if row.mode == mode
    ):
        title = "p99 latency at the lowest rate tried"
    return (
        f'<div data-figure="{fact.figure.name}"><small>{title}</small>'
        f"{''.join(out) or f'<div>{missing}</div>'}</div>"
    )
