"""The figures of each workload, with their units: tables, charts and goals all use these."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import NamedTuple

from pegel_bench.results.result import BACKLOG, HIGHEST_RATE, RATE_STEPS, Row, figure_summary


class Figure(NamedTuple):
    """How to show ``Row.figures[name]``. ``unit`` is empty for a plain count."""

    name: str
    title: str
    unit: str
    less_is_better: bool = True
    is_whole: bool = False

    @property
    def heading(self) -> str:
        return f"{self.title} {self.unit}".strip()

    def number(self, value: float) -> str:
        return f"{value:,.0f}" if self.is_whole else number(value)

    def median(self, rounds: Sequence[Row]) -> str:
        """The median of these rounds with its unit; "" if they lack this figure."""
        summary = figure_summary(rounds, self.name)
        if summary is None:
            return ""
        return f"{self.at_least(rounds)}{self.number(summary.median)} {self.unit}".strip()

    def spread(self, rounds: Sequence[Row]) -> str:
        """The lowest and the highest of these rounds; "" unless there are several."""
        summary = figure_summary(rounds, self.name)
        if summary is None or summary.rounds < 2:
            return ""
        return f"{self.number(summary.low)}-{self.number(summary.high)}"

    def at_least(self, rounds: Sequence[Row]) -> str:
        """The sign that precedes a lower bound; otherwise ""."""
        return "≥ " if any(self.name in row.lower_bounds for row in rounds) else ""


def number(value: float) -> str:
    """Format with three significant digits, or as a whole number with separators."""
    if math.isnan(value):
        return ""
    if abs(value) >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if abs(value) >= 10 else f"{value:.2f}"


def _count(name: str, title: str, *, less_is_better: bool = True) -> Figure:
    return Figure(name, title, "", less_is_better, is_whole=True)


def _rate(name: str, unit: str) -> Figure:
    return Figure(name, "", unit, less_is_better=False, is_whole=True)


def _cpu_for_each(what: str) -> Figure:
    return Figure("cpu_us_per_request", "broker CPU", f"µs/{what}")


# In every ack mode, the clock of a rate runs until the replicas have the records.
MEGABYTES = Figure("mb_per_s", "", "MB/s", less_is_better=False)
# Until the last response. With acks=1, a cluster can keep that rate up only for a while.
_ACKNOWLEDGED_RATE = Figure("acknowledged_mb_per_s", "acked", "MB/s", less_is_better=False)
RECORDS = _rate("records_per_s", "records/s")
OFFERED = Figure("offered_per_s", "offered", "records/s", less_is_better=False, is_whole=True)
_REQUESTS = _rate("requests_per_s", "requests/s")
_PERCENTILES = ("p50", "p90", "p99", "p99.9", "max")
_LATENCY = P50, _, P99, _, _ = tuple(Figure(f"{p}_ms", p, "ms") for p in _PERCENTILES)
_CONSUMED = CONSUMED_P50, CONSUMED_P99, _, _ = tuple(
    Figure(f"consumed_{p}_ms", f"consumed {p}", "ms") for p in _PERCENTILES if p != "p90"
)
_ACKNOWLEDGED = (P50._replace(title="ack p50"), P99._replace(title="ack p99"))
# The one that the limit of --find-rate applies to.
LIMITED_P99 = Figure("limited_p99_ms", "p99", "ms")
CATCH_UP = Figure("catch_up_s", "time to catch up", "s")
CATCH_UP_RATE = Figure("catch_up_mb_per_s", "read at", "MB/s", less_is_better=False)
GAP = Figure("gap_ms", "longest gap", "ms")
LOST = _count("lost", "lost")
_PROXIES = Figure("proxy_cpu_percent", "proxy CPU", "%")
_JOINED = Figure("joined_s", "joined", "s")
_MEMORY = Figure("resident_mb", "memory each", "MB")
_IDLE = Figure("idle_cpu_percent", "idle CPU each", "%")
_CPU = Figure("cpu_percent", "all brokers' CPU", "%")


def in_phase(phase: str, figure: Figure) -> Figure:
    """A latency "before" or "during" the time in which a group catches up with a backlog."""
    return figure._replace(name=f"{phase}_{figure.name}", title=f"{figure.title} {phase}")


COLUMNS: dict[str, tuple[Figure, ...]] = {
    "throughput": (
        MEGABYTES,
        RECORDS,
        _ACKNOWLEDGED_RATE,
        P50,
        P99,
        Figure("cpu_ms_per_mb", "broker CPU", "ms/MB"),
        _PROXIES,
    ),
    "latency": (
        _REQUESTS,
        *_LATENCY,
        CONSUMED_P50,
        CONSUMED_P99,
        _cpu_for_each("request"),
        _PROXIES,
    ),
    HIGHEST_RATE: (RECORDS, MEGABYTES, LIMITED_P99, CONSUMED_P50, CONSUMED_P99),
    RATE_STEPS: (
        *_ACKNOWLEDGED,
        CONSUMED_P50,
        CONSUMED_P99,
        Figure("generator_cpu_percent", "generator CPU", "%"),
        _PROXIES,
    ),
    "consume": (MEGABYTES, RECORDS),
    "end-to-end": (*_CONSUMED, *_ACKNOWLEDGED, RECORDS, _PROXIES),
    BACKLOG: (
        CATCH_UP,
        CATCH_UP_RATE,
        *(
            in_phase(phase, figure)
            for figure in (*_ACKNOWLEDGED, CONSUMED_P50, CONSUMED_P99)
            for phase in ("before", "during")
        ),
        _PROXIES,
    ),
    "failover": (
        GAP,
        _count("acknowledged", "acknowledged", less_is_better=False),
        LOST,
        _count("doubled", "doubled"),
    ),
    "footprint": (
        Figure("ready_s", "ready", "s"),
        Figure("create_s", "created", "s"),
        Figure("taken_over_s", "taken over", "s"),
        _MEMORY,
        _IDLE,
        Figure("after_mb", "after load", "MB"),
    ),
    "pressure": (
        *_LATENCY,
        _count("changes", "changes", less_is_better=False),
        _count("changes_failed", "failed"),
        Figure("change_p50_ms", "change p50", "ms"),
        Figure("change_max_ms", "slowest change", "ms"),
        _count("controller_elections", "controllers replaced"),
    ),
    "impaired": _LATENCY,
    "transactions": (
        _REQUESTS._replace(unit="commits/s"),
        RECORDS,
        *_LATENCY,
        _cpu_for_each("commit"),
    ),
    "rebalance": (
        _count("moved", "partitions moved"),
        _count("needed", "needed"),
        Figure("stable_s", "stable", "s"),
        Figure("calm_ms", "longest wait before", "ms"),
        Figure("pause_ms", "longest wait", "ms"),
        Figure("moved_pause_ms", "wait where moved", "ms"),
        _JOINED._replace(title="all joined"),
        Figure("broker_cpu_s", "broker CPU", "s"),
    ),
    "queue": (RECORDS._replace(unit="jobs/s"), *_LATENCY, _JOINED, _cpu_for_each("job")),
    "clients": (
        RECORDS,
        Figure("client_cpu_us_per_record", "client CPU", "µs/record"),
        Figure("standstill_ms", "event loop stands still", "ms"),
    ),
    "crowd-clients": (
        _REQUESTS._replace(unit="records/s"),
        _CPU,
        _MEMORY,
        *_ACKNOWLEDGED,
        CONSUMED_P50,
        CONSUMED_P99,
    ),
    "crowd-groups": (
        _JOINED,
        _REQUESTS._replace(unit="commits + heartbeats/s"),
        _CPU,
        _MEMORY,
        P50,
        P99,
    ),
    "crowd-partitions": (
        Figure("created_s", "created", "s"),
        Figure("written_s", "a record in each", "s"),
        _MEMORY,
        _IDLE,
        Figure("metadata_ms", "metadata", "ms"),
        GAP._replace(title="one killed, longest gap"),
        Figure("back_s", "all killed, back", "s"),
    ),
    "sweep": (_REQUESTS, MEGABYTES, _cpu_for_each("request"), P50, P99),
}
# The figures that are charted, and compared between targets.
HEADLINE: dict[str, tuple[str, ...]] = {
    "throughput": ("mb_per_s", "cpu_ms_per_mb"),
    "latency": ("p50_ms", "p99_ms", "p99.9_ms"),
    HIGHEST_RATE: ("records_per_s",),
    RATE_STEPS: (),
    "consume": ("mb_per_s",),
    "end-to-end": ("consumed_p50_ms", "consumed_p99_ms"),
    BACKLOG: ("catch_up_s", "during_consumed_p50_ms", "during_consumed_p99_ms"),
    "failover": ("gap_ms",),
    "footprint": ("ready_s", "resident_mb", "idle_cpu_percent", "after_mb"),
    "pressure": ("p50_ms", "p99_ms", "max_ms", "change_p50_ms", "change_max_ms"),
    "impaired": ("p50_ms", "p99_ms", "max_ms"),
    "transactions": ("requests_per_s", "p50_ms", "p99_ms"),
    "rebalance": ("stable_s", "pause_ms", "moved_pause_ms", "joined_s", "broker_cpu_s"),
    "queue": ("records_per_s", "p50_ms", "p99_ms", "joined_s"),
    "clients": ("records_per_s",),
    "crowd-clients": ("cpu_percent", "resident_mb", "p50_ms", "p99_ms", "consumed_p99_ms"),
    "crowd-groups": ("joined_s", "cpu_percent", "resident_mb", "p50_ms", "p99_ms"),
    "crowd-partitions": (
        "written_s",
        "resident_mb",
        "idle_cpu_percent",
        "metadata_ms",
        "gap_ms",
        "back_s",
    ),
    "sweep": ("requests_per_s", "cpu_us_per_request"),
}


def figure_of(workload: str, name: str) -> Figure:
    """The figure as this workload shows it; limits may also apply to figures without a column."""
    return next(f for f in (*COLUMNS[workload], MEGABYTES, RECORDS) if f.name == name)
