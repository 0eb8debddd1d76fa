"""How a metric is declared; the documentation of metrics is generated from this."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, fields
from operator import attrgetter
from typing import Any

from pegel.metrics.histogram import Histogram

COUNTER = "counter"
GAUGE = "gauge"
HISTOGRAM = "histogram"

_NAME = re.compile(r"[a-z][a-z0-9_]*\Z")


@dataclass(frozen=True, slots=True)
class Metric:
    """One metric family. ``buckets`` are upper bounds, in the unit that the name ends with."""

    name: str
    kind: str
    help: str
    labels: tuple[str, ...] = ()
    buckets: tuple[float, ...] = ()
    group: str = ""


# Label values in the order of the metric's labels, and a number or histogram.
Point = tuple[Sequence[str], float | Histogram]
Reading = tuple[Metric, Iterable[Point]]


@dataclass(frozen=True, slots=True)
class Column:
    """Many points of one metric as columns, which can be written much faster.

    ``labels`` are tuples in the metric's order; ``values`` are integers.
    """

    labels: Sequence[tuple[str, ...]]
    values: Sequence[int]

    def __iter__(self) -> Iterator[Point]:
        return zip(self.labels, self.values, strict=True)


def counter(name: str, text: str) -> Any:
    """A field of a dataclass that counts something, and the metric that shows it.

    ``Catalogue.counters`` declares all of a class, and ``read`` reads them.
    """
    return field(default=0, metadata={COUNTER: (name, text)})


# Metrics, and how to read each from an instance of the class that counts.
Counters = Sequence[tuple[Metric, Callable[[Any], float]]]


def read(counters: Counters, each: Sequence[tuple[Sequence[str], object]]) -> Iterator[Reading]:
    """``each``: instances of the class that counts, with the label values that they stand for."""
    for metric, value in counters:
        yield metric, [(labels, value(stats)) for labels, stats in each]


class Catalogue:
    """The metrics of one kind of process, in display order."""

    def __init__(self, prefix: str) -> None:
        self._prefix = prefix
        self._metrics: dict[str, Metric] = {}
        self._group = ""

    def __iter__(self) -> Iterator[Metric]:
        groups = list(dict.fromkeys(metric.group for metric in self._metrics.values()))
        return iter(sorted(self._metrics.values(), key=lambda metric: groups.index(metric.group)))

    def __len__(self) -> int:
        return len(self._metrics)

    def __getitem__(self, name: str) -> Metric:
        """By full name. Raises KeyError."""
        return self._metrics[name]

    def begin(self, group: str) -> None:
        """Metrics declared from now on belong to ``group``, which may have some already."""
        self._group = group

    def counter(self, name: str, text: str, *labels: str) -> Metric:
        """A total that only increases; ``name`` ends with ``_total``."""
        assert name.endswith("_total"), f"{name}: a counter's name ends with _total"
        return self._add(Metric(self._prefix + name, COUNTER, text, labels, (), self._group))

    def counters(self, owner: type[Any], *labels: str) -> Counters:
        """A metric for each field of this dataclass that was made with ``counter``."""
        return [
            (self.counter(*found.metadata[COUNTER], *labels), attrgetter(found.name))
            for found in fields(owner)
            if COUNTER in found.metadata
        ]

    def gauge(self, name: str, text: str, *labels: str) -> Metric:
        assert not name.endswith("_total"), f"{name}: only a counter's name ends with _total"
        return self._add(Metric(self._prefix + name, GAUGE, text, labels, (), self._group))

    def histogram(self, name: str, text: str, buckets: tuple[float, ...], *labels: str) -> Metric:
        assert list(buckets) == sorted(set(buckets)), f"{name}: buckets must rise"
        return self._add(Metric(self._prefix + name, HISTOGRAM, text, labels, buckets, self._group))

    def _add(self, metric: Metric) -> Metric:
        assert _NAME.match(metric.name), f"{metric.name} is no name"
        assert metric.name not in self._metrics, f"{metric.name} is declared twice"
        assert metric.help.endswith("."), f"{metric.name}: the help is a sentence"
        self._metrics[metric.name] = metric
        return metric
