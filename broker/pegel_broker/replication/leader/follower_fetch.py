"""Serves followers: each fetch session watches its partitions and reads only those that changed.

A follower with a thousand partitions fetches all of them again and again, and almost none has
anything new. So a session keeps watching its partitions between requests. Partitions that change
are marked, and the next request reads only those that are marked or that it names. An idle
partition costs nothing, and a busy one does not pay for its idle neighbours.

A change without a mark would be a lost wake-up: a producer could wait for what this follower has
acknowledged or has yet to receive. As a safety net, all partitions are read every
``FULL_ROUND_SECONDS``. Anything found only then is counted and logged, and every test campaign
asserts that this never happens.

An idle follower's fetch waits for as long as it asked to, or a little less, so that it ends when
the leader wakes up anyway. If the previous response was not empty, more is to come that does not
wake the fetch (how far the other replicas have got with the same records), so it waits for at most
``NEWS_WAIT_SECONDS``.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from itertools import islice
from typing import Any, Generic, TypeVar

from pegel.protocol.errors import ErrorCode
from pegel.runtime.log_events import Event
from pegel.runtime.ticks import last_tick
from pegel_broker.log.stats import ReplicationStats
from pegel_broker.replication.leader.fetch_session import FetchSession, SessionRequest
from pegel_broker.replication.leader.reading import FetchReader, ReadContext, collect
from pegel_broker.replication.partition.delayed_operations import FetchWaiter, WakeUrgency
from pegel_broker.replication.partition.fetch_batching import ENOUGH_BYTES, FetchBatching
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.purgatory import DelayedOperation, PromptFuture, Purgatory
from pegel_broker.replication.results import FetchItem, FetchPlan, PartitionFetchResult

_log = logging.getLogger("pegel.broker")

FULL_ROUND_SECONDS = 20.0
# Kafka's replica.fetch.wait.max.ms.
NEWS_WAIT_SECONDS = 0.5
# Sessions per follower: one for each of its fetchers, and one from before it reconnected.
MAX_PER_FOLLOWER = 4
# Partitions read in one turn of the event loop, which takes about ten milliseconds.
READ_AT_ONCE = 1_000

T = TypeVar("T")
Answered = tuple[Sequence[FetchItem], Sequence[PartitionFetchResult]]


class FollowerFetches:
    """The watched sessions of all followers. A follower's new session replaces its oldest.

    Only brokers of the cluster have them. Anybody else who claims to be a follower is served
    without one, so a client cannot use up memory by inventing replica ids.
    """

    def __init__(self, source: ReadContext, purgatory: Purgatory, stats: ReplicationStats) -> None:
        self._source = source
        self._purgatory = purgatory
        self._stats = stats
        self._by_follower: dict[int, dict[int, FollowerFetch]] = {}
        self._heard_at: dict[int, float] = {}
        self._began = source.clock.monotonic()

    def knows(self, follower: int) -> bool:
        """Whether this replica id belongs to a broker of the cluster."""
        return follower in self._source.metadata.image.brokers

    def on_brokers_changed(self) -> None:
        """Close the sessions of brokers that are no longer registered."""
        for follower in [f for f in self._by_follower if not self.knows(f)]:
            for follower_fetch in self._by_follower.pop(follower).values():
                follower_fetch.close()
        self._heard_at = {f: at for f, at in self._heard_at.items() if self.knows(f)}

    def on_heard(self, follower: int) -> None:
        """A follower has sent a fetch outside of these sessions."""
        self._heard_at[follower] = self._source.clock.monotonic()

    def heard_at(self) -> dict[int, float]:
        """When each broker last fetched; infinity if a fetch of it is waiting here.

        Brokers that have not fetched yet count from the start of this one.
        """
        metadata = self._source.metadata
        found = dict.fromkeys(metadata.image.brokers, self._began) | self._heard_at
        found.pop(metadata.node_id, None)
        for follower, watches in self._by_follower.items():
            latest = max(follower_fetch.heard_at for follower_fetch in watches.values())
            if follower in found:
                found[follower] = max(latest, found[follower])
        return found

    def fetch(
        self,
        plan: FetchPlan,
        request: SessionRequest,
        respond: Callable[[Answered], T],
    ) -> T | asyncio.Future[T]:
        """Serve an incremental fetch of a broker, now or once there is enough data.

        ``respond`` builds the response from the results.
        """
        assert self.knows(plan.replica_id)
        assert request.session is not None
        follower_fetch = self._of(plan.replica_id, request.session)
        follower_fetch.mark(request)
        return follower_fetch.request(plan, respond)

    def _of(self, follower: int, session: FetchSession) -> FollowerFetch:
        watches = self._by_follower.setdefault(follower, {})
        follower_fetch = watches.get(session.session_id)
        if follower_fetch is None:
            while len(watches) >= MAX_PER_FOLLOWER:
                watches.pop(next(iter(watches))).close()
            follower_fetch = FollowerFetch(
                self._source, self._purgatory, session, follower, self._stats
            )
            watches[session.session_id] = follower_fetch
        return follower_fetch

    def close(self) -> None:
        for watches in self._by_follower.values():
            for follower_fetch in watches.values():
                follower_fetch.close()
        self._by_follower.clear()


class _Wait(DelayedOperation, Generic[T]):
    """A waiting request; ``future`` is its response.

    The future is dropped once it is complete: the purgatory keeps this object until the deadline,
    and a response may hold megabytes.
    """

    __slots__ = ("follower_fetch", "future", "plan", "respond")
    kind = "fetch"

    def __init__(
        self,
        follower_fetch: FollowerFetch,
        plan: FetchPlan,
        deadline: float,
        respond: Callable[[Answered], T],
        future: asyncio.Future[T],
    ) -> None:
        super().__init__(deadline)
        self.follower_fetch = follower_fetch
        self.plan = plan
        self.respond = respond
        self.future: asyncio.Future[T] | None = future

    def answer(self, answered: Answered) -> None:
        future, self.future = self.future, None
        self.follower_fetch.on_answered()
        if future is None or future.done():
            return
        try:
            response = self.respond(answered)
        except Exception as error:  # fail this connection, not the code that woke the fetch
            future.set_exception(error)
        else:
            future.set_result(response)

    def on_read(self, read: asyncio.Future[Answered]) -> None:
        """The reads from disk have completed."""
        self.follower_fetch.on_answered()
        if self.future is None or self.future.done():
            return
        if read.cancelled():
            self.future.cancel()
        elif (error := read.exception()) is None:
            self.answer(read.result())
        else:
            self.future.set_exception(error)

    def on_timeout(self) -> None:
        self.follower_fetch.expire(self)


class _Response(PromptFuture):
    """Sent immediately, so that one follower can work on it while the leader reads for the next."""

    def __init__(self, follower_fetch: FollowerFetch, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(loop=loop)
        self._follower_fetch = follower_fetch

    def cancel(self, msg: object = None) -> bool:
        """The connection was closed before there was data."""
        self._follower_fetch.give_up(self)
        return super().cancel(msg)


class FollowerFetch(FetchWaiter):
    """Watches the partitions of one session, which it knows by their numbers there."""

    __slots__ = (
        "_at_once",
        "_batching",
        "_changed",
        "_full_round_at",
        "_purgatory",
        "_quiet",
        "_replicas",
        "_results",
        "_scheduled",
        "_sent",
        "_session",
        "_source",
        "_stats",
        "_unmarked",
        "_wait",
        "_woken",
        "heard_at",
    )

    def __init__(
        self,
        source: ReadContext,
        purgatory: Purgatory,
        session: FetchSession,
        follower: int,
        stats: ReplicationStats,
    ) -> None:
        super().__init__(float("inf"), follower)
        self._source = source
        self._purgatory = purgatory
        self._session = session
        self._stats = stats
        self._replicas: dict[int, LocalReplica] = {}
        # To be read for the next response, in the order in which they changed.
        self._changed = {known.number: None for known in session.partitions.values()}
        # Marked only by the periodic full read: nothing about them should be new.
        self._unmarked: set[int] = set()
        # Sent with records and not named by the follower since. Thousands are named over several
        # requests.
        self._sent: dict[int, None] = {}
        # Read since the last response, and without records.
        self._results: dict[int, PartitionFetchResult] = {}
        self._wait: _Wait[Any] | None = None
        self.heard_at = float("-inf")  # infinity until the last request has its response
        self._scheduled = False
        self._at_once = False
        self._woken = False  # by a change that came while no request was waiting
        self._quiet = False  # whether the last response was empty
        self._batching = FetchBatching(source.clock, purgatory.loop)
        self._full_round_at = source.clock.monotonic() + FULL_ROUND_SECONDS

    # -- what is watched

    def mark(self, request: SessionRequest) -> None:
        """Read what the request names: a new partition, or one with a new offset or epoch."""
        for number in request.forgotten_numbers:
            self._unwatch(number)
            self._changed.pop(number, None)
            self._sent.pop(number, None)
            self._results.pop(number, None)
        for number in request.named_numbers:
            self._changed[number] = None
            self._sent.pop(number, None)
        if not request.named_numbers:
            # The follower has named everything that it appended. Send anything else again.
            self._changed |= self._sent
            self._sent = {}

    def _watch(self, number: int, item: FetchItem) -> LocalReplica | None:
        """Watch the replica that hosts the partition now."""
        replica = self._source.partitions.find(item)
        if replica is not self._replicas.get(number):
            self._unwatch(number)
            if replica is not None:
                self._replicas[number] = replica
                replica.watchers[self] = number
        return replica

    def _unwatch(self, number: int) -> None:
        replica = self._replicas.pop(number, None)
        if replica is not None:
            replica.watchers.pop(self, None)

    def close(self) -> None:
        """Stop watching; a waiting request gets an empty response."""
        for number in list(self._replicas):
            self._unwatch(number)
        self._end_wait(([], []))
        self._batching.close()

    # -- requests

    def request(self, plan: FetchPlan, respond: Callable[[Answered], T]) -> T | asyncio.Future[T]:
        """Read partitions that are named or marked.

        Wait if there is too little data and no error.
        """
        self._end_wait(([], []))  # a session has one request at a time
        now = self._source.clock.monotonic()
        self.heard_at = float("inf")
        if now >= self._full_round_at:
            self._full_round_at = now + FULL_ROUND_SECONDS
            known = self._session.by_number
            self._unmarked = (
                known.keys() - self._changed.keys() - self._sent.keys() - self._results.keys()
            )
            self._changed |= dict.fromkeys(known)
        self._woken = False
        answered = self._attempt(plan, at_once=self._at_once or plan.max_wait_ms <= 0)
        if answered is not None and not isinstance(answered, asyncio.Future):
            self.heard_at = now
            return respond(answered)
        response: asyncio.Future[T] = _Response(self, self._purgatory.loop)
        if answered is not None:
            answered.add_done_callback(_Wait(self, plan, now, respond, response).on_read)
            return response
        longest = plan.max_wait_ms / 1000
        if not self._quiet:
            longest = min(longest, NEWS_WAIT_SECONDS)
        deadline = last_tick(now, longest)
        wait = self._wait = _Wait(self, plan, deadline, respond, response)
        self._purgatory.add(wait)
        if self._woken:  # caused by this fetch itself
            self._try_soon()
        return response

    def on_answered(self) -> None:
        self.heard_at = self._source.clock.monotonic()

    def signal(self, item: int, wake: WakeUrgency) -> None:
        self._changed[item] = None
        if self._unmarked:
            self._unmarked.discard(item)
        self._at_once |= wake is WakeUrgency.ANYWAY
        if wake is WakeUrgency.SOON and self._may_wait(item) and self._batching.hold(self._try):
            return
        if wake:
            self._woken = True
            if self._wait is not None:
                self._try_soon()

    def _try_soon(self) -> None:
        """Respond after this turn of the event loop: one response then covers all changes."""
        if not self._scheduled:
            self._scheduled = True
            self._purgatory.loop.call_soon(self._try)

    def _try(self) -> None:
        self._scheduled = False
        if self._wait is not None:
            self._finish(self._wait, at_once=self._at_once)

    def expire(self, wait: _Wait[Any]) -> None:
        """The request has timed out: respond with what there is."""
        if wait is self._wait:
            self._finish(wait, at_once=True)

    def _finish(self, wait: _Wait[Any], *, at_once: bool) -> None:
        answered = self._attempt(wait.plan, at_once=at_once)
        if isinstance(answered, asyncio.Future):
            self._wait = None  # the reads from disk complete it
            self._leave(wait)
            answered.add_done_callback(wait.on_read)
        elif answered is not None:
            self._end_wait(answered)

    def _attempt(
        self, plan: FetchPlan, *, at_once: bool
    ) -> Answered | asyncio.Future[Answered] | None:
        """The response, if there is enough data or the time is up."""
        reader = FetchReader(self._source, plan)
        fresh: dict[int, PartitionFetchResult] = {}
        # Keep the marks that are set from now on. Reading can cause some: a fetch that acknowledges
        # records may make a coordinator append the next one.
        marked, self._changed = self._changed, {}
        if len(marked) > READ_AT_ONCE:
            rest = iter(marked)
            marked = dict.fromkeys(islice(rest, READ_AT_ONCE))
            self._changed = dict.fromkeys(rest)
        has_rest = bool(self._changed)
        for number in marked:
            known = self._session.by_number.get(number)
            if known is None:
                continue
            item = known.item
            replica = self._watch(number, item)
            if number in self._unmarked:
                self._unmarked.discard(number)
                before = (
                    item.fetch_offset if replica is None else replica.core.end_at(self.follower)
                )
                fresh[number] = result = reader.read(number, item)
                if before != item.fetch_offset or known.is_news(result):
                    self._on_missed(replica, item)
            else:
                fresh[number] = reader.read(number, item)
        for replica in reader.contradicted:
            replica.ask_again(self.follower, but_for=self)
        goes = at_once or reader.urgent or reader.pending or not self._session.by_number
        if not goes and reader.size >= plan.min_bytes:
            goes = has_rest or not self._hold(reader.size, fresh)
        if not goes:
            # Records are read again for the response; results without records are kept.
            held = {number: None for number, result in fresh.items() if result.size}
            self._changed = held | self._changed
            self._results |= {n: result for n, result in fresh.items() if n not in held}
            # The rest is read for the same response, in the next turn of the event loop.
            if has_rest:
                self._woken = True
                if self._wait is not None:
                    self._try_soon()
            return None
        results = self._results | fresh
        self._results = {}
        self._at_once = False
        if reader.pending:
            return asyncio.ensure_future(self._read_devices(results, reader))
        return self._answer(results)

    def _on_missed(self, replica: LocalReplica | None, item: FetchItem) -> None:
        """The full read found a change that should have been marked."""
        self._stats.missed_wakeups += 1
        name = f"{item.topic or item.topic_id}-{item.partition}"
        _log.warning(
            Event(
                "missed_wakeup",
                partition=name if replica is None else replica.name,
                follower=self.follower,
                offset=item.fetch_offset,
            )
        )

    def _hold(self, size: int, fresh: dict[int, PartitionFetchResult]) -> bool:
        """Hold these records back for later ones, if they may wait and are all there are."""
        return (
            size < ENOUGH_BYTES
            and all(
                self._may_wait(number)
                and result.next_offset >= self._replicas[number].log.state.log_end_offset
                for number, result in fresh.items()
                if result.size
            )
            and self._batching.hold(self._try)
        )

    def _may_wait(self, number: int) -> bool:
        """Whether nobody waits for this follower.

        One that is outside the ISR must not wait: to join, it needs all records at some moment.
        """
        replica = self._replicas[number]
        return not (replica.is_awaited or replica.core.is_outside(self.follower))

    async def _read_devices(
        self, results: dict[int, PartitionFetchResult], reader: FetchReader
    ) -> Answered:
        await collect(results, reader.pending)
        return self._answer(results)

    def _answer(self, results: dict[int, PartitionFetchResult]) -> Answered:
        """Build the response. Partitions that have more to send stay marked."""
        partitions = self._session.by_number
        found = [(number, r) for number, r in results.items() if number in partitions]
        self._quiet = not found
        sent = False
        for number, result in found:
            if result.size:
                self._sent[number] = None
                sent = True
            elif self._has_more(number, result):
                self._changed[number] = None  # behind those that are already waiting
        if sent:
            self._batching.on_sent()
        return [partitions[number].item for number, _ in found], [result for _, result in found]

    def _has_more(self, number: int, result: PartitionFetchResult) -> bool:
        replica = self._replicas.get(number)
        return (
            replica is None
            or result.error is not ErrorCode.NONE
            or result.diverging is not None
            or self._session.by_number[number].item.fetch_offset < replica.log.state.log_end_offset
            or replica.core.is_outside(self.follower)
        )

    # -- the end of a wait

    def _end_wait(self, answered: Answered) -> None:
        wait, self._wait = self._wait, None
        if wait is not None:
            self._leave(wait)
            wait.answer(answered)

    def _leave(self, wait: _Wait[Any]) -> None:
        if not wait.done:
            wait.done = True
            self._purgatory.finished()

    def give_up(self, response: asyncio.Future[Any]) -> None:
        """Nobody is waiting for this response any more."""
        wait = self._wait
        self.on_answered()
        if wait is not None and wait.future is response:
            self._wait = None
            self._leave(wait)
