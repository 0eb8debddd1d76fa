"""``docs/reference/metrics.md``, from the declarations: ``python -m grafana.document``."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby

import yaml
from prometheus_client import CollectorRegistry, GCCollector, ProcessCollector

import pegel_broker.node.installed  # noqa: F401 (add-ons declare metrics too)
from pegel.metrics.clients import CLIENTS
from pegel.metrics.declaration import HISTOGRAM, Metric
from pegel_addons.mirror.running.metrics import MIRROR
from pegel_addons.registry.server.metrics import REGISTRY
from pegel_bench.report.declared import BENCH
from pegel_broker.monitoring.metrics.declared import (
    BROKER,
    LABELS,
    MAX_PARTITION_SERIES_REPLICAS,
    MAX_TOPIC_SERIES,
)
from pegel_broker.monitoring.metrics.group_lag import MAX_SERIES
from pegel_deploy.files import packaged
from pegel_tools.exporter.declared import EXPORTER

_HEAD = """\
# Metrics

`make docs` generates this page from the declarations in the code; `pegel server --list-metrics`
prints the first part.

A node with an `http.listener` (default port 9644) serves `/metrics`, in Prometheus' text format or
in OpenMetrics. The nodes of `pegel up` do so on ports 9098 to 9100.
The labels `cluster`, `job` and `instance` come from the scrape configuration.

A metric whose name ends in `_total` is a counter. Any other is a gauge, unless it is marked as a
histogram. Labels are in braces, unless a whole table has them.

## A node
"""


_MEASURED = """\
Series beyond a limit are left out and counted in `pegel_metrics_series_dropped`; totals still
include them.

A node with 1,000 replicas that leads a third of them exports 7,495 series: 470 kB, or
33 kB compressed (responses are compressed only for other hosts).
"""


@dataclass(frozen=True)
class Compared:
    """What both exporters said of one cluster, series by series, without a difference."""

    version: str  # of kafka_exporter
    series: int
    names: int


# ``tests/grafana/test_exporter.py`` compares them, and fails where these are not its figures.
COMPARED = Compared("1.9.0", 99, 15)
_COMPARED = """\
For a cluster with three brokers and two consumer groups, it exports every series that
kafka_exporter {0.version} exports, with the same value: {0.series} series with {0.names} names.
Only the metric for groups in ZooKeeper is missing.
`make tool NAME=check-monitoring` compares the two if `kafka_exporter` is installed."""

# Labels that grow with what a node hosts, and how many of their combinations are shown.
_GROWING = (
    (("topic", "partition"), "replica", MAX_PARTITION_SERIES_REPLICAS),
    (("topic",), "topic", MAX_TOPIC_SERIES),
    (("group", "topic"), "topic of a group that this node coordinates", MAX_SERIES),
    (("api",), "API that was asked for", LABELS["api"][1]),
    (("api", "error"), "error of an API that has occurred", LABELS["api"][1] * LABELS["error"][1]),
)
# Labels with few values, which only multiply.
_FEW = ("acks", "phase")


def series_of(metric: Metric) -> int:
    """Series of one combination of its labels' values."""
    return len(metric.buckets) + 3 if metric.kind == HISTOGRAM else 1


def growing() -> list[tuple[str, int, int]]:
    """(what each is of, series for each, at most how many of them), from the declarations."""
    found = []
    for labels, what, most in _GROWING:
        each = 0
        for metric in BROKER:
            if set(labels) == set(metric.labels) - set(_FEW):
                few = [LABELS[label][1] for label in metric.labels if label in _FEW]
                each += series_of(metric) * math.prod(few)
        found.append((what, each, most))
    return found


def fixed() -> int:
    """The most series of metrics whose number does not depend on topics, APIs or errors."""
    total = 0
    for metric in BROKER:
        if not {"topic", "api", "error"} & set(metric.labels):
            count = series_of(metric)
            for label in metric.labels:
                count *= LABELS[label][1]
            total += count
    return total


def _code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _series(name: str, labels: Sequence[str]) -> str:
    return f"`{name}{{{', '.join(labels)}}}`" if labels else f"`{name}`"


def _table(rows: Sequence[Metric]) -> list[str]:
    """Labels that all of these metrics have are named once."""
    common = [label for label in rows[0].labels if all(label in row.labels for row in rows)]
    lines = []
    if common:
        lines += [f"These are labelled by {_code(common)}.", ""]
    lines += ["| metric | meaning |", "|---|---|"]
    for row in rows:
        assert row.name.endswith("_total") == (row.kind == "counter"), row.name
        name = _series(row.name, [label for label in row.labels if label not in common])
        kind = " (histogram)" if row.kind == HISTOGRAM else ""
        meaning = row.help.replace("|", "\\|")
        lines.append(f"| {name}{kind} | {meaning} |")
    return lines


def _tables(metrics: Iterable[Metric]) -> str:
    """One table for each group of metrics."""
    lines = []
    for group, members in groupby(metrics, key=lambda metric: metric.group):
        lines += [f"### {group}", "", *_table(list(members)), ""]
    return "\n".join(lines)


def _cost() -> list[str]:
    rows = [
        f"| each {what} | {each} | {most:,} | {each * most:,} |" for what, each, most in growing()
    ]
    return [
        "### Number of series, and the cost of a scrape",
        "",
        "| for | series each | maximum number | maximum series |",
        "|---|---|---|---|",
        *rows,
        f"| the node itself | | | {fixed():,} |",
        "",
        _MEASURED.rstrip(),
    ]


def _runtime() -> list[str]:
    """What the client library tells of the process, as its collectors describe it."""
    # Its own registry: what else this process has registered is none of a node's.
    registry = CollectorRegistry()
    ProcessCollector(registry=registry)
    GCCollector(registry=registry)
    names = [one.name + ("_total" if one.type == "counter" else "") for one in registry.collect()]
    return [
        "### The process, by prometheus_client",
        "",
        f"These are that library's standard metrics: {_code(sorted(names))}.",
        "macOS lacks the start time and the virtual memory. `python_gc_` exists only in CPython.",
        "",
    ]


def _recorded() -> list[str]:
    """The series of the recording rules, each with the comment above its rule."""
    text = packaged("prometheus/rules")["recording.yml"]
    meanings = {name: said for said, name in re.findall(r"# (.*)\n *- record: (\S+)", text)}
    rows = []
    for group in yaml.safe_load(text)["groups"]:
        for rule in group["rules"]:
            kept = re.search(r"by \((.*?)\)", rule["expr"])
            labels = kept[1].split(", ") if kept else ["instance"]
            told = [one for one in labels if one not in {"cluster", "job", "le"}]
            rows.append(f"| {_series(rule['record'], told)} | {meanings[rule['record']]} |")
    return [
        "## Recorded series",
        "",
        "Prometheus computes these from the nodes' metrics, with Pegel's recording rules. All have",
        "the labels `cluster` and `job`. A name that ends in `5m` covers five minutes.",
        "",
        "| series | meaning |",
        "|---|---|",
        *rows,
    ]


def document() -> str:
    """The page as Markdown."""
    lines = [_HEAD, _tables(BROKER), *_runtime(), "### Labels", ""]
    lines += [
        "There are no series for each partition of a group.",
        "",
        "| label | values | maximum number |",
        "|---|---|---|",
    ]
    for (text, bound), names in groupby(LABELS, key=LABELS.__getitem__):
        values = text.removesuffix(f", at most {bound:,}")
        lines.append(f"| {_code(names)} | {values} | {bound:,} |")
    lines += ["", *_cost(), "", *_recorded()]
    lines += [
        "",
        "## `pegel exporter`",
        "",
        "Topics and groups of any Kafka-compatible cluster, at `:9308/metrics`.",
        "",
        _COMPARED.format(COMPARED),
        "",
        _tables(EXPORTER),
        "## `pegel mirror`",
        "",
        "The routes of a [mirror](../operations/mirror.md), at the address of `--listen`.",
        "",
        _tables(MIRROR),
        "## `pegel registry`",
        "",
        "Each copy of the [schema registry](../guides/schema-registry-server.md), at `/metrics`.",
        "",
        _tables(REGISTRY),
    ]
    lines += [
        "## Clients",
        "",
        "Metrics of a process's producers and consumers: see `pegel.metrics.clients`.",
        "",
        _tables(CLIENTS),
    ]
    lines += [
        "## `pegel bench`",
        "",
        "Served on port 9310 during a run, or on that of `--prometheus`. Latencies are measured",
        "from the time at which a record was scheduled to be sent.",
        "",
        _tables(BENCH),
    ]
    return "\n".join(lines).rstrip() + "\n"


if __name__ == "__main__":
    print(document(), end="")
