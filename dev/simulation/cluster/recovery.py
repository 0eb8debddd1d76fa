"""Checks that a site with default settings heals by itself, under load and at rest.

Each seed draws a site: one to three brokers, of which one may be distant, with disks of different
speeds. These differences are no faults, so they never end. A broker is then absent while records
are written and deleted, other faults happen, and an operator may swap a broker for a new one.

Within ``RECOVERS_WITHIN`` of the last fault, every live replica must be in sync, every move must
have ended, and health must say "healthy". That is checked while the writes go on, and again after
an absence during which they have stopped for good.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import count
from random import Random
from typing import Any, TypeVar

import pegel
from dev.simulation.cluster.checks import INTERVAL, Checker, Observer
from dev.simulation.cluster.cluster import CONTROLLER_PORT, Cluster, Shape
from dev.simulation.cluster.faults import FAULTS, Fault
from dev.simulation.cluster.health import unhealthy
from dev.simulation.cluster.impairments import cut_off
from dev.simulation.cluster.kernel import Trace
from dev.simulation.cluster.lifecycle import bring_up, run_scenario
from dev.simulation.cluster.plan import heal, schedule
from dev.simulation.cluster.workload import FAST, MAIN, PARTITIONS, produce, read_all
from pegel.errors import PegelError
from pegel.testing.delivery import judge
from pegel.types import TopicPartition
from pegel_tools.balance.execution import carry_out, plan_drain
from pegel_tools.health.collecting.examination import find_all_problems
from pegel_tools.health.judging.problem import Health

T = TypeVar("T")

RECOVERS_WITHIN = 15.0  # simulated seconds
# These seeds run nothing else. Of all other seeds, those with this remainder run it too.
RECOVERY_SEEDS = range(6 * 10**9, 7 * 10**9)
_PERIOD, _REMAINDER = 5, 4
_TIMEOUT = 30.0
# These topics are written only while a broker is absent. The second one has a short retention.
_TRIMMED, _EXPIRING = "trimmed", "short-lived"
_QUIET_PARTITIONS = 3
_ABSENCES = ("stop", "kill", "power", "cut off")
_FAULTS = (
    "cut-links", "flap", "full-disk", "isolate", "kill", "kill-all", "kill-in-disk-call", "pause",
    "power", "reset", "rolling-restart", "slow-disk", "slow-link", "stop", "stutter",
)  # fmt: skip
_FAULTS_FOR = 3.0


def has_recovery(seed: int) -> bool:
    return seed % _PERIOD == _REMAINDER


@dataclass(frozen=True, slots=True)
class Site:
    """The cluster of a seed.

    If it ``swaps`` a broker, node 1 is a dedicated controller, and the last node is the new broker.
    Otherwise, three nodes have both roles. Times are in seconds, with one for each node.
    """

    brokers: int
    swaps: bool
    distances: tuple[float, ...]
    flushes: tuple[float, ...]
    writes_per_second: int


def draw_site(seed: int) -> Site:
    r = Random(f"{seed}-site")
    swaps = r.random() < 0.5
    brokers = r.randint(1, 3) if swaps else 3
    nodes = range(brokers + 2 if swaps else brokers)
    far, distance = r.choice(nodes[swaps:]), r.choice((0.0, 0.015, 0.015, 0.05, 0.1))
    return Site(
        brokers,
        swaps,
        distances=tuple(distance if n == far else 0.0 for n in nodes),
        flushes=tuple(r.choice((0.0003, 0.0003, 0.003, 0.03)) for _ in nodes),
        writes_per_second=r.choice((20, 50, 100)),
    )


class _Run:
    def __init__(self, seed: int, trace: Trace | None) -> None:
        self.random = Random(f"{seed}-recovery")
        self.site = site = draw_site(seed)
        settings = {"log.retention.check.interval.ms": "500"}
        shape = Shape(nodes=len(site.flushes), lag_ms=30_000, settings=settings)
        self.cluster = cluster = Cluster(seed, shape, trace)
        for machine, distance, flush in zip(
            cluster.nodes.values(), site.distances, site.flushes, strict=True
        ):
            cluster.network.distances[machine.name] = distance
            machine.disk.flush_seconds = flush
        if site.swaps:
            self._dedicate_controller()
            cluster.retire(shape.nodes)
        self.checker = Checker(cluster)
        cluster.look = self.checker.step
        self.loop, self.client, _ = cluster.client("operator")

    def _dedicate_controller(self) -> None:
        self.cluster.controllers = (1,)
        for n, machine in self.cluster.nodes.items():
            roles = frozenset({"controller" if n == 1 else "broker"})
            controllers = {1: ("n1", CONTROLLER_PORT)}
            machine.config = replace(machine.config, controllers=controllers, roles=roles)

    def wait(self, seconds: float) -> None:
        cluster, end = self.cluster, self.cluster.now + seconds
        while cluster.now < end:
            cluster.scheduler.run_until(min(end, cluster.now + INTERVAL), self.checker.step)
            self.checker.look()

    def do(self, work: Coroutine[Any, Any, T]) -> T:
        result: T = self.cluster.complete(self.loop, work, 2 * _TIMEOUT)
        return result

    def run(self) -> None:
        cluster, r = self.cluster, self.random
        bring_up(cluster, lambda: self.wait(0.1))
        self.do(self._create_topics())
        loop, client, own = cluster.client("work-1")
        pause = 1 / self.site.writes_per_second
        work = produce(
            cluster,
            client,
            "steady",
            own,
            topic=MAIN,
            partitions=PARTITIONS,
            acks="all",
            pause=pause,
        )
        writes = loop.start(work)
        if self.site.swaps:
            self._swap()
        else:
            self._absence()
        self._faults()
        self._recovers("under load")
        if self.site.brokers > 1 and r.random() < 0.8:
            self._absence(ends_load=True)
        cluster.work_ends = True
        if not cluster.reaches(writes.done, lambda: self.wait(0.1), _TIMEOUT):
            raise TimeoutError("the writes do not end")
        writes.result()
        self._recovers("at rest")
        self.do(read_all(cluster, self.client, set()))
        for line in judge(cluster.history).lines:
            cluster.fail(line)

    async def _create_topics(self) -> None:
        """Leave every number of replicas to the cluster, also those of the internal topics."""
        client, retention = self.client, {"retention.bytes": 100_000, "segment.bytes": 1 << 20}
        await client.create_topic(MAIN, partitions=PARTITIONS)
        await client.create_topic(FAST, partitions=1)
        await client.create_topic(_TRIMMED, partitions=_QUIET_PARTITIONS)
        await client.create_topic(_EXPIRING, partitions=1, config=retention | {"segment.ms": 300})
        await client.admin.alter_group_offsets("readers", {TopicPartition(MAIN, 0): 0})
        async with client.producer(transactional_id="one") as producer, producer.transaction():
            await producer.send(_TRIMMED, b"first")

    # -- what happens

    def _brokers(self) -> list[int]:
        return sorted(self.cluster.image().brokers)

    def _absence(self, *, ends_load: bool = False) -> None:
        """Let a broker miss records, of which some are deleted before it returns."""
        cluster, r = self.cluster, self.random
        slowest = max(self._brokers(), key=self._handicap)
        n, way = r.choice((slowest, r.choice(self._brokers()))), r.choice(_ABSENCES)
        machine = cluster.nodes[n]
        cluster.healed = False
        cluster.note(f"ABSENT node {n}: {way}")
        if way == "cut off":
            cut_off(cluster, n)
        else:
            machine.down = 1
            {"stop": machine.stop, "kill": machine.kill, "power": machine.power_off}[way]()
        cluster.reaches(lambda: cluster.image().brokers[n].fenced, lambda: self.wait(0.1), _TIMEOUT)
        cluster.work_ends = ends_load
        self.do(self._write_and_delete())
        heal(cluster)

    def _handicap(self, n: int) -> float:
        return 2 * self.site.distances[n - 1] + self.site.flushes[n - 1]

    async def _write_and_delete(self) -> None:
        client, r = self.client, self.random
        size = r.choice((10, 40_000, 40_000))  # A backlog gets a fetcher of its own.
        for partition in range(_QUIET_PARTITIONS):
            written = await client.send_many(_TRIMMED, [bytes(size)] * 4, partition=partition)
            first = written.ranges[0].first_offset
            # The absent broker may have the new first record, or none of the remaining ones.
            start = max(0, first + r.choice((-1, 0, 0, 2)))
            with suppress(PegelError):  # An absent replica that could be elected is waited for.
                place = TopicPartition(_TRIMMED, partition)
                await client.admin.delete_records({place: start}, timeout=2.0)
        for _ in range(r.choice((0, 3))):
            await client.send(_EXPIRING, bytes(80_000))
            await asyncio.sleep(0.4)

    def _faults(self) -> None:
        cluster, r = self.cluster, self.random
        faults = [
            Fault(cluster.now + _FAULTS_FOR * r.random(), name, FAULTS[name].draw(r, cluster))
            for name in r.choices(_FAULTS, k=r.choice((0, 0, 1, 3)))
        ]
        if faults:
            cluster.healed = False
            schedule(cluster, faults)
            self.wait(_FAULTS_FOR + 1.0)
            heal(cluster)

    def _swap(self) -> None:
        """Take the manual's steps: add a broker, drain an old one, stop it, and remove it."""
        cluster, r = self.cluster, self.random
        old, new = r.choice(self._brokers()), len(cluster.nodes)
        is_dead = self.site.brokers > 1 and r.random() < 0.5
        cluster.note(f"SWAP {'dead' if is_dead else 'live'} node {old} for node {new}")
        creating = self.loop.start(self._create_meanwhile())
        if is_dead:
            cluster.retire(old)
        cluster.recruit(new)
        cluster.reaches(lambda: self._is_live(new), lambda: self.wait(0.1), _TIMEOUT)
        self.wait(r.choice((0.0, 0.3, 3.0)))  # The topics may have grown, or be growing.
        self.do(self._drain(old))
        self.wait(r.choice((0.0, 1.0)))
        cluster.retire(old, is_planned=True)
        cluster.reaches(lambda: not self._is_live(old), lambda: self.wait(0.1), _TIMEOUT)
        self.wait(r.choice((0.0, 1.0)))
        for name, topic in cluster.image().topics_by_name.items():
            if any(old in partition.replicas for partition in topic.partitions):
                cluster.fail(f"the drained broker {old} has a replica of {name}")
        self.do(self.client.admin.unregister_broker(old))
        self.loop.call_soon(creating.cancel)

    def _is_live(self, n: int) -> bool:
        """Whether all running brokers list this one as live, so that the operator sees it so."""
        images = (node.session.image for _, node in self.cluster.running() if node.session)
        return all(n in image.brokers and not image.brokers[n].fenced for image in images)

    async def _drain(self, n: int) -> None:
        admin, clock = self.client.admin, self.cluster.clients["operator"].clock
        found, planned, stuck = await plan_drain(self.client, n, _TIMEOUT, cordons=True)
        moves = found.with_moving(planned.moves, lambda move: n in move.removed)
        outcome = await carry_out(admin, clock, moves, _TIMEOUT, lambda _: None)
        if stuck or outcome.failed:
            self.cluster.fail(f"broker {n} is not drained: {sorted(stuck) or outcome.failed}")

    async def _create_meanwhile(self) -> None:
        for number in count():
            await asyncio.sleep(2 * self.random.random())
            with suppress(PegelError):
                await self.client.create_topic(f"meanwhile-{number}", partitions=1)
                await asyncio.sleep(self.random.random())
                await self.client.admin.grow_topic(f"meanwhile-{number}", 2)

    # -- what must follow

    def _recovers(self, when: str) -> None:
        cluster, end = self.cluster, self.cluster.now + RECOVERS_WITHIN
        while reason := self._why_not_recovered():
            if cluster.now > end:
                raise TimeoutError(f"no recovery {when} within {RECOVERS_WITHIN:g} s: {reason}")
            self.wait(0.2)

    def _why_not_recovered(self) -> str | None:
        cluster, brokers = self.cluster, self.site.brokers
        if reason := unhealthy(cluster, quiet=cluster.work_ends):
            return reason
        for name, topic in cluster.image().topics_by_name.items():
            if any(len(partition.replicas) != brokers for partition in topic.partitions):
                return f"{name} does not have {brokers} replicas"
        return self.do(health_finding(self.client))


async def health_finding(client: pegel.AsyncClient) -> str | None:
    """Return the first reason why health does not say "healthy", if there is one."""
    try:
        problems = await find_all_problems(client, 10.0)
    except PegelError as error:
        return f"health fails: {error}"
    return next(
        (f"health says: {p.text}" for p in problems if p.health is not Health.HEALTHY), None
    )


def run_recovery(seed: int, trace: Trace | None = None) -> Cluster:
    """Run this seed, and return its closed cluster, which has the violations."""
    run = _Run(seed, trace)
    with Observer(run.cluster).installed():
        run_scenario(run.cluster, run.run)
    return run.cluster
