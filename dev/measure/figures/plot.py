"""Draws the throughput of each ack mode as an SVG file."""

from __future__ import annotations

from dev.measure.figures.catalogue import ACKS, BATCH_BYTES, write_key
from dev.measure.figures.result import Result
from pegel_bench.report.picture import CSS, NAMES
from pegel_bench.report.svg import WIDTH, Bar, bars
from pegel_bench.results.result import summarize

_HEIGHT = 260
_WHISKERS = (
    ".whisker{stroke:#1c2733;stroke-width:1.4}"
    "@media(prefers-color-scheme:dark){.whisker{stroke:#e6ecf1}}"
)


def plot(result: Result) -> str:
    """A bar is the median of the rounds, and its whisker their range."""
    cases = [(size, acks) for size in BATCH_BYTES for acks in ACKS]
    series = [
        (name, [_bar(result.figures[write_key(*case)][system]) for case in cases])
        for system, name in NAMES.items()
    ]
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {_HEIGHT}" role="img">',
        "<title>Throughput of each ack mode, in batches of two sizes</title>",
        f"<style>{CSS}{_WHISKERS}</style>",
        bars([f"acks={acks}, {size}" for size, acks in cases], series, "MB/s"),
    ]
    for number, name in enumerate(NAMES.values()):
        x = 90 + 80 * number
        lines.append(f'<rect class="c{number}" x="{x}" y="2" width="11" height="11"/>')
        lines.append(f'<text x="{x + 16}" y="12">{name}</text>')
    return "\n".join(lines) + "\n</svg>\n"


def _bar(values: list[float]) -> Bar:
    rounds = summarize(values)
    return Bar(rounds.median, rounds.low, rounds.high)
