"""Runs one route for ever: one session after the other, the groups, and a watch on both sides."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import AsyncExitStack, suppress

from pegel.batches import BatchProducer
from pegel.client import AsyncClient
from pegel.errors import (
    AuthenticationError,
    AuthorizationError,
    GroupNotEmptyError,
    PegelError,
    UnsupportedVersionError,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch import BatchHeader
from pegel.runtime import Clock
from pegel.runtime.logging.log_events import LogLimit
from pegel.types import TopicPartition
from pegel_addons.mirror.checking.inspection import Inspection
from pegel_addons.mirror.copying.copies import Copies, note_starts
from pegel_addons.mirror.copying.groups import GroupTranslator
from pegel_addons.mirror.copying.session import Session, Totals
from pegel_addons.mirror.progress.history import History
from pegel_addons.mirror.progress.ledger import Ledger, Owner, create_ledger
from pegel_addons.mirror.progress.positions import Position
from pegel_addons.mirror.progress.source import Source, describe_source
from pegel_addons.mirror.progress.verdict import Seen, Verdict, assess, waiting_offsets
from pegel_addons.mirror.routing.routes import MirrorError, Route
from pegel_tools.copying.proof import Bounds, bounds_of, headers_at

_log = logging.getLogger("pegel.mirror")

# TCP waits ever longer before it tries again, so a new attempt to connect begins this often.
_CONNECT_EVERY = 1.0
_PAUSE_MIN, _PAUSE_MAX = 0.05, 1.0
# After so many looks at the source, the copies are checked and stopped partitions are tried again.
_RETRY_INTERVALS = 6
# On a slow link, such checks pause for so many times as long as they took, to leave it to records.
_PAUSE_FACTOR = 10
# Seconds. A mirror that dies holds up readers of the copies for so long, so the timeout is raised
# only for a slow link; at most to what brokers allow by default (transaction.max.timeout.ms).
_TRANSACTION_TIMEOUT, _TRANSACTION_TIMEOUT_MAX = 60.0, 900.0
# At the start, these are mistakes. Later they may be somebody's change, and pass.
_MISTAKES = (AuthenticationError, AuthorizationError, UnsupportedVersionError)

Connect = Callable[[str], AsyncClient]


class ReplacedError(MirrorError):
    """Another process has taken over the route."""


class Mirror:
    """One route.

    Args:
        connect: makes a new client for the site of this name.
        process: tells this process from others that run the same route.
        interval: seconds between looks at the source's topics, its groups and the lag.

    Attributes:
        source: as it was last seen.
        is_connected: whether both clusters answer.
    """

    def __init__(
        self, route: Route, connect: Connect, clock: Clock, process: str, interval: float = 5.0
    ) -> None:
        self.route, self._connect, self._clock = route, connect, clock
        self._process, self._interval = process, interval
        self.ledger, self._opposite = Ledger(route), Ledger(route.reversed())
        self.totals = Totals()
        self.source: Source | None = None
        self._bounds: dict[TopicPartition, Bounds] = {}
        # Records beyond these ends count as new, and are not read for their age.
        self._earlier_ends: dict[TopicPartition, int] = {}
        self._oldest: dict[TopicPartition, BatchHeader] = {}
        self._is_copying = self._sees_source = self._is_stopping = False
        self._owned_since_ms: int | None = None
        self._group_problems: list[str] = []
        self._looked: Seen | None = None  # the last look at the copies
        self._contradicted: dict[TopicPartition, Position] = {}  # by that look
        self._limit = LogLimit(clock.monotonic, 60.0)

    @property
    def is_connected(self) -> bool:
        return self._is_copying and self._sees_source

    def verdict(self) -> Verdict | None:
        """What is true of the route; ``None`` until the destination has said what it has."""
        if self.source is None or self._owned_since_ms is None:
            return None
        return assess(self.route, self._seen(self.source))

    def _seen(self, source: Source) -> Seen:
        ledger, now_ms = self.ledger, self._clock.wall_ms()
        seen = Seen(now_ms, source, ledger.owner, ledger.positions, is_inside=True)
        seen.groups = self._group_problems
        if self._looked is not None:
            seen.copies, seen.deleted_heads = self._looked.copies, self._looked.deleted_heads
        bounds = {tp: self._bounds[tp] for tp in source.readable if tp in self._bounds}
        waiting = waiting_offsets(self.route, seen, bounds, self._earlier_ends)
        seen.oldest = {tp: self._oldest[tp] for tp in waiting if tp in self._oldest}
        # A lag is unknown until the age of its oldest batch has been read.
        seen.bounds = {tp: b for tp, b in bounds.items() if tp not in waiting or tp in seen.oldest}
        return seen

    def stop(self) -> None:
        """Let ``run`` return when the open transaction is committed."""
        self._is_stopping = True

    async def run(self) -> None:
        """Copy until ``stop``, and wait out any outage.

        Raises:
            ReplacedError, MirrorError: it must not go on.
            PegelError: a cluster has rejected it from the start.
        """
        work = [self._copy(), self._watch_source(), self._watch_copies()]
        if self.route.groups:
            work.append(self._follow_groups())
        tasks = [asyncio.create_task(one) for one in work]
        try:
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        finally:
            self._is_copying, self._bounds = False, {}
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def _on_error(self, doing: str, error: PegelError) -> None:
        if isinstance(error, MirrorError):
            raise error
        if isinstance(error, _MISTAKES) and self._owned_since_ms is None:
            raise MirrorError(f"{self.route}: cannot {doing}: {error}") from error
        if error.code is ErrorCode.INVALID_TRANSACTION_TIMEOUT:
            self.totals.slowest /= 2
        if self._limit.due((doing, error.code)) is not None:
            _log.warning("%s: cannot %s, and keeps trying: %s", self.route, doing, error)

    # -- records

    async def _copy(self) -> None:
        pause = _PAUSE_MIN
        while not self._is_stopping:
            copied = self.totals.records
            try:
                await self._run_session()
            except PegelError as error:
                self._is_copying = False
                self._on_error("copy", error)
                pause = _PAUSE_MIN if self.totals.records > copied else min(2 * pause, _PAUSE_MAX)
                await asyncio.sleep(pause)

    async def _run_session(self) -> None:
        """With new connections: after an outage, the old ones may hang for a long time."""
        route, clock = self.route, self._clock
        async with AsyncExitStack() as clients:
            origin, source_id = await self._reach(route.source, clients)
            destination, destination_id = await self._reach(route.destination, clients)
            if source_id == destination_id:
                raise MirrorError(f"{route.source} and {route.destination} are the same cluster")
            began = clock.monotonic()
            await self.ledger.refresh(destination)
            self._check_owner(source_id)  # before a successor is disturbed
            source = self.source = await describe_source(origin, route, self.ledger.positions)
            if route.same_names and route.reversed().positions_topic in source.names:
                await self._opposite.refresh(origin)
            existing = {topic.name: topic for topic in await destination.admin.list_topics()}
            await create_ledger(destination, route, list(existing))
            producer = await self._take_over(destination, source_id)
            history, self._contradicted = History(origin, destination, route), {}
            copies = Copies(destination, route, self.ledger, self._opposite, history)
            prepared = await copies.prepare(source, existing, clock.wall_ms())
            await note_starts(origin, route, source, prepared)
            session = Session(
                route,
                source=origin,
                history=history,
                producer=producer,
                ledger=self.ledger,
                prepared=prepared,
                owner=Owner(self._process, source_id, 0, route.topics, route.same_names),
                totals=self.totals,
                clock=clock,
            )
            now_ms = clock.wall_ms()
            await session.begin()
            if not self._is_copying:
                _log.info("%s: connected", route)
            self._is_copying, self._owned_since_ms = True, self._owned_since_ms or now_ms
            await self._copy_until_outdated(session, source, clock.monotonic() - began)

    async def _copy_until_outdated(self, session: Session, source: Source, start: float) -> None:
        """``source``: as the session knows it. ``start``: seconds that starting it has taken."""
        clock = self._clock
        period = max(_RETRY_INTERVALS * self._interval, _PAUSE_FACTOR * start)
        retry_at, timeout = clock.monotonic() + period, self._transaction_timeout()

        def is_outdated() -> bool:
            now = self.source
            assert now is not None
            if self._is_stopping or not self._sees_source:
                return True
            if (now.topics, now.hidden) != (source.topics, source.hidden):
                return True
            if self._transaction_timeout() > 1.5 * timeout:
                return True
            # A position that has moved since the look was confirmed by the write that moved it.
            if any(self.ledger.positions.get(tp) == p for tp, p in self._contradicted.items()):
                return True
            return clock.monotonic() >= retry_at and session.has_problems

        await session.run(is_outdated)

    def _transaction_timeout(self) -> float:
        return min(max(_TRANSACTION_TIMEOUT, 3 * self.totals.slowest), _TRANSACTION_TIMEOUT_MAX)

    async def _reach(
        self, site: str, clients: AsyncExitStack, *, for_session: bool = True
    ) -> tuple[AsyncClient, str]:
        """A client that the cluster has answered, and the cluster's id.

        Only a session's failure ends the copying: the watch may still fail after a session began.
        """
        attempts: dict[asyncio.Task[str], AsyncClient] = {}

        async def ask(client: AsyncClient) -> str:
            return (await client.admin.describe_cluster()).cluster_id

        try:
            while True:
                client = self._connect(site)
                attempts[asyncio.create_task(ask(client))] = client
                done, _ = await asyncio.wait(
                    attempts, timeout=_CONNECT_EVERY, return_when=asyncio.FIRST_COMPLETED
                )
                for task in done:
                    try:
                        cluster_id = task.result()
                    except PegelError as error:
                        if for_session:
                            self._is_copying = False
                        self._on_error(f"reach {site}", error)
                        if not error.retriable:
                            await asyncio.sleep(_CONNECT_EVERY)
                        await attempts.pop(task).close()
                    else:
                        self._sees_source |= site == self.route.source
                        return await clients.enter_async_context(attempts.pop(task)), cluster_id
        finally:
            for task in attempts:
                task.cancel()
            closing = [client.close() for client in attempts.values()]
            await asyncio.gather(*attempts, *closing, return_exceptions=True)

    async def _take_over(self, destination: AsyncClient, source_id: str) -> BatchProducer:
        """Fence whoever wrote before, and read all that they have committed.

        Being fenced does not say by whom: coordinators do it too, after an outage. The owner does.
        """
        name, timeout = self.route.transactional_id, self._transaction_timeout()
        producer = BatchProducer(destination, name, transaction_timeout=timeout)
        await producer.start()
        await self.ledger.refresh(destination, settled=True)
        self._check_owner(source_id)
        return producer

    def _check_owner(self, source_id: str) -> None:
        route, owner = self.route, self.ledger.owner
        if owner is not None and owner.source_cluster != source_id:
            raise MirrorError(
                f"in {route.destination}, the name {route.source} stands for the cluster "
                f"{owner.source_cluster}, but this source is {source_id}: give the source another "
                "name"
            )
        # An owner from before our time is back if the destination was restored from a snapshot.
        since_ms = self._owned_since_ms
        if owner and since_ms and owner.process != self._process and owner.seen_ms >= since_ms:
            raise ReplacedError(f"{route}: another mirror has taken over ({owner.process})")

    # -- the source

    async def _watch_source(self) -> None:
        """Goes on while the destination is away: that is when the lag matters."""
        while True:
            try:
                async with AsyncExitStack() as clients:
                    client, _ = await self._reach(self.route.source, clients, for_session=False)
                    await self._keep_looking(client)
            except PegelError as error:
                self._sees_source, self._bounds = False, {}
                self._on_error("look at the source", error)
                await asyncio.sleep(_PAUSE_MAX)

    async def _keep_looking(self, client: AsyncClient) -> None:
        route, clock, read_at = self.route, self._clock, 0.0
        while True:
            source = self.source = await describe_source(client, route, self.ledger.positions)
            bounds = await bounds_of(client, source.readable)
            earlier_ends = {tp: self._bounds.get(tp, now).end for tp, now in bounds.items()}
            waiting = waiting_offsets(route, self._seen(source), bounds, earlier_ends)
            oldest = {tp: self._oldest[tp] for tp in waiting if tp in self._oldest}
            if self._owned_since_ms is not None and (began := clock.monotonic()) >= read_at:
                oldest = await headers_at(client, waiting)
                read_at = began + _PAUSE_FACTOR * (clock.monotonic() - began)
            self._bounds, self._earlier_ends, self._oldest = bounds, earlier_ends, oldest
            await asyncio.sleep(self._interval)

    # -- the copies

    async def _watch_copies(self) -> None:
        """Look at them as `status` does. A session notices a change only when it writes."""
        route, clock = self.route, self._clock
        async with self._connect(route.source) as origin, self._connect(route.destination) as there:
            inspection, pause = Inspection(route, origin, there, clock), self._interval
            while True:
                await asyncio.sleep(pause)
                if not self.is_connected or self.source is None:
                    continue
                began, positions = clock.monotonic(), dict(self.ledger.positions)
                seen = Seen(clock.wall_ms(), self.source, self.ledger.owner, positions)
                try:
                    await inspection.look_at_copies(seen)
                except PegelError as error:
                    self._on_error("look at the copies", error)
                    pause = _RETRY_INTERVALS * self._interval
                    continue
                self._looked, self._contradicted = seen, seen.contradicted(route)
                took = clock.monotonic() - began
                pause = max(_RETRY_INTERVALS * self._interval, _PAUSE_FACTOR * took)

    # -- groups

    async def _follow_groups(self) -> None:
        route = self.route
        async with self._connect(route.source) as origin, self._connect(route.destination) as there:
            translator = GroupTranslator(origin, there, route)
            while True:
                await asyncio.sleep(self._interval)
                if not self.is_connected:
                    continue
                try:
                    plan = await translator.plan_takeover()
                    for group, offsets in plan.offsets.items():
                        with suppress(GroupNotEmptyError):  # it has moved there already
                            await there.admin.alter_group_offsets(group, offsets)
                    self._group_problems = plan.problems
                except PegelError as error:
                    self._on_error("copy the offsets of groups", error)
