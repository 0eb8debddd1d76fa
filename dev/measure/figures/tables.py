"""Turns a result into the Markdown that pages include between markers."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from statistics import median

from dev.measure.figures.catalogue import FIGURES, TABLES, Figure
from dev.measure.figures.result import KAFKA, PEGEL, Result
from pegel_bench.result import summarize

# Medians that differ by less than this factor count as equal.
EQUAL_BELOW = 1.1
_INCLUDED = re.compile(r"(<!-- figures: ([\w-]+) -->\n).*?(<!-- end -->)", re.S)


def fill(page: str, result: Result) -> str:
    """Replace what stands between ``<!-- figures: NAME -->`` and ``<!-- end -->``."""
    parts = {name: table(figures, result) for name, figures in TABLES.items()}
    parts |= {"summary": table(summary(result), result), "run": _run(result)}
    return _INCLUDED.sub(lambda found: f"{found[1]}\n{parts[found[2]]}\n\n{found[3]}", page)


def summary(result: Result) -> list[Figure]:
    """The headline figures, and every figure in which Pegel loses."""
    return [f for f in FIGURES if f.is_headline or _loses(f, result)]


def _loses(figure: Figure, result: Result) -> bool:
    """By a clear ratio, or in every round."""
    ratio = advantage(figure, result)
    return ratio <= 1 / EQUAL_BELOW or (ratio < 1 and not _overlap(figure, result))


def _overlap(figure: Figure, result: Result) -> bool:
    ours, theirs = (result.figures[figure.key][system] for system in (PEGEL, KAFKA))
    return min(ours) <= max(theirs) and min(theirs) <= max(ours)


def advantage(figure: Figure, result: Result) -> float:
    """The ratio of the medians; above 1 if Pegel's is better."""
    rounds = result.figures[figure.key]
    ratio = median(rounds[PEGEL]) / median(rounds[KAFKA])
    return ratio if figure.more_is_better else 1 / ratio


def table(figures: Sequence[Figure], result: Result) -> str:
    lines = ["| | Pegel | Apache Kafka | Pegel is |", "|---|---|---|---|"]
    for figure in figures:
        rounds = result.figures[figure.key]
        cells = _cell(rounds[PEGEL]), _cell(rounds[KAFKA]), _verdict(figure, result)
        lines.append(f"| {figure.title}, in {figure.unit} | {' | '.join(cells)} |")
    return "\n".join(lines)


def _cell(values: Sequence[float]) -> str:
    rounds = summarize(values)
    return f"{_number(rounds.median)} ({_number(rounds.low)} to {_number(rounds.high)})"


def _verdict(figure: Figure, result: Result) -> str:
    ratio = advantage(figure, result)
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


def _run(result: Result) -> str:
    machine = result.machine
    return (
        f"Measured on {result.date} at commit `{result.commit}`, in {result.rounds} rounds of at "
        f"least {result.seconds:g} s.\n\n"
        f"- Systems: {result.systems[PEGEL]}; {result.systems[KAFKA]}.\n"
        f"- Machine: {machine['cpu']}, with {machine['cores']} cores that brokers and load share; "
        f"{machine['system']}; data on {machine['file_system']}.\n"
        f"- Other programs took {result.other_programs:.1%} of the processor time, and other "
        f"virtual machines {result.stolen:.1%}."
    )
