"""Draws the throughput of each ack mode as an SVG file."""

from __future__ import annotations

from statistics import median

from dev.measure.figures.catalogue import ACKS, BATCH_BYTES, write_key
from dev.measure.figures.result import KAFKA, PEGEL, Result
from pegel_bench.report.svg import WIDTH, Bar, bars

_NAMES = {PEGEL: "Pegel", KAFKA: "Apache Kafka"}
_HEIGHT = 260
_CSS = (
    "text{font:13px system-ui,sans-serif;fill:#1c2733}.dim{fill:#5b6b7b}.grid{stroke:#dfe5ea}"
    ".whisker{stroke:#1c2733;stroke-width:1.4}.c0{fill:#0f62a8}.c1{fill:#d9730d}"
    "@media(prefers-color-scheme:dark){text{fill:#e6ecf1}.dim{fill:#9fb0c0}.grid{stroke:#33414e}"
    ".whisker{stroke:#e6ecf1}.c0{fill:#5aa9f0}.c1{fill:#f2a154}}"
)


def plot(result: Result) -> str:
    """A bar is the median of the rounds, and its whisker their range."""
    cases = [(size, acks) for size in BATCH_BYTES for acks in ACKS]
    series = [
        (name, [_bar(result.figures[write_key(*case)][system]) for case in cases])
        for system, name in _NAMES.items()
    ]
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {_HEIGHT}" role="img">',
        "<title>Throughput of each ack mode, in batches of two sizes</title>",
        f"<style>{_CSS}</style>",
        bars([f"acks={acks}, {size}" for size, acks in cases], series, "MB/s"),
    ]
    for number, name in enumerate(_NAMES.values()):
        x = 90 + 80 * number
        lines.append(f'<rect class="c{number}" x="{x}" y="2" width="11" height="11"/>')
        lines.append(f'<text x="{x + 16}" y="12">{name}</text>')
    return "\n".join(lines) + "\n</svg>\n"


def _bar(values: list[float]) -> Bar:
    return Bar(median(values), min(values), max(values))
