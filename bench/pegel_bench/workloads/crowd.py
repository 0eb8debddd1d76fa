"""Scalability: many clients with little load each, many groups, or many partitions.

The cost of adding one more must not grow with their number, so the relevant figures are the
brokers' processor time and memory at each size.
"""

from __future__ import annotations

import statistics
import time
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from typing import Any

from pegel.testing import LocalCluster
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.spec import EndToEndLoad, GroupsLoad, Load, ProduceLoad
from pegel_bench.results.result import Row
from pegel_bench.results.rows import to_row
from pegel_bench.run.bench import Bench
from pegel_bench.run.fleet import run_workers, settle
from pegel_bench.run.quiet import NOTE, Quiet
from pegel_bench.shared.processes import resident_mb, total_cpu_seconds
from pegel_bench.systems.targets import Target, check_own
from pegel_bench.systems.waiting import until
from pegel_bench.workloads.consume import write_to_each
from pegel_bench.workloads.failover import Failure, await_replicas

# Apache Kafka takes a minute for a few thousand partitions.
_TIMEOUT = 900.0
_METADATA_QUESTIONS = 15
_IDLE_SECONDS = 3.0
# For the load that observes a broker failure, on a topic next to the many partitions.
_WATCHED_PARTITIONS, _WATCHED_RATE = 60, 300.0
_KILLED_AFTER = 1.5
_OTHERS_SECONDS = 20.0


def clients(bench: Bench, spec: ProduceLoad, counts: Sequence[int]) -> None:
    """Run this many producers and as many consumers, each with its own connection.

    ``spec.rate`` applies to each producer.

    Raises:
        PegelError.
    """
    quiet = _quiet(bench, counts, spec.rate)
    for count in counts:
        for number, target, _ in bench.turns([count]):
            with bench.topic(target, count) as topic:
                one = replace(
                    EndToEndLoad.like(spec),
                    bootstrap=target.bootstrap,
                    topic=topic,
                    partitions=count,
                    connections=-(-count // min(count, target.brokers)),
                    reader_each=True,
                    rate=spec.rate * count,
                )
                with bench.interrupt.at_once():
                    write_to_each(bench, target, one, _TIMEOUT)
                    was_quiet = quiet[target.name].wait()
                case = {"producers and consumers": f"{count:,}"}
                bench.add(
                    _loaded(
                        bench,
                        target,
                        one,
                        case=case,
                        workload="crowd-clients",
                        number=number,
                        was_quiet=was_quiet,
                    )
                )


def groups(bench: Bench, spec: ProduceLoad, counts: Sequence[int]) -> None:
    """Run this many groups of one member, each with ``spec.rate`` commits and heartbeats a second.

    Raises:
        PegelError.
    """
    quiet = _quiet(bench, counts, spec.rate)
    for count in counts:
        for number, target, _ in bench.turns([count]):
            with bench.topic(target, 1) as topic:
                one = replace(
                    GroupsLoad.like(spec),
                    bootstrap=target.bootstrap,
                    topic=topic,
                    groups=count,
                    rate=2 * spec.rate * count,
                )
                # The first commits of all groups create the files of the offsets topic.
                first = replace(one, warm_up=0.0, seconds=1.0)
                with bench.interrupt.at_once():
                    bench.load(target, first, f"{count:,} groups", measured=False)
                    was_quiet = quiet[target.name].wait()
                case = {"groups": f"{count:,}"}
                bench.add(
                    _loaded(
                        bench,
                        target,
                        one,
                        case=case,
                        workload="crowd-groups",
                        number=number,
                        was_quiet=was_quiet,
                    )
                )


def _quiet(bench: Bench, counts: Sequence[int], rate_each: float) -> dict[str, Quiet]:
    """Detect when the brokers are idle, compared with now, when they are warmed up."""
    if not counts:
        return {}
    for target in bench.targets:
        spec = ProduceLoad(bootstrap=target.bootstrap, partitions=3)
        bench.warm(target, replace(spec, rate=rate_each * max(counts)))
    return {t.name: Quiet(t, bench.interrupt) for t in bench.targets}


def _loaded(
    bench: Bench,
    target: Target,
    spec: Load,
    case: dict[str, Any],
    workload: str,
    number: int,
    was_quiet: bool,
) -> Row:
    row = bench.measure(target, spec, case, workload, number)
    if spec.pids and "requests_per_s" in row.figures:
        row.figures["cpu_percent"] = 100 * row.figures["broker_cpu_s"] / row.figures["seconds"]
        row.figures["resident_mb"] = _resident(target)
    if not was_quiet:
        row.notes.append(NOTE)
    return row


def _resident(target: Target) -> float:
    """Resident memory per broker."""
    return statistics.mean(resident_mb(pid) for pid in target.pids().values())


def partitions(bench: Bench, spec: ProduceLoad, counts: Sequence[int]) -> None:
    """Create this many partitions with a record in each; then kill a broker, then all of them.

    Raises:
        ClusterError: a target was not started here, so its brokers cannot be killed.
        PegelError.
    """
    check_own(bench.targets, "crowd --partitions kills brokers")
    quiet = _quiet(bench, counts, spec.rate)
    for count in counts:
        for number, target, _ in bench.turns([count], warm_up=False):
            case = {"partitions": f"{count:,}"}
            row = Row(target=target.name, workload="crowd-partitions", case=case, round=number)
            one = replace(spec, bootstrap=target.bootstrap, partitions=count)
            try:
                with bench.interrupt.at_once():
                    _crowd(bench, target, one, row, quiet[target.name])
                row.verified = True
            finally:  # keep the other figures even if the cluster does not come back
                row.interrupted = bench.interrupt.asked and not row.verified
                bench.add(row)


def _crowd(bench: Bench, target: Target, spec: ProduceLoad, row: Row, quiet: Quiet) -> None:
    def say(text: str) -> None:
        bench.watcher.say(f"  {target.name}, {spec.partitions:,} partitions: {text}")

    figures, began = row.figures, time.monotonic()
    with bench.topic(target, spec.partitions) as topic:
        spec = replace(spec, topic=topic)
        figures["created_s"] = time.monotonic() - began
        say(f"created after {figures['created_s']:.1f} s, writing a record to each")
        figures["written_s"] = write_to_each(bench, target, spec, _TIMEOUT)
        say(f"written after {figures['written_s']:.1f} s, waiting for quiet")
        if not quiet.wait():
            row.notes.append(NOTE)
        figures |= _at_rest(bench, target, topic)
        if len(target.pids()) > 2:  # the others can take over
            say("killing a broker")
            with bench.topic(target, _WATCHED_PARTITIONS) as watched:
                figures["gap_ms"] = _gap(bench, target, replace(spec, topic=watched), row)
            await_replicas(target, topic, _TIMEOUT)
        say("killing all brokers, starting them again")
        figures["back_s"] = _seconds_back(target, topic, spec.partitions)


def _at_rest(bench: Bench, target: Target, topic: str) -> dict[str, float]:
    pids = list(target.pids().values())
    cpu, began = total_cpu_seconds(pids), time.monotonic()
    settle(_IDLE_SECONDS, bench.interrupt)
    used = (total_cpu_seconds(pids) - cpu) / (time.monotonic() - began)
    client = BlockingClient(target.bootstrap)
    answers = [client.metadata_seconds(topic) for _ in range(_METADATA_QUESTIONS)]
    client.close()
    return {
        "resident_mb": _resident(target),
        "idle_cpu_percent": 100 * used / len(pids),
        "metadata_ms": statistics.median(answers) * 1000,
    }


def _gap(bench: Bench, target: Target, spec: ProduceLoad, row: Row) -> float:
    """Longest time from when a record was due to its acknowledgement, as a broker is killed."""
    own = isinstance(target.cluster, LocalCluster)
    load = replace(
        spec,
        bootstrap=target.bootstrap,
        acks=-1,
        warm_up=0.0,
        partitions=_WATCHED_PARTITIONS,
        rate=_WATCHED_RATE,
        drain=_TIMEOUT,
        seconds=max(spec.seconds, 5.0) if own else _OTHERS_SECONDS,
    )
    failure = Failure(target, max(target.pids()), "kill")
    began = 0.0

    def watch(phase: str, figures: list[dict[str, Any]]) -> None:
        nonlocal began
        now = time.monotonic()
        if not began and any(f.get("acknowledged") for f in figures):
            began = now
        if began and now - began >= _KILLED_AFTER and not failure.at:
            failure.happen()
        bench.watcher.update(f"{target.name}, a broker is killed", phase, figures)

    try:
        result = run_workers(load, 1, bench.interrupt, watch)
    finally:
        if not bench.interrupt.asked:  # otherwise all brokers are about to be stopped
            failure.mend()
    felt = to_row(result, target, {}, "crowd-partitions", row.round)
    row.unacknowledged += int(felt.figures["failed"])
    row.ok = row.ok and felt.ok and not row.unacknowledged
    row.errors |= felt.errors
    return felt.figures["max_ms"]


def _seconds_back(target: Target, topic: str, count: int) -> float:
    """Seconds from the restart of all killed brokers until every partition has a leader."""
    cluster = target.cluster
    assert cluster is not None
    cluster.kill_all()
    began = time.monotonic()
    cluster.restart(*cluster.nodes)
    with closing(BlockingClient(target.bootstrap, timeout=60.0)) as client:
        until(lambda: client.leaders(topic, count, _TIMEOUT), "each partition has a leader", 0.05)
    return time.monotonic() - began
