"""Turns the workers' progress reports into the figures of each interval of a measurement. Pure."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from pegel_bench.load.control import PROGRESS_EVERY
from pegel_bench.load.latencies import BUCKETS

# A long measurement has longer intervals, so that it has at most this many.
INTERVALS_MAX = 400


class Totals(NamedTuple):
    """What one worker had done at the monotonic time ``at``."""

    at: float
    sent: float
    acknowledged: float
    bytes: float
    latency_sum: float
    buckets: Sequence[float]


class Progress:
    """The totals of one worker in the course of a measurement."""

    def __init__(self) -> None:
        self.totals: list[Totals] = []
        self._least_gap = PROGRESS_EVERY / 2

    def add(self, figures: Mapping[str, Any]) -> None:
        if self.totals and figures["at"] - self.totals[-1].at < self._least_gap:
            return
        counts = [figures.get(name, 0) for name in ("sent", "acknowledged", "bytes", "latency_sum")]
        self.totals.append(Totals._make([figures["at"], *counts, figures.get("buckets", ())]))
        if len(self.totals) > INTERVALS_MAX:
            self.totals = self.totals[::2]
            self._least_gap = 0.9 * (self.totals[-1].at - self.totals[0].at) / len(self.totals)

    def near(self, at: float) -> Totals:
        """Return the report that is closest to this time."""
        after = bisect_left(self.totals, at, key=lambda one: one.at)
        return min(self.totals[max(0, after - 1) : after + 1], key=lambda one: abs(one.at - at))


def intervals(workers: Sequence[Progress]) -> list[dict[str, float]]:
    """Return the figures between each two reports of the worker that has reported most often.

    Records count when they are acknowledged; with acks=0, when they are sent. The wait for the
    replicas after the last record is left out.
    """
    workers = [worker for worker in workers if worker.totals]
    times = [one.at for one in max((worker.totals for worker in workers), key=len, default=[])]
    is_acknowledged = any(worker.totals[-1].acknowledged for worker in workers)
    found = []
    for start, end in pairwise(times):
        spans = [(worker.near(start), worker.near(end)) for worker in workers]
        figures = {"start_s": start - times[0], "seconds": end - start}
        found.append(figures | _rates(spans, is_acknowledged=is_acknowledged) | _latencies(spans))
    while found and not found[-1]["records_per_s"]:
        found.pop()
    return found


def _rates(spans: Sequence[tuple[Totals, Totals]], *, is_acknowledged: bool) -> dict[str, float]:
    records = size = 0.0
    for before, after in spans:
        if seconds := after.at - before.at:
            more = after.acknowledged - before.acknowledged
            records += (more if is_acknowledged else after.sent - before.sent) / seconds
            size += (after.bytes - before.bytes) / seconds
    return {"records_per_s": records, "mb_per_s": size / 1e6}


def _latencies(spans: Sequence[tuple[Totals, Totals]]) -> dict[str, float]:
    """Return the mean, and the bound of the bucket with the slowest response, if there was one."""
    counts = [0.0] * (len(BUCKETS) + 1)
    for before, after in spans:
        for number, (old, new) in enumerate(zip(before.buckets, after.buckets, strict=False)):
            counts[number] += new - old
    if not any(counts):
        return {}
    seconds = sum(after.latency_sum - before.latency_sum for before, after in spans)
    figures = {"mean_ms": 1000 * seconds / sum(counts)}
    if not counts[-1]:
        slowest = max(number for number, count in enumerate(counts) if count)
        figures["at_most_ms"] = 1000 * BUCKETS[slowest]
    return figures
