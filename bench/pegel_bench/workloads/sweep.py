"""The cost of one request as one parameter grows.

The parameter is the number of partitions (in use, on all brokers or on the one that leads them all,
or idle beside the one in use), connections or replicas, or the record size. The rate is fixed, and
each request carries one batch for one partition, so each value does the same work, and only the
brokers' CPU time per request and the latency change. Values take turns, so that a machine that is
busy for a while affects all of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import replace

from pegel_bench.load.spec import ProduceLoad
from pegel_bench.run.bench import Bench
from pegel_bench.run.quiet import NOTE, Quiet
from pegel_bench.systems.targets import Target


def sweep(bench: Bench, spec: ProduceLoad, over: str, values: Sequence[int]) -> None:
    """A row for each value. Raises PegelError."""
    quiet = {target.name: Quiet(target, bench.interrupt) for target in bench.targets}
    for target in bench.targets:
        bench.warm(target, replace(spec, bootstrap=target.bootstrap))
    replication, min_insync = bench.replication, bench.min_insync
    try:
        for number, target, value in bench.turns(values):
            one = replace(spec, bootstrap=target.bootstrap)
            if over in {"partitions", "led-partitions"}:
                one.partitions = value
            elif over == "idle-partitions":
                one.partitions = 1
            elif over == "connections":
                one.partitions, one.connections = 1, value
            elif over == "record-bytes":
                one.record_bytes = value
            else:
                bench.replication, bench.min_insync = value, min(min_insync, value)
            with ExitStack() as stack:
                if over == "idle-partitions":
                    stack.enter_context(bench.topic(target, value))
                of_one_leader = over == "led-partitions"
                one.topic = stack.enter_context(
                    bench.topic(target, one.partitions, led_by_controller=of_one_leader)
                )
                was_quiet = _use_once(bench, target, one, {over: value}, quiet[target.name])
                row = bench.measure(target, one, {over: value}, "sweep", number)
                if not was_quiet:
                    row.notes.append(NOTE)
                bench.add(row)
    finally:
        bench.replication, bench.min_insync = replication, min_insync


def _use_once(
    bench: Bench, target: Target, spec: ProduceLoad, case: dict[str, object], quiet: Quiet
) -> bool:
    """Send once to every partition over every connection, and wait until the brokers are idle.

    The first batch of a partition creates its files on all replicas, the first one of a connection
    its buffer: neither is part of the cost of a request. Returns whether it is done.
    """
    seconds = 1.2 * max(spec.partitions, spec.connections) / spec.rate
    first = replace(spec, warm_up=0.0, seconds=max(0.1, seconds), verify=False)
    bench.measure(target, first, case, "sweep", 0)
    bench.watcher.update(f"{target.name}, {case}", "waiting for quiet", [])
    return quiet.wait()
