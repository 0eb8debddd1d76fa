"""Draws the unavailability after a failure as SVG, with all targets on one time scale."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from html import escape
from pathlib import Path

from pegel_bench.results.result import Report, Row

_WIDTH, _LEFT, _RIGHT, _TOP, _LANE, _BAR = 860, 170, 24, 34, 62, 24
_BEFORE = 1_000.0
# Acknowledgements less than this many milliseconds apart are drawn as one bar, as their strokes
# would merge anyway.
_TOGETHER = 100.0
# Shorter gaps would not be visible on the screen.
_LEAST = 2.5
NAMES = {"pegel": "Pegel", "kafka": "Apache Kafka"}
CSS = (
    "text{font:13px system-ui,sans-serif;fill:#1c2733}.dim{fill:#5b6b7b}.name{font-weight:600}"
    ".grid{stroke:#dfe5ea}.kill{stroke:#b3261e;stroke-width:1.5}.killed{fill:#b3261e}"
    ".c0{fill:#0f62a8}.c1{fill:#d9730d}.c2{fill:#2f8f5b}"
    "@media(prefers-color-scheme:dark){text{fill:#e6ecf1}.dim{fill:#9fb0c0}.grid{stroke:#33414e}"
    ".kill{stroke:#ef7b74}.killed{fill:#ef7b74}.c0{fill:#5aa9f0}.c1{fill:#f2a154}.c2{fill:#63c48f}}"
)


def write(report: Report, path: str) -> None:
    """Write the picture for a run of ``pegel bench failover``. Raises OSError."""
    Path(path).write_text(picture(_shown(report.rows)), encoding="utf-8")


def _shown(rows: Sequence[Row]) -> list[Row]:
    """For each target, the run with the median gap, for the first kind of failure and observer."""
    found = []
    for target in dict.fromkeys(row.target for row in rows):
        of_target = [row for row in rows if row.target == target and "gap_ms" in row.figures]
        same = [row for row in of_target if row.key == of_target[0].key]
        same.sort(key=lambda row: row.figures["gap_ms"])
        found += same[len(same) // 2 :][:1]
    return found


def picture(rows: Sequence[Row]) -> str:
    """One lane per row; times of its ``series`` and ``events`` are relative to the failure."""
    ends = [row.events[-1][0] for row in rows]
    end = max(3_000.0, 1.15 * max(ends, default=0.0))
    height = _TOP + _LANE * len(rows) + 28

    def x_of(at: float) -> float:
        return _LEFT + (at + _BEFORE) / (end + _BEFORE) * (_WIDTH - _LEFT - _RIGHT)

    out = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {_WIDTH} {height}" role="img">',
        "<title>Records acknowledged around the moment at which a leader is killed</title>",
        f"<style>{CSS}</style>",
    ]
    below = height - 24
    seconds = int(end // 1000)
    step = max(1, seconds // 8)
    for tick in range(0, seconds + 1, step):
        x = x_of(tick * 1000)
        out.append(f'<path class="grid" d="M{x:.1f} {_TOP}V{below}"/>')
        label = f"{tick} s"
        out.append(
            f'<text class="dim" x="{x:.1f}" y="{below + 16}" text-anchor="middle">{label}</text>'
        )
    for number, row in enumerate(rows):
        y = _TOP + _LANE * number + 12
        gap = (row.events[-1][0] - row.figures["gap_ms"], row.events[-1][0])
        name = escape(NAMES.get(row.target, row.target))
        out.append(f'<text class="name" x="8" y="{y + 10}">{name}</text>')
        out.append(f'<text class="dim" x="8" y="{y + 27}">{_pause(row)}</text>')
        for start, stop in _spans([at for at, _ in row.series], gap, end):
            left, right = x_of(start), x_of(stop)
            if start == gap[1] and x_of(gap[1]) - x_of(gap[0]) < _LEAST:
                left = x_of(gap[0]) + _LEAST
            out.append(
                f'<rect class="c{number % 3}" x="{left:.1f}" y="{y}" '
                f'width="{max(right - left, 1.0):.1f}" height="{_BAR}"/>'
            )
    x = x_of(0.0)
    out.append(f'<path class="kill" d="M{x:.1f} {_TOP - 8}V{below}"/>')
    out.append(f'<text class="killed" x="{x + 5:.1f}" y="{_TOP - 10}">the leader is killed</text>')
    return "\n".join(out) + "\n</svg>\n"


def _pause(row: Row) -> str:
    seconds = row.figures["gap_ms"] / 1000
    least = "at least " if "gap_ms" in row.lower_bounds else ""
    return f"writes paused {least}{seconds:.2g} s"


def _spans(
    times: Sequence[float], gap: tuple[float, float], end: float
) -> Iterator[tuple[float, float]]:
    """Time spans in which records were acknowledged without a visible pause."""
    start = last = None
    for at in sorted(times):
        if not -_BEFORE <= at <= end:
            continue
        if start is None or last is None:
            start = at
        elif at - last > _TOGETHER or at == gap[1]:
            yield start, last
            start = at
        last = at
    if start is not None and last is not None:
        yield start, last
