"""Writes metrics in Prometheus' text formats, fast and in small slices.

A page of ten thousand lines is requested every few seconds for as long as a node runs. So the text
before each value is built once and cached, and whole columns of numbers are formatted into prepared
lines (``prometheus_client`` takes thirty times as long). The writing thread yields after every
``SLICE`` samples, so that even a long page hardly delays the event loop.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from itertools import accumulate

from prometheus_client import metrics_core
from prometheus_client.exposition import CONTENT_TYPE_PLAIN_0_0_4
from prometheus_client.openmetrics import exposition as openmetrics
from prometheus_client.registry import Collector
from prometheus_client.samples import Sample

from pegel.metrics.declaration import COUNTER, Column, Metric, Point, Reading
from pegel.metrics.histogram import Histogram

# Points written without yielding: about half a millisecond of work.
SLICE = 500
# How many samples of a column cost as much as one other sample.
COLUMN_GAIN = 10
# Cached prefixes per metric, in addition to twice the number on its last page.
_SPARE = 100

Labels = tuple[str, ...]


def _nothing() -> None: ...


def wants_openmetrics(accept: str) -> bool:
    """Whether an ``Accept`` header asks for OpenMetrics, as Prometheus' does."""
    return any(
        part.split(";")[0].strip() == "application/openmetrics-text" for part in accept.split(",")
    )


class Writer:
    """Writes pages, one at a time, for a single thread.

    ``others`` are collectors from ``prometheus_client`` with counters and gauges, whose samples are
    appended. ``pause`` is called every ``SLICE`` samples.
    """

    def __init__(
        self, others: Sequence[Collector] = (), pause: Callable[[], None] = _nothing
    ) -> None:
        self._others = others
        self._pause = pause
        # By metric name and labels: the text before the value. For a histogram, all of its lines
        # with placeholders; histograms have no labels that come and go.
        self._prefixes: dict[str, dict[Labels, str]] = {}
        self._histograms: dict[str, dict[Labels, str]] = {}
        # By metric name, for columns: the lines of the last page, with placeholders.
        self._blocks: dict[str, list[_Block]] = {}
        self._left = SLICE

    def page(
        self, readings: Iterable[Reading], *, openmetrics_format: bool = False
    ) -> tuple[str, bytes]:
        """The content type and the page."""
        page: list[bytes] = []
        self._left = SLICE
        for metric, points in readings:
            page.append(_head(metric, openmetrics_format))
            if isinstance(points, Column):
                self._column(page, metric, points)
            else:
                self._points(page, metric, points)
        self._pause()
        for other in self._others:
            for metric, points in map(_reading, other.collect()):
                page.append(_head(metric, openmetrics_format))
                self._points(page, metric, points)
        if openmetrics_format:
            page.append(b"# EOF\n")
            return openmetrics.CONTENT_TYPE_LATEST, b"".join(page)
        return CONTENT_TYPE_PLAIN_0_0_4, b"".join(page)

    def _points(self, page: list[bytes], metric: Metric, points: Iterable[Point]) -> None:
        prefixes = self._prefixes.setdefault(metric.name, {})
        lines: list[str] = []
        for labels, value in points:
            key = labels if isinstance(labels, tuple) else tuple(labels)
            if isinstance(value, Histogram):
                lines.append(self._histogram(metric, key, value))
                self._spend(len(value.bounds))
                continue
            prefix = prefixes.get(key)
            if prefix is None:
                prefix = prefixes[key] = _prefix(metric.name, metric.labels, key)
            shown = str(value) if value.__class__ is int else number(value)
            lines.append(f"{prefix}{shown}\n")
            self._spend(1)
        page.append("".join(lines).encode())
        if len(prefixes) > 2 * len(lines) + _SPARE:
            prefixes.clear()  # most are for topics and groups that no longer exist

    def _column(self, page: list[bytes], metric: Metric, column: Column) -> None:
        blocks = self._blocks.setdefault(metric.name, [])
        for place, begin in enumerate(range(0, len(column.labels), SLICE)):
            labels = column.labels[begin : begin + SLICE]
            if place == len(blocks) or blocks[place].labels != labels:
                blocks[place : place + 1] = [_block(metric, labels)]
                self._spend(len(labels))
            page.append(blocks[place].filled(column.values[begin : begin + SLICE]))
            self._spend(len(labels) // COLUMN_GAIN)
        del blocks[-(-len(column.labels) // SLICE) :]

    def _spend(self, samples: int) -> None:
        self._left -= samples
        if self._left <= 0:
            self._left = SLICE
            self._pause()

    def _histogram(self, metric: Metric, labels: Labels, value: Histogram) -> str:
        kept = self._histograms.setdefault(metric.name, {})
        total, counts = value.total, list(value.counts)  # a copy, as counting continues
        lines = kept.get(labels)
        if lines is None:
            lines = kept[labels] = _histogram_lines(metric, labels, value)
        running = list(accumulate(counts))
        return lines % (*running, running[-1], number(total))


class _Block:
    """Consecutive samples, as lines with ``%d`` for each value.

    All values are formatted by a single, fast call, and only if one has changed since the last
    page. The samples of idle partitions, and of their ISRs, are the same on every page.
    """

    __slots__ = ("_filled", "_lines", "_values", "labels")

    def __init__(self, labels: Sequence[Labels], lines: bytes) -> None:
        self.labels = labels
        self._lines = lines
        self._values: Sequence[int] = ()
        self._filled = b""

    def filled(self, values: Sequence[int]) -> bytes:
        if values != self._values:
            self._values, self._filled = values, self._lines % tuple(values)
        return self._filled


def _block(metric: Metric, labels: Sequence[Labels]) -> _Block:
    prefixes = [_prefix(metric.name, metric.labels, one) for one in labels]
    return _Block(labels, "".join([f"{_literal(prefix)}%d\n" for prefix in prefixes]).encode())


def _histogram_lines(metric: Metric, labels: Labels, value: Histogram) -> str:
    names = (*metric.labels, "le")
    prefixes = [
        _prefix(f"{metric.name}_bucket", names, (*labels, number(float(bound))))
        for bound in (*value.bounds, float("inf"))
    ]
    prefixes.append(_prefix(f"{metric.name}_count", metric.labels, labels))
    lines = "".join([f"{_literal(prefix)}%d\n" for prefix in prefixes])
    return lines + f"{_literal(_prefix(f'{metric.name}_sum', metric.labels, labels))}%s\n"


def _literal(text: str) -> str:
    return text.replace("%", "%%")


@cache
def _head(metric: Metric, openmetrics_format: bool) -> bytes:
    """The lines before a family's samples."""
    name, text = metric.name, metric.help.replace("\\", r"\\").replace("\n", r"\n")
    if openmetrics_format:
        text = text.replace('"', r"\"")
        name = name.removesuffix("_total") if metric.kind == COUNTER else name
    return f"# HELP {name} {text}\n# TYPE {name} {metric.kind}\n".encode()


def number(value: float) -> str:
    """A number as in both formats."""
    value = float(value)
    if math.isfinite(value):
        return repr(value)
    return "NaN" if math.isnan(value) else "+Inf" if value > 0 else "-Inf"


def _prefix(name: str, names: Sequence[str], labels: Sequence[str]) -> str:
    """The part of a line before its value."""
    if not names:
        return f"{name} "
    pairs = ",".join(
        f'{label}="{_escaped(text)}"' for label, text in zip(names, labels, strict=True)
    )
    return f"{name}{{{pairs}}} "


def _escaped(text: str) -> str:
    return text.replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")


def _reading(family: metrics_core.Metric) -> Reading:
    """Converts a counter or gauge from ``prometheus_client``."""
    name = f"{family.name}_total" if family.type == COUNTER else family.name
    labels = tuple(family.samples[0].labels) if family.samples else ()
    metric = Metric(name, family.type, family.documentation, labels)
    return metric, [(tuple(s.labels.values()), s.value) for s in family.samples]


def families(readings: Iterable[Reading]) -> Iterator[metrics_core.Metric]:
    """The readings as a ``prometheus_client`` collector must return them."""
    for metric, points in readings:
        # The library adds the suffix of counters again.
        name = metric.name.removesuffix("_total") if metric.kind == COUNTER else metric.name
        family = metrics_core.Metric(name, metric.help, metric.kind)
        for values, value in points:
            labels = dict(zip(metric.labels, values, strict=True))
            if isinstance(value, Histogram):
                family.samples += _histogram(metric.name, labels, value)
            else:
                family.samples.append(Sample(metric.name, labels, value))
        yield family


def _histogram(name: str, labels: dict[str, str], value: Histogram) -> Iterator[Sample]:
    total, counts = value.total, list(value.counts)
    running = 0
    for bound, count in zip((*value.bounds, float("inf")), counts, strict=True):
        running += count
        yield Sample(f"{name}_bucket", {**labels, "le": number(float(bound))}, running)
    yield Sample(f"{name}_count", labels, running)
    yield Sample(f"{name}_sum", labels, total)
