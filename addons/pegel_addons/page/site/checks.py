"""Keeps the verdict on the cluster up to date while the live page has viewers.

``ClusterPoller`` provides brokers, leaders and replicas. This module repeats the collector's
readings, and notices quickly when no controller leads.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace

from pegel.admin.events import ClusterEvent
from pegel.client import AsyncClient
from pegel.errors import (
    AuthorizationError,
    PegelError,
    UnsupportedVersionError,
)
from pegel.runtime import Clock
from pegel.runtime.scheduling.steps import Steps
from pegel.runtime.scheduling.timeouts import time_limit
from pegel.runtime.scheduling.turns import after_pause
from pegel_addons.page.site.poller import ClusterPoller
from pegel_tools.health.collecting.collector import READINGS, Collector, Patience, Reading, Subject
from pegel_tools.health.collecting.requests import NO_CONTROLLER, nobody_decides
from pegel_tools.health.judging.problem import Health, Problem
from pegel_tools.health.judging.stalls import Majority
from pegel_tools.health.judging.verdict import judge_in_steps, verdict_document
from pegel_tools.health.judging.view import View

# Seconds between looks at disks, links and moves, plus more for each partition.
INTERVAL, INTERVAL_PER_PARTITION = 0.6, 0.0003
# Healthy disks and replicas respond within milliseconds. Two looks show a standstill.
_PATIENCE = Patience(request=1.5, topic_settings=10.0, disk=0.9, slow_disk=0.15, standstill=0.55)
# The active controller is asked this often, and responds at once.
_PULSE_INTERVAL, _PULSE_TIMEOUT = 0.3, 0.4
# Brokers search for a controller for some seconds before they say which ones are silent.
_REASON_TIMEOUT = 4.0
# Changes of settings are noticed by events; without a history, after this many seconds.
_SETTINGS_INTERVAL = 30.0
_TRANSACTIONS_INTERVAL = 4.0
# Reading the lag of many groups costs the brokers a lot: it takes at most this share of the time.
_GROUPS_SHARE = 0.1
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
        self._collector = Collector(_PATIENCE, clock.monotonic, clock.wall_ms)
        self._seen: View | None = None  # the last view that the collector was given
        self._tell = tell
        self._judging = asyncio.Lock()
        self._published: dict[str, object] = {}
        self._undecided: Problem | None = None
        # Until each has been taken, nothing shows that the cluster is healthy.
        self._untaken = {r for r in READINGS if shows_groups or r.subject is not Subject.GROUPS}
        self._settings_changed = asyncio.Event()
        self._settings_changed.set()

    def on_events(self, events: Sequence[ClusterEvent]) -> None:
        self._collector.on_events(events)
        if any(e.kind in {"config changed", "topic created", "broker unfenced"} for e in events):
            self._settings_changed.set()

    async def judge(self) -> None:
        """Call this when the view, or anything else, has changed."""
        async with self._judging:
            await after_pause(self._judge())

    def _judge(self) -> Steps[None]:
        cluster, undecided = self._look.cluster, self._undecided
        if cluster is None:
            return
        self._collector.on_metadata(cluster, self._look.topics, undecided)
        if self._look.view is not self._seen:  # in an old one, nothing can have moved
            self._seen = self._look.view
            self._collector.on_view(self._seen)
        others = [_OUTDATED] if undecided is None and self._is_outdated() else []
        verdict = yield from judge_in_steps(replace(self._collector.facts, others=others))
        told = verdict_document(verdict)
        # Brokers call one of themselves the controller if the active one is no broker.
        quorum = self._collector.facts.quorum
        told["active_controller"] = None if quorum is None else quorum.leader_id
        # Without topics, no settings are read.
        awaited = [
            r for r in self._untaken if self._look.topics or r.subject is not Subject.SETTINGS
        ]
        if awaited and verdict.health is Health.HEALTHY:
            told["health"] = Health.UNKNOWN.name.lower()
        if told != self._published:
            self._published = told
            self._tell(told, "" if undecided is None else undecided.text)

    async def watch(
        self, deciding: AsyncClient, checking: AsyncClient, probing: AsyncClient
    ) -> None:
        """Responses on a connection come in order, so requests that are timed have their own.

        ``deciding`` is for those to the active controller, ``probing`` for those that a broker
        answers without a controller.
        """
        async with asyncio.TaskGroup() as group:
            group.create_task(self._watch_controllers(deciding))
            group.create_task(self._watch_settings(checking))
            for reading in READINGS:
                is_hidden = reading.subject is Subject.GROUPS and not self._shows_groups
                if reading.subject is not Subject.SETTINGS and not is_hidden:
                    client = probing if reading.subject is Subject.EACH_BROKER else checking
                    group.create_task(self._repeat(reading, client))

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
                except (UnsupportedVersionError, AuthorizationError):
                    return  # not known, here or to this user
                except PegelError:
                    pass
                lost = majority.is_lost(now())
                if not lost:
                    await self._decide(None)
                elif reason is None:
                    await self._decide(self._undecided or _UNDECIDED)
                    reason = asyncio.create_task(nobody_decides(client, _REASON_TIMEOUT))
                if reason is not None and reason.done():
                    found = reason.result()
                    reason = None
                    if lost and found is not None:
                        await self._decide(found)
                await asyncio.sleep(_PULSE_INTERVAL)
        finally:
            if reason is not None:
                reason.cancel()

    async def _decide(self, undecided: Problem | None) -> None:
        if undecided != self._undecided:
            self._undecided = undecided
            await self.judge()

    async def _watch_settings(self, client: AsyncClient) -> None:
        """The settings of topics that matter for the verdict, and those of all brokers."""
        while True:
            self._settings_changed.clear()
            wait = _SETTINGS_INTERVAL if await self._read_settings(client) else INTERVAL
            with suppress(TimeoutError):
                async with time_limit(wait):
                    await self._settings_changed.wait()

    async def _read_settings(self, client: AsyncClient) -> bool:
        """Return False if the settings cannot be read now."""
        if not self._collector.facts.topics:
            return False
        for reading in READINGS:
            if reading.subject is Subject.SETTINGS:
                await self._take(reading, client)
                if not self._collector.facts.knows_minimum:
                    return False
        return not any(
            self._collector.has_failed(r.read) for r in READINGS if r.subject is Subject.SETTINGS
        )

    async def _repeat(self, reading: Reading, client: AsyncClient) -> None:
        now = self._clock.monotonic
        interval = _TRANSACTIONS_INTERVAL if reading.subject is Subject.TRANSACTIONS else INTERVAL
        share = _GROUPS_SHARE if reading.subject is Subject.GROUPS else 1.0
        while True:
            if self._seen is None or (reading.needs_controller and self._undecided is not None):
                await asyncio.sleep(_PULSE_INTERVAL)
                continue
            began = now()
            await self._take(reading, client)
            partitions = sum(len(topic.partitions) for topic in self._look.topics)
            least = interval + INTERVAL_PER_PARTITION * partitions
            await asyncio.sleep(max(least, (now() - began) * (1 / share - 1)))

    async def _take(self, reading: Reading, client: AsyncClient) -> None:
        before = self._collector.facts
        with suppress(AuthorizationError):  # the page shows what its viewer may see
            await self._collector.take(reading.read, client)
        is_first = reading in self._untaken
        self._untaken.discard(reading)
        if self._collector.facts != before or is_first:
            await self.judge()
