"""The results that the terminal shows, as metrics."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence

from pegel.metrics import Point, Reading
from pegel_bench.report import declared as d
from pegel_bench.report.figures import COLUMNS
from pegel_bench.results.result import Row, figure_summary, grouped

UNCHECKED, ALL_THERE, FAILED = 0, 1, 2


def result_readings(rows: Sequence[Row], started_at: float) -> Iterator[Reading]:
    """Yield the medians of the rounds so far, for the run that began at this Unix time."""
    run = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(started_at))
    medians: list[Point] = []
    lower_bounds: list[Point] = []
    for (workload, case), by_target in grouped(rows).items():
        for target, rounds in by_target.items():
            for figure, *_ in COLUMNS.get(workload, ()):
                if summary := figure_summary(rounds, figure):
                    labels = run, workload, case, target, figure
                    medians.append((labels, summary.median))
                    if any(figure in row.lower_bounds for row in rounds):
                        lower_bounds.append((labels, 1))
    yield d.start_time, [((run,), started_at)]
    yield d.verdict, [((run,), _verdict(rows))]
    yield d.result, medians
    yield d.result_is_lower_bound, lower_bounds


def _verdict(rows: Sequence[Row]) -> int:
    if any(row.has_losses or not row.ok for row in rows):
        return FAILED
    is_checked = rows and all(row.verified and not row.interrupted for row in rows)
    return ALL_THERE if is_checked else UNCHECKED
