"""Compares a run with a saved one: which figures have changed, and what else differs."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import median
from typing import Any

from rich.console import Console
from rich.text import Text

from pegel.text.untrusted_text import visible
from pegel_bench.report.conditions import setting_text
from pegel_bench.report.figures import HEADLINE, Figure, figure_of
from pegel_bench.results.cases import case_words
from pegel_bench.results.result import RATE_STEPS, Report, Row, grouped
from pegel_tools.cli.shared.tables import show_table

SAVED = "saved run"  # its name among the targets
HEADINGS = ("case", "figure", "saved", "now", "change", "spread", "")
BETTER, WORSE, REGRESSION = "better", "worse", "regression"
IN_SPREAD, NO_VERDICT = "in spread", "no verdict"
# In a short run, a few requests decide these.
_TAILS = ("p99.9_ms", "max_ms")
# These say nothing about the conditions, or differ in every run.
_NOT_COMPARED = {"at", "bootstrap", "copy_gb_per_s", "durability", "flush_ms", "ready_seconds"}
# The probes of the memory and of the disk are rough, so only this factor is a difference.
_PROBES_DIFFER_FROM = 1.5


@dataclass(frozen=True, slots=True)
class Change:
    """One figure in both runs. ``change`` and ``spread`` are shares of the saved median."""

    row: Row
    figure: Figure
    saved: float
    now: float
    change: float
    spread: float
    verdict: str

    @property
    def case(self) -> str:
        return f"{self.row.workload}, {case_words(self.row.case)}".removesuffix(", ")


def changes(report: Report) -> list[Change]:
    """The headline figures that the first target has in both runs."""
    return [
        change
        for saved, now in _pairs(report)
        for name in HEADLINE[now[0].workload]
        if name not in _TAILS
        and (change := _change(figure_of(now[0].workload, name), saved, now, report.max_regression))
    ]


def _pairs(report: Report) -> Iterator[tuple[list[Row], list[Row]]]:
    """Yield the saved rounds, if any, and the new ones of each case of the first target."""
    if report.saved is None:
        return
    first = next(iter(report.targets))
    whole = [row for row in report.rows if row.ok and not row.interrupted]
    for by_target in grouped([row for row in whole if row.workload != RATE_STEPS]).values():
        if now := by_target.get(first):
            same = now[0].workload, now[0].case
            yield [row for row in report.saved.rows if (row.workload, row.case) == same], now


def _change(
    figure: Figure, saved: Sequence[Row], now: Sequence[Row], limit: float | None
) -> Change | None:
    old, new = _values(saved, figure), _values(now, figure)
    if not old or not new or not median(old):
        return None
    change = median(new) / median(old) - 1
    spread = (_range(old) + _range(new)) / median(old)
    loss = change if figure.less_is_better else -change
    # A lower bound can prove only that its run has the higher figure.
    is_in_doubt = (figure.at_least(saved) and change >= -spread) or (
        figure.at_least(now) and change <= spread
    )
    if min(len(old), len(new)) < 2 or is_in_doubt:
        verdict = NO_VERDICT
    elif abs(change) <= spread:
        verdict = IN_SPREAD
    elif loss < 0:
        verdict = BETTER
    else:
        verdict = REGRESSION if limit is not None and loss > limit else WORSE
    return Change(now[0], figure, median(old), median(new), change, spread, verdict)


def _values(rows: Sequence[Row], figure: Figure) -> list[float]:
    """The figure of each round, in ascending order. NaN is one that the system does not provide."""
    found = (row.figures.get(figure.name, math.nan) for row in rows)
    return sorted(value for value in found if not math.isnan(value))


def _range(ordered: Sequence[float]) -> float:
    """From five rounds on, extremes are left out, or more rounds would only widen the range."""
    left_out = (len(ordered) - 1) // 4
    return ordered[-1 - left_out] - ordered[left_out]


def lines(found: Sequence[Change]) -> list[list[str]]:
    """A row of cells for each change, matching HEADINGS."""
    return [
        [
            one.case,
            one.figure.heading,
            one.figure.number(one.saved),
            one.figure.number(one.now),
            f"{one.change:+.0%}",
            "" if one.verdict == NO_VERDICT else f"{one.spread:.0%}",
            one.verdict,
        ]
        for one in found
    ]


def misses(report: Report) -> list[str]:
    """A sentence for each reason why ``--max-regression`` is not shown to hold."""
    if report.max_regression is None:
        return []
    found = changes(report)
    if all(one.verdict == NO_VERDICT for one in found):
        return ["nothing could be compared with the saved run: repeat the options of that run"]
    return [
        f"{one.case}: {one.figure.heading} has gone from {one.figure.number(one.saved)} to "
        f"{one.figure.number(one.now)} ({one.change:+.0%}), but may be at most "
        f"{100 * report.max_regression:g}% worse"
        for one in found
        if one.verdict == REGRESSION
    ]


def summary(report: Report) -> str:
    """The verdict on the whole comparison, in a few sentences."""
    assert report.saved is not None
    found = changes(report)
    verdicts = [one.verdict for one in found]
    worse = verdicts.count(WORSE) + verdicts.count(REGRESSION)
    since = visible(str(report.saved.environment.get("at", "the saved run"))).partition("T")[0]
    sentences = []
    if judged := len(verdicts) - verdicts.count(NO_VERDICT):
        sentences.append(
            f"Of {judged} figure{'s' * (judged > 1)}, {worse} got worse and "
            f"{verdicts.count(BETTER)} better since {since}, by more than the spread of the rounds."
        )
    if judged and (limit := report.max_regression) is not None:
        beyond = verdicts.count(REGRESSION) or "none"
        sentences.append(f"The limit of {100 * limit:g}% is exceeded by {beyond} of them.")
        if rough := sum(one.verdict == IN_SPREAD and one.spread > limit for one in found):
            sentences.append(
                f"For {rough} of them, the spread is wider than that limit, and could hide a "
                "regression: use more `--seconds` or a quieter machine."
            )
    if NO_VERDICT in verdicts:
        sentences.append("A single round or a lower bound gets no verdict: use `--rounds 5`.")
    if lacking := sum(not saved for saved, _ in _pairs(report)):
        sentences.append(f"The saved run lacks {lacking} of the cases that were measured now.")
    return " ".join(sentences) or "Nothing could be compared with the saved run."


def differences(report: Report) -> list[str]:
    """What differs beside the figures: the machine, the build and the settings."""
    assert report.saved is not None
    old, new = _facts(report.saved), _facts(report)
    found = []
    for name in (name for name in new if name in old and name not in _NOT_COMPARED):
        before, after = (setting_text(facts[name]) or "none" for facts in (old, new))
        if before != after:
            found.append(f"{name.replace('_', ' ')}: was {before}, is {after}")
    for name, words in ("flush_ms", "ms for a flush"), ("copy_gb_per_s", "GB/s to copy memory"):
        probes = [facts[name] for facts in (old, new) if isinstance(facts.get(name), float)]
        if probes[1:] and max(probes) > _PROBES_DIFFER_FROM * min(probes):
            found.append(f"{words}: was {probes[0]:.2f}, is {probes[1]:.2f}")
    return [visible(text) for text in found]


def _facts(report: Report) -> Mapping[str, Any]:
    return report.setup | report.environment | next(iter(report.targets.values()))


def beside_saved(report: Report) -> Report:
    """The run with the saved one as a further target, for charts and tables."""
    rows = [replace(row, target=SAVED) for saved, _ in _pairs(report) for row in saved]
    if not rows:
        return report
    return replace(report, targets={**report.targets, SAVED: {}}, rows=[*report.rows, *rows])


def show(console: Console, report: Report) -> None:
    """Print the comparison; nothing without a saved run."""
    if report.saved is None:
        return
    colours = {BETTER: "green", WORSE: "yellow", REGRESSION: "bold red"}
    console.print()
    if found := lines(changes(report)):
        rows: list[list[str | Text]] = [
            [*line[:-1], Text(line[-1], colours.get(line[-1], "dim"))] for line in found
        ]
        title = "compared with the saved run: median of the rounds"
        show_table(console, HEADINGS, rows, title=title, right=range(2, 6), keys=2, verdict=True)
    console.print(Text(summary(report)))
    for text in differences(report) or ["the machine, the build and the settings are the same"]:
        console.print(Text(f"  {text}"))
