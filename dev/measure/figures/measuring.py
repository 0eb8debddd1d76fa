"""Runs the workloads of the published comparison on Pegel and Apache Kafka, in turns."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from importlib.metadata import version
from typing import TypeVar

from dev.measure.figures.applications import applications
from dev.measure.figures.catalogue import (
    ACKS,
    APPLICATIONS,
    BACKLOG_BYTES,
    BATCH_BYTES,
    CLIENTS,
    DEFAULTS,
    DISTANT,
    DOINGS,
    FIGURES,
    ROUND_TRIP_MS,
    SYNCED,
    TABLES,
    Figure,
)
from dev.measure.figures.history import REPLAYS, history, replays
from dev.measure.figures.kafka_tools import kafka_tools
from dev.measure.figures.memory import level_memory
from dev.measure.figures.result import PEGEL, still_improve
from pegel.errors import PegelError
from pegel_bench.load.spec import EndToEndLoad, LibraryLoad, ProbeLoad, ProduceLoad, records_in
from pegel_bench.results.result import Report, Row
from pegel_bench.run.bench import Bench, Watcher
from pegel_bench.run.fleet import Interrupt
from pegel_bench.run.rounds import WARM_UP, order
from pegel_bench.systems.kafka import DEFAULT_HEAP
from pegel_bench.systems.targets import Plan, Target, kill_own, targets
from pegel_bench.workloads.baseline import TOPIC_CONFIG
from pegel_bench.workloads.clients import clients
from pegel_bench.workloads.consume import consume
from pegel_bench.workloads.end_to_end import end_to_end
from pegel_bench.workloads.failover import failover
from pegel_bench.workloads.footprint import footprint
from pegel_bench.workloads.impaired import NO_MAJORITY, SLOW_BROKER, impaired
from pegel_bench.workloads.latency import latency
from pegel_bench.workloads.throughput import throughput

C = TypeVar("C")

# The parts with a row of the README get more rounds than the others.
ROUNDS, HEADLINE_ROUNDS = 5, 15
_RECORD_BYTES = 120  # on average
_PARTITIONS = 3
_READ_MEGABYTES = 300.0
# Kafka's load tools get this many records for each second of a round.
_TOOL_RECORDS = 700_000
_CLIENT_RECORDS = 100_000  # likewise
# With smaller records, the new group's client would limit the time to catch up.
_BACKLOG_RECORD_BYTES = 1000
_BACKLOG_RATE = 500.0  # live records per second
_FAULT_RATE = 100.0  # writes per second beside a fault
_FAILOVER_SECONDS = 20.0  # Kafka needs that long, and the picture shows both for the same time


@dataclass(frozen=True, slots=True)
class Effort:
    """``first_warm_up``: seconds of load on each new cluster; if not 0, JVMs get more."""

    rounds: int
    seconds: float
    first_warm_up: float


@dataclass(frozen=True, slots=True)
class Part:
    """What can be measured and published by itself.

    Attributes:
        plan, work: the clusters, and what is done on them.
        conditions: sentences for the page, in which ``{flush_ms}`` is the time of a flush.
        writes_much: other programs than the bench fill the page cache; see ``level_memory``.
    """

    figures: tuple[Figure, ...]
    plan: Plan
    work: Callable[[Bench, ProduceLoad], None]
    conditions: str
    writes_much: bool = False

    @property
    def rounds(self) -> int:
        return HEADLINE_ROUNDS if any(figure.is_headline for figure in self.figures) else ROUNDS


def _of(workload: str, **allowed: Collection[str]) -> tuple[Figure, ...]:
    """Return the figures of a workload whose cases have these values."""
    return tuple(
        figure
        for figure in FIGURES
        if figure.workload == workload
        and all(figure.case[name] in values for name, values in allowed.items())
    )


def _ack_modes(bench: Bench, spec: ProduceLoad) -> None:
    _write_batches(bench, spec, "16 KB")
    latency(bench, spec, ["one"], ["1", "all"], ["raw"])


def _batches(bench: Bench, spec: ProduceLoad) -> None:
    _write_batches(bench, spec, "1 MB")
    consume(bench, _in_batches(spec, BATCH_BYTES["16 KB"]), ["raw"], _READ_MEGABYTES)


def _write_batches(bench: Bench, spec: ProduceLoad, size: str) -> None:
    bench.context = {"batches": size}
    throughput(bench, _in_batches(spec, BATCH_BYTES[size]), ACKS, [_PARTITIONS], ["raw"])
    bench.context = {}


def _in_batches(spec: ProduceLoad, batch_bytes: int) -> ProduceLoad:
    return replace(spec, batch_records=records_in(batch_bytes, spec.record_bytes))


def _kafka_tools(bench: Bench, spec: ProduceLoad) -> None:
    for target in bench.targets:
        bench.warm(target, replace(spec, bootstrap=target.bootstrap))
    kafka_tools(bench, int(_TOOL_RECORDS * spec.seconds), _RECORD_BYTES)


def _services(bench: Bench, spec: ProduceLoad) -> None:
    """These loads share one warm-up. The failover comes last, because it restarts brokers."""
    applications({"services": APPLICATIONS["services"]}, bench, spec)
    bench.topic_config["flush.messages"] = "1"
    applications({"synced": SYNCED}, bench, spec)
    del bench.topic_config["flush.messages"]
    probing = replace(
        ProbeLoad.like(spec), partitions=1, rate=_FAULT_RATE, seconds=_FAILOVER_SECONDS
    )
    failover(bench, probing, ["kill"], ["raw"])


def _backlog(bench: Bench, spec: ProduceLoad) -> None:
    load = replace(
        EndToEndLoad.like(spec),
        record_bytes=_BACKLOG_RECORD_BYTES,
        rate=_BACKLOG_RATE,
        in_flight=1,
        backlog_bytes=BACKLOG_BYTES,
    )
    end_to_end(bench, load, ACKS, ["pegel"])


def _clients(bench: Bench, spec: ProduceLoad) -> None:
    load = replace(
        LibraryLoad.like(spec), lines=True, client_settings={"fetch.queue.backoff.ms": "10"}
    )
    clients(bench, load, list(DOINGS), int(_CLIENT_RECORDS * spec.seconds), list(CLIENTS))
    for package in ("confluent-kafka", "aiokafka"):
        bench.report.targets[package] = {"version": f"{package} {version(package)}"}


def _impaired(bench: Bench, spec: ProduceLoad) -> None:
    impaired(bench, replace(spec, rate=_FAULT_RATE), [NO_MAJORITY, SLOW_BROKER])


def _footprint(bench: Bench, spec: ProduceLoad) -> None:
    footprint(bench, replace(spec, seconds=1.0), [], [])


_BOTH = Plan(None, ("kafka",), 3, {}, {}, DEFAULT_HEAP, no_sync=True)
# By default, 15 s of an idle broker's work would count as compaction, and so would
# clearing a buffer of 128 MiB for each small partition.
_PROMPT_CLEANER = {"log.cleaner.backoff.ms": "200", "log.cleaner.dedupe.buffer.size": str(8 << 20)}
_PAIRS = replace(_BOTH, brokers=2, settings=_PROMPT_CLEANER, kafka_settings=_PROMPT_CLEANER)
_WITH_DEFAULTS = replace(_BOTH, no_sync=False, like_for_like=True)
_APART = replace(_WITH_DEFAULTS, delay_ms=ROUND_TRIP_MS / 2)
_WARM = "Kafka first repeated the loads until its JVMs had stopped compiling."
_LEVEL = f"{_WARM} No measurement had to wait for the host to provide memory."
_OTHER_APPLICATIONS = {name: load for name, load in APPLICATIONS.items() if name != "services"}
PARTS = {
    "ack-modes": Part(
        _of("throughput", batches=["16 KB"]) + _of("latency"),
        _WITH_DEFAULTS,
        _ack_modes,
        _LEVEL,
    ),
    "services": Part(
        _of("application", load=["services", "synced"]) + _of("failover"),
        _WITH_DEFAULTS,
        _services,
        _WARM + " A flush of the disk took {flush_ms:.2f} ms.",
    ),
    "distant": Part(
        _of("application", load=["distant"]),
        _APART,
        partial(applications, {"distant": DISTANT}),
        _WARM,
    ),
    "backlog": Part(TABLES["backlog"], _WITH_DEFAULTS, _backlog, _WARM),
    "footprint": Part(_of("footprint"), _WITH_DEFAULTS, _footprint, "All clusters were new."),
    "replays": Part(_of("history", load=REPLAYS), _PAIRS, replays, _WARM),
    "history": Part(
        tuple(figure for figure in _of("history") if figure.case["load"] not in REPLAYS),
        _PAIRS,
        history,
        _WARM + " Each move began with a synced page cache.",
    ),
    "batches": Part(
        _of("throughput", batches=["1 MB"]) + _of("consume"),
        _WITH_DEFAULTS,
        _batches,
        _LEVEL,
    ),
    "applications": Part(
        _of("application", load=_OTHER_APPLICATIONS),
        _WITH_DEFAULTS,
        partial(applications, _OTHER_APPLICATIONS),
        _WARM,
    ),
    "kafka-tools": Part(TABLES["kafka-tools"], _BOTH, _kafka_tools, _LEVEL, writes_much=True),
    "failures": Part(
        _of("impaired"), replace(_WITH_DEFAULTS, separate_roles=True), _impaired, _WARM
    ),
    "clients": Part(
        _of("clients"), replace(_BOTH, compare=()), _clients, "The clients took turns."
    ),
}


class SteadyBench(Bench):
    """Repeats a case that is still getting faster, for up to ``ROUNDS`` extra rounds.

    Each extra round replaces the earliest one in the result.
    """

    def turns(self, cases: Sequence[C], *, warm_up: bool = True) -> Iterator[tuple[int, Target, C]]:
        """Raises PegelError: Kafka does not get warm, or a load has failed."""
        rows_by_case: list[list[Row]] = [[] for _ in cases]
        for number, target, index in self._turns(rows_by_case, warm_up=warm_up):
            if failures := self.report.failures:  # which also end a warm-up early
                raise PegelError(failures[0])
            if number != WARM_UP and not target.is_steady:
                raise PegelError("Kafka's JVMs were still compiling when their warm-up ended")
            earlier_rows = len(self.report.rows)
            yield number, target, cases[index]
            rows_by_case[index] += self.report.rows[earlier_rows:]

    def _turns(
        self, rows_by_case: Sequence[list[Row]], *, warm_up: bool
    ) -> Iterator[tuple[int, Target, int]]:
        yield from super().turns(range(len(rows_by_case)), warm_up=warm_up)
        for number in range(self.rounds + 1, self.rounds + ROUNDS + 1):
            cold = [i for i, rows in enumerate(rows_by_case) if still_improve(rows, self.rounds)]
            for target, index in order(number, self.targets, cold):
                if not self.interrupt.asked:
                    yield number, target, index


class _LevelBench(SteadyBench):
    """Levels the memory whenever a measurement gets its topic."""

    @contextlib.contextmanager
    def topic(
        self, target: Target, partitions: int, *, led_by_controller: bool = False
    ) -> Iterator[str]:
        with (
            super().topic(target, partitions, led_by_controller=led_by_controller) as name,
            level_memory(),
        ):
            yield name


def measure(part: Part, effort: Effort, watcher: Watcher, interrupt: Interrupt) -> Report:
    """Raises PegelError, ClusterError, OSError, KeyboardInterrupt."""
    spec = ProduceLoad(
        bootstrap="",
        topic="",
        partitions=_PARTITIONS,
        record_bytes=_RECORD_BYTES,
        json_values=True,
        seconds=effort.seconds,
    )
    with _clusters(part.plan, watcher, interrupt) as found:
        bench = (_LevelBench if part.writes_much else SteadyBench)(
            found,
            watcher,
            interrupt,
            {},
            first_warm_up=effort.first_warm_up,
            rounds=effort.rounds,
            topic_config=dict(TOPIC_CONFIG),
        )
        part.work(bench, spec)
    return bench.report


@contextlib.contextmanager
def _clusters(plan: Plan, watcher: Watcher, interrupt: Interrupt) -> Iterator[list[Target]]:
    with contextlib.ExitStack() as stack:
        with interrupt.at_once():
            found = stack.enter_context(targets(plan, watcher.say))
        if plan.like_for_like:
            found[0].name, found[-1].name = DEFAULTS, PEGEL
        yield found
        if interrupt.asked:
            kill_own(found, watcher.say)
            raise KeyboardInterrupt
