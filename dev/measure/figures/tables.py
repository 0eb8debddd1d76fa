"""Turns a result into the Markdown that pages include between markers."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from statistics import median

from dev.measure.figures.catalogue import BROKERS, FIGURES, SECTIONS, TABLES, Figure
from dev.measure.figures.method import method
from dev.measure.figures.result import PEGEL, Result, Run
from pegel_bench.result import summarize

# Medians that differ by less than this factor count as equal.
EQUAL_BELOW = 1.1
# If the rounds of one system differ by this factor, a ratio would say nothing.
UNSTEADY_FROM = 5.0
_PAGE = "docs/reference/performance.md"  # as the README links to it
_INCLUDED = re.compile(r"(<!-- figures: ([\w-]+) -->\n).*?(<!-- end -->)", re.S)


def fill(page: str, result: Result) -> str:
    """Replace what stands between ``<!-- figures: NAME -->`` and ``<!-- end -->``."""
    parts = {name: _with_origin(figures, result) for name, figures in TABLES.items()}
    headlines = table([figure for figure in FIGURES if figure.is_headline], result)
    parts |= {"summary": f"{headlines}\n\n{losses(result)}", "run": method(result)}
    return _INCLUDED.sub(lambda found: f"{found[1]}\n{parts[found[2]]}\n\n{found[3]}", page)


def _with_origin(figures: Sequence[Figure], result: Result) -> str:
    """The table, and the runs that its rows come from."""
    runs = [run for run in result.runs if any(figure.key in run.figures for figure in figures)]
    origins = list(dict.fromkeys(map(_origin, runs)))
    text = table(figures, result)
    if len(origins) > 1:
        return f"{text}\n\nThe rows come from several runs: {'; '.join(origins)}."
    return f"{text}\n\nMeasured {origins[0]}." if origins else text


def _origin(run: Run) -> str:
    return f"on {run.date} at commit `{run.commit}`"


def losses(result: Result) -> str:
    """A sentence that names every figure in which Pegel loses, with a link to its table."""
    links = [
        f"[{figure.phrase or figure.title}]({_PAGE}#{SECTIONS[name]})"
        for name, figures in TABLES.items()
        for figure in _measured(figures, result)
        if _loses(figure, result)
    ]
    compared = f"[{len(_measured(FIGURES, result))} published comparisons]({_PAGE})"
    if not links:
        return f"Pegel wins or draws all {compared}."
    *others, last = links
    named = ",\n".join(others) + f", and\n{last}" if others else last
    return f"Pegel loses {len(links)} of the {compared}:\n{named}."


def _measured(figures: Sequence[Figure], result: Result) -> list[Figure]:
    return [figure for figure in figures if figure.key in result.figures]


def _compared(figure: Figure, result: Result) -> tuple[list[float], list[float]]:
    """The rounds of Pegel, and those of the best other system."""
    rounds = result.figures[figure.key]
    others = sorted((values for name, values in rounds.items() if name != PEGEL), key=median)
    return rounds[PEGEL], others[-1 if figure.more_is_better else 0]


def _loses(figure: Figure, result: Result) -> bool:
    """By a clear ratio, or in every round."""
    ratio = advantage(figure, result)
    return ratio <= 1 / EQUAL_BELOW or (ratio < 1 and not _overlap(figure, result))


def _overlap(figure: Figure, result: Result) -> bool:
    ours, theirs = _compared(figure, result)
    return min(ours) <= max(theirs) and min(theirs) <= max(ours)


def advantage(figure: Figure, result: Result) -> float:
    """The ratio of the medians; above 1 if Pegel's is better."""
    ours, theirs = _compared(figure, result)
    ratio = median(ours) / median(theirs)
    return ratio if figure.more_is_better else 1 / ratio


def table(figures: Sequence[Figure], result: Result) -> str:
    """The figures must compare the same systems."""
    if not (figures := _measured(figures, result)):
        return "No figures are published for this yet; `make figures` measures them."
    systems = figures[0].systems
    verdict = "Pegel is" if systems is BROKERS else "beside the better one, Pegel's is"
    lines = [f"| | {' | '.join(systems.values())} | {verdict} |", "|---" * (len(systems) + 2) + "|"]
    for figure in figures:
        rounds = result.figures[figure.key]
        cells = [*(_cell(rounds[system]) for system in systems), _verdict(figure, result)]
        lines.append(f"| {figure.title}, in {figure.unit} | {' | '.join(cells)} |")
    return "\n".join(lines)


def _cell(values: Sequence[float]) -> str:
    rounds = summarize(values)
    return f"{_number(rounds.median)} ({_number(rounds.low)} to {_number(rounds.high)})"


def _verdict(figure: Figure, result: Result) -> str:
    ratio = advantage(figure, result)
    if any(max(rounds) >= UNSTEADY_FROM * min(rounds) for rounds in _compared(figure, result)):
        if _loses(figure, result):
            return f"**{figure.worse}**; the rounds vary too much for a ratio"
        verdict = "undecided" if _overlap(figure, result) else f"{figure.better} in every round"
        return f"{verdict}; the rounds vary too much for a ratio"
    if ratio >= EQUAL_BELOW:
        doubt = ", but the ranges overlap" if _overlap(figure, result) else ""
        return f"{_number(ratio)} × {figure.better}{doubt}"
    if _loses(figure, result):
        return f"**{_number(1 / ratio)} × {figure.worse}**"
    return "about equal"


def _number(value: float) -> str:
    """Two significant digits, but all digits before the point."""
    rounded = float(f"{value:.2g}")
    decimals = max(0, 1 - math.floor(math.log10(rounded))) if rounded else 0
    return f"{value:,.{decimals}f}"
