"""Chooses the charts of a workload for the HTML report, and draws them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from html import escape

from pegel_bench.report import svg
from pegel_bench.report.figures import (
    COLUMNS,
    CONSUMED_P50,
    CONSUMED_P99,
    GAP,
    HEADLINE,
    LIMITED_P99,
    MEGABYTES,
    OFFERED,
    P50,
    P99,
    Figure,
    figure_of,
)
from pegel_bench.report.modes import RISKS
from pegel_bench.results.cases import case_words
from pegel_bench.results.result import RATE_STEPS, Report, Row, Summary, figure_summary, grouped

_TARGET_COLOURS = 4
_DASHES = 3
_LOAD_KEYS = ("acks", "mode", "rate")
_LOAD_TITLES = {
    LIMITED_P99: "p99 of the latency",
    P99: "p99 until the acknowledgement",
    CONSUMED_P50: "Median until a consumer has a record",
    CONSUMED_P99: "p99 until a consumer has a record",
}
_OVER_TIME = {
    MEGABYTES: "Throughput in each interval",
    P50._replace(name="mean_ms"): "Mean latency in each interval",
    CONSUMED_P50._replace(name="consumed_mean_ms"): "Mean time until a consumer has a record",
}
_WITH_PERCENTILES = ("latency", "end-to-end", "impaired")


def colour(row: Row, report: Report) -> str:
    """The CSS class of a row: an ack mode keeps its colour, and otherwise a target does."""
    if row.mode is not None:
        return f"acks-{row.mode}"
    return f"target-{list(report.targets).index(row.target) % _TARGET_COLOURS}"


def bar(rounds: Summary, full: float, css: str) -> str:
    """A bar for the median, with a whisker from the lowest round to the highest."""
    drawn = f'<i style="width:{rounds.median / full:.1%}"></i>'
    if rounds.high > rounds.low:
        place = f"left:{rounds.low / full:.1%};right:{1 - rounds.high / full:.1%}"
        drawn += f'<span class="whisker" style="{place}"></span>'
    return f'<div class="bar {css}">{drawn}</div>'


def charts(report: Report, rows: Sequence[Row], *, with_bars: bool) -> list[str]:
    """The charts for rows of one workload."""
    workload = rows[0].workload
    if workload == "sweep":
        return list(_sweep(report, rows))
    if found := list(_against_load(report, rows)):
        return found
    if workload in _WITH_PERCENTILES:
        found += _percentiles(report, rows)
    if with_bars:
        found += _bars(report, rows)
    if workload == "failover":
        found += _timelines(report, rows)
    else:
        found += _over_time(report, rows)
    return found


def _chart(figure: Figure, title: str, about: str, drawing: str) -> str:
    caption = f'<p class="dim">{escape(about)}</p>' if about else ""
    return (
        f'<figure data-figure="{figure.name}"><h3>{escape(title)}</h3>{caption}{drawing}</figure>'
    )


def _title(figure: Figure) -> str:
    return ", in ".join(filter(None, (figure.title, figure.unit)))


def _split(rows: Iterable[Row], by: Callable[[Row], str]) -> dict[str, list[Row]]:
    found: dict[str, list[Row]] = {}
    for row in rows:
        found.setdefault(by(row), []).append(row)
    return found


def _name(report: Report, row: Row, words: str) -> str:
    is_named = len(report.targets) > 1 or not words
    return ", ".join(filter(None, (words, row.target if is_named else "")))


def _mode_and_target(report: Report, row: Row) -> str:
    return _name(report, row, f"acks={row.mode}" if row.mode else "")


def _bars(report: Report, rows: Sequence[Row]) -> Iterator[str]:
    """A chart for each headline figure that has something to compare."""
    workload = rows[0].workload
    same = [key for key in rows[0].case if len({row.case.get(key) for row in rows}) == 1]
    cases = [rounds for by_target in grouped(rows).values() for rounds in by_target.values()]
    for name in HEADLINE[workload]:
        figure = figure_of(workload, name)
        found = [(rounds, summary) for rounds in cases if (summary := figure_summary(rounds, name))]
        if len(found) < 2:
            continue
        longest = max(summary.high for _, summary in found) or 1.0
        lines = []
        for rounds, summary in found:
            label = _name(report, rounds[0], case_words(rounds[0].case, *same))
            lines.append(
                f'<div class="line"><span>{escape(label)}</span>'
                f'<b class="amount">{escape(figure.median(rounds))}</b></div>'
                + bar(summary, longest, colour(rounds[0], report))
            )
        better = "Less is better." if figure.less_is_better else "More is better."
        yield _chart(figure, _title(figure), better, "".join(lines))


def _style(report: Report, row: Row) -> tuple[str, int]:
    """The CSS classes and the marker of a row's curve."""
    target = list(report.targets).index(row.target)
    marker = list(RISKS).index(row.mode) if row.mode else target
    return f"{colour(row, report)} dash-{target % _DASHES}", marker


def _legend(report: Report, series: dict[str, list[Row]]) -> str:
    items = (
        f"<span>{svg.key(*_style(report, rows[0]))}{escape(name)}</span>"
        for name, rows in series.items()
    )
    return f'<div class="legend">{"".join(items)}</div>'


def _curve(
    report: Report, rows: Sequence[Row], figure: Figure, x_of: Callable[[Row], float]
) -> svg.Curve:
    """The medians of the rounds, by ``x_of``."""
    marked = []
    for x in sorted(set(map(x_of, rows))):
        rounds = [row for row in rows if x_of(row) == x]
        if rounds[0].workload == RATE_STEPS:  # a repeated step replaces the earlier one
            rounds = list({row.round: row for row in rounds}.values())
        summary = figure_summary(rounds, figure.name)
        assert summary is not None
        name = _name(report, rounds[0], case_words(rounds[0].case))
        marked.append((x, summary.median, f"{name}: {figure.median(rounds)}"))
    return svg.Curve([(x, y) for x, y, _ in marked], *_style(report, rows[0]), marked)


def _against_load(report: Report, rows: Sequence[Row]) -> Iterator[str]:
    """Latency by the offered rate, wherever modes were measured at several rates."""
    is_search = rows[0].workload == RATE_STEPS
    figures = (LIMITED_P99, CONSUMED_P50) if is_search else (P99, CONSUMED_P99)
    offered = [row for row in rows if row.mode and OFFERED.name in row.figures]
    for about, alike in _split(offered, lambda row: case_words(row.case, *_LOAD_KEYS)).items():
        rates = sorted({row.figures[OFFERED.name] for row in alike})
        if len(rates) < 2:
            continue
        for figure in figures:
            having = [row for row in alike if figure.name in row.figures]
            series = _split(having, lambda row: _mode_and_target(report, row))
            if not series:
                continue
            lines = [
                _curve(report, each, figure, lambda row: row.figures[OFFERED.name])
                for each in series.values()
            ]
            heights, limit = [y for line in lines for _, y in line.points], None
            if figure is LIMITED_P99:
                heights.append(report.setup["max_p99_ms"])
                limit = heights[-1], f"limit {heights[-1]:g} {figure.unit}"
            x = svg.logarithmic_axis(OFFERED.heading, rates)
            drawing = svg.curves(lines, x, svg.logarithmic_axis(figure.unit, heights), limit)
            title = _LOAD_TITLES[figure]
            yield _chart(figure, title, about, _legend(report, series) + drawing)


def _percentiles(report: Report, rows: Sequence[Row]) -> Iterator[str]:
    """Latency by percentile, from the middle round of each case."""
    kinds: tuple[tuple[Figure, str, Callable[[Row], list[tuple[float, float]]]], ...] = (
        (P50, "Time until the acknowledgement", lambda row: row.curve),
        (CONSUMED_P50, "Time until a consumer has a record", lambda row: row.second_curve),
    )
    for about, alike in _split(rows, lambda row: case_words(row.case, "acks")).items():
        for figure, title, points_of in kinds:
            series = _split(filter(points_of, alike), lambda row: _mode_and_target(report, row))
            lines = []
            for name, rounds in series.items():
                row = sorted(rounds, key=lambda row: row.figures[figure.name])[len(rounds) // 2]
                median = 50.0, row.figures[figure.name], f"{name}, median: {figure.median([row])}"
                lines.append(svg.Curve(points_of(row), *_style(report, row), [median]))
            if points := [point for line in lines for point in line.points]:
                x = svg.percentile_axis("percentile", [p for p, _ in points])
                y = svg.logarithmic_axis(figure.unit, [value for _, value in points])
                yield _chart(
                    figure, title, about, _legend(report, series) + svg.curves(lines, x, y)
                )


def _over_time(report: Report, rows: Sequence[Row]) -> Iterator[str]:
    """Throughput and latency in the course of each round, so that a stall can be seen."""
    for about, alike in _split(rows, lambda row: case_words(row.case, "acks")).items():
        for figure, title in _OVER_TIME.items():
            drawn = [row for row in alike if row.intervals[1:] and _interval_points(row, figure)]
            lines = [
                svg.Curve(_interval_points(row, figure), *_style(report, row), []) for row in drawn
            ]
            if values := [value for line in lines for _, value in line.points if value]:
                x = svg.linear_axis("seconds", [line.points[-1][0] for line in lines])
                axis = svg.logarithmic_axis if figure.less_is_better else svg.linear_axis
                legend = _legend(report, _split(drawn, lambda row: _mode_and_target(report, row)))
                drawing = legend + svg.curves(lines, x, axis(figure.unit, values))
                over_time = figure._replace(name=f"{figure.name}_over_time")
                yield _chart(over_time, title, about, drawing)


def _interval_points(row: Row, figure: Figure) -> list[tuple[float, float]]:
    """Return the figure's value at the start and the end of each interval that has one."""
    having = [one for one in row.intervals if figure.name in one]
    return [(one["start_s"] + at, one[figure.name]) for one in having for at in (0, one["seconds"])]


def _sweep(report: Report, rows: Sequence[Row]) -> Iterator[str]:
    over = next(iter(rows[0].case))
    for figure in (figure for figure in COLUMNS["sweep"] if figure.less_is_better):
        series = _split((row for row in rows if figure.name in row.figures), lambda row: row.target)
        lines = [
            _curve(report, each, figure, lambda row: float(row.case[over]))
            for each in series.values()
        ]
        if points := [point for line in lines for point in line.points]:
            x = svg.logarithmic_axis(over, [value for value, _ in points])
            y = svg.linear_axis(figure.unit, [value for _, value in points])
            yield _chart(
                figure, _title(figure), "", _legend(report, series) + svg.curves(lines, x, y)
            )


def _timelines(report: Report, rows: Sequence[Row]) -> Iterator[str]:
    for by_target in grouped(rows).values():
        for row, *_ in by_target.values():
            if row.series:
                times = [at for at, _ in row.series]
                drawing = svg.timeline(times, row.events, GAP.unit, colour(row, report))
                about = "Each stroke is an acknowledged record, in the first round."
                yield _chart(GAP, _name(report, row, case_words(row.case)), about, drawing)
