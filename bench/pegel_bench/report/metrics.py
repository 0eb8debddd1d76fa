"""Metrics of a benchmark for Prometheus, served during the run."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Iterator
from typing import Any

from prometheus_client import CollectorRegistry, MetricsHandler
from prometheus_client.registry import Collector

from pegel.metrics import Histogram, Metric, Reading
from pegel.metrics.exposition import families
from pegel.runtime.networks.threaded_http import ThreadedHttpServer
from pegel_bench.load.latencies import BUCKETS
from pegel_bench.load.spec import ConsumeLoad, Load, WriteLoad
from pegel_bench.report import declared as d
from pegel_bench.report.result_metrics import result_readings
from pegel_bench.results.result import Row
from pegel_bench.shared.errors import WrongOptionError

# The longest wait for Prometheus to fetch the last results: its usual interval, and a second.
_LAST_SCRAPE_SECONDS = 16.0
_ACKS = {0: "0", 1: "1", -1: "all"}
# Metric, and the name of its figure in progress messages and in rows.
_COUNTED = (
    (d.sent, "sent"),
    (d.acknowledged, "acknowledged"),
    (d.lost, "lost"),
    (d.duplicated, "doubled"),
)
# Metric, and the fields of a worker's progress with its bucket counts and its sum.
_TIMED = (
    (d.ack_duration, "buckets", "latency_sum"),
    (d.end_to_end_duration, "end_to_end_buckets", "end_to_end_sum"),
)


class Metrics(Collector):
    """Totals for the whole run: completed loads, plus the latest progress of the current one."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._done: dict[str, float] = dict.fromkeys((key for _, key in _COUNTED), 0.0)
        self._running: dict[str, float] = {}
        self._shown = dict(self._done)
        self._acks = "all"
        self._rate = 0.0
        # By metric and acks; for the current load by metric only.
        self._times: dict[Metric, dict[str, Histogram]] = {metric: {} for metric, *_ in _TIMED}
        self._now: dict[Metric, Histogram] = {}
        # By metric and acks. All begin at 0, so that a rate includes the start of each load.
        self._written = {
            metric: dict.fromkeys(_ACKS.values(), 0.0)
            for metric in (d.written_records, d.written_bytes)
        }
        # What the current load has added to them, by metric; empty if the load only reads.
        self._added: dict[Metric, float] = {}
        self._rows: list[Row] = []
        self._started_at = time.time()
        self._scraped_at: list[float] = []  # the last two scrapes, in monotonic seconds
        self._results_scraped = threading.Event()

    @contextlib.contextmanager
    def serving(self, port: int) -> Iterator[int]:
        """Serve on loopback; yields the port. Raises PegelError: the port is unavailable."""
        registry = CollectorRegistry()
        registry.register(self)
        try:
            server = ThreadedHttpServer(("127.0.0.1", port), MetricsHandler.factory(registry))
        except OSError as error:
            raise WrongOptionError(f"no metrics on 127.0.0.1:{port}: {error.strerror}") from error
        thread = threading.Thread(target=server.serve_forever, name="metrics", daemon=True)
        thread.start()
        try:
            yield server.server_port
            self._await_last_scrape()
        finally:
            server.shutdown()
            server.server_close()
            thread.join(5.0)

    def _await_last_scrape(self) -> None:
        """Give a Prometheus that has been scraping the time to fetch the last results."""
        if self._rows and len(self._scraped_at) == 2:
            before, last = self._scraped_at
            overdue_in = last + 3 * (last - before) - time.monotonic()
            self._results_scraped.wait(min(overdue_in, _LAST_SCRAPE_SECONDS))

    def begin(self, specs: list[Load]) -> None:
        """Start of loads that run together; with none, the end of the previous ones."""
        with self._lock:
            self._keep()
            if specs:
                self._acks = _ACKS[specs[0].acks] if isinstance(specs[0], WriteLoad) else "all"
            self._rate = sum(spec.rate for spec in specs)
            writes = any(not isinstance(spec, ConsumeLoad) for spec in specs)
            self._added = dict.fromkeys(self._written, 0.0) if writes else {}

    def update(self, text: str, phase: str, workers: list[dict[str, Any]]) -> None:
        """The latest progress of the current load."""
        if phase != "measure":
            return
        with self._lock:
            self._running = {
                name: sum(w.get(name, 0) for w in workers) for name in ("sent", "acknowledged")
            }
            self._count_written(workers)
            for metric, buckets, total in _TIMED:
                told = [(w[buckets], w[total]) for w in workers if w.get(buckets)]
                if told:
                    self._now[metric] = _histogram(told)

    def _count_written(self, workers: list[dict[str, Any]]) -> None:
        totals = {
            d.written_records: self._running["sent" if self._acks == "0" else "acknowledged"],
            d.written_bytes: sum(w.get("bytes", 0) for w in workers),
        }
        for metric, before in self._added.items():
            self._added[metric] = max(before, totals[metric])
            self._written[metric][self._acks] += self._added[metric] - before

    def done(self, row: Row) -> None:
        """A measurement has ended."""
        with self._lock:
            for name in self._done:
                self._done[name] += row.figures.get(name, 0)
            self._running = {}
            self._keep()
            self._rows.append(row)
            self._results_scraped.clear()

    def _keep(self) -> None:
        """Add the times of the load that has just ended to the totals."""
        for metric, now in self._now.items():
            self._times[metric][self._acks] = self._total(metric, self._acks, now)
        self._now = {}

    def _total(self, metric: Metric, acks: str, now: Histogram | None) -> Histogram:
        parts = [part for part in (self._times[metric].get(acks), now) if part is not None]
        return _histogram([(part.counts, part.total) for part in parts])

    def _readings(self) -> list[Reading]:
        with self._lock:
            found: list[Reading] = []
            for metric, key in _COUNTED:
                # Rows of loads that ran together arrive one by one; a total must never decrease.
                now = self._done[key] + self._running.get(key, 0)
                self._shown[key] = max(self._shown[key], now)
                found.append((metric, [((), self._shown[key])]))
            for metric, by_acks in self._written.items():
                found.append((metric, [((acks,), total) for acks, total in by_acks.items()]))
            for metric, *_ in _TIMED:
                names = set(self._times[metric])
                if metric in self._now:
                    names.add(self._acks)
                found.append(
                    (
                        metric,
                        [
                            (
                                (acks,),
                                self._total(
                                    metric,
                                    acks,
                                    self._now.get(metric) if acks == self._acks else None,
                                ),
                            )
                            for acks in sorted(names)
                        ],
                    )
                )
            found.append((d.target_rate, [((), self._rate)]))
            found += result_readings(self._rows, self._started_at)
            self._scraped_at = [*self._scraped_at[-1:], time.monotonic()]
            self._results_scraped.set()
            return found

    def collect(self) -> Iterator[Any]:
        yield from families(self._readings())


def _histogram(parts: list[tuple[list[int], float]]) -> Histogram:
    """The sum of several (counts by bucket, sum of seconds)."""
    made = Histogram(BUCKETS)
    made.counts = [sum(column) for column in zip(*(counts for counts, _ in parts), strict=True)]
    made.total = sum(total for _, total in parts)
    return made
