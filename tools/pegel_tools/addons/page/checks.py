"""Keeps the verdict on the cluster up to date while the live page has viewers.

``ClusterPoller`` provides brokers, leaders and replicas; this module adds what else decides whether
producers can write: an active controller, ``min.insync.replicas``, disks, links between nodes.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from functools import partial
from typing import Any

from pegel.admin.events import BROKER_FENCED, BROKER_REGISTERED, REPLICA_FAILED, ClusterEvent
from pegel.admin.types import LogDir
from pegel.client import AsyncClient
from pegel.errors import (
    AuthorizationError,
    PegelError,
    RequestTimeoutError,
    UnsupportedVersionError,
)
from pegel.runtime import Clock
from pegel_tools.addons.page.poller import ClusterPoller
from pegel_tools.addons.page.stalls import Majority, Rebalances, Replication
from pegel_tools.addons.page.view import View
from pegel_tools.health.diagnosis import (
    NO_CONTROLLER,
    find_addon_problems,
    held_back,
    moves_if_supported,
    nobody_decides,
    read_groups,
    read_minimum,
    read_nodes,
    read_reserved,
    read_settings,
)
from pegel_tools.health.explain import failed_replicas, fence_reasons
from pegel_tools.health.local_nodes import local_nodes
from pegel_tools.health.problem import Health, Problem
from pegel_tools.health.stalled_commits import read_writable
from pegel_tools.health.verdict import ClusterFacts, judge, verdict_document

# Seconds between looks at disks, links and moves, plus more for each partition.
INTERVAL, INTERVAL_PER_PARTITION = 0.6, 0.0003
_TIMEOUT = 1.5
# A healthy disk says within milliseconds how much room it has.
_DISK_TIMEOUT, _DISK_SLOW = 0.9, 0.15
# After a time-out, it gets a second chance of this many seconds.
_DISK_TIMEOUT_AGAIN = 0.3
# A disk is to blame if it takes this many times as long as a response without it.
_BUSY = 4
# A slow disk is fast now and then: it counts as slow for some seconds.
_SLOW_SECONDS = 5.0
# The active controller is asked this often, and responds at once.
_PULSE_INTERVAL, _PULSE_TIMEOUT = 0.3, 0.4
# Brokers search for a controller for some seconds before they say which ones are silent.
_REASON_TIMEOUT = 4.0
# Changes of settings are noticed by events; without a history, after this many seconds.
_MINIMUM_SECONDS, _SETTINGS_TIMEOUT = 30.0, 10.0
_TRANSACTIONS_INTERVAL = 4.0
# Reading the lag of many groups costs the brokers a lot: it takes at most this share of the time.
_GROUPS_SHARE = 0.1
_PAST_MAX = 2_000
_UNDECIDED = Problem(
    Health.UNAVAILABLE,
    NO_CONTROLLER,
    "start the controllers that are down",
    "undecided",
    {"why": ""},
)
_OUTDATED = Problem(
    Health.DEGRADED,
    "the node of this page cannot reach the active controller, so the page may be out of date",
    "open the page of another node",
    "page outdated",
)


class Checks:
    """Checks the cluster's health repeatedly.

    ``tell`` gets the verdict as JSON whenever it has changed, and why no controller leads.

    ``is_outdated`` says whether the page's own node has lost contact with the active controller.
    """

    def __init__(
        self,
        look: ClusterPoller,
        clock: Clock,
        tell: Callable[[dict[str, object], str], None],
        *,
        shows_groups: bool,
        is_outdated: Callable[[], bool],
    ) -> None:
        self._is_outdated = is_outdated
        self._look = look
        self._clock = clock
        self._shows_groups = shows_groups
        self._replication = Replication()
        self._seen: View | None = None  # what ``_replication`` has looked at
        self._rebalances = Rebalances()
        self._reserved: dict[int, int] = {}  # log.dir.reserved.bytes by broker
        self._log_dirs: dict[int, list[LogDir]] = {}  # by broker, as it last told them
        self._slow_until: dict[int, float] = {}  # by broker with a slow disk
        self._tell = tell
        self._published: dict[str, object] = {}
        self._facts: ClusterFacts | None = None
        self._past: deque[ClusterEvent] = deque(maxlen=_PAST_MAX)
        self._undecided: Problem | None = None
        self._settings_changed = asyncio.Event()
        self._settings_changed.set()

    def on_events(self, events: Iterable[ClusterEvent]) -> None:
        for event in events:
            if event.kind in {BROKER_FENCED, BROKER_REGISTERED, REPLICA_FAILED}:
                self._past.append(event)
            elif event.kind in {"config changed", "topic created", "broker unfenced"}:
                self._settings_changed.set()

    def judge(self) -> None:
        """Call this when the view, or anything else, has changed."""
        cluster = self._look.cluster
        if cluster is None:
            return
        facts = self._facts or ClusterFacts(cluster, here=local_nodes(cluster.cluster_id))
        view = self._look.view
        if view is not self._seen:  # in an old one, nothing can have moved
            self._seen = view
            waiting, stalled = self._replication.look(view, self._clock.monotonic())
            facts = replace(facts, waiting=waiting, stalled=stalled)
        self._facts = replace(
            facts,
            cluster=cluster,
            topics=self._look.topics,
            undecided=self._undecided,
            silent={b.id for b in view.brokers if not b.fenced and not b.answers},
            fenced_for=fence_reasons(self._past),
            damage=failed_replicas(self._past),
            others=[_OUTDATED] if self._undecided is None and self._is_outdated() else [],
        )
        told = verdict_document(judge(self._facts))
        if told != self._published:
            self._published = told
            self._tell(told, "" if self._undecided is None else self._undecided.text)

    async def watch(
        self, deciding: AsyncClient, checking: AsyncClient, probing: AsyncClient
    ) -> None:
        """Responses on a connection come in order, so requests that are timed have their own.

        ``deciding`` is for those to the active controller, ``probing`` for those that a broker
        answers without a controller.
        """
        looks = [
            self._watch_controllers(deciding),
            self._watch_settings(checking),
            self._again(partial(self._disks, probing), INTERVAL, needs_controller=False),
            self._again(partial(self._writable, probing), INTERVAL, needs_controller=False),
            self._again(partial(self._nodes, checking), INTERVAL),
            self._again(partial(self._transactions, checking), _TRANSACTIONS_INTERVAL),
        ]
        if self._shows_groups:
            looks.append(self._again(partial(self._groups, checking), INTERVAL, _GROUPS_SHARE))
        async with asyncio.TaskGroup() as group:
            for look in looks:
                group.create_task(look)

    async def _watch_controllers(self, client: AsyncClient) -> None:
        """Without an active controller, brokers keep returning old metadata."""
        now = self._clock.monotonic
        majority = Majority(now())
        reason: asyncio.Task[Problem | None] | None = None
        try:
            while True:
                try:
                    quorum = await client.admin.describe_quorum(timeout=_PULSE_TIMEOUT)
                    majority.on_quorum(quorum, now())
                    if self._facts is not None:  # judged with the next look
                        self._facts = replace(self._facts, quorum=quorum)
                except (UnsupportedVersionError, AuthorizationError):
                    return  # not known, here or to this user
                except PegelError:
                    pass
                lost = majority.is_lost(now())
                if not lost:
                    self._decide(None)
                elif reason is None:
                    self._decide(self._undecided or _UNDECIDED)
                    reason = asyncio.create_task(nobody_decides(client, _REASON_TIMEOUT))
                if reason is not None and reason.done():
                    found = reason.result()
                    reason = None
                    if lost and found is not None:
                        self._decide(found)
                await asyncio.sleep(_PULSE_INTERVAL)
        finally:
            if reason is not None:
                reason.cancel()

    def _decide(self, undecided: Problem | None) -> None:
        if undecided != self._undecided:
            self._undecided = undecided
            self.judge()

    async def _watch_settings(self, client: AsyncClient) -> None:
        """The settings of topics that matter for the verdict, and those of all brokers."""
        while True:
            self._settings_changed.clear()
            topics, wait = self._look.topics, INTERVAL
            if topics and self._facts is not None:
                try:
                    found = await read_minimum(client, topics, _SETTINGS_TIMEOUT)
                except PegelError:  # access denied
                    found = None
                if found is not None:
                    wait = _MINIMUM_SECONDS
                    self._facts = replace(self._facts, min_insync_replicas=found)
                    self.judge()
                    live = [b.id for b in self._look.view.brokers if not b.fenced and b.answers]
                    settings = await read_settings(client, live, _TIMEOUT)
                    problems = await find_addon_problems(client, topics, _SETTINGS_TIMEOUT)
                    self._facts = replace(self._facts, settings=settings, addon_problems=problems)
                    self.judge()
            try:
                async with asyncio.timeout(wait):
                    await self._settings_changed.wait()
            except TimeoutError:
                continue

    async def _again(
        self,
        look: Callable[[], Awaitable[dict[str, Any]]],
        interval: float,
        share: float = 1.0,
        *,
        needs_controller: bool = True,
    ) -> None:
        """Keep some of the facts up to date; ``look`` may take up at most ``share`` of the time."""
        now = self._clock.monotonic
        while True:
            if self._facts is None or (needs_controller and self._facts.undecided is not None):
                await asyncio.sleep(_PULSE_INTERVAL)
                continue
            began = now()
            found = await look()
            self._facts = replace(self._facts, **found)
            self.judge()
            partitions = sum(len(topic.partitions) for topic in self._look.topics)
            least = interval + INTERVAL_PER_PARTITION * partitions
            await asyncio.sleep(max(least, (now() - began) * (1 / share - 1)))

    async def _disks(self, client: AsyncClient) -> dict[str, Any]:
        answering = [b.id for b in self._look.view.brokers if not b.fenced and b.answers]
        told = await asyncio.gather(*(self._disks_of(client, broker) for broker in answering))
        found = dict(zip(answering, told, strict=True))
        log_dirs = [d for disks, _ in told for d in disks or ()]
        unknown = {d.node_id for d in log_dirs} - self._reserved.keys()
        self._reserved |= await read_reserved(client, unknown, _TIMEOUT)
        now = self._clock.monotonic()
        self._slow_until |= {b: now + _SLOW_SECONDS for b, (_, is_slow) in found.items() if is_slow}
        return {
            "log_dirs": log_dirs,
            "reserved": dict(self._reserved),
            "stuck": {b for b, (disks, _) in found.items() if disks is None},
            "slow": {b for b, until in self._slow_until.items() if now < until},
        }

    async def _writable(self, client: AsyncClient) -> dict[str, Any]:
        """Which partitions go on without a controller; at first, all are taken to do so."""
        if self._undecided is None:
            topics = self._look.topics
            return {"writable": {(t.name, p.partition) for t in topics for p in t.partitions}}
        answering = [b.id for b in self._look.view.brokers if not b.fenced and b.answers]
        return {"writable": await read_writable(client, answering, _TIMEOUT)}

    async def _nodes(self, client: AsyncClient) -> dict[str, Any]:
        nodes = await read_nodes(client, _TIMEOUT)
        try:
            return {"nodes": nodes, "moves": await moves_if_supported(client, _TIMEOUT)}
        except AuthorizationError:
            return {"nodes": nodes}

    async def _transactions(self, client: AsyncClient) -> dict[str, Any]:
        return {"held": await held_back(client, self._look.topics, _TIMEOUT)}

    async def _groups(self, client: AsyncClient) -> dict[str, Any]:
        groups = await read_groups(client, _TIMEOUT)
        return {"groups": self._rebalances.look(groups, self._clock.monotonic())}

    async def _disks_of(self, client: AsyncClient, broker: int) -> tuple[list[LogDir] | None, bool]:
        """Its log directories, None if the disk does not respond; and whether it is slow.

        One late response is no proof, and neither are many of a broker that is busy. A disk counts
        as stuck only if its broker answers another request between two that the disk does not.
        """
        now = self._clock.monotonic
        timed_out = False
        for _ in range(2):
            began = now()
            try:
                self._log_dirs[broker] = await client.admin.describe_log_dirs(
                    brokers=[broker], timeout=_DISK_TIMEOUT_AGAIN if timed_out else _DISK_TIMEOUT
                )
            except RequestTimeoutError:
                if not await self._look.responds(broker):
                    return self._log_dirs.get(broker, []), False
                if timed_out and _BUSY * self._look.took(broker) < _DISK_TIMEOUT_AGAIN:
                    return None, False
                timed_out = True
            except PegelError:
                return [], False
            if now() - began < max(_DISK_SLOW, _BUSY * self._look.took(broker)):
                return self._log_dirs.get(broker, []), False
        return self._log_dirs.get(broker, []), True
