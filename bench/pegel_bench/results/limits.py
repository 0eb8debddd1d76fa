"""The limits that a user sets for a run, as goals for each of its cases."""

from __future__ import annotations

from dataclasses import dataclass

from pegel_bench.results.goals import Against, Goal
from pegel_bench.results.result import BACKLOG, HIGHEST_RATE, RATE_STEPS, Report, Row


@dataclass(frozen=True, slots=True)
class Limits:
    """None means that there is no such limit."""

    max_p99_ms: float | None = None
    min_mb_per_s: float | None = None
    min_records_per_s: float | None = None

    def goals(self, report: Report) -> list[Goal]:
        """A goal for each limit, and each case of the first target that the limit applies to."""
        first = next(iter(report.targets))
        rows = [row for row in report.rows if row.target == first and row.workload != RATE_STEPS]
        # `pegel bench` measures latency at a low rate, which says nothing about throughput.
        has_throughput = any(row.workload == "throughput" for row in rows)
        has_latency = any(row.workload != "throughput" for row in rows)
        goals = []
        for row in {row.key: row for row in rows}.values():
            bounds = []
            if row.workload != "throughput" or not (has_latency or row.mode == "0"):
                bounds.append((_p99(row), self.max_p99_ms, True))
            if row.workload == "throughput" or not has_throughput:
                bounds.append(("mb_per_s", self.min_mb_per_s, False))
                bounds.append(("records_per_s", self.min_records_per_s, False))
            goals += [
                Goal(
                    workload=row.workload,
                    where=row.case,
                    figure=figure,
                    bound=bound,
                    less=less,
                    against=Against.NOTHING,
                )
                for figure, bound, less in bounds
                if bound is not None
            ]
        return goals


def _p99(row: Row) -> str:
    if row.workload == HIGHEST_RATE:
        return "limited_p99_ms"
    if row.workload == BACKLOG:
        return "during_consumed_p99_ms"
    return "consumed_p99_ms" if row.workload == "end-to-end" or row.mode == "0" else "p99_ms"
