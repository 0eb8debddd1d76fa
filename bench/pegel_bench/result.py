"""The results of a run: one row per measurement, and the ratios between targets."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from pegel.protocol.build import ADVICE
from pegel_bench import interpreter
from pegel_bench.advice import with_advice
from pegel_bench.costs import Costs
from pegel_bench.goals import Goal


@dataclass(slots=True, kw_only=True)
class Row:
    """One measurement of one target.

    Attributes:
        workload: name of the subcommand.
        case: what distinguishes this measurement within the run, such as {"acks": "all"}.
        client: what generated the load: "raw", "pegel" or "librdkafka".
        round: 1, 2, …: the round of alternating targets that it belongs to.
        figures: name → number; the name ends with the unit.
        lower_bounds: figures whose true value is higher, because the run ended before it was known.
        curve: points (percentile, milliseconds) of the latencies.
        events: moments of a timeline: (milliseconds, text).
        unacknowledged: records that the load could not write despite retries.
        ok: there are none of these, and every acknowledged record was in the log.
        costs: measured in the first round, if requested.
    """

    target: str
    workload: str
    case: dict[str, Any]
    client: str = ""
    round: int = 1
    figures: dict[str, float] = field(default_factory=dict)
    lower_bounds: list[str] = field(default_factory=list)
    curve: list[tuple[float, float]] = field(default_factory=list)
    second_curve: list[tuple[float, float]] = field(default_factory=list)
    events: list[tuple[float, str]] = field(default_factory=list)
    series: list[tuple[float, float]] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    errors: dict[str, int] = field(default_factory=dict)
    unacknowledged: int = 0
    ok: bool = True
    verified: bool = False
    interrupted: bool = False
    costs: Costs | None = None

    @property
    def label(self) -> str:
        """The case in one line."""
        return ", ".join(f"{key} {value}" for key, value in self.case.items())

    @property
    def has_losses(self) -> bool:
        """Whether the log lacks acknowledged records, or has some twice."""
        return bool(self.figures.get("lost") or self.figures.get("doubled"))

    @property
    def key(self) -> tuple[str, str]:
        return self.workload, self.label


@dataclass(slots=True, kw_only=True)
class Report:
    """Everything that a command measured; ``goals`` apply to the first target."""

    command: str
    environment: dict[str, Any]
    setup: dict[str, Any]
    targets: dict[str, dict[str, Any]]
    rows: list[Row] = field(default_factory=list)
    goals: list[Goal] = field(default_factory=list)

    @property
    def ok(self) -> bool:
        return all(row.ok for row in self.rows)

    @property
    def failures(self) -> list[str]:
        found = []
        for row in self.rows:
            if row.unacknowledged:
                found.append(
                    f"{row.target}, {row.label}: {row.unacknowledged:,} records were never "
                    f"acknowledged: {with_advice(row.errors)}"
                )
            if unread := row.figures.get("unread"):
                found.append(
                    f"{row.target}, {row.label}: {unread:,.0f} records did not reach a consumer "
                    "in time: reduce the load, or check the cluster's health"
                )
            if unarrived := row.figures.get("unarrived"):
                found.append(
                    f"{row.target}, {row.label}: {unarrived:,.0f} records did not reach the log in "
                    "time: a broker may have failed, refused them, or throttled the producer; "
                    "acks=0 has no responses, so use --acks 1 to see the reason"
                )
            lost, doubled = row.figures.get("lost", 0), row.figures.get("doubled", 0)
            if lost or doubled:
                records = "records" if row.case.get("acks") == "0" else "acknowledged records"
                found.append(
                    f"{row.target}, {row.label}: {lost:,.0f} {records} lost, {doubled:,.0f} doubled"
                )
        return found

    @property
    def notes(self) -> list[str]:
        notes = [f"{row.target}, {row.label}: {note}" for row in self.rows for note in row.notes]
        if self.environment.get("python_optimized") is False:
            notes.append(interpreter.NOTE)
        if advice := ADVICE.get(self.environment.get("build", "")):
            notes.append(advice)
        return list(dict.fromkeys(notes))


@dataclass(frozen=True, slots=True)
class Summary:
    """Median, lowest and highest value of the rounds."""

    median: float
    low: float
    high: float
    rounds: int


def summarize(values: Sequence[float]) -> Summary:
    return Summary(statistics.median(values), min(values), max(values), len(values))


def grouped(rows: Sequence[Row]) -> dict[tuple[str, str], dict[str, list[Row]]]:
    """(workload, case) → target → its rows by round; all in order of appearance."""
    found: dict[tuple[str, str], dict[str, list[Row]]] = {}
    for row in rows:
        found.setdefault(row.key, {}).setdefault(row.target, []).append(row)
    return found


def ratio(first: Sequence[Row], second: Sequence[Row], figure: str) -> Summary | None:
    """First divided by second, round by round; None if no round has the figure for both.

    Lower bounds are excluded: they only reflect how long the runs were.
    """
    by_round = {row.round: _exact(row, figure) for row in second}
    ratios = []
    for row in first:
        mine, other = _exact(row, figure), by_round.get(row.round)
        if mine is not None and other:
            ratios.append(mine / other)
    return summarize(ratios) if ratios else None


def _exact(row: Row, figure: str) -> float | None:
    return None if figure in row.lower_bounds else row.figures.get(figure)


def figure_summary(rows: Sequence[Row], figure: str) -> Summary | None:
    values = [row.figures[figure] for row in rows if figure in row.figures]
    return summarize(values) if values else None


Progress = Callable[[str], None]
