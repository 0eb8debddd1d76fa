"""Turns a result into the Markdown that pages include between markers."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Sequence
from enum import Enum, auto
from statistics import median, variance

from dev.measure.figures.catalogue import (
    BROKERS,
    DEFAULTS,
    FIGURES,
    LARGE_MOVE,
    SECTIONS,
    SINGLE_MOVE,
    TABLES,
    Figure,
)
from dev.measure.figures.method import method
from dev.measure.figures.result import PEGEL, Result
from pegel_bench.results.result import summarize

# Medians that differ by less than this factor count as equal.
EQUAL_BELOW = 1.1
# If the rounds of one system differ by this factor, a ratio would say nothing.
UNSTEADY_FROM = 5.0
_COARSE_FROM = 2.0  # See ``_ratio``.
# For normal errors, a median's standard error is this multiple of a mean's.
_MEDIAN_ERROR = math.sqrt(math.pi / 2)
_REBUILT_GB = 100
_UNMEASURED = "No figures are published for this yet; `make figures` measures them."
_DURABILITY = "| a write with acks=all survives a power cut of all nodes | **yes** | no |"
_INCLUDED = re.compile(r"(<!-- figures: ([\w-]+) -->\n).*?(<!-- end -->)", re.S)


class _Outcome(Enum):
    """How Pegel does in a comparison."""

    WIN = auto()
    OVERLAPPING = auto()
    EQUAL = auto()
    UNDECIDED = auto()
    LOSS = auto()


_TIES = {
    _Outcome.EQUAL: "the medians are about equal",
    _Outcome.OVERLAPPING: "the ranges overlap",
    _Outcome.UNDECIDED: "the rounds vary too much to decide",
}


def fill(page: str, result: Result) -> str:
    """Replace what stands between ``<!-- figures: NAME -->`` and ``<!-- end -->``."""
    parts = {name: table(figures, result) for name, figures in TABLES.items()}
    parts |= {"summary": _summary(result), "tally": tally(result)}
    parts |= {"run": method(result), "rebuild": _rebuild(result)}
    return _INCLUDED.sub(lambda found: f"{found[1]}\n{parts[found[2]]}\n\n{found[3]}", page)


def _summary(result: Result) -> str:
    """Return the README's table, in which both systems have their default settings.

    The last row is the figure in which Pegel is furthest behind Kafka.
    """
    result = result.by_default()
    rows = [figure for figure in FIGURES if figure.is_headline]
    lost = [f for f in _measured(FIGURES, result) if f.systems is BROKERS and _loses(f, result)]
    if lost:
        worst = min(lost, key=lambda figure: advantage(figure, result))
        rows = [*(figure for figure in rows if figure is not worst), worst]
    lines = ["| | Pegel | Apache Kafka |", "|---|---|---|", _DURABILITY]
    lines += [_summary_row(figure, result) for figure in rows]
    return "\n".join(lines) + ("\n\nThe last row is Pegel's worst loss." if lost else "")


def _summary_row(figure: Figure, result: Result) -> str:
    """Return a row with both medians. The median of a clear winner is bold."""
    ours, theirs = (
        f"{_number(median(rounds))} {figure.unit}" for rounds in _compared(figure, result)
    )
    match _outcome(figure, result):
        case _Outcome.WIN:
            ours = f"**{ours}**"
        case _Outcome.LOSS:
            theirs = f"**{theirs}**"
    if DEFAULTS not in result.figures[figure.key]:
        ours += " (without syncs)"
    return f"| {figure.title} | {ours} | {theirs} |"


def tally(result: Result) -> str:
    """Count the wins, ties and losses, and name every loss with a link to its table."""
    counts = Counter(_outcome(figure, result) for figure in _measured(FIGURES, result))
    ties = sum(counts[outcome] for outcome in _TIES)
    text = (
        f"Of the {counts.total()} comparisons on this page, Pegel "
        f"**wins {counts[_Outcome.WIN]}, ties {ties} and loses {counts[_Outcome.LOSS]}**."
    )
    if reasons := [f"{why} ({counts[tie]})" for tie, why in _TIES.items() if counts[tie]]:
        text += f"\nIn a tie, {', or '.join(reasons)}."
    losses = Counter(
        f"[{figure.phrase or figure.title}](#{SECTIONS[name]})"
        for name, figures in TABLES.items()
        for figure in _measured(figures, result)
        if _loses(figure, result)
    )
    if not losses:
        return text
    *others, last = (
        link if count == 1 else f"{link} ({count} comparisons)" for link, count in losses.items()
    )
    listed = ",\n".join(others) + f" and\n{last}" if others else last
    return f"{text}\nPegel loses at {listed}."


def _outcome(figure: Figure, result: Result) -> _Outcome:
    if _loses(figure, result):
        return _Outcome.LOSS
    if _is_unsteady(figure, result):
        return _Outcome.UNDECIDED if _overlap(figure, result) else _Outcome.WIN
    if advantage(figure, result) < EQUAL_BELOW:
        return _Outcome.EQUAL
    return _Outcome.OVERLAPPING if _overlap(figure, result) else _Outcome.WIN


def _rebuild(result: Result) -> str:
    if SINGLE_MOVE.key not in result.figures:
        return _UNMEASURED
    single, large = (
        _number(median(result.figures[figure.key][PEGEL]) * _REBUILT_GB / 60)
        for figure in (SINGLE_MOVE, LARGE_MOVE)
    )
    return (
        f"At the rates measured beside one client, {_REBUILT_GB} GB take {large} minutes in "
        f"batches of 16 KB, and {single} minutes in batches of one record."
    )


def _measured(figures: Sequence[Figure], result: Result) -> list[Figure]:
    return [figure for figure in figures if figure.key in result.figures]


def _compared(figure: Figure, result: Result) -> tuple[list[float], list[float]]:
    """The rounds of Pegel, and those of the best other system."""
    rounds = result.figures[figure.key]
    others = sorted((rounds[name] for name in figure.systems if name != PEGEL), key=median)
    return rounds[PEGEL], others[-1 if figure.more_is_better else 0]


def _loses(figure: Figure, result: Result) -> bool:
    """By a clear ratio, or in every round."""
    ratio = advantage(figure, result)
    return ratio <= 1 / EQUAL_BELOW or (ratio < 1 and not _overlap(figure, result))


def _overlap(figure: Figure, result: Result) -> bool:
    ours, theirs = _compared(figure, result)
    return min(ours) <= max(theirs) and min(theirs) <= max(ours)


def _is_unsteady(figure: Figure, result: Result) -> bool:
    return any(max(rounds) >= UNSTEADY_FROM * min(rounds) for rounds in _compared(figure, result))


def advantage(figure: Figure, result: Result) -> float:
    """The ratio of the medians; above 1 if Pegel's is better."""
    ours, theirs = _compared(figure, result)
    ratio = median(ours) / median(theirs)
    return ratio if figure.more_is_better else 1 / ratio


def table(figures: Sequence[Figure], result: Result) -> str:
    """The figures must compare the same systems."""
    if not (figures := _measured(figures, result)):
        return _UNMEASURED
    systems = figures[0].systems
    verdict = "Pegel is" if systems is BROKERS else "beside the better one, Pegel's is"
    if any(DEFAULTS in result.figures[figure.key] for figure in figures):
        systems, verdict = {DEFAULTS: "Pegel", **systems}, "like for like, Pegel is"
    lines = [f"| | {' | '.join(systems.values())} | {verdict} |", "|---" * (len(systems) + 2) + "|"]
    for figure in figures:
        rounds = result.figures[figure.key]
        cells = [_cell(rounds[name]) if name in rounds else "not measured" for name in systems]
        cells.append(_verdict(figure, result))
        lines.append(f"| {figure.title}, in {figure.unit} | {' | '.join(cells)} |")
    return "\n".join(lines)


def _cell(values: Sequence[float]) -> str:
    rounds = summarize(values)
    return f"{_number(rounds.median)} ({_number(rounds.low)} to {_number(rounds.high)})"


def _verdict(figure: Figure, result: Result) -> str:
    is_unsteady = _is_unsteady(figure, result)
    no_ratio = "the rounds vary too much for a ratio"
    match _outcome(figure, result):
        case _Outcome.WIN if is_unsteady:
            return f"{figure.better} in every round; {no_ratio}"
        case _Outcome.WIN:
            return f"{_ratio(figure, result)} × {figure.better}"
        case _Outcome.OVERLAPPING:
            return f"{_ratio(figure, result)} × {figure.better}, but the ranges overlap"
        case _Outcome.EQUAL:
            return "about equal"
        case _Outcome.UNDECIDED:
            return f"undecided; {no_ratio}"
        case _Outcome.LOSS if is_unsteady:
            return f"**{figure.worse}**; {no_ratio}"
        case _Outcome.LOSS:
            return f"**{_ratio(figure, result)} × {figure.worse}**"


def _ratio(figure: Figure, result: Result) -> str:
    """Divide the larger median by the smaller one, and round off the digits that are only noise.

    That is one digit if two standard errors reach half a unit of that digit, and else two. A ratio
    below 2 keeps its second digit, without which it would say nothing.
    """
    ratio = max(advantage(figure, result), 1 / advantage(figure, result))
    squared_errors = (
        variance(map(math.log, rounds)) / len(rounds)
        for rounds in _compared(figure, result)
        if len(rounds) > 1
    )
    margin = 2 * ratio * _MEDIAN_ERROR * math.sqrt(sum(squared_errors))
    if ratio >= _COARSE_FROM and margin >= 10 ** math.floor(math.log10(ratio)) / 2:
        return f"about {float(f'{ratio:.1g}'):,.0f}"
    return _number(float(f"{ratio:.2g}"))


def _number(value: float) -> str:
    """Two significant digits, but all digits before the point."""
    rounded = float(f"{value:.2g}")
    decimals = max(0, 1 - math.floor(math.log10(rounded))) if rounded else 0
    return f"{value:,.{decimals}f}"
