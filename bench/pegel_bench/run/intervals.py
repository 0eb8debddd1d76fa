"""Turns the workers' progress reports into the figures of each interval of a measurement. Pure."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from itertools import pairwise, zip_longest
from typing import Any, NamedTuple

from pegel_bench.load.control import PROGRESS_EVERY
from pegel_bench.load.latencies import BUCKETS
from pegel_bench.load.spec import LoadResult

# A long measurement has longer intervals, so that its reports make at most this many.
INTERVALS_MAX = 400
# Gaps between the reports add at most this many.
_DIVISIONS_MAX = 100
_SHORTEST = PROGRESS_EVERY / 2

# A growing total: (seconds, amount), in the order of time.
Curve = Sequence[tuple[float, float]]


class Totals(NamedTuple):
    """What one worker had done at the time ``at``; the sums are those of latencies, in seconds."""

    at: float
    records: float = 0
    bytes: float = 0
    latency_sum: float = 0.0
    buckets: Sequence[float] = ()
    consumed_sum: float = 0.0
    consumed: float = 0


class Progress:
    """The totals of one worker in the course of a measurement.

    Records count when they are acknowledged; without ``has_responses``, when they are sent.
    """

    def __init__(self, *, has_responses: bool = True) -> None:
        self._counted = "acknowledged" if has_responses else "sent"
        self._kept: list[Totals] = []
        self._latest = Totals(0.0)
        self._least_gap = _SHORTEST

    def add(self, figures: Mapping[str, Any]) -> None:
        self._latest = Totals(
            figures["at"],
            figures.get(self._counted, 0),
            figures.get("bytes", 0),
            figures.get("latency_sum", 0.0),
            figures.get("buckets", ()),
            figures.get("end_to_end_sum", 0.0),
            sum(figures.get("end_to_end_buckets", ())),
        )
        if self._kept and self._latest.at - self._kept[-1].at < self._least_gap:
            return
        self._kept.append(self._latest)
        if len(self._kept) >= INTERVALS_MAX:
            self._kept = self._kept[::2]
            self._least_gap = 0.9 * (self._kept[-1].at - self._kept[0].at) / len(self._kept)

    def course(self, result: LoadResult) -> list[Totals]:
        """Return the totals from second 0 of the measurement to its end, where they are final."""
        end = result.seconds_until_replicated
        reports = [one._replace(at=one.at - result.began_at) for one in self._kept]
        final = self._latest._replace(at=end, records=result.written, bytes=result.bytes)
        return [Totals(0.0), *(r for r in reports if _SHORTEST <= r.at <= end - _SHORTEST), final]


def intervals(
    workers: Sequence[tuple[Progress, LoadResult]], end: float, high_watermarks: Curve = ()
) -> list[dict[str, float]]:
    """Return intervals that cover the seconds until ``end``, and whose mean rates are the row's.

    With ``high_watermarks``, their sum over the topic until after the measurement, records count
    when the replicas have them.
    """
    results = [result for _, result in workers if result.began_at]
    courses = [progress.course(result) for progress, result in workers if result.began_at]
    if not courses:
        return []
    times = [*(one.at for one in max(courses, key=len)[:-1]), end]
    if high_watermarks:
        times = _without_gaps(times)
    records = _sums([[(one.at, one.records) for one in course] for course in courses], times)
    sizes = _sums([[(one.at, one.bytes) for one in course] for course in courses], times)
    if high_watermarks and records[-1]:
        record_bytes = sizes[-1] / records[-1]
        records = _sums([_replicated(high_watermarks, results, end)], times)
        sizes = [count * record_bytes for count in records]
    found = []
    for n, (start, stop) in enumerate(pairwise(times)):
        seconds = stop - start
        figures = {
            "start_s": start,
            "seconds": seconds,
            "records_per_s": (records[n + 1] - records[n]) / seconds,
            "mb_per_s": (sizes[n + 1] - sizes[n]) / seconds / 1e6,
        }
        found.append(figures | _latencies([(_near(c, start), _near(c, stop)) for c in courses]))
    return found


def _replicated(high_watermarks: Curve, results: Sequence[LoadResult], end: float) -> Curve:
    """Return how many of the measured records the replicas had, from second 0 until ``end``."""
    total = max(0, sum(result.written - result.unreplicated for result in results))
    earlier = high_watermarks[-1][1] - total  # the records of the warm-up
    began = min(result.began_at for result in results)
    counts = [(at - began, max(0.0, offsets - earlier)) for at, offsets in high_watermarks]
    return [(0.0, 0.0), *(point for point in counts if 0 < point[0] < end), (end, total)]


def _sums(curves: Sequence[Curve], times: Sequence[float]) -> list[float]:
    return [sum(_value_at(curve, at) for curve in curves) for at in times]


def _value_at(curve: Curve, at: float) -> float:
    """Interpolate between the two points around this time."""
    after = bisect_right(curve, at, key=lambda point: point[0])
    if after in (0, len(curve)):
        return curve[max(0, after - 1)][1]
    (start, low), (stop, high) = curve[after - 1], curve[after]
    return low + (high - low) * (at - start) / (stop - start)


def _near(course: Sequence[Totals], at: float) -> Totals:
    """Return the latest report until this time, or just after: workers report out of step."""
    return course[bisect_left(course, at + _SHORTEST, key=lambda one: one.at) - 1 if at else 0]


def _without_gaps(times: Sequence[float]) -> list[float]:
    """Divide the intervals in which the workers did not report, as when they wait for a broker."""
    step = max(PROGRESS_EVERY, times[-1] / _DIVISIONS_MAX)
    found = []
    for start, stop in pairwise(times):
        parts = max(1, int((stop - start) / step))
        found += [start + (stop - start) * n / parts for n in range(parts)]
    return [*found, times[-1]]


def _latencies(spans: Sequence[tuple[Totals, Totals]]) -> dict[str, float]:
    """Return the means, and the bound of the bucket with the slowest response, if there was one."""
    figures = {}
    if consumed := sum(after.consumed - before.consumed for before, after in spans):
        seconds = sum(after.consumed_sum - before.consumed_sum for before, after in spans)
        figures["consumed_mean_ms"] = 1000 * seconds / consumed
    counts = [0.0] * (len(BUCKETS) + 1)
    for before, after in spans:
        for number, (old, new) in enumerate(
            zip_longest(before.buckets, after.buckets, fillvalue=0.0)
        ):
            counts[number] += new - old
    if not any(counts):
        return figures
    seconds = sum(after.latency_sum - before.latency_sum for before, after in spans)
    figures["mean_ms"] = 1000 * seconds / sum(counts)
    if not counts[-1]:
        slowest = max(number for number, count in enumerate(counts) if count)
        figures["at_most_ms"] = 1000 * BUCKETS[slowest]
    return figures
