"""A benchmark run: targets × cases × rounds, alternating targets and cases, and its results."""

from __future__ import annotations

import contextlib
import random
import shlex
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, TypeVar

import pegel
from pegel.errors import AuthorizationError, PegelError
from pegel.text.secret_settings import without_secrets
from pegel_bench.load import budget
from pegel_bench.load.access import credentials
from pegel_bench.load.blocking_client import BlockingClient
from pegel_bench.load.encryption import tls_settings
from pegel_bench.load.spec import TOPIC_PREFIX, Load, LoadResult, ProduceLoad, WriteLoad
from pegel_bench.probes import costs
from pegel_bench.probes.environment import environment
from pegel_bench.results.result import Report, Row
from pegel_bench.results.rows import add_offered_rate, to_row
from pegel_bench.results.stored import describe_topic
from pegel_bench.run.cleanup import check_right_to_delete, delete_with_groups
from pegel_bench.run.disk_space import DiskSpace, free_bytes
from pegel_bench.run.fleet import Interrupt, run_workers, settle
from pegel_bench.run.rounds import WARM_UP, note_trends, order
from pegel_bench.run.warming import JvmWarmUp, is_warm
from pegel_bench.shared.processes import signals_held
from pegel_bench.systems import delay, durability
from pegel_bench.systems.kafka import KafkaCluster
from pegel_bench.systems.targets import ADMIN_TIMEOUT, Target, administer

C = TypeVar("C")

# Apache Kafka keeps the files of a deleted topic for a minute.
_SPACE_WAIT_SECONDS = 90
_SPACE_CHECK_SECONDS = 10.0
_JVM_STEP_SECONDS = 10.0
# By default, brokers forget a client's traffic after 11 windows of a second.
QUOTA_SECONDS = 11.0
QUOTA_NOTE = (
    "a quota has throttled the bench, so the figures neither compare with each other nor show what "
    "the cluster can do; `pegel quotas list` shows the quotas"
)
# Apache Kafka's controller accepts at most 10,000 changes at once.
_PARTITIONS_AT_ONCE = 5_000
# Seconds until a partition has a leader, if it is one of ten thousand on slow cores.
_FOR_EACH_PARTITION = 0.06
# Besides the rows of an ack mode, those of these workloads depend on batches and compression.
_ALSO_DESCRIBED = ("consume", "queue", "sweep", "transactions")


@dataclass(slots=True)
class Watcher:
    """Callbacks for the progress of a run."""

    say: Callable[[str], None]
    update: Callable[[str, str, list[dict[str, Any]]], None]
    done: Callable[[Row], None] = lambda row: None
    # Called with the loads that are about to run together, and with none when they have ended.
    begin: Callable[[list[Load]], None] = lambda specs: None


@dataclass
class Bench:
    """What workloads share. ``report`` grows row by row, so an interrupted run has results too."""

    targets: Sequence[Target]
    watcher: Watcher
    interrupt: Interrupt
    setup: dict[str, Any]
    rounds: int = 1
    processes: int = 1
    replication: int = 3
    min_insync: int = 2
    seed: int = 0
    topic_config: dict[str, str] = field(default_factory=dict)
    # Also profile the brokers' processor time and system calls, once for each case.
    costs: bool = False
    # Precedes the case of every row: distinguishes the sections of one run.
    context: dict[str, Any] = field(default_factory=dict)
    # What tells this cluster from the run's other clusters. It is added to each row's case.
    cluster_case: dict[str, Any] = field(default_factory=dict)
    # The most that the user lets one load write.
    budget_bytes: int | None = None
    # Seconds of load before a target's first measurement. With 0, JVMs get no warm-up either.
    first_warm_up: float = 0.0
    report: Report = field(init=False)

    def __post_init__(self) -> None:
        with contextlib.suppress(KeyError, ValueError):  # the brokers refuse what is not a number
            self.min_insync = int(self.topic_config["min.insync.replicas"])
        self.report = Report(
            command=shlex.join(["pegel", *without_secrets(sys.argv[1:])]),
            environment=environment(),
            setup={
                **without_secrets(self.setup),
                "replication": self.replication,
                "min.insync.replicas": self.min_insync,
                "first_warm_up": self.first_warm_up,
                "seed": self.seed,
                "rounds": self.rounds,
                "load_processes": self.processes,
            },
            targets={
                t.name: {
                    "bootstrap": t.bootstrap,
                    "version": t.version,
                    "tls": tls_settings() is not None,
                    "sasl": who.mechanism if (who := credentials()) else None,
                    "settings": without_secrets(t.settings),
                    "topic_config": without_secrets({**t.topic_config, **self.topic_config}),
                    **durability.planned(t, self.topic_config),
                    "brokers_down": t.brokers_down,
                    "delay_ms": t.delay_ms,
                    "ready_seconds": t.ready_seconds,
                }
                for t in self.targets
            },
        )
        self._rng = random.Random()
        self.space = {
            t.name: DiskSpace(partial(free_bytes, t), self.budget_bytes) for t in self.targets
        }
        # What the user has to remove by hand.
        self.leftovers: list[str] = []
        # Why each group could not be deleted. The brokers expire these groups by themselves.
        self.staying_groups: list[PegelError] = []
        self._groups_by_topic: dict[str, set[str]] = {}
        self._throttled: set[str] = set()  # the targets on which a quota has limited a load

    def turns(self, cases: Sequence[C], *, warm_up: bool = True) -> Iterator[tuple[int, Target, C]]:
        """Yield (round, target, case) until interrupted; each round has every target and case.

        With ``warm_up``, Apache Kafka first repeats the cases in the round ``WARM_UP`` until it is
        warm for them, and a case that still gets faster from round to round gets a note.
        """
        for target in self.targets if warm_up and cases else ():
            for _ in self._until_compiled(target, "the loads that are measured"):
                yield from ((WARM_UP, target, case) for case in cases if not self.interrupt.asked)
        earlier_rows = len(self.report.rows)
        for number in range(1, self.rounds + 1):
            for target, case in order(number, self.targets, cases):
                if self.interrupt.asked:
                    return
                yield number, target, case
        if warm_up:
            note_trends(self.report.rows[earlier_rows:])

    def _until_compiled(self, target: Target, load: str) -> Iterator[None]:
        """Yield for each repetition of a load that the target's JVMs need, if it has any."""
        if not self.first_warm_up or not isinstance(target.cluster, KafkaCluster):
            return
        self.watcher.say(f"{target.name}: warming up with {load}, which may take minutes")
        warm_up = JvmWarmUp(target.pids().values())
        while not warm_up.is_over and not self.interrupt.asked and self.report.ok:
            yield
            warm_up.end_step()
        target.is_steady = is_warm(warm_up.steps)
        self.watcher.say(f"{target.name}: that warm-up took {warm_up.seconds:.0f} s")

    def add(self, row: Row) -> None:
        """Add a row to the report. That of a warm-up is discarded, unless it shows a failure."""
        if row.round == WARM_UP and row.ok:
            return
        row.case = {**self.context, **row.case, **self.cluster_case}
        row.replication, row.min_insync = self.replication, self.min_insync
        self.report.rows.append(row)
        # A quota limits the other loads too, although one with acks=0 is never told.
        for each in self.report.rows if row.target in self._throttled else ():
            if each.target == row.target and QUOTA_NOTE not in each.notes:
                each.notes.append(QUOTA_NOTE)
        self.watcher.done(row)

    @contextlib.contextmanager
    def topic(
        self, target: Target, partitions: int, *, led_by_controller: bool = False
    ) -> Iterator[str]:
        """Create a topic for one measurement, which is always deleted afterwards.

        So are the groups whose names begin with the name of the topic.

        ``led_by_controller``: the active controller must lead every partition.

        Raises:
            PegelError: it cannot be created, or it could not be deleted afterwards.
        """
        if self.leftovers:
            raise PegelError("stopping the run, so that no more topics are left behind")
        name = f"{TOPIC_PREFIX}{self._rng.getrandbits(48):012x}"
        config = {
            "min.insync.replicas": str(self.min_insync),
            "cleanup.policy": "delete",
            **target.topic_config,
            **self.topic_config,
        }

        async def create(client: pegel.AsyncClient) -> None:
            assignment = None
            if led_by_controller:
                replicas = await _controller_first(client, self.replication)
                assignment = dict.fromkeys(range(partitions), replicas)
            first = partitions if assignment else min(partitions, _PARTITIONS_AT_ONCE)
            await client.admin.create_topic(
                name,
                partitions=first,
                replication=self.replication,
                config=config,
                assignment=assignment,
            )
            while first < partitions:
                first = min(partitions, first + _PARTITIONS_AT_ONCE)
                await client.admin.grow_topic(name, first)

        if target.cluster is None:
            administer(target, partial(check_right_to_delete, name))
        is_created = False
        try:
            # A deletion must not overtake the creation that a signal has interrupted.
            with signals_held() if target.cluster is None else contextlib.nullcontext():
                administer(target, create)
                is_created = True
            client = BlockingClient(target.bootstrap)
            client.leaders(name, partitions, ADMIN_TIMEOUT + partitions * _FOR_EACH_PARTITION)
            client.close()
            yield name
        finally:
            # A cluster that was started here is removed with everything in it.
            if not self.interrupt.asked or target.cluster is None:
                self.remove(target, name, is_created=is_created)

    def remove(self, target: Target, topic: str, *, is_created: bool) -> None:
        """Delete a topic and its groups, and note what stays.

        ``is_created`` is False after a failed creation, which may have taken effect anyway.
        """
        groups = self._groups_by_topic.pop(topic, set())
        with signals_held():
            try:
                staying = administer(target, partial(delete_with_groups, topic, groups))
                if target.cluster is None:
                    self.staying_groups += staying
            except PegelError as error:
                if target.cluster is not None:
                    self.watcher.say(f"{target.name}: could not remove topic {topic}: {error}")
                elif is_created or not isinstance(error, AuthorizationError):
                    self.leftovers.append(
                        f"the topic {topic} could not be deleted ({error}): run "
                        f"`pegel topics delete {topic} -b {target.bootstrap}`"
                    )

    def fit(self, target: Target, spec: Load) -> Load:
        """Limit a load to the target's budget. Raises PegelError: the load does not fit."""
        if not isinstance(spec, WriteLoad):
            return spec
        space = self.space[target.name]
        for waited in range(_SPACE_WAIT_SECONDS):
            allowed = space.now(self.replication)
            if not space.is_worth_waiting(allowed, self.replication) or self.interrupt.asked:
                break
            if not waited:
                self.watcher.say(f"{target.name}: waiting for deleted topics to leave the disks")
            settle(1.0, self.interrupt)
        else:
            space.expect_only(allowed, self.replication)
        return budget.fitted(spec, allowed, self.processes)

    def shrink_megabytes(self, spec: WriteLoad, megabytes: float) -> float:
        """Reduce the default of ``--megabytes`` to a size that fits the budget of every target."""
        least = min(space.usual(self.replication) for space in self.space.values())
        fitting = max(1.0, budget.fillable_bytes(spec, least) // 1e6)
        if fitting < megabytes:
            self.report.setup["megabytes"] = fitting
            self.watcher.say(f"to stay within the budget, --megabytes is {fitting:g}")
        return min(fitting, megabytes)

    def load(
        self,
        target: Target,
        spec: Load,
        text: str,
        *,
        measured: bool = True,
        follows_replicas: bool = False,
    ) -> LoadResult:
        """Run one load, showing its progress; see ``run_workers``. Raises PegelError."""
        checked_at = time.monotonic()
        proxies = delay.ProxyLoad()

        def watch(phase: str, figures: list[dict[str, Any]]) -> None:
            nonlocal checked_at
            proxies.sample(phase)
            if target.cluster is None and time.monotonic() > checked_at + _SPACE_CHECK_SECONDS:
                self.space[target.name].check()
                checked_at = time.monotonic()
            # Loads without verification are discarded, and not counted anywhere.
            counted = measured and spec.verify
            shown = phase if counted or phase != "measure" else "warm-up"
            self.watcher.update(f"{target.name}, {text}", shown, figures)

        if target.name in self._throttled:  # Otherwise this load would pay for the previous one.
            self.watcher.say(f"{target.name}: waiting {QUOTA_SECONDS:g} s for the quota to recover")
            settle(QUOTA_SECONDS, self.interrupt)
        limited = self.fit(target, spec)
        self._groups_by_topic.setdefault(spec.topic, set()).update(spec.group_names)
        with self.watched([limited]):
            result = run_workers(
                limited, self.processes, self.interrupt, watch, follows_replicas=follows_replicas
            )
        if result.is_throttled:
            self._throttled.add(target.name)
        if target.delay_ms is not None:
            proxies.add_to(result)
        if limited.seconds < spec.seconds:
            result.notes.append(budget.NOTE)
        return result

    @contextlib.contextmanager
    def watched(self, specs: Sequence[Load]) -> Iterator[None]:
        """Report the loads to the watcher for the duration of the block."""
        self.watcher.begin(list(specs))
        try:
            yield
        finally:
            self.watcher.begin([])

    def warm(self, target: Target, spec: WriteLoad) -> None:
        """Before a target's first measurement, run a similar load, and discard the result."""
        if target.warm or self.interrupt.asked:
            return
        target.warm = True
        if not self.first_warm_up:
            return
        with self.topic(target, spec.partitions) as name:
            # An existing cluster may be in use, so it gets no more than the user's rate.
            rate = spec.rate if target.cluster is None else 0.0
            spec = replace(spec, topic=name, verify=False, warm_up=0.0, rate=rate)
            if isinstance(spec, ProduceLoad):  # the raw client, for a time, without consumers
                spec = replace(ProduceLoad.like(spec), records=0, in_flight=spec.in_flight or 5)
            self._warm_jvms(target, spec)
            spec.seconds = self.first_warm_up
            self.load(target, spec, "first warm-up")

    def _warm_jvms(self, target: Target, spec: WriteLoad) -> None:
        """A JVM compiles code after thousands of calls, which a light load makes only slowly."""
        small = replace(spec, batch_records=1, seconds=_JVM_STEP_SECONDS)
        if isinstance(small, ProduceLoad):
            small.in_flight = 16
        for _ in self._until_compiled(target, "many small requests"):
            self.load(target, small, "warm-up of the JVMs")

    def run(
        self, target: Target, spec: Load, case: dict[str, Any], workload: str, number: int
    ) -> None:
        """Measure one load on a topic of its own, and add its row. Raises PegelError."""
        has_waited = target.name in self._throttled
        with self.topic(target, spec.partitions) as topic:
            placed = replace(spec, bootstrap=target.bootstrap, topic=topic)
            row = self.measure(target, placed, case, workload, number)
            if has_waited or target.name not in self._throttled or self.interrupt.asked:
                self.add(row)
                return
        # The first load that meets a quota may have paid for an earlier one.
        self.run(target, spec, case, workload, number)

    def measure(
        self, target: Target, spec: Load, case: dict[str, Any], workload: str, number: int
    ) -> Row:
        """Measure one load on an existing topic, and return it as a row. Raises PegelError."""
        spec.pids = list(target.pids().values())
        text = ", ".join(f"{k} {v}" for k, v in case.items())
        # A sweep measures the cost of each request, to which the samples would add.
        follows_replicas = isinstance(spec, ProduceLoad) and spec.acks >= 0 and workload != "sweep"
        result = self.load(
            target, spec, text, measured=number != WARM_UP, follows_replicas=follows_replicas
        )
        row = to_row(result, target, case, workload, number)
        row.client = spec.driver
        if isinstance(spec, WriteLoad) and spec.rate:
            add_offered_rate(row, spec)
        row.unacknowledged = int(row.figures["failed"])
        row.ok = row.ok and not row.unacknowledged
        requests = row.figures.get("requests_per_s", 0.0) * row.figures["seconds"]
        if spec.pids and requests:
            row.figures["cpu_us_per_request"] = row.figures["broker_cpu_s"] / requests * 1e6
            megabytes = row.figures.get("mb_per_s", 0.0) * row.figures["seconds"]
            if megabytes:
                row.figures["cpu_ms_per_mb"] = row.figures["broker_cpu_s"] / megabytes * 1e3
        if (row.mode or workload in _ALSO_DESCRIBED) and row.ok and not self.interrupt.asked:
            self._describe(row, target, spec)
        if self.costs and number == 1 and spec.pids and not self.interrupt.asked:
            again = replace(spec, warm_up=0.0, verify=False)
            row.costs = costs.observe(
                lambda: self.load(target, again, f"costs of {text}"), spec.pids
            )
        return row

    def _describe(self, row: Row, target: Target, spec: Load) -> None:
        """Ask the cluster what shaped a measurement."""
        describe_topic(row, target.bootstrap, spec.topic, spec.partitions)
        if (known := self.report.targets[target.name])["syncs"] == durability.UNKNOWN:
            known |= durability.observed(target, spec.topic)


async def _controller_first(client: pegel.AsyncClient, replication: int) -> list[int]:
    """Brokers for a partition led by the active controller. Raises PegelError."""
    controller = (await client.admin.describe_quorum()).leader_id
    brokers = [node.node_id for node in (await client.admin.describe_cluster()).brokers]
    if controller not in brokers:
        raise pegel.PegelError(
            f"the active controller, node {controller}, is not a broker, so it cannot lead"
        )
    return [controller, *(b for b in brokers if b != controller)][:replication]
