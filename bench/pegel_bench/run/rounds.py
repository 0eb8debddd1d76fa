"""The order of a run's measurements, and whether a system gets faster from round to round."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise, product
from statistics import median
from typing import TypeVar

from pegel_bench.report.figures import HEADLINE, figure_of
from pegel_bench.results.result import Row, grouped

T = TypeVar("T")
C = TypeVar("C")

# The number of a round whose results are discarded.
WARM_UP = 0
# The rounds of a steady system often differ by less than this factor.
_RISE = 1.15
_ROUNDS_MIN = 3
_BETTER_SHARE = 0.8


def order(number: int, targets: Sequence[T], cases: Sequence[C]) -> Iterator[tuple[T, C]]:
    """The measurements of round 1, 2, …, in which no target and no case always goes first."""
    first = (number - 1) % max(len(cases), 1)
    for case in (*cases[first:], *cases[:first]):
        for target in targets if number % 2 else reversed(targets):
            yield target, case


def is_improving(values: Sequence[float], *, less_is_better: bool) -> bool:
    """Whether the last third of these rounds is clearly better than the first.

    One good or bad round is no trend: the late round has to be better in most pairs of an early
    and a late one. Of fewer than five rounds, each has to beat the one before.
    """
    if len(values) < _ROUNDS_MIN:
        return False
    rising = values[::-1] if less_is_better else values
    third = round(len(rising) / 3)
    early, late = rising[:third], rising[-third:]
    if third == 1 and not all(before < after for before, after in pairwise(rising)):
        return False
    better = sum(before < after for before, after in product(early, late))
    return better >= _BETTER_SHARE * third**2 and median(late) > _RISE * median(early)


def note_trends(rows: Sequence[Row]) -> None:
    """Add a note to the first round of each case in which a target still got faster."""
    for (workload, _), by_target in grouped(rows).items():
        if not HEADLINE.get(workload):
            continue
        figure = figure_of(workload, HEADLINE[workload][0])
        for rounds in by_target.values():
            whole = [row for row in rounds if figure.name in row.figures and not row.interrupted]
            values = [row.figures[figure.name] for row in whole]
            if is_improving(values, less_is_better=figure.less_is_better):
                whole[0].notes.append(
                    "the rounds were still getting faster, so the cluster may not have been warm: "
                    "repeat the run with a longer --first-warm-up, or with more --rounds"
                )
