"""Presents a route's verdict: what the mirror's commands print, and what it logs."""

from __future__ import annotations

from collections.abc import Mapping

from pegel.text.plurals import counted
from pegel.types import TopicPartition
from pegel_addons.mirror.copying.session import Totals
from pegel_addons.mirror.progress.comparing import Comparison
from pegel_addons.mirror.progress.lag import Lag, total
from pegel_addons.mirror.progress.verdict import Kind, Verdict, time_text
from pegel_addons.mirror.routing.routes import Route
from pegel_tools.cli.shared.output import echo, print_table
from pegel_tools.cli.shared.times import show_seconds
from pegel_tools.sizes import rate_text


def print_status(route: Route, verdict: Verdict) -> None:
    process = f", run by {verdict.owner.process}" if verdict.owner else ""
    echo(f"{route}: {'needs attention' if verdict.alarms else 'healthy'}{process}")
    rows = [(t.topic, t.copy, t.partitions, *_lag_cells(t.lag)) for t in verdict.topics]
    columns = ("topic", "copy", "partitions", "lag", "age", "time left")
    print_table(columns, rows, right=(2, 3, 4, 5))
    for line in verdict.alarms:
        echo(line)
    for line in verdict.notes:
        echo(f"note: {line}")


def _lag_cells(lag: Lag | None) -> tuple[str, str, str]:
    if lag is None:
        return "?", "?", "?"
    left = show_seconds(lag.seconds_left) if lag.is_limited else "-"
    return f"{lag.records:,}", show_seconds(lag.seconds), left


def status_document(route: Route, verdict: Verdict) -> dict[str, object]:
    return {
        "from": route.source,
        "to": route.destination,
        "process": verdict.owner and verdict.owner.process,
        "findings": verdict.alarms,
        "notes": verdict.notes,
        "topics": [
            {
                "topic": topic.topic,
                "copy": topic.copy,
                "partitions": topic.partitions,
                "lag_records": topic.lag and topic.lag.records,
                "lag_seconds": topic.lag and topic.lag.seconds,
                "retention_left_seconds": topic.lag.seconds_left
                if topic.lag and topic.lag.is_limited
                else None,
                "problems": topic.problems,
                "incidents": [
                    {"time": time_text(at), "text": text} for at, text in topic.incidents
                ],
            }
            for topic in verdict.topics
        ],
    }


def print_check(route: Route, verdict: Verdict, found: Mapping[TopicPartition, Comparison]) -> bool:
    """Returns whether both sides are equal."""
    different = [f"{tp}: {result.difference}" for tp, result in found.items() if result.difference]
    # A stopped partition was not read, and its records may well be equal.
    outcome = "not equal" if different or verdict.said(Kind.LOSS) else "not confirmed"
    different += verdict.differences
    for line in different:
        echo(line)
    for line in verdict.said(Kind.WARNING) + verdict.notes:
        echo(f"note: {line}")
    records = sum(result.records for result in found.values())
    read = f"{records:,} records in {counted(len(found), 'partition')}"
    echo(f"{route}: {outcome}; compared {read}" if different else f"{route}: equal, {read}")
    return not different


class Progress:
    """Lines about a route while it catches up, and one when it has."""

    def __init__(self, route: Route, totals: Totals, now: float) -> None:
        self._route, self._totals = route, totals
        self._last = (now, 0, 0)
        self._said = ""

    def line(self, verdict: Verdict, now: float) -> str | None:
        route, totals = self._route, self._totals
        then, records, size = self._last
        lags = [topic.lag for topic in verdict.topics if topic.lag is not None]
        lag = total(lags)
        # On a slow link, a transaction spans several lines: the rate is since the one before it.
        if totals.records > records or (not lag.seconds and _at_rest(verdict)):
            self._last = (now, totals.records, totals.size)
        if not lag.seconds:
            said, self._said = self._said, _at_rest(verdict) or self._said
            return f"{route}: {self._said}" if self._said != said else None
        self._said, done = "", totals.records
        text = (
            f"{route}: {done:,} records copied, {lag.records:,} to go "
            f"({done * 100 // (done + lag.records)} %)"
        )
        if done > records:
            left = show_seconds(lag.records * (now - then) / (done - records))
            text += f", {rate_text((totals.size - size) / (now - then))}, about {left} left"
        return text


def _at_rest(verdict: Verdict) -> str:
    """The state of a route in which no record is known to wait."""
    if stopped := sum(len(topic.problems) for topic in verdict.topics):
        return f"{counted(stopped, 'partition')} stopped"
    if not verdict.topics:
        return "no topic matches yet"
    copied = [topic for topic in verdict.topics if not topic.is_deleted]
    is_known = all(topic.lag is not None for topic in copied)
    state = "caught up, but needs attention" if verdict.alarms else "up to date"
    return f"{state}, {counted(len(copied), 'topic')}" if is_known else ""
