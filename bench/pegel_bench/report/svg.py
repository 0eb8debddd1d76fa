"""Plots as inline SVG: grouped bars, curves, timelines. Colours come from the page's CSS.

Curves and timelines are as narrow as a phone, so that their text stays legible on one.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from html import escape

WIDTH = 760
_LEFT, _RIGHT, _TOP, _BOTTOM = 64, 16, 26, 44
_NARROW, _NARROW_LEFT, _CURVES_HEIGHT = 400, 44, 250
# A circle, a square and a triangle, which tell curves apart on paper without colours.
_MARKERS = (
    "m-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0",
    "m-3.2-3.2h6.4v6.4h-6.4z",
    "m0-4.5l4.3 7.5h-8.6z",
)


@dataclass(frozen=True, slots=True)
class Bar:
    """One bar of a plot.

    ``low`` and ``high``: the range over the rounds, drawn as a whisker.
    """

    value: float
    low: float
    high: float


@dataclass(frozen=True, slots=True)
class Curve:
    """One line of a plot.

    Attributes:
        css: the classes that give it its colour and its dashes.
        marker: the number of its points' shape.
        marked: the points that get this shape, each with a description.
    """

    points: Sequence[tuple[float, float]]
    css: str
    marker: int
    marked: Sequence[tuple[float, float, str]]


@dataclass(frozen=True, slots=True)
class Axis:
    """``share`` maps a value to its place between 0 and 1."""

    title: str
    ticks: Sequence[tuple[float, str]]
    share: Callable[[float], float]


def linear_axis(title: str, values: Sequence[float]) -> Axis:
    ticks = _ticks(max(values) or 1.0)
    return Axis(title, [(tick, _short(tick)) for tick in ticks], lambda value: value / ticks[-1])


def logarithmic_axis(title: str, values: Sequence[float]) -> Axis:
    """Ticks at 1, 2 and 5 of each power of ten, or only at the powers if there are many."""
    positive = [value for value in values if value > 0] or [1.0]
    least, most = min(positive), max(positive)
    powers = range(math.floor(math.log10(least)) - 1, math.ceil(math.log10(most)) + 2)
    factors = (1,) if most > 100 * least else (1, 2, 5)
    marks = [factor * 10.0**power for power in powers for factor in factors]
    low = max(mark for mark in marks if mark <= least)
    high = min(mark for mark in marks if mark >= most and mark > low)
    return Axis(
        title,
        [(mark, _short(mark)) for mark in marks if low <= mark <= high],
        lambda value: math.log(max(value, low) / low) / math.log(high / low),
    )


def percentile_axis(title: str, values: Sequence[float]) -> Axis:
    """Stretches the high percentiles: each further nine takes the same room."""

    def nines(percentile: float) -> float:
        return -math.log10(1 - min(percentile, 99.9999) / 100)

    most = max(nines(max(values)), 1.0)
    marks = [p for p in (50, 90, 99, 99.9, 99.99, 99.999) if nines(p) <= most + 1e-9]
    return Axis(title, [(p, f"{p:g}") for p in marks], lambda p: nines(p) / most)


def bars(
    groups: Sequence[str], series: Sequence[tuple[str, Sequence[Bar | None]]], unit: str
) -> str:
    """One group of bars for each of ``groups``, with one bar for each series."""
    height = 260
    top = max((b.high for _, found in series for b in found if b is not None), default=1.0) or 1.0
    ticks = _ticks(top)
    scale = (height - _TOP - _BOTTOM) / ticks[-1]
    out = _open(WIDTH, height)
    for tick in ticks:
        y = height - _BOTTOM - tick * scale
        out.append(_grid(y, _LEFT, WIDTH) + _text(_LEFT - 8, y + 4, _short(tick), "end"))
    out.append(_text(_LEFT - 8, 12, unit, "end", "dim"))
    slot = (WIDTH - _LEFT - _RIGHT) / max(len(groups), 1)
    thick = min(46.0, slot * 0.8 / max(len(series), 1))
    for g, name in enumerate(groups):
        middle = _LEFT + slot * (g + 0.5)
        for line, words in enumerate(_wrap(name, max(8, int(slot / 7)))):
            out.append(_text(middle, height - _BOTTOM + 16 + 13 * line, words, "middle"))
        for s, (label, found) in enumerate(series):
            bar = found[g]
            if bar is None:
                continue
            x = middle + (s - len(series) / 2) * thick
            y = height - _BOTTOM - bar.value * scale
            title = f"{label}, {name}: {bar.value:,.4g} {unit} ({bar.low:,.4g} to {bar.high:,.4g})"
            out.append(
                f'<rect class="c{s}" x="{x + 1:.1f}" y="{y:.1f}" width="{thick - 2:.1f}" '
                f'height="{bar.value * scale:.1f}"><title>{escape(title)}</title></rect>'
            )
            if bar.high > bar.low:
                a, b = (height - _BOTTOM - v * scale for v in (bar.low, bar.high))
                mid = x + thick / 2
                out.append(f'<path class="whisker" d="M{mid:.1f} {a:.1f}V{b:.1f}"/>')
            above = height - _BOTTOM - bar.high * scale - 4
            out.append(_text(x + thick / 2, above, _short(bar.value), "middle", "value"))
    return "".join(out) + "</svg>"


def curves(lines: Sequence[Curve], x: Axis, y: Axis, limit: tuple[float, str] | None = None) -> str:
    """Draw the lines; ``limit`` is the height of a horizontal line, and its label."""
    right, bottom = _NARROW - _RIGHT, _CURVES_HEIGHT - _BOTTOM

    def x_of(value: float) -> float:
        return _NARROW_LEFT + x.share(value) * (right - _NARROW_LEFT)

    def y_of(value: float) -> float:
        return bottom - y.share(value) * (bottom - _TOP)

    out = _open(_NARROW, _CURVES_HEIGHT)
    for value, label in y.ticks:
        out.append(_grid(y_of(value), _NARROW_LEFT, _NARROW))
        out.append(_text(_NARROW_LEFT - 7, y_of(value) + 4, label, "end"))
    for value, label in x.ticks:
        out.append(f'<path class="grid" d="M{x_of(value):.1f} {_TOP}V{bottom}"/>')
        out.append(_text(x_of(value), bottom + 17, label, "middle"))
    out.append(_text(8, 13, y.title, "start", "dim unit"))
    out.append(_text((_NARROW_LEFT + right) / 2, _CURVES_HEIGHT - 7, x.title, "middle", "dim over"))
    if limit:
        out.append(f'<path class="limit" d="M{_NARROW_LEFT} {y_of(limit[0]):.1f}H{right}"/>')
        out.append(_text(_NARROW_LEFT + 4, y_of(limit[0]) - 4, limit[1], "start"))
    for line in lines:
        path = " ".join(f"{x_of(a):.1f},{y_of(b):.1f}" for a, b in line.points)
        out.append(f'<polyline class="{line.css}" points="{path}"/>')
        out += [
            f'<path class="point {line.css}" d="M{x_of(a):.1f} {y_of(b):.1f}'
            f'{_MARKERS[line.marker % len(_MARKERS)]}"><title>{escape(text)}</title></path>'
            for a, b, text in line.marked
        ]
    return "".join(out) + "</svg>"


def key(css: str, marker: int) -> str:
    """A short piece of a curve, for a legend."""
    return (
        f'<svg class="key" viewBox="0 0 30 10"><polyline class="{css}" points="0,5 30,5"/>'
        f'<path class="point {css}" d="M15 5{_MARKERS[marker % len(_MARKERS)]}"/></svg>'
    )


def timeline(
    series: Sequence[float], events: Sequence[tuple[float, str]], unit: str, css: str
) -> str:
    """Strokes for acknowledgements, and flags for events; times are relative to the failure."""
    last = max((at for at, _ in events), default=0.0)
    end = max(last * 2.4, 100.0)  # leaves room for the last event's label
    start = -end / 6
    # Each event gets a line of its own, because they may be only a millisecond apart.
    strokes_at = 10 + 13 * len(events)
    height = strokes_at + 50

    def x_of(at: float) -> float:
        return _RIGHT + (at - start) / (end - start) * (_NARROW - 2 * _RIGHT)

    out = _open(_NARROW, height)
    step = _nice((end - start) / 6)
    for number in range(math.ceil(start / step), math.floor(end / step) + 1):
        x = x_of(number * step)
        out.append(f'<path class="grid" d="M{x:.1f} {strokes_at - 4}v22"/>')
        out.append(_text(x, strokes_at + 30, f"{number * step:,.0f}", "middle"))
    out.append(_text(_NARROW - 2, height - 5, unit, "end", "dim unit"))
    strokes = "".join(f"M{x_of(t):.1f} {strokes_at}v14" for t in series if start <= t <= end)
    out.append(f'<path class="strokes {css}" d="{strokes}"/>')
    for i, (at, text) in enumerate(events):
        x, row = x_of(at), 13 + 13 * i
        out.append(f'<path class="flag" d="M{x:.1f} {strokes_at + 14}V{row - 8}"/>')
        out.append(_text(x + 3, row, f"{text} {at:,.0f}", "start"))
    return "".join(out) + "</svg>"


def _open(width: int, height: float) -> list[str]:
    return [f'<svg viewBox="0 0 {width} {height:.0f}" role="img">']


def _grid(y: float, left: int, width: int) -> str:
    return f'<path class="grid" d="M{left} {y:.1f}H{width - _RIGHT}"/>'


def _text(x: float, y: float, text: str, anchor: str, kind: str = "") -> str:
    css = f' class="{kind}"' if kind else ""
    return f'<text{css} x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(text)}</text>'


def _wrap(text: str, width: int) -> list[str]:
    """Wrap text to at most two lines."""
    if len(text) <= width:
        return [text]
    cut = text.rfind(" ", 0, width + 1)
    cut = cut if cut > 0 else width
    rest = text[cut:].strip()
    return [text[:cut], rest if len(rest) <= width else rest[: width - 1] + "…"]


def _nice(step: float) -> float:
    """Round up to 1, 2 or 5 × 10^n."""
    base = 10.0 ** math.floor(math.log10(step))
    return next(m * base for m in (1, 2, 5, 10) if m * base >= step * 0.999)


def _ticks(top: float) -> list[float]:
    step = _nice(top / 4)
    return [step * i for i in range(math.ceil(top * 1.08 / step) + 1)]


def _short(value: float) -> str:
    if value >= 1e6:
        return f"{value / 1e6:.3g}M"
    if value >= 1e4:
        return f"{value / 1e3:.3g}k"
    return f"{value:,.3g}" if value < 1000 else f"{value:,.0f}"
