"""The process of `pegel mirror run`: its routes, their progress and their metrics page."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from contextlib import suppress

from pegel.errors import PegelError
from pegel.metrics.exposition import Writer, wants_openmetrics
from pegel.metrics.http import HttpRequest, HttpServer, Page
from pegel.runtime import Clock, Network
from pegel.runtime.disks.disk import ThreadDiskQueue
from pegel.runtime.logging.log_events import LogLimit
from pegel_addons.mirror.progress.verdict import Kind
from pegel_addons.mirror.running.metrics import readings
from pegel_addons.mirror.running.mirror import Mirror, ReplacedError
from pegel_addons.mirror.running.reports import Progress

_log = logging.getLogger("pegel.mirror")

_PROGRESS_INTERVAL = 5.0
_WARNING_INTERVAL = 600.0
_RESTART_PAUSE = 30.0
# A transaction that is left open holds up readers of the copies until its timeout.
_STOP_TIMEOUT = 5.0
_ERRORS, _UNSAID = {Kind.BROKEN, Kind.LOSS}, {Kind.NOTE, Kind.WAITING}


def metrics_server(mirrors: Sequence[Mirror], network: Network) -> HttpServer:
    writer = Writer()

    def page(request: HttpRequest) -> Page:
        openmetrics = wants_openmetrics(request.accept)
        return Page(200, *writer.page(readings(mirrors), openmetrics_format=openmetrics))

    return HttpServer(network, ThreadDiskQueue, {"/metrics": page}, {})


async def serve(mirrors: Sequence[Mirror], stop: asyncio.Event, clock: Clock) -> None:
    """Run all routes until ``stop`` is set.

    A route that fails is started again, unless it was replaced. If none is left that works, this
    raises the last error.
    """
    failed: set[Mirror] = set()

    async def keep_running(mirror: Mirror) -> None:
        while not stop.is_set():
            try:
                await mirror.run()
            except Exception as error:
                failed.add(mirror)
                if len(failed) == len(mirrors):
                    raise
                trace = None if isinstance(error, PegelError) else error
                _log.error("%s has stopped: %s", mirror.route, error, exc_info=trace)
                if isinstance(error, ReplacedError):
                    await stop.wait()
            with suppress(TimeoutError):
                await asyncio.wait_for(stop.wait(), _RESTART_PAUSE)
            failed.discard(mirror)

    routes = [asyncio.create_task(keep_running(mirror)) for mirror in mirrors]
    others = [asyncio.create_task(_report(mirrors, clock)), asyncio.create_task(stop.wait())]
    try:
        done, _ = await asyncio.wait([*routes, *others], return_when=asyncio.FIRST_COMPLETED)
        stop.set()
        for mirror in mirrors:
            mirror.stop()
        await asyncio.wait(routes, timeout=_STOP_TIMEOUT)
        for task in done:
            task.result()
    finally:
        for task in (*routes, *others):
            task.cancel()
        await asyncio.gather(*routes, *others, return_exceptions=True)


async def _report(mirrors: Sequence[Mirror], clock: Clock) -> None:
    progress = [Progress(m.route, m.totals, clock.monotonic()) for m in mirrors]
    warnings = LogLimit(clock.monotonic, _WARNING_INTERVAL)
    while True:
        await asyncio.sleep(_PROGRESS_INTERVAL)
        for mirror, lines in zip(mirrors, progress, strict=True):
            if (verdict := mirror.verdict()) is None:
                continue
            for kind, text, topic in verdict.findings:
                # The time that is left for a topic changes the text of its warning.
                key = topic if topic and kind is Kind.WARNING else text
                if kind not in _UNSAID and warnings.due((mirror.route, key)) is not None:
                    level = logging.ERROR if kind in _ERRORS else logging.WARNING
                    _log.log(level, "%s: %s", mirror.route, text)
            if mirror.is_connected and (line := lines.line(verdict, clock.monotonic())):
                _log.info("%s", line)
