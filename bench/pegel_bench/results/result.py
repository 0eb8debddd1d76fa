"""The results of a run: one row per measurement, and the ratios between targets."""

from __future__ import annotations

import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from pegel.protocol.build import ADVICE
from pegel_bench.probes import interpreter
from pegel_bench.probes.costs import Costs
from pegel_bench.results.advice import with_advice
from pegel_bench.results.cases import case_words
from pegel_bench.results.goals import Goal
from pegel_bench.results.notes import merged

# The workloads of --find-rate: its result for each mode, and the steps that led there.
HIGHEST_RATE, RATE_STEPS = "highest-rate", "rate-steps"
BACKLOG = "backlog"  # the workload of `end-to-end --backlog`


@dataclass(slots=True, kw_only=True)
class Row:
    """One measurement of one target.

    Attributes:
        workload: name of the subcommand.
        case: what distinguishes this measurement within the run, such as {"acks": "all"}.
        client: what generated the load: "raw", "pegel" or "librdkafka".
        round: 1, 2, …: the round of alternating targets that it belongs to.
        replication, min_insync: those of its topic; 0 until the row is in a report.
        compression: the codec of the stored batches, or "none"; empty if they were not sampled.
        figures: name → number; the name ends with the unit.
        lower_bounds: figures whose true value is higher, because the run ended before it was known.
        curve: points (percentile, milliseconds) of the latencies.
        intervals: the figures of each interval, in order: ``start_s``, ``seconds``,
            ``records_per_s``, ``mb_per_s``, and the latencies ``mean_ms``, ``at_most_ms`` and
            ``consumed_mean_ms``.
        events: moments of a timeline: (milliseconds, text).
        unacknowledged: records that the load could not write despite retries.
        ok: there are none of these, and every acknowledged record was in the log, except for those
            that acks=0 and acks=1 lose when the bench makes their leader fail.
        costs: measured in the first round, if requested.
    """

    target: str
    workload: str
    case: dict[str, Any]
    client: str = ""
    round: int = 1
    replication: int = 0
    min_insync: int = 0
    compression: str = ""
    figures: dict[str, float] = field(default_factory=dict)
    lower_bounds: list[str] = field(default_factory=list)
    curve: list[tuple[float, float]] = field(default_factory=list)
    second_curve: list[tuple[float, float]] = field(default_factory=list)
    events: list[tuple[float, str]] = field(default_factory=list)
    series: list[tuple[float, float]] = field(default_factory=list)
    intervals: list[dict[str, float]] = field(default_factory=list)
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
    def mode(self) -> str | None:
        """The ack mode, if the run measures modes; failover leaves its default out of the case."""
        mode: str | None = self.case.get("acks", "all" if self.workload == "failover" else None)
        return mode

    @property
    def has_losses(self) -> bool:
        """Whether the log lacks acknowledged records, or has some twice."""
        return bool(self.figures.get("lost") or self.figures.get("doubled"))

    @property
    def failures(self) -> list[str]:
        found = []
        if self.unacknowledged:
            found.append(
                f"{self.unacknowledged:,} records were never acknowledged: "
                f"{with_advice(self.errors)}"
            )
        if unread := self.figures.get("unread"):
            found.append(
                f"{unread:,.0f} records did not reach a consumer in time: reduce the load, or "
                "check the cluster's health"
            )
        if unarrived := self.figures.get("unarrived"):
            found.append(
                f"{unarrived:,.0f} records did not reach the log in time: a broker may have "
                "failed, refused them, or throttled the producer; acks=0 has no responses, so use "
                "--acks 1 to see the reason"
            )
        if self.has_losses and not self.ok:
            lost, doubled = self.figures.get("lost", 0), self.figures.get("doubled", 0)
            records = "records" if self.mode == "0" else "acknowledged records"
            found.append(f"{lost:,.0f} {records} lost, {doubled:,.0f} doubled")
        return found

    @property
    def key(self) -> tuple[str, str]:
        return self.workload, self.label


@dataclass(slots=True, kw_only=True)
class Report:
    """Everything that a command measured; ``goals`` apply to the first target.

    ``error`` says why the run ended before it had all its rows, if it did. ``saved`` is an earlier
    run, and ``max_regression`` the share by which this one may be worse.
    """

    command: str
    environment: dict[str, Any]
    setup: dict[str, Any]
    targets: dict[str, dict[str, Any]]
    rows: list[Row] = field(default_factory=list)
    goals: list[Goal] = field(default_factory=list)
    error: str = ""
    saved: Report | None = None
    max_regression: float | None = None

    @property
    def ok(self) -> bool:
        return not self.error and all(row.ok for row in self.rows)

    @property
    def failures(self) -> list[str]:
        return [f"{row.target}, {row.label}: {text}" for row in self.rows for text in row.failures]

    def name_of(self, row: Row) -> str:
        """The row's case in words, and its target if there are several."""
        words = case_words(row.case)
        return f"{row.target}, {words}" if len(self.targets) > 1 else words

    @property
    def notes(self) -> list[str]:
        # A search overloads the cluster on purpose, and its result has the notes that matter.
        named = [(self.name_of(row), row) for row in self.rows if row.workload != RATE_STEPS]
        of_rows = [(name, note) for name, row in named for note in row.notes]
        notes = merged(of_rows, len({name for name, _ in named}))
        if self.environment.get("python_optimized") is False:
            notes.append(interpreter.NOTE)
        if advice := ADVICE.get(self.environment.get("build", "")):
            notes.append(advice)
        return notes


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
