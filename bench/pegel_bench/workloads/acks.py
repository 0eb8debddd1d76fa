"""The ack modes side by side: their throughput, and their latency under a light load."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from pegel_bench.bench import Bench
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.workloads.latency import latency
from pegel_bench.workloads.throughput import ACKS, throughput


def acks(bench: Bench, spec: ProduceLoad, rates: Sequence[float]) -> None:
    """Rows of both workloads; ``rates`` are in records per second. Raises PegelError."""
    throughput(bench, spec, list(ACKS), [spec.partitions], ["raw"])
    for rate in rates:
        latency(bench, replace(spec, batch_records=1, rate=rate), ["open"], ["1", "all"], ["raw"])
