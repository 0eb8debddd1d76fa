"""Draws the throughput of each ack mode as an SVG file."""

from __future__ import annotations

from dev.measure.figures.catalogue import ACKS, BATCH_BYTES, DEFAULTS, write_key
from dev.measure.figures.result import PEGEL, Result
from pegel_bench.report.picture import CSS
from pegel_bench.report.svg import WIDTH, Bar, bars
from pegel_bench.results.result import summarize

_HEIGHT = 260
_NAMES = {PEGEL: "Pegel with write.caching", "kafka": "Apache Kafka", DEFAULTS: "Pegel"}
_WHISKERS = (
    ".whisker{stroke:#1c2733;stroke-width:1.4}"
    "@media(prefers-color-scheme:dark){.whisker{stroke:#e6ecf1}}"
)


def plot(result: Result) -> str:
    """A bar is the median of the rounds, and its whisker their range."""
    cases = [(size, acks) for size in BATCH_BYTES for acks in ACKS]
    measured = [result.figures[write_key(*case)] for case in cases]
    series = [
        (name, [_bar(rounds[system]) for rounds in measured])
        for system, name in _NAMES.items()
        if all(system in rounds for rounds in measured)
    ]
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {_HEIGHT}" role="img">',
        "<title>Throughput of each ack mode, in batches of two sizes</title>",
        f"<style>{CSS}{_WHISKERS}</style>",
        bars([f"acks={acks}, {size}" for size, acks in cases], series, "MB/s"),
    ]
    for number, (name, _) in enumerate(series):
        x = 90 + 200 * number
        lines.append(f'<rect class="c{number}" x="{x}" y="2" width="11" height="11"/>')
        lines.append(f'<text x="{x + 16}" y="12">{name}</text>')
    return "\n".join(lines) + "\n</svg>\n"


def _bar(values: list[float]) -> Bar:
    rounds = summarize(values)
    return Bar(rounds.median, rounds.low, rounds.high)
