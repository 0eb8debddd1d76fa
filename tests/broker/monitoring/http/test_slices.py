"""The pages of a large node are written in slices, with a limit for each iteration of the event
loop.

How long a slice takes depends on the machine; how much work it contains does not.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from types import ModuleType
from typing import Any

import pytest

from dev.support.node import running_node
from pegel.metrics import Column, Point, Reading, exposition
from pegel.metrics.declaration import HISTOGRAM
from pegel.metrics.http import HttpRequest, Route
from pegel_broker.monitoring.http import server, views
from pegel_broker.monitoring.metrics import partitions
from pegel_broker.monitoring.metrics.collector import NodeCollector
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica

pytestmark = pytest.mark.nightly

TOPICS, EACH = 10, 100
# The longest possible names, which make the output long as well.
NAMES = [f"{number}-".ljust(249, "n") for number in range(TOPICS)]
# The most work between two iterations, each about a millisecond: replicas read, series written for
# the first time, all series and their bytes, and partitions of a view.
MOST_REPLICAS = 250
MOST_NEW_SERIES = 1_000
MOST_SERIES = 5_500
MOST_BYTES = 2_000_000
MOST_ENTRIES = 50


@dataclass
class Slice:
    """The work done without yielding."""

    replicas: int = 0
    series: int = 0
    new_series: int = 0
    entries: int = 0
    bytes: int = 0


@dataclass
class Watch:
    """Records what a page reads, and when it yields."""

    slices: list[Slice] = field(default_factory=lambda: [Slice()])
    known: set[tuple[str, tuple[str, ...]]] = field(default_factory=set)

    def give_way(self, _seconds: float = 0.0) -> None:
        self.slices.append(Slice())

    def begin(self) -> None:
        self.slices = [Slice()]

    def readings(self, found: Iterable[Reading]) -> Iterator[Reading]:
        for metric, points in found:
            lines = len(metric.buckets) + 3 if metric.kind == HISTOGRAM else 1
            if isinstance(points, Column):
                yield metric, Column(_Taken(points.labels, self, metric.name), points.values)
            else:
                yield metric, self._points(metric.name, points, lines)

    def _points(self, name: str, points: Iterable[Point], lines: int) -> Iterator[Point]:
        for point in points:
            self.took(name, [tuple(point[0])], lines)
            yield point

    def took(self, name: str, labels: Sequence[tuple[str, ...]], lines: int = 1) -> None:
        series = {(name, one) for one in labels}
        self.slices[-1].series += lines * len(labels)
        self.slices[-1].new_series += lines * len(series - self.known)
        self.known |= series

    def share_out(self, page: bytes) -> None:
        """Assigns the bytes of the page to the slices that wrote them."""
        lines = iter(page.splitlines(keepends=True))
        for one in self.slices:
            left = one.series
            while left:
                line = next(lines)
                one.bytes += len(line)
                left -= not line.startswith(b"#")
        self.slices[-1].bytes += sum(map(len, lines))  # of the process


class _Taken(Sequence[tuple[str, ...]]):
    """Labels of a column: taking them means writing their lines."""

    def __init__(self, labels: Sequence[tuple[str, ...]], watch: Watch, name: str) -> None:
        self._labels, self._watch, self._name = labels, watch, name

    def __len__(self) -> int:
        return len(self._labels)

    def __getitem__(self, place: Any) -> Any:
        assert isinstance(place, slice), "one by one, which is slow"
        self._watch.took(self._name, self._labels[place])
        return self._labels[place]


@pytest.fixture
def watch(monkeypatch: pytest.MonkeyPatch) -> Watch:
    made = Watch()
    for module in (server, views):
        monkeypatch.setattr(module, "give_way", made.give_way)
    readings = NodeCollector.readings
    monkeypatch.setattr(
        NodeCollector, "readings", lambda collector: made.readings(readings(collector))
    )
    add = partitions.ReplicaColumns.add

    def counted(columns: partitions.ReplicaColumns, local_replicas: Sequence[LocalReplica]) -> None:
        made.slices[-1].replicas += len(local_replicas)
        add(columns, local_replicas)

    monkeypatch.setattr(partitions.ReplicaColumns, "add", counted)
    entry = views._entry

    def one(local_replicas: LocalReplica) -> views.Entry:
        made.slices[-1].entries += 1
        return entry(local_replicas)

    monkeypatch.setattr(views, "_entry", one)
    return made


def on_a_large_node(ask: Callable[[Callable[[str], bytes]], None]) -> None:
    """Runs ``ask`` with a node of 1,000 partitions; it gets pages by their path, like the HTTP
    thread."""

    async def main() -> None:
        async with running_node() as under_test:
            for name in NAMES:
                await under_test.create(name, EACH)
            replicas = under_test.node.replicas
            assert replicas is not None
            async with asyncio.timeout(120):
                while (
                    sum(isinstance(h.core.state, Leader) for h in replicas.unsorted())
                    < TOPICS * EACH
                ):
                    await asyncio.sleep(0.01)
            _, slow = server.routes(under_test.node.components)

            def page(path: str) -> bytes:
                route: Route = slow[path]
                return route(HttpRequest(path, (), "")).body

            await asyncio.to_thread(ask, page)

    asyncio.run(main())


def check(watch: Watch) -> None:
    """Raises AssertionError if a slice is too long."""
    for limit, name in (
        (MOST_ENTRIES, "entries"),
        (MOST_REPLICAS, "replicas"),
        (MOST_NEW_SERIES, "new_series"),
        (MOST_SERIES, "series"),
        (MOST_BYTES, "bytes"),
    ):
        most = max(getattr(one, name) for one in watch.slices)
        assert most <= limit, f"{most} {name} without a turn for the event loop"


def metrics(watch: Watch, page: Callable[[str], bytes]) -> None:
    """The first page, which has to create every prefix, and one more."""
    for _ in range(2):
        watch.begin()
        written = page("/metrics")
        watch.share_out(written)
        # It has seen everything: nine series for each led partition.
        assert sum(one.replicas for one in watch.slices) == TOPICS * EACH
        assert sum(one.series for one in watch.slices) > 9 * TOPICS * EACH
        assert sum(one.bytes for one in watch.slices) == len(written) > MOST_BYTES
        check(watch)


def partitions_view(watch: Watch, page: Callable[[str], bytes]) -> None:
    for path in ("/v1/partitions", "/v1/node", "/"):
        watch.begin()
        found = json.loads(page(path))
        assert len(found.get("broker", found)["partitions"]) == TOPICS * EACH
        assert sum(one.entries for one in watch.slices) == TOPICS * EACH
        check(watch)


@pytest.mark.parametrize("page", [metrics, partitions_view])
def test_a_page_with_1000_partitions_yields_to_the_event_loop(
    watch: Watch, page: Callable[[Watch, Callable[[str], bytes]], None]
) -> None:
    on_a_large_node(lambda get: page(watch, get))


@pytest.mark.parametrize(
    ("module", "name", "page", "noticed"),
    [
        (partitions, "SLICE", metrics, "1000 replicas"),
        (exposition, "SLICE", metrics, "new_series"),
        (exposition, "COLUMN_GAIN", metrics, " series"),
        (views, "_SLICE", partitions_view, "1000 entries"),
    ],
)
def test_a_page_written_without_yielding_is_detected(
    watch: Watch,
    monkeypatch: pytest.MonkeyPatch,
    module: ModuleType,
    name: str,
    page: Callable[[Watch, Callable[[str], bytes]], None],
    noticed: str,
) -> None:
    """Removes the limit of one kind of slice at a time."""
    monkeypatch.setattr(module, name, 1_000_000)
    with pytest.raises(AssertionError, match=f"{noticed}.* without a turn"):
        on_a_large_node(lambda get: page(watch, get))
