"""Serves fetches: responds now, or once there is enough data."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from itertools import count
from typing import Any, TypeVar

from pegel.protocol.mypyc_support import Forwarded
from pegel.runtime.scheduling.timeouts import retrieve
from pegel_broker.replication.leader.quiet_partitions import QuietPartitions
from pegel_broker.replication.leader.reading import (
    AccumulatedBytes,
    ConsumerReader,
    FetchReader,
    FollowerReader,
    ReadContext,
    collect,
)
from pegel_broker.replication.partition.delayed_operations import FetchWaiter, WakeUrgency
from pegel_broker.replication.partition.replica import (
    CATCH_UP_SECONDS,
    LocalReplica,
    wait_for_followers,
)
from pegel_broker.replication.prompt_future import PromptFuture
from pegel_broker.replication.purgatory import Purgatory
from pegel_broker.replication.results import FetchItem, FetchPlan, PartitionFetchResult

T = TypeVar("T")
_UNREAD = PartitionFetchResult()  # holds the place of a result that has yet to be read
Results = list[PartitionFetchResult]
# A consumer's fetch pauses when it has read this many partitions. Quiet partitions do not count.
READS_PER_TURN = 2_000


def fetch(
    source: ReadContext,
    purgatory: Purgatory,
    plan: FetchPlan,
    respond: Callable[[Results], T],
    quiet: QuietPartitions | None = None,
    *,
    is_first: bool = True,
    may_pause: bool = True,
) -> T | asyncio.Future[T]:
    """Read the requested partitions, and wait for more data if there is too little and no error.

    ``respond`` builds the response from the results, which are in the order of ``plan.items``. A
    fetch that has to wait is kept in the purgatory. ``quiet`` belongs to a consumer's connection.

    The leader may hold back records that were written with acks=1 before it sends them to its
    followers. Such records can be acknowledged but not yet visible to consumers. If ``is_first`` is
    true, a consumer's fetch waits briefly until those records are replicated, and then calls this
    function again with ``is_first=False``.
    """
    reader = _reader(source, plan)
    quiet = _usable(quiet, source, reader)
    results: Results = []
    # A follower's fetch is also its acknowledgement, which a later fetch must not overtake.
    most = READS_PER_TURN if may_pause and plan.replica_id < 0 else len(plan.items)
    active = _read_some(source, reader, quiet, results, most)
    if len(results) < len(plan.items):
        return asyncio.ensure_future(
            _fetch_in_turns(source, purgatory, reader, respond, quiet, results, is_first)
        )
    for replica in reader.regressed:
        replica.reread_follower_fetches(plan.replica_id)
    if reader.pending:
        response = PromptFuture(loop=purgatory.loop)
        response.set_from(respond, asyncio.ensure_future(collect(results, reader.pending)))
        return response
    if reader.catching_up and is_first:
        return asyncio.ensure_future(
            _fetch_after_catch_up(source, purgatory, plan, respond, reader.catching_up)
        )
    if reader.urgent or reader.size >= plan.min_bytes or plan.max_wait_ms <= 0 or not plan.items:
        return respond(results)
    return DelayedFetch(source, purgatory, plan, respond, results).watch(active, quiet)


def _usable(
    quiet: QuietPartitions | None, source: ReadContext, reader: FetchReader
) -> QuietPartitions | None:
    # Without a lease, "nothing new" needs fresh evidence. Only one waiting fetch can use ``quiet``.
    if quiet is None or quiet.on_active is not None or not source.authority.holds_lease(reader.now):
        return None
    quiet.on_fetch(reader.plan, reader.now)
    return quiet


def _read_some(
    source: ReadContext,
    reader: FetchReader,
    quiet: QuietPartitions | None,
    results: Results,
    most: int,
) -> dict[int, LocalReplica]:
    """Extend ``results`` with at ``most`` so many reads. Return the replicas that are not quiet."""
    known = {} if quiet is None else quiet.results
    active: dict[int, LocalReplica] = {}
    for item in reader.plan.items[len(results) :]:
        result = known.get(item)
        if result is None:
            if not most:
                break
            most -= 1
            found = source.partitions.find(item)
            result = reader.read(len(results), item, found)
            if found is not None and (quiet is None or not quiet.keep(item, found, result)):
                active[len(results)] = found
        results.append(result)
    return active


async def _fetch_in_turns(
    source: ReadContext,
    purgatory: Purgatory,
    reader: FetchReader,
    respond: Callable[[Results], T],
    quiet: QuietPartitions | None,
    results: Results,
    is_first: bool,
) -> T:
    """Read the remaining items, and respond if they have enough records.

    Otherwise the fetch begins again, because it must not wait for records that have arrived during
    a pause. By then, the partitions without records are quiet, and need no second read.
    """
    plan = reader.plan
    while len(results) < len(plan.items):
        reader.now = source.clock.monotonic()
        _read_some(source, reader, _usable(quiet, source, reader), results, READS_PER_TURN)
        await Forwarded(asyncio.sleep(0))
    if reader.pending:
        return respond(await Forwarded(collect(results, reader.pending)))
    if reader.catching_up and is_first:
        return await Forwarded(
            _fetch_after_catch_up(source, purgatory, plan, respond, reader.catching_up)
        )
    if reader.urgent or reader.size >= plan.min_bytes:
        return respond(results)
    results.clear()
    response = fetch(source, purgatory, plan, respond, quiet, is_first=is_first, may_pause=False)
    return await Forwarded(response) if isinstance(response, asyncio.Future) else response


def _reader(
    source: ReadContext, plan: FetchPlan, accumulated: AccumulatedBytes | None = None
) -> FetchReader:
    if plan.replica_id >= 0:
        return FollowerReader(source, plan, accumulated)
    return ConsumerReader(source, plan, accumulated)


async def _fetch_after_catch_up(
    source: ReadContext,
    purgatory: Purgatory,
    plan: FetchPlan,
    respond: Callable[[Results], T],
    held: list[LocalReplica],
) -> T:
    """Wait briefly until followers have the records that the leader held back, then fetch."""
    deadline = source.clock.monotonic() + CATCH_UP_SECONDS
    await Forwarded(
        wait_for_followers([(replica, replica.acked_early_offset) for replica in held], deadline)
    )
    response = fetch(source, purgatory, plan, respond, is_first=False)
    return await Forwarded(response) if isinstance(response, asyncio.Future) else response


class DelayedFetch(FetchWaiter):
    """A fetch in the purgatory.

    Only the partitions that have changed are read again, and only from where the previous read
    ended. Unchanged partitions keep their results.
    """

    __slots__ = (
        "_accumulated",
        "_at_once",
        "_changed",
        "_numbers",
        "_plan",
        "_purgatory",
        "_quiet",
        "_replicas",
        "_respond",
        "_response",
        "_results",
        "_scheduled",
        "_source",
    )

    def __init__(
        self,
        source: ReadContext,
        purgatory: Purgatory,
        plan: FetchPlan,
        respond: Callable[[Results], object],
        results: Results,
    ) -> None:
        super().__init__(source.clock.monotonic() + plan.max_wait_ms / 1000, plan.replica_id)
        self._source = source
        self._purgatory = purgatory
        self._plan = plan
        self._respond = respond
        self._results = results
        self._changed: set[int] = set()
        self._accumulated: AccumulatedBytes | None = None
        self._scheduled = False
        self._at_once = False
        self._replicas: list[LocalReplica] = []
        self._quiet: QuietPartitions | None = None
        self._numbers: dict[FetchItem, int] = {}
        self._response: PromptFuture | None = None

    def watch(
        self, active: dict[int, LocalReplica], quiet: QuietPartitions | None
    ) -> asyncio.Future[Any]:
        """Start watching the items that are not quiet. Return the response's future."""
        response = self._response = PromptFuture(loop=self._purgatory.loop)
        response.on_cancel = self._leave  # the client may disconnect before there is data
        items = self._plan.items
        for number, replica in active.items():
            replica.watchers[self] = number
            self._replicas.append(replica)
            if (
                self.waits_for_appends
                and replica.log.state.log_end_offset > items[number].fetch_offset
            ):
                # Records were appended during the read. A follower's fetch can itself cause that,
                # because the fetch acknowledges earlier records, and a coordinator may then append
                # more.
                self.signal(number, WakeUrgency.NOW)
        self._gather(active)
        if quiet is not None:
            self._quiet, quiet.on_active = quiet, self._on_active
        self._purgatory.add(self)
        return response

    def _on_active(self, item: FetchItem, replica: LocalReplica) -> None:
        if not self._numbers:
            self._numbers = dict(zip(self._plan.items, count()))
        number = self._numbers.get(item)
        if number is not None:
            replica.watchers[self] = number
            self._replicas.append(replica)
            self._changed.add(number)

    def signal(self, item: int, wake: WakeUrgency) -> None:
        self._changed.add(item)
        self._at_once |= wake is WakeUrgency.EVEN_IF_EMPTY
        if wake and not self._scheduled and not self.done:
            # Respond after this turn of the event loop, so that one response covers everything that
            # changes in the turn.
            self._scheduled = True
            self._purgatory.loop.call_soon(self._respond_if_ready)

    def on_timeout(self) -> None:
        self._at_once = True
        self._respond_if_ready()

    def _respond_if_ready(self) -> None:
        """Read the changed items, and respond if there is enough data or the wait is over."""
        self._scheduled = False
        response = self._response
        if response is None:
            return
        changed, self._changed = self._changed, set()
        reader = self._read(changed, self._accumulated)
        is_due = self._at_once or reader.urgent or reader.size >= self._plan.min_bytes
        if not is_due and not reader.pending:
            self._gather(changed)
            return
        self._leave(response)
        if self._accumulated is not None:
            for read in reader.pending.values():
                read.add_done_callback(retrieve)  # the next read reports any error
            reader = self._read(changed.union(self._accumulated.ends), None)
        if reader.pending:
            collected = asyncio.ensure_future(collect(self._results, reader.pending))
            response.set_from(self._respond, collected)
        else:
            response.set_from(self._respond, self._results)

    def _read(self, numbers: set[int], accumulated: AccumulatedBytes | None) -> FetchReader:
        reader = _reader(self._source, self._plan, accumulated)
        for number in sorted(numbers):
            item = self._plan.items[number]
            self._results[number] = reader.read(number, item, self._source.partitions.find(item))
        for replica in reader.regressed:
            replica.reread_follower_fetches(self.follower, except_for=self)
        return reader

    def _gather(self, numbers: Iterable[int]) -> None:
        """Count the records of these results, and free them."""
        for number in numbers:
            if self._results[number].size:
                self._accumulated = self._accumulated or AccumulatedBytes()
                self._accumulated.add(number, self._results[number])
                self._results[number] = _UNREAD

    def _leave(self, _response: PromptFuture) -> None:
        self._response = None
        if self._quiet is not None:
            self._quiet.on_active = None
            self._quiet = None
        if not self.done:
            self.done = True
            self._purgatory.finished(self)
        for replica in self._replicas:
            replica.watchers.pop(self, None)
