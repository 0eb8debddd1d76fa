"""Runs the workloads of the published comparison on Pegel and Apache Kafka, in turns."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, replace

from dev.measure.figures.catalogue import ACKS, BATCH_BYTES
from dev.measure.figures.kafka_tools import kafka_tools
from pegel_bench.baseline import TOPIC_CONFIG
from pegel_bench.bench import Bench, Watcher
from pegel_bench.fleet import Interrupt
from pegel_bench.kafka import DEFAULT_HEAP
from pegel_bench.load.spec import LoadSpec, records_in
from pegel_bench.result import Report
from pegel_bench.targets import Plan, kill_own, targets
from pegel_bench.workloads.consume import consume
from pegel_bench.workloads.failover import failover
from pegel_bench.workloads.footprint import footprint
from pegel_bench.workloads.impaired import NO_MAJORITY, SLOW_BROKER, impaired
from pegel_bench.workloads.latency import latency
from pegel_bench.workloads.throughput import throughput

_RECORD_BYTES = 120  # on average
_PARTITIONS = 3
_READ_MEGABYTES = 300.0
# Kafka's load tools get this many records for each second of a round.
_TOOL_RECORDS = 700_000
_FAULT_RATE = 100.0  # writes per second beside a fault
_FAILOVER_SECONDS = 20.0  # Kafka needs that long, and the picture shows both for the same time


@dataclass(frozen=True, slots=True)
class Effort:
    """``first_warm_up``: seconds of load on each new cluster; if not 0, JVMs get a minute more."""

    rounds: int
    seconds: float
    first_warm_up: float


def measure(effort: Effort, watcher: Watcher, interrupt: Interrupt) -> Report:
    """Raises PegelError, ClusterError, OSError, KeyboardInterrupt."""
    spec = LoadSpec(
        bootstrap="",
        topic="",
        partitions=_PARTITIONS,
        record_bytes=_RECORD_BYTES,
        json_values=True,
        seconds=effort.seconds,
    )
    with _bench(effort, watcher, interrupt, separate_roles=True) as bench:
        impaired(bench, replace(spec, rate=_FAULT_RATE), [NO_MAJORITY, SLOW_BROKER])
    impaired_rows = bench.report.rows
    with _bench(effort, watcher, interrupt, separate_roles=False) as bench:
        footprint(bench, replace(spec, seconds=1.0), [], [])
        for size, batch_bytes in BATCH_BYTES.items():
            bench.context = {"batches": size}
            throughput(bench, _in_batches(spec, batch_bytes), ACKS, [_PARTITIONS], ["raw"])
        bench.context = {}
        consume(bench, _in_batches(spec, BATCH_BYTES["16 KB"]), ["raw"], _READ_MEGABYTES)
        kafka_tools(bench, int(_TOOL_RECORDS * effort.seconds), _RECORD_BYTES)
        latency(bench, spec, ["one"], ["1", "all"], ["raw"])
        # This comes last, because a JVM that was killed returns cold.
        probing = replace(spec, partitions=1, rate=_FAULT_RATE, seconds=_FAILOVER_SECONDS)
        failover(bench, probing, ["kill"], ["raw"])
    bench.report.rows += impaired_rows
    return bench.report


def _in_batches(spec: LoadSpec, batch_bytes: int) -> LoadSpec:
    return replace(spec, batch_records=records_in(batch_bytes, spec.record_bytes))


@contextlib.contextmanager
def _bench(
    effort: Effort, watcher: Watcher, interrupt: Interrupt, *, separate_roles: bool
) -> Iterator[Bench]:
    plan = Plan(None, ("kafka",), 3, {}, {}, DEFAULT_HEAP, separate_roles=separate_roles)
    with contextlib.ExitStack() as stack:
        with interrupt.at_once():
            found = stack.enter_context(targets(plan, watcher.say))
        yield Bench(
            found,
            watcher,
            interrupt,
            {"first_warm_up": effort.first_warm_up},
            rounds=effort.rounds,
            topic_config=dict(TOPIC_CONFIG),
        )
        if interrupt.asked:
            kill_own(found, watcher.say)
            raise KeyboardInterrupt
