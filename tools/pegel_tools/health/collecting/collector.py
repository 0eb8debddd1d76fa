"""Collects the facts by which a cluster's health is judged.

``pegel cluster health``, and through it the installer, take each of the ``READINGS`` once. The live
page repeats them. A new fact needs a field in ``ClusterFacts`` and a reading here.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import replace
from enum import Enum, auto
from typing import NamedTuple

from pegel.admin.events import (
    BROKER_FENCED,
    BROKER_REGISTERED,
    ClusterEvent,
)
from pegel.admin.types import ClusterDescription, TopicDescription
from pegel.client import AsyncClient
from pegel.errors import AuthorizationError, PegelError
from pegel_tools.health.collecting import requests
from pegel_tools.health.collecting.disks import DiskState, probe_disks
from pegel_tools.health.collecting.gaps import Gaps
from pegel_tools.health.collecting.optional_apis import if_supported
from pegel_tools.health.judging.checks.config_mismatch import Settings
from pegel_tools.health.judging.problem import Problem
from pegel_tools.health.judging.stalls import Rebalances, Replication
from pegel_tools.health.judging.unchecked import Unchecked
from pegel_tools.health.judging.verdict import ClusterFacts
from pegel_tools.health.judging.view import View, view_of
from pegel_tools.health.local_nodes import local_nodes
from pegel_tools.health.wording.partitions import fence_reasons

# A slow disk is fast now and then: it counts as slow for some seconds.
_SLOW_SECONDS = 5.0
_EVENTS_MAX = 10_000
_STANDSTILL_SECONDS = 2.0
_LEVELS_INTERVAL = 0.1


class Patience(NamedTuple):
    """Seconds to wait. The page corrects itself within a second, so it waits less than a command.

    Attributes:
        request: for a response.
        topic_settings: for the settings of all topics.
        disk: for a disk's response.
        slow_disk: before that response is late.
        standstill: for a replica to confirm records.
    """

    request: float
    topic_settings: float
    disk: float
    slow_disk: float
    standstill: float


class Collector:
    """Keeps ``facts``. Each reading replaces only its own, so readings may run at the same time.

    The readings raise AuthorizationError if this user may not see something that matters.
    """

    def __init__(
        self, patience: Patience, now: Callable[[], float], wall_ms: Callable[[], int]
    ) -> None:
        self.facts = ClusterFacts(ClusterDescription("", -1, ()), knows_minimum=False)
        self._patience, self._now, self._wall_ms = patience, now, wall_ms
        self._replication = Replication(patience.standstill)
        self._rebalances = Rebalances()
        self._events: deque[ClusterEvent] = deque(maxlen=_EVENTS_MAX)
        self._slow_until: dict[int, float] = {}  # by broker with a slow disk
        self._unchecked: dict[Read, Sequence[Unchecked]] = {}  # as of each reading's last run

    async def take(self, read: Read, client: AsyncClient) -> None:
        """Run one of the methods that read, and keep what it could not check."""
        gaps = Gaps()
        try:
            await read(self, client, gaps)
        finally:
            self._unchecked[read] = gaps.found
            together = Gaps(one for found in self._unchecked.values() for one in found)
            self.facts = replace(self.facts, unchecked=together.found)

    def has_failed(self, read: Read) -> bool:
        """Whether this reading's last run met an error or a time-out."""
        return Gaps(self._unchecked.get(read, ())).has_failure

    def on_metadata(
        self,
        cluster: ClusterDescription,
        topics: Sequence[TopicDescription],
        undecided: Problem | None,
    ) -> None:
        """``undecided`` is the problem that no controller leads, if so."""
        if cluster.cluster_id != self.facts.cluster.cluster_id:
            self.facts = replace(self.facts, here=local_nodes(cluster.cluster_id))
        self.facts = replace(self.facts, cluster=cluster, topics=topics, undecided=undecided)
        if self.facts.elections.unclean_at_ms:  # On the live page, these have to expire.
            self.facts = replace(
                self.facts, elections=self.facts.elections.after((), self._wall_ms())
            )

    def on_events(self, events: Sequence[ClusterEvent]) -> None:
        """Take the next events of the cluster's history."""
        kept = self._events
        kept += (e for e in events if e.kind in {BROKER_FENCED, BROKER_REGISTERED})
        self.facts = replace(
            self.facts,
            fenced_for=fence_reasons(kept),
            elections=self.facts.elections.after(events, self._wall_ms()),
        )

    def on_view(self, view: View) -> None:
        """Take the positions that the leaders have just reported."""
        waiting, stalled = self._replication.look(view, self._now())
        silent = {b.id for b in view.brokers if not b.fenced and not b.answers}
        self.facts = replace(self.facts, waiting=waiting, stalled=stalled, silent=silent)

    async def watch_replication(self, client: AsyncClient, gaps: Gaps) -> None:
        """Ask the leaders until each offset that is behind now has moved, or stands still."""
        for topic in self.facts.topics:
            if not topic.partitions:  # the broker has answered with an error for this topic
                gaps.add("topics", f"the broker did not describe the partitions of {topic.name}")
        await self._read_view(client, gaps)
        began = self._now()
        while self.facts.undecided is None and self._replication.has_stood_since(began):
            await asyncio.sleep(_LEVELS_INTERVAL)
            is_last = self._now() - began >= self._patience.standstill
            await self._read_view(client, gaps)
            if is_last:
                return

    async def _read_view(self, client: AsyncClient, gaps: Gaps) -> None:
        asked = self.facts.answering
        levels, silent = await requests.read_levels(client, asked, self._patience.request, gaps)
        view = view_of(self.facts.cluster, self.facts.topics, levels, asked - silent, View())
        await asyncio.sleep(0)  # both steps go through all partitions
        self.on_view(view)

    async def read_history(self, client: AsyncClient, gaps: Gaps) -> None:
        """Only Pegel has a history."""
        asking = if_supported(requests.read_history(client, "", -1, self._patience.request), [])
        self.on_events(await gaps.read("history", asking, []))

    async def read_moves(self, client: AsyncClient, gaps: Gaps) -> None:
        moves = await requests.read_moves(client, self._patience.request, gaps)
        self.facts = replace(self.facts, moves=moves)

    async def read_nodes(self, client: AsyncClient, gaps: Gaps) -> None:
        quorum = await requests.read_quorum(client, self._patience.request, gaps)
        nodes = await requests.read_nodes(client, self._patience.request, gaps)
        countdowns = await requests.read_countdowns(
            client, self.facts.cluster, self._patience.request, gaps
        )
        self.facts = replace(self.facts, quorum=quorum, nodes=nodes, countdowns=countdowns)

    async def read_transactions(self, client: AsyncClient, gaps: Gaps) -> None:
        held = await requests.held_back(client, self.facts.topics, self._patience.request, gaps)
        self.facts = replace(self.facts, held=held)

    async def read_groups(self, client: AsyncClient, gaps: Gaps) -> None:
        groups = await requests.read_groups(client, self.facts.topics, self._patience.request, gaps)
        self.facts = replace(self.facts, groups=self._rebalances.look(groups, self._now()))

    async def read_minimum(self, client: AsyncClient, gaps: Gaps) -> None:
        timeout, found = self._patience.topic_settings, None
        try:
            found = await requests.read_minimum(client, self.facts.topics, timeout, gaps)
        finally:
            known = self.facts.min_insync_replicas if found is None else found
            self.facts = replace(
                self.facts, min_insync_replicas=known, knows_minimum=found is not None
            )

    async def read_addons(self, client: AsyncClient, gaps: Gaps) -> None:
        timeout = self._patience.topic_settings
        problems = await requests.find_addon_problems(client, self.facts.topics, timeout, gaps)
        self.facts = replace(self.facts, addon_problems=problems)

    async def read_settings(self, client: AsyncClient, gaps: Gaps) -> None:
        timeout = self._patience.request
        self._on_settings(await requests.read_settings(client, self.facts.answering, timeout, gaps))

    def _on_settings(self, settings: Mapping[int, Settings]) -> None:
        reserved = {**self.facts.reserved, **requests.reserved_bytes(settings)}
        self.facts = replace(self.facts, settings=settings, reserved=reserved)

    async def read_writable(self, client: AsyncClient, gaps: Gaps) -> None:
        """Find the partitions that go on without a controller; at first, all are taken to do so."""
        facts = self.facts
        if facts.undecided is None:
            writable = {(t.name, p.partition) for t in facts.topics for p in t.partitions}
        else:
            timeout = self._patience.request
            writable = await requests.read_writable(client, facts.answering, timeout, gaps)
        self.facts = replace(self.facts, writable=writable)

    async def read_disks(self, client: AsyncClient, gaps: Gaps) -> None:
        brokers, patience = sorted(self.facts.answering), self._patience
        probes = (probe_disks(client, b, patience.disk, patience.slow_disk) for b in brokers)
        try:
            found = dict(zip(brokers, await asyncio.gather(*probes), strict=True))
        except AuthorizationError as error:
            gaps.add_error("disks", error)
            raise
        for broker in sorted(self.facts.answering & found.keys()):
            gaps.add("disks", found[broker].why)
        log_dirs = [one for disks in found.values() for one in disks.log_dirs or ()]
        if new := {one.node_id for one in log_dirs} - self.facts.settings.keys():
            # A broker's settings decide when its disk is full.
            settings = await requests.read_settings(client, new, patience.request, gaps)
            self._on_settings({**self.facts.settings, **settings})

        def having(state: DiskState) -> set[int]:
            return {broker for broker, disks in found.items() if disks.state is state}

        now, unknown = self._now(), having(DiskState.UNKNOWN)
        self._slow_until |= dict.fromkeys(having(DiskState.SLOW), now + _SLOW_SECONDS)
        self.facts = replace(
            self.facts,
            log_dirs=log_dirs + [one for one in self.facts.log_dirs if one.node_id in unknown],
            stuck=having(DiskState.STUCK),
            slow={broker for broker, until in self._slow_until.items() if now < until},
        )


Read = Callable[[Collector, AsyncClient, Gaps], Awaitable[None]]


class Subject(Enum):
    """What a reading is about. This decides how often the live page repeats it."""

    NODES = auto()
    TRANSACTIONS = auto()
    GROUPS = auto()
    SETTINGS = auto()
    EACH_BROKER = auto()


class Reading(NamedTuple):
    read: Read
    subject: Subject
    needs_controller: bool


READINGS = (
    Reading(Collector.read_moves, Subject.NODES, needs_controller=True),
    Reading(Collector.read_nodes, Subject.NODES, needs_controller=True),
    Reading(Collector.read_transactions, Subject.TRANSACTIONS, needs_controller=True),
    Reading(Collector.read_groups, Subject.GROUPS, needs_controller=True),
    Reading(Collector.read_minimum, Subject.SETTINGS, needs_controller=False),
    Reading(Collector.read_settings, Subject.SETTINGS, needs_controller=False),
    Reading(Collector.read_addons, Subject.SETTINGS, needs_controller=True),
    Reading(Collector.read_writable, Subject.EACH_BROKER, needs_controller=False),
    Reading(Collector.read_disks, Subject.EACH_BROKER, needs_controller=False),
)


async def collect(client: AsyncClient, timeout: float) -> ClusterFacts:
    """Take each reading once.

    Raises:
        PegelError: the cluster does not respond, or not to this user.
    """
    wait = timeout / 3
    patience = Patience(wait, wait, disk=wait, slow_disk=wait / 4, standstill=_STANDSTILL_SECONDS)
    now = asyncio.get_running_loop().time
    collector = Collector(patience, now, client._cluster.clock.wall_ms)
    cluster, undecided = await requests.fresh_cluster(client, timeout)
    try:
        topics = await client.admin.list_topics(
            internal=True, timeout=timeout if undecided is None else wait
        )
    except PegelError:
        if undecided is None:
            raise
        # Brokers without a controller may not describe topics; the cause is known anyway.
        collector.on_metadata(cluster, (), undecided)
        return collector.facts
    collector.on_metadata(cluster, topics, undecided)
    if undecided is None:
        for one in READINGS:
            if one.needs_controller:
                await collector.take(one.read, client)
        await collector.take(Collector.read_history, client)
    # The other readings skip the silent brokers.
    await collector.take(Collector.watch_replication, client)
    for one in READINGS:
        if not one.needs_controller:
            await collector.take(one.read, client)
    return collector.facts
