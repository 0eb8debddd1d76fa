"""The exporter: collects at regular intervals, and serves the latest result."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator

from pegel.errors import PegelError
from pegel.metrics import Reading
from pegel.metrics.authenticator import HttpAuthenticator
from pegel.metrics.exposition import Writer, wants_openmetrics
from pegel.metrics.http import HttpRequest, HttpServer, Page, text_page
from pegel.runtime import Clock, DiskQueue, Network
from pegel.runtime.clock import give_way
from pegel_tools.exporter import declared as d
from pegel_tools.exporter.collect import PARTS, ClusterWatch, Snapshot
from pegel_tools.exporter.readings import readings

_log = logging.getLogger("pegel.exporter")


class Exporter:
    """Collects every ``interval`` seconds and serves the latest result."""

    def __init__(
        self,
        watch: ClusterWatch,
        clock: Clock,
        network: Network,
        new_queue: Callable[[str], DiskQueue],
        interval: float,
        authenticator: HttpAuthenticator | None = None,
    ) -> None:
        """``network`` serves the pages; with ``authenticator``, they require authentication."""
        self._watch = watch
        self._clock = clock
        self._interval = interval
        self._found = Snapshot(unchecked=set(PARTS))
        self._failures = 0
        self._took = 0.0
        self._looked_at = 0.0
        self._writer = Writer(pause=give_way)
        self._server = HttpServer(
            network,
            new_queue,
            {"/healthz": self._health, "/": self._index},
            {"/metrics": self._metrics},
            authenticator=authenticator,
            open_paths=("/", "/healthz"),
        )

    async def start(self, host: str, port: int) -> tuple[str, int]:
        """Listen; returns the bound address. Raises OSError."""
        return await self._server.start(host, port)

    async def run(self) -> None:
        """Collect until cancelled."""
        while True:
            await self.refresh()
            await asyncio.sleep(max(0.0, self._interval - self._took))

    async def refresh(self) -> bool:
        """Collect once; returns whether the cluster responded. If not, no old data is served."""
        began = self._clock.monotonic()
        try:
            self._found = await self._watch.look()
            self._looked_at = self._clock.wall_ms() / 1000
            return True
        except PegelError as error:
            _log.warning("cannot read the cluster's state: %s", error)
            self._failures += 1
            self._found = Snapshot(unchecked=set(PARTS))
            return False
        finally:
            self._took = self._clock.monotonic() - began

    async def close(self) -> None:
        await self._server.close()

    # -- pages

    def _readings(self) -> Iterator[Reading]:
        yield from readings(self._found)
        yield d.refresh_seconds, [((), self._took)]
        yield d.refreshed_at, [((), self._looked_at)]
        yield d.unchecked, [((part,), int(part in self._found.unchecked)) for part in PARTS]
        yield d.refresh_errors, [((), self._failures + self._watch.errors)]

    def _metrics(self, request: HttpRequest) -> Page:
        kind, body = self._writer.page(
            self._readings(), openmetrics_format=wants_openmetrics(request.accept)
        )
        return Page(200, kind, body)

    def _health(self, _request: HttpRequest) -> Page:
        ok = bool(self._found.brokers)
        return text_page("ok\n" if ok else "the cluster does not answer\n", 200 if ok else 503)

    @staticmethod
    def _index(_request: HttpRequest) -> Page:
        return text_page("pegel exporter: see /metrics\n")
