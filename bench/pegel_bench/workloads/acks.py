"""The ack modes side by side: their throughput, and their latency under a light load."""

from __future__ import annotations

from dataclasses import replace

from pegel_bench.bench import Bench
from pegel_bench.load.spec import LoadSpec
from pegel_bench.workloads.latency import latency
from pegel_bench.workloads.throughput import ACKS, throughput


def acks(bench: Bench, spec: LoadSpec, rate: float) -> None:
    """Rows of both workloads; ``rate`` is in records per second. Raises PegelError."""
    throughput(bench, spec, list(ACKS), [spec.partitions], ["raw"])
    single_records = replace(spec, batch_records=1, rate=rate)
    latency(bench, single_records, ["open"], ["1", "all"], ["raw"])
