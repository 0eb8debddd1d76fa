"""Runs a group of programs through restarts and faults, on a cluster of their own.

Once the group has a position, every later record must be processed: exactly once with transactions.
The faults are those that lose no data, so that the rule has no exceptions.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Coroutine
from random import Random
from typing import Any

import pegel
from dev.simulation.cluster.applications.choices import draw_group, draw_run
from dev.simulation.cluster.applications.orders import Orders
from dev.simulation.cluster.applications.program import Program, Service
from dev.simulation.cluster.cluster import Cluster, Shape
from dev.simulation.cluster.faults import FAULTS, Fault
from dev.simulation.cluster.health import unhealthy
from dev.simulation.cluster.kernel import Trace
from dev.simulation.cluster.lifecycle import bring_up, run_scenario
from dev.simulation.cluster.plan import FAULTS_FOR, LOSE_NOTHING, heal, schedule

# One seed in so many also runs the programs.
PERIOD = 5
# Seconds, which include the end of a dead member's session and of its transaction.
WITHIN = 40.0


def has_applications(seed: int) -> bool:
    return seed % PERIOD == 1


class _Instance:
    """A supervisor: stops or kills its program from time to time, and starts it again."""

    def __init__(self, service: Service, name: str) -> None:
        self._service, self._cluster, self._name = service, service.cluster, name
        self._machine = self._cluster.clients[name] = self._cluster.new_machine(name)
        self._cluster.network.discarding.add(name)
        self._random = Random(f"{self._cluster.seed}-{name}-runs")
        self._due = self._cluster.now + 4.0 * self._random.random()  # to start, or to end
        self.task: asyncio.Task[None] | None = None
        self.is_retired = False

    def supervise(self) -> None:
        cluster = self._cluster
        if self.task is None:
            if cluster.now >= self._due and not self.is_retired:
                self._start()
        elif self.task.done():
            if self.task.cancelled() or self.task.exception() is not None:
                cluster.fail(f"a program failed: {self.task!r}")
            self._end()
        elif self.is_retired or (cluster.now >= self._due and not cluster.healed):
            if self._choices.is_killed and not self.is_retired:
                self._end()
            elif self._program.consumer is not None and not self._program.consumer.stopped:
                self._loop.call_soon(self._program.consumer.stop)

    def _start(self) -> None:
        cluster, r, group = self._cluster, self._random, self._service.group
        self._choices = choices = draw_run(r, group)
        cluster.note(f"{self._name} starts: {choices}")
        self._loop = self._machine.new_loop()
        addresses = cluster.bootstrap.split(",")
        # A classic group learns of new partitions from its leader's metadata.
        is_classic = "group_protocol" in group.options
        client = pegel.AsyncClient(
            r.choice(addresses) if choices.has_one_address else addresses,
            options=pegel.ClientOptions(metadata_max_age=5.0) if is_classic else None,
            network=cluster.network.for_process(self._loop, self._name),
            clock=self._machine.clock,
            rng=Random(r.random()),
        )
        self._program = Program(self._service, client, self._name, choices, Random(r.random()))
        self._client = client
        self.task = self._loop.start(self._program.run())
        self._due = cluster.now + choices.lasts

    def _end(self) -> None:
        self._cluster.note(f"{self._name} has ended")
        self._machine.end_process()
        self._client._closed = True  # a killed process warns of nothing
        self.task, self._due = None, self._cluster.now + 2.0 * self._random.random()


class _Run:
    def __init__(self, seed: int, trace: Trace | None) -> None:
        self._random = Random(f"{seed}-applications")
        shape = Shape(settings={"group.initial.rebalance.delay.ms": "100"})
        self.cluster = Cluster(seed, shape, trace)
        self.group = draw_group(self._random)
        self._service = Service(self.cluster, self.group)
        self._loop, self._client, r = self.cluster.client("shop")
        self._orders = Orders(self._service, self._client, r)
        self._instances: list[_Instance] = []

    def _step(self) -> None:
        for instance in self._instances:
            instance.supervise()
        self.cluster.advance(0.1)

    def _until(self, condition: Callable[[], object], otherwise: str) -> None:
        if not self.cluster.reaches(condition, self._step, WITHIN):
            raise TimeoutError(otherwise)

    def _do(self, work: Coroutine[Any, Any, Any]) -> Any:
        task = self._loop.start(work)
        self._until(task.done, "a client's call does not end")
        return task.result()

    def run(self) -> None:
        cluster, orders = self.cluster, self._orders
        bring_up(cluster, self._step)
        self._do(orders.prepare())
        names = [f"work-{number + 1}" for number in range(self.group.instances)]
        self._instances = [_Instance(self._service, name) for name in names]
        writing = self._loop.start(orders.keep_writing())
        watching = self._loop.start(orders.watch_offsets())
        if self.group.has_faults:
            schedule(cluster, self._draw_faults())
        healed_at = cluster.now + FAULTS_FOR
        self._until(lambda: cluster.now >= healed_at, "the faults do not end")
        heal(cluster)
        self._until(lambda: writing.done() and not unhealthy(cluster), "the cluster does not heal")
        self._check_take_over()
        self._check_catching_up()
        cluster.work_ends = True
        self._retire(self._instances)
        self._until(watching.done, "the group's offsets cannot be read")
        writing.result()
        watching.result()
        self._check_results()

    def _draw_faults(self) -> list[Fault]:
        r, cluster = self._random, self.cluster
        return [
            Fault(cluster.now + FAULTS_FOR * r.random(), kind, FAULTS[kind].draw(r, cluster))
            for kind in r.choices(sorted(LOSE_NOTHING), k=r.choice((1, 3, 6)))
        ]

    def _retire(self, instances: list[_Instance]) -> None:
        for instance in instances:
            instance.is_retired = True
        self._until(lambda: all(i.task is None for i in instances), "a program does not stop")

    def _check_take_over(self) -> None:
        """One member remains, and reads all other partitions beside the backlog of the first."""
        self._retire(self._instances[1:])
        orders = self._orders
        probes = {self._do(orders.write(number))[0] for number in range(1, orders.partitions)}
        self._until(lambda: probes <= self._service.processed, "a quiet partition is not read")

    def _check_catching_up(self) -> None:
        orders, service = self._orders, self._service
        service.record_time = 0.0
        if self.group.kind != "manual":
            self._do(orders.abort_some())
        self._until(lambda: orders.owed.keys() <= service.processed, "a group skips records")
        self._until(lambda: not self._do(orders.has_lag()), "a group that has read everything lags")

    def _check_results(self) -> None:
        orders = self._orders
        if orders.too_old & self._service.processed:
            self.cluster.fail("a group reads records from before its start")
        if self.group.kind == "transactions":
            billed = Counter(self._do(orders.bills()))
            wrong = {at: billed[value] for value, at in orders.owed.items() if billed[value] != 1}
            if wrong:
                self.cluster.fail(f"records are not billed exactly once: {str(wrong)[:100]}")
        self._do(self._client.close())


def run_applications(seed: int, trace: Trace | None = None) -> list[str]:
    """Return the violations."""
    run = _Run(seed, trace)
    found = run_scenario(run.cluster, run.run)
    return [f"{violation} ({run.group})" for violation in found]
