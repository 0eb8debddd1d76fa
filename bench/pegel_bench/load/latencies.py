"""Histograms of latencies with three significant digits, and in buckets for Prometheus."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter

from pegel_bench.load.spec import HIGHEST_LATENCY_US

# Only this many leading bits are distinguished: three digits take 11 (as in HdrHistogram).
_BITS = 11

# Upper bounds in seconds for the buckets of ``bench_*_duration_seconds``.
BUCKETS = (
    0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0,
)  # fmt: skip
PERCENTILES = (50.0, 90.0, 99.0, 99.9)


class Histogram:
    """A histogram of integers with three significant digits."""

    __slots__ = ("_counts",)

    def __init__(self) -> None:
        # By the largest number in the same bucket.
        self._counts: Counter[int] = Counter()

    def record(self, value: int) -> None:
        rest = max(value.bit_length() - _BITS, 0)
        self._counts[value | (1 << rest) - 1] += 1

    @property
    def count(self) -> int:
        return self._counts.total()

    @property
    def largest(self) -> int:
        return max(self._counts, default=0)

    def at(self, percentile: float) -> int:
        """The value that this percentage does not exceed; 0 if the histogram is empty."""
        return self.at_each([percentile])[0]

    def at_each(self, percentiles: list[float]) -> list[int]:
        """The same for several percentiles, in ascending order, in a single pass."""
        numbers = iter(sorted(self._counts.items()))
        count = self.count
        total, value, found = 0, 0, []
        for percentile in percentiles:
            wanted = max(int(percentile * count / 100 + 0.5), 1)
            while total < wanted and (following := next(numbers, None)):
                value, more = following
                total += more
            rest = max(value.bit_length() - _BITS, 0)
            found.append(value if percentile else value >> rest << rest)
        return found

    def encode(self) -> str:
        """As text for another process; empty if nothing was recorded."""
        return " ".join(f"{value}:{count}" for value, count in sorted(self._counts.items()))

    def add(self, encoded: str) -> None:
        for text in encoded.split():
            value, _, count = text.partition(":")
            self._counts[int(value)] += int(count)


class Latencies:
    """Records seconds; stores microseconds with three significant digits."""

    __slots__ = ("_given_up", "buckets", "histogram", "total")

    def __init__(self) -> None:
        self.histogram = Histogram()
        self.buckets = [0] * (len(BUCKETS) + 1)
        self.total = 0.0
        self._given_up: list[float] = []  # the due time of each

    def add(self, seconds: float) -> None:
        self.histogram.record(min(max(int(seconds * 1e6), 1), HIGHEST_LATENCY_US))
        self.buckets[bisect_left(BUCKETS, seconds)] += 1
        self.total += seconds

    def give_up(self, due: float) -> None:
        """Record a request that will never be answered: ``close`` counts its latency up to then."""
        self._given_up.append(due)

    def close(self, now: float) -> float:
        """Add what was given up, and return the shortest of these latencies in ms; 0 if none.

        Percentiles from there on are lower bounds.
        """
        for due in self._given_up:
            self.add(now - due)
        shortest = now - max(self._given_up, default=now)
        self._given_up = []
        return shortest * 1000

    def clear(self) -> None:
        """Discard everything, as at the end of a warm-up."""
        self.histogram = Histogram()
        self.buckets = [0] * (len(BUCKETS) + 1)
        self.total = 0.0

    def encode(self) -> str:
        return self.histogram.encode()


def merge(encoded: list[str]) -> Histogram:
    """The sum of several encoded histograms."""
    total = Histogram()
    for text in encoded:
        total.add(text)
    return total


def percentiles_ms(histogram: Histogram) -> dict[str, float]:
    """``p50``, ``p90``, ``p99``, ``p99.9`` and ``max`` in milliseconds; empty without values."""
    if not histogram.count:
        return {}
    values = histogram.at_each(list(PERCENTILES))
    found = {f"p{p:g}": value / 1000 for p, value in zip(PERCENTILES, values, strict=True)}
    found["max"] = histogram.largest / 1000
    return found


def curve_ms(histogram: Histogram) -> list[tuple[float, float]]:
    """Points (percentile, milliseconds) for a plot over 1 / (1 - percentile)."""
    if not histogram.count:
        return []
    percentiles = [0.0]
    while histogram.count * (100 - percentiles[-1]) / 100 > 1 and len(percentiles) <= 120:
        percentiles.append(100 - (100 - percentiles[-1]) / 1.15)
    values = histogram.at_each(percentiles)
    return [(p, value / 1000) for p, value in zip(percentiles, values, strict=True)]
