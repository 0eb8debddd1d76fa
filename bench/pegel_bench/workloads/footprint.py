"""The resources of an idle cluster: startup time, memory, and CPU."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace

from pegel.config import parse_bootstrap
from pegel_bench.load.spec import ProduceLoad
from pegel_bench.load.wire import connect
from pegel_bench.results.result import Row
from pegel_bench.run.bench import Bench
from pegel_bench.run.fleet import settle
from pegel_bench.run.quiet import NOTE, Quiet
from pegel_bench.shared.processes import resident_mb, total_cpu_seconds
from pegel_bench.systems.targets import Target, check_own
from pegel_bench.workloads.identities import make_identities, seconds_taken_over

_SETTLE = 3.0


def footprint(
    bench: Bench,
    spec: ProduceLoad,
    partitions: Sequence[int],
    connections: Sequence[int],
    identities: Sequence[int] = (),
) -> None:
    """Rows: after startup, with many partitions, connections and transactional ids, and after load.

    Raises:
        ClusterError: a target was not started here, so its processes are unknown.
        PegelError.
    """
    check_own(bench.targets, "footprint measures the brokers' processes")
    cases: list[tuple[str, int]] = [("just started", 0)]
    cases += [("partitions", n) for n in partitions] + [("connections", n) for n in connections]
    cases += [("transactional ids", n) for n in identities]
    settle(_SETTLE, bench.interrupt)
    quiet = {target.name: Quiet(target, bench.interrupt) for target in bench.targets}
    for kind, count in cases:
        case: dict[str, object] = {"with": f"{count:,} {kind}" if count else kind}
        for number, target, _ in bench.turns([kind], warm_up=False):
            one = quiet[target.name]
            bench.add(
                _idle(
                    bench,
                    target,
                    spec,
                    kind=kind,
                    count=count,
                    case=dict(case),
                    number=number,
                    quiet=one,
                )
            )
    for number, target, load in bench.turns([spec], warm_up=False):
        bench.add(_after_load(bench, target, load, number))


def _idle(
    bench: Bench,
    target: Target,
    spec: ProduceLoad,
    kind: str,
    count: int,
    case: dict[str, object],
    number: int,
    quiet: Quiet,
) -> Row:
    figures: dict[str, float] = {}
    with ExitStack() as stack:
        if kind == "partitions":
            started = time.monotonic()
            stack.enter_context(bench.topic(target, count))
            figures["create_s"] = time.monotonic() - started
        elif kind == "connections":
            for address in parse_bootstrap(target.bootstrap):
                for _ in range(count):
                    stack.enter_context(connect(address))
        elif kind == "transactional ids":
            started = time.monotonic()
            make_identities(target, count)
            figures["create_s"] = time.monotonic() - started
            if len(target.pids()) > 1:
                figures["taken_over_s"] = seconds_taken_over(target, count)
        else:
            figures["ready_s"] = _ready_seconds(bench, target, number)
        bench.watcher.update(f"{target.name}, {case['with']}", "waiting for quiet", [])
        settle(_SETTLE, bench.interrupt)
        notes = [] if quiet.wait() else [NOTE]
        figures |= _measure(bench, target, spec.seconds)
    return Row(
        target=target.name,
        workload="footprint",
        case=case,
        round=number,
        figures=figures,
        notes=notes,
        interrupted=bench.interrupt.asked,
    )


def _ready_seconds(bench: Bench, target: Target, number: int) -> float:
    """Startup time: of the measured cluster in the first round, then of a new one in each round.

    Raises:
        ClusterError: it does not start.
    """
    if number == 1 or target.another is None:
        return target.ready_seconds or 0.0
    bench.watcher.update(f"{target.name}, just started", "starting another one", [])
    cluster = target.another()
    try:
        with bench.interrupt.at_once():
            cluster.start()
        return cluster.ready_seconds
    finally:
        cluster.stop()


def _measure(bench: Bench, target: Target, seconds: float) -> dict[str, float]:
    pids = list(target.pids().values())
    cpu, started = total_cpu_seconds(pids), time.monotonic()
    settle(seconds, bench.interrupt)
    used = (total_cpu_seconds(pids) - cpu) / max(time.monotonic() - started, 1e-9)
    return {
        "resident_mb": sum(map(resident_mb, pids)) / len(pids),
        "idle_cpu_percent": 100 * used / len(pids),
    }


def _after_load(bench: Bench, target: Target, spec: ProduceLoad, number: int) -> Row:
    """Run at full throughput for the length of a measurement, in batches of half a megabyte."""
    with bench.topic(target, 3) as topic:
        one = replace(
            spec,
            bootstrap=target.bootstrap,
            topic=topic,
            partitions=3,
            acks=-1,
            driver="raw",
            record_bytes=1000,
            batch_records=490,
            warm_up=0.0,
            seconds=max(5.0, spec.seconds),
        )
        row = bench.measure(target, one, {"with": "load, acks=all"}, "footprint", number)
        settle(1.0, bench.interrupt)
        pids = target.pids().values()
        row.figures = {
            "after_mb": sum(map(resident_mb, pids)) / len(pids),
            "mb_per_s": row.figures.get("mb_per_s", 0.0),
        }
    return row
