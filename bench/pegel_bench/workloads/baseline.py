"""The performance goals of Pegel, measured in one run: the loads, and the goals for each.

A section is one load with its goals. Its name is the ``row`` of every case that it measures, which
keeps sections with the same workload apart in tables and pages.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from pegel_bench.load.spec import (
    LibraryLoad,
    ProbeLoad,
    ProduceLoad,
    RebalanceLoad,
    TransactionLoad,
    records_in,
)
from pegel_bench.results.goals import Against, Goal
from pegel_bench.run.bench import Bench
from pegel_bench.workloads import crowd
from pegel_bench.workloads.clients import clients
from pegel_bench.workloads.consume import consume
from pegel_bench.workloads.failover import failover
from pegel_bench.workloads.footprint import footprint
from pegel_bench.workloads.latency import latency
from pegel_bench.workloads.queue import SETTINGS, queue
from pegel_bench.workloads.rebalance import PROTOCOLS, rebalance
from pegel_bench.workloads.throughput import throughput
from pegel_bench.workloads.transactions import transactions

ROUNDS = 5
# Everything is written, read back and deleted some hundred times: deleted topics must not linger.
TOPIC_CONFIG = {"file.delete.delay.ms": "1000"}
_MANY_PARTITIONS = 1_000
_CROWD = 1_000
# Apache Kafka takes minutes for each round of 10,000; `pegel bench crowd` measures those.
_CROWDED_PARTITIONS = 1_000
_LIBRDKAFKA = "librdkafka"
# librdkafka stops fetching while 100,000 messages are queued, and checks again only after
# fetch.queue.backoff.ms, by default one second: with records of 100 B, that pause would be all that
# is measured.
_PAUSE_MS = "10"


@dataclass(frozen=True, slots=True)
class Section:
    """One measurement of the baseline, and its goals.

    ``measure`` adds rows to the bench.

    ``clients`` lists required client libraries besides our own; ``own_only``: it inspects or kills
    broker processes, or needs ``settings`` of theirs, so every target must have been started here.
    """

    name: str
    about: str
    measure: Callable[[Bench, ProduceLoad], None]
    goals: tuple[Goal, ...]
    clients: tuple[str, ...] = ()
    own_only: bool = False
    settings: Mapping[str, str] = field(default_factory=dict)


def measure(bench: Bench, spec: ProduceLoad, sections: Sequence[Section]) -> None:
    """Run the sections in turn; ``spec`` provides seconds, warm-up and seed. Raises PegelError."""
    bench.report.goals.extend(goal for section in sections for goal in section.goals)
    for section in sections:
        if bench.interrupt.asked:
            return
        if section.own_only and any(target.cluster is None for target in bench.targets):
            bench.watcher.say(
                f"{section.name}: skipped, as it needs clusters started by this command"
            )
            continue
        bench.watcher.say(f"{section.name}: {section.about}")
        bench.context = {"row": section.name}
        section.measure(bench, spec)


def _goals(
    workload: str, where: Mapping[str, object], less: bool, bounds: Mapping[str, float]
) -> Iterator[Goal]:
    """A goal for each figure, bounded by its ratio to the other target."""
    for figure, bound in bounds.items():
        yield Goal(workload=workload, where=where, figure=figure, bound=bound, less=less)


def _footprint() -> Section:
    def at_most(where: str, figure: str, bound: float) -> Goal:
        return Goal(
            workload="footprint",
            where={"with": where},
            figure=figure,
            bound=bound,
            less=True,
            against=Against.NOTHING,
        )

    many = f"{_MANY_PARTITIONS:,} partitions"
    return Section(
        "footprint",
        "time to ready, memory and idle CPU of each broker",
        lambda bench, spec: footprint(
            bench, replace(spec, seconds=max(5.0, spec.seconds)), [_MANY_PARTITIONS], []
        ),
        (
            *_goals("footprint", {"with": "just started"}, True, {"ready_s": 1 / 8}),
            at_most("just started", "resident_mb", 45.0),
            at_most("load, acks=all", "after_mb", 120.0),
            at_most("just started", "idle_cpu_percent", 0.5),
            at_most(many, "idle_cpu_percent", 0.5),
            at_most(many, "create_s", 1.0),
        ),
        own_only=True,
    )


def _produce(
    name: str, about: str, record_bytes: int, batch_bytes: int, acks: Sequence[str], bound: float
) -> Section:
    count = records_in(batch_bytes, record_bytes)
    return Section(
        name,
        about,
        lambda bench, spec: throughput(
            bench,
            replace(spec, record_bytes=record_bytes, batch_records=count),
            acks,
            [1, 3],
            ["raw"],
        ),
        tuple(
            goal
            for partitions in (1, 3)
            for mode in acks
            for goal in _goals(
                "throughput",
                {"row": name, "acks": mode, "partitions": partitions},
                False,
                {"mb_per_s": bound},
            )
        ),
    )


def _latency(
    name: str, about: str, mode: str, acks: Sequence[str], goals: Sequence[Goal], **load: Any
) -> Section:
    return Section(
        name,
        about,
        lambda bench, spec: latency(bench, replace(spec, **load), [mode], acks, ["raw"]),
        tuple(goals),
    )


def _latencies() -> Iterator[Section]:
    one, deep, steady, busy = "one-at-a-time", "pipelined", "open-600", "open-3000"
    yield _latency(
        one,
        "one record of 100 B at a time",
        "one",
        ["1", "all"],
        [
            goal
            for mode in ("1", "all")
            for goal in _goals(
                "latency",
                {"row": one, "acks": mode},
                True,
                {"p50_ms": 1.0, "p99_ms": 0.5, "p99.9_ms": 0.5},
            )
        ],
        batch_records=1,
        partitions=3,
    )
    yield _latency(
        deep,
        "single records of 100 B, 16 deep on each of three connections",
        "pipelined",
        ["all"],
        list(_goals("latency", {"row": deep}, False, {"requests_per_s": 10.0})),
        batch_records=1,
        partitions=3,
        in_flight=16,
    )
    yield _latency(
        steady,
        "open loop, 600 requests a second of 10 x 1 KB",
        "open",
        ["all"],
        list(_goals("latency", {"row": steady}, True, {"p50_ms": 1.0, "p99_ms": 0.5})),
        record_bytes=1000,
        batch_records=10,
        partitions=3,
        rate=600.0,
    )
    yield _latency(
        busy,
        "open loop, 3,000 requests a second of 10 x 1 KB",
        "open",
        ["all"],
        [
            Goal(
                workload="latency",
                where={"row": busy},
                figure="p99_ms",
                bound=50.0,
                less=True,
                against=Against.NOTHING,
            ),
            Goal(
                workload="latency",
                where={"row": busy},
                figure="requests_per_s",
                bound=2_950.0,
                less=False,
                against=Against.NOTHING,
            ),
        ],
        record_bytes=1000,
        batch_records=10,
        partitions=3,
        rate=3000.0,
    )


def _clients() -> Iterator[Section]:
    writes, reads = "librdkafka-produce", "clients-consume"
    yield Section(
        writes,
        "librdkafka from Python, records of 100 B, three partitions",
        lambda bench, spec: throughput(
            bench,
            replace(spec, record_bytes=100),
            ["0", "1", "all"],
            [3],
            [_LIBRDKAFKA],
        ),
        tuple(
            goal
            for mode in ("0", "1", "all")
            for goal in _goals(
                "throughput", {"row": writes, "acks": mode}, False, {"records_per_s": 1.2}
            )
        ),
        (_LIBRDKAFKA,),
    )
    of_librdkafka: dict[str, object] = {"row": reads, "client": _LIBRDKAFKA}
    unpaused = f"{reads}-unpaused"

    yield Section(
        reads,
        "records of 100 B by librdkafka from Python, and in batches by Pegel's client",
        lambda bench, spec: _read_small(bench, spec, [_LIBRDKAFKA, "pegel"]),
        tuple(_goals("consume", of_librdkafka, False, {"records_per_s": 1.0})),
        (_LIBRDKAFKA,),
    )
    yield Section(
        unpaused,
        f"the same by librdkafka where a full queue pauses it for {_PAUSE_MS} ms, not for a second",
        lambda bench, spec: _read_small(
            bench,
            replace(spec, client_settings={"fetch.queue.backoff.ms": _PAUSE_MS}),
            [_LIBRDKAFKA],
        ),
        tuple(_goals("consume", {"row": unpaused}, False, {"records_per_s": 1.0})),
        (_LIBRDKAFKA,),
    )


def _as_called() -> Section:
    """Reading records in batches is measured by the section before."""
    name, records = "clients-as-called", 200_000
    doings = ("send_many", "send_soon", "send", "records")
    return Section(
        name,
        "Pegel's client and confluent-kafka on the same brokers, called as their users do: "
        f"{records:,} records of 100 B",
        lambda bench, spec: clients(
            bench, replace(LibraryLoad.like(spec), record_bytes=100), doings, records
        ),
        (),
        (_LIBRDKAFKA,),
    )


def _crowds() -> Iterator[Section]:
    """Their loads get time to start, because thousands of clients connect."""

    def goals(name: str, size: Mapping[str, object], **bounds: float) -> tuple[Goal, ...]:
        return tuple(_goals(name, {"row": name, **size}, True, bounds))

    crowded, member, many = "crowd-clients", "crowd-groups", "crowd-partitions"
    yield Section(
        crowded,
        f"{_CROWD:,} producers and {_CROWD:,} consumers, a record a second each",
        lambda bench, spec: crowd.clients(bench, _steady(spec), [_CROWD]),
        goals(crowded, {}, cpu_percent=1.0, resident_mb=0.25, p99_ms=1.0),
    )
    yield Section(
        member,
        f"{_CROWD:,} consumer groups that commit and heartbeat once a second",
        lambda bench, spec: crowd.groups(bench, _steady(spec), [_CROWD]),
        goals(member, {}, cpu_percent=1.0, resident_mb=0.25, p99_ms=1.0),
    )
    yield Section(
        many,
        f"{_CROWDED_PARTITIONS:,} partitions with a record in each; then a broker is killed, then "
        "all (10,000 with `pegel bench crowd`)",
        lambda bench, spec: crowd.partitions(bench, spec, [_CROWDED_PARTITIONS]),
        (
            *goals(many, {}, written_s=1.0, resident_mb=0.25, metadata_ms=1.0, back_s=1.0),
            Goal(
                workload=many,
                where={"row": many},
                figure="gap_ms",
                bound=500.0,
                less=True,
                against=Against.NOTHING,
            ),
        ),
        own_only=True,
    )


def _steady(spec: ProduceLoad) -> ProduceLoad:
    return replace(
        spec, acks=-1, rate=1.0, seconds=max(5.0, spec.seconds), warm_up=max(2.0, spec.warm_up)
    )


def _read_small(bench: Bench, spec: ProduceLoad, drivers: Sequence[str]) -> None:
    """100 MB of 100-byte records in batches of 500 KB, from three partitions."""
    spec = replace(spec, record_bytes=100, batch_records=records_in(500_000, 100), partitions=3)
    consume(bench, spec, drivers, 100.0)


def _transactions() -> Section:
    sizes, producers = [1, 10, 100], [1, 100]
    return Section(
        "transactions",
        "transactions of 1, 10 and 100 records, by 1 and by 100 producers at the same time",
        lambda bench, spec: transactions(
            bench,
            replace(TransactionLoad.like(spec), partitions=3),
            sizes,
            producers,
        ),
        tuple(
            goal
            for count in producers
            for size in sizes
            for goal in _goals(
                "transactions",
                {"producers": count, "records each": size},
                False,
                {"requests_per_s": 1.0},
            )
        ),
    )


def _groups() -> Iterator[Section]:
    join, shared = "rebalance", "share-group"
    members, partitions, workers, jobs = 100, 1_000, 1_000, 50_000
    yield Section(
        join,
        f"a group of {members} members with {partitions:,} partitions, which one more member joins",
        lambda bench, spec: rebalance(
            bench,
            replace(RebalanceLoad.like(spec), members=members, partitions=partitions, rate=500.0),
            PROTOCOLS,
        ),
        (
            *_goals(join, {"row": join}, True, {"stable_s": 1.0, "pause_ms": 1.0}),
            Goal(
                workload=join,
                where={"row": join},
                figure="moved",
                less=True,
                bound=-(-partitions // (members + 1)),
                against=Against.NOTHING,
            ),
        ),
    )
    yield Section(
        shared,
        f"{workers:,} workers of a share group take jobs from one partition",
        lambda bench, spec: queue(
            bench, replace(spec, seconds=max(10.0, spec.seconds)), [workers], jobs
        ),
        (
            *_goals("queue", {"row": shared}, False, {"records_per_s": 1.0}),
            *_goals("queue", {"row": shared}, True, {"p99_ms": 1.0}),
        ),
        own_only=True,
        settings=SETTINGS,
    )


def _failover() -> Section:
    def gap(how: str, client: str, bound: float) -> Goal:
        return Goal(
            workload="failover",
            where={"how": how, "client": client},
            figure="gap_ms",
            bound=bound,
            less=True,
            against=Against.NOTHING,
        )

    return Section(
        "failover",
        "the leader is killed, stopped, terminated; a prober and librdkafka watch",
        lambda bench, spec: failover(
            bench,
            replace(ProbeLoad.like(spec), rate=100.0, seconds=7.0),
            ["kill", "stop", "terminate"],
            ["raw", _LIBRDKAFKA],
        ),
        (
            gap("kill", "prober", 500.0),
            gap("kill", _LIBRDKAFKA, 1500.0),
            gap("stop", "prober", 2500.0),
            gap("terminate", "prober", 100.0),
            gap("terminate", _LIBRDKAFKA, 300.0),
        ),
        (_LIBRDKAFKA,),
        own_only=True,
    )


SECTIONS: tuple[Section, ...] = (
    _footprint(),
    _produce(
        "produce-1mb",
        "produce batches of 1 MB, records of 100 B",
        100,
        1_000_000,
        ("0", "1", "all"),
        1.5,
    ),
    _produce(
        "produce-500kb",
        "produce batches of 500 KB, records of 1 KB",
        1_000,
        500_000,
        ("1", "all"),
        1.3,
    ),
    Section(
        "fetch",
        "fetch records of 1 KB, three partitions, batches not decoded",
        lambda bench, spec: consume(
            bench,
            replace(
                spec, record_bytes=1_000, batch_records=records_in(500_000, 1_000), partitions=3
            ),
            ["raw"],
            300.0,
        ),
        tuple(_goals("consume", {"row": "fetch"}, False, {"mb_per_s": 0.8})),
    ),
    *_latencies(),
    *_clients(),
    _as_called(),
    *_crowds(),
    _transactions(),
    *_groups(),
    _failover(),
)
