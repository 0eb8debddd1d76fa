"""The core's HTTP routes: which page is at which path, and how the metrics page is written."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from importlib import import_module
from typing import TYPE_CHECKING

from pegel.metrics.http import HttpRequest, Page, Route
from pegel.runtime.clock import Clock, give_way
from pegel_broker.monitoring.http import views
from pegel_broker.monitoring.metrics.collector import NodeCollector, Readings
from pegel_broker.monitoring.metrics.components import NodeComponents
from pegel_broker.monitoring.metrics.process_stats import ProcessStats

if TYPE_CHECKING:
    from pegel.metrics.exposition import Writer


# Modules that ``prometheus_client`` imports, at some milliseconds each; importing them all at once
# would block the event loop for too long.
_NEEDED = (
    "html",
    "http.client",
    "http.server",
    "urllib.request",
    "wsgiref.simple_server",
    "ssl",
    "prometheus_client",
)

# Used by probes, which have no credentials.
OPEN_PATHS = ("/healthz", "/readyz")
# How long a failed node waits for a last scrape: as long as a typical scrape interval.
LAST_PAGE_SECONDS = 60.0
_ANSWER_SECONDS = 0.2


def routes(
    components: Callable[[], NodeComponents], further: Sequence[Readings] = ()
) -> tuple[Mapping[str, Route], Mapping[str, Route]]:
    """Routes by path: those answered on the event loop, and those written on a thread.

    ``components`` returns the node's current components when a page is requested. ``further``:
    the metrics of add-ons.
    """
    metrics = _MetricsPage(components, further)
    quick: dict[str, Route] = {
        "/healthz": lambda _request: views.health(components()),
        "/readyz": lambda request: views.readiness(
            components(), in_sync=request.parameter("replicas") == "in-sync"
        ),
    }
    slow: dict[str, Route] = {
        "/": lambda _request: views.node_view(components()),
        "/v1/node": lambda _request: views.node_view(components()),
        "/v1/partitions": lambda request: views.partitions_view(components(), request),
        "/v1/groups": lambda _request: views.groups_view(components()),
        "/v1/quorum": lambda _request: views.quorum_view(components()),
        "/v1/brokers": lambda _request: views.brokers_view(components()),
        "/metrics": metrics.write,
    }
    return quick, slow


async def last_page(process_stats: ProcessStats, clock: Clock, hurried: Callable[[], bool]) -> None:
    """Keep a failed node running until it has been scraped once more.

    Otherwise, the problem (``log_dir_offline``) would only show in its log. Returns at once if
    nobody scrapes the node, and as soon as the process is told to stop (``hurried``).
    """
    before, end = process_stats.pages, clock.monotonic() + LAST_PAGE_SECONDS
    while before == process_stats.pages > 0 and not hurried() and clock.monotonic() < end:  # noqa: ASYNC110
        await asyncio.sleep(_ANSWER_SECONDS)
    if process_stats.pages > before:
        await asyncio.sleep(_ANSWER_SECONDS)  # the response is still being sent


class _MetricsPage:
    """The route ``/metrics``.

    Imports its libraries on the first scrape, so that the node starts faster.
    """

    def __init__(
        self, components: Callable[[], NodeComponents], further: Sequence[Readings]
    ) -> None:
        self._components = components
        self._collector = NodeCollector(components, give_way, further)
        self._writer: Writer | None = None

    def write(self, request: HttpRequest) -> Page:
        """Runs on the thread for pages, one at a time."""
        for name in () if self._writer else _NEEDED:
            import_module(name)
            give_way()
        from prometheus_client import GC_COLLECTOR

        from pegel.metrics.exposition import Writer, wants_openmetrics
        from pegel.runtime.processes.portable_process import process_collector

        node = self._components()
        clock, process_stats = node.clock, node.process_stats
        began = clock.monotonic()
        if self._writer is None:
            self._writer = Writer((process_collector(), GC_COLLECTOR), give_way)
        content_type, body = self._writer.page(
            self._collector.readings(), openmetrics_format=wants_openmetrics(request.accept)
        )
        process_stats.last_scrape_seconds = clock.monotonic() - began
        process_stats.pages += 1
        return Page(200, content_type, body)
