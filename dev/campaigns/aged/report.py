"""The figures of aged clusters, side by side, and what they should be."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from rich.console import Console
from rich.text import Text

from dev.campaigns.aged.trial import ALL_KILLED, COORDINATOR_KILLED, LEADER_KILLED, Result
from pegel_tools.cli.shared.tables import show_table

PEGEL, KAFKA = "Pegel", "Apache Kafka"


@dataclass(frozen=True, slots=True)
class Aim:
    """A figure that should be at most ``limit``, or with ``at_least`` no less.

    Attributes:
        shown: the format of its values.
        is_count: it does not depend on the speed of the machine, so missing it is a failure.
        of_kafka: it means something for Apache Kafka too.
    """

    name: str
    value: Callable[[Result], float]
    shown: str
    limit: float
    at_least: bool = False
    is_count: bool = False
    of_kafka: bool = True

    def text(self, result: Result) -> str:
        value = self.value(result)
        return "not measured" if math.isnan(value) else self.shown.format(value)

    def is_met(self, result: Result) -> bool:
        value = self.value(result)
        return value >= self.limit if self.at_least else value <= self.limit


def _answered(name: str) -> Callable[[Result], float]:
    return lambda result: result.steps[name].answered or 0.0


def _share_read(name: str) -> Callable[[Result], float]:
    return lambda result: result.steps[name].reads.size / result.history_bytes


def _last_pass_rate(result: Result) -> float:
    """The last pass has the whole table before it, like every pass of a table that is in use.

    It begins when the one before it ends; nobody outside can tell when the first one begins.
    """
    if len(result.passes) < 2:
        return math.nan
    records, seconds = result.passes[-1]
    return records / seconds


AIMS = (
    Aim(
        "leader killed: longest wait on any topic",
        lambda result: result.steps[LEADER_KILLED].wait,
        "{:.2f} s",
        0.5,
    ),
    Aim(
        "leader killed: share of the history read",
        _share_read(LEADER_KILLED),
        "{:.1%}",
        0.2,
        is_count=True,
    ),
    Aim(
        "coordinator killed: until its groups get answers",
        _answered(COORDINATOR_KILLED),
        "{:.2f} s",
        1.0,
    ),
    Aim("all killed: until writes are acknowledged", _answered(ALL_KILLED), "{:.1f} s", 5.0),
    Aim(
        "all killed: share of the history read",
        _share_read(ALL_KILLED),
        "{:.1%}",
        0.2,
        is_count=True,
    ),
    Aim(
        "longest pause of an event loop, in processor time",
        lambda result: 1000 * max(step.pause for step in result.steps.values()),
        "{:,.0f} ms",
        100,
        of_kafka=False,
    ),
    Aim(
        "compaction: written, as a multiple of the log",
        lambda result: result.compaction_bytes / result.table_bytes,
        "{:.2f}",
        2.0,
        is_count=True,
    ),
    Aim("compaction: updates a second", _last_pass_rate, "{:,.0f}", 20_000, at_least=True),
    Aim(
        "memory of a broker, without the cleaner's budget",
        lambda result: max(step.resident_mb for step in result.steps.values()),
        "{:,.0f} MB",
        250,
    ),
)


def failures(result: Result) -> list[str]:
    """Pegel's findings, and the counts that are too high. Times are only reported."""
    return result.findings + [
        f"{aim.name}: {aim.text(result)}, not {aim.shown.format(aim.limit)}"
        for aim in AIMS
        if aim.is_count and not aim.is_met(result)
    ]


def show(console: Console, results: Mapping[str, Result]) -> None:
    """Print the steps of each system, then the aims."""
    for system, result in results.items():
        _show_steps(console, system, result)
        console.print(
            f"{result.acknowledged:,} records acknowledged, {result.transactions:,} transactions, "
            f"passes of compaction: {', '.join(f'{n:,} in {s:.0f} s' for n, s in result.passes)}\n"
        )
    _show_aims(console, results)


def _show_steps(console: Console, system: str, result: Result) -> None:
    delays = "wait s", "pause ms", "no core ms", "client ms"
    headings = system, "took s", *delays, "memory MB", "read MB", "read calls"
    rows = [
        (
            step.name,
            f"{step.ended - step.began:.1f}",
            f"{step.wait:.2f}",
            f"{1000 * step.pause:,.0f}" if system == PEGEL else "",
            f"{1000 * step.starved:,.0f}" if system == PEGEL else "",
            f"{1000 * step.client_lag:,.0f}",
            f"{step.resident_mb:,.0f}",
            f"{step.reads.size / 1e6:,.1f}",
            f"{step.reads.calls:,}",
        )
        for step in result.steps.values()
    ]
    show_table(console, headings, rows, right=range(1, len(headings)))


def _show_aims(console: Console, results: Mapping[str, Result]) -> None:
    rows: list[list[str | Text]] = []
    for aim in AIMS:
        values = [
            aim.text(result) if system == PEGEL or aim.of_kafka else ""
            for system, result in results.items()
        ]
        limit = f"{'≥' if aim.at_least else '≤'} {aim.shown.format(aim.limit)}"
        is_measured = not math.isnan(aim.value(results[PEGEL]))
        verdict = _verdict(aim.is_met(results[PEGEL])) if is_measured else ""
        rows.append([aim.name, *values, limit, verdict])
    if KAFKA in results:
        share = _answered(ALL_KILLED)(results[PEGEL]) / _answered(ALL_KILLED)(results[KAFKA])
        name = "all killed: share of Apache Kafka's time"
        rows.append([name, f"{share:.0%}", "", "≤ 20%", _verdict(share <= 0.2)])
    show_table(console, ("", *results, "aim", ""), rows, right=range(1, len(results) + 3))


def _verdict(is_met: bool) -> Text:
    return Text("met") if is_met else Text("missed", "red")
