"""Serves fetches: responds now, or once there is enough data."""

from __future__ import annotations

import asyncio

from pegel_broker.replication.leader.reading import (
    FetchReader,
    Pending,
    ReadContext,
    collect,
)
from pegel_broker.replication.partition.delayed_operations import FetchWaiter, WakeUrgency
from pegel_broker.replication.partition.replica import (
    COUNTED_WITHIN,
    LocalReplica,
    followed_up_to,
)
from pegel_broker.replication.purgatory import Purgatory
from pegel_broker.replication.results import FetchPlan, PartitionFetchResult

Results = list[PartitionFetchResult]


def fetch(
    source: ReadContext, purgatory: Purgatory, plan: FetchPlan, *, is_first: bool = True
) -> Results | asyncio.Future[Results]:
    """Read every item. If there is too little data and no error, wait in the purgatory.

    ``is_first``: a consumer's first fetch also finds records that were acknowledged but not yet
    sent to followers.
    """
    reader = FetchReader(source, plan)
    results: Results = []
    for number, item in enumerate(plan.items):
        results.append(reader.read(number, item))
    for replica in reader.contradicted:
        replica.ask_again(plan.replica_id)
    if reader.pending:
        return _finish_reads(results, reader.pending)
    if reader.held and is_first:
        return asyncio.ensure_future(_fetch_counted(source, purgatory, plan, reader.held))
    if reader.urgent or reader.size >= plan.min_bytes or plan.max_wait_ms <= 0 or not plan.items:
        return results
    return DelayedFetch(source, purgatory, plan, results).future


async def _fetch_counted(
    source: ReadContext, purgatory: Purgatory, plan: FetchPlan, held: list[LocalReplica]
) -> Results:
    """Wait briefly until followers have the records that were held back, then fetch."""
    deadline = source.clock.monotonic() + COUNTED_WITHIN
    await followed_up_to([(replica, replica.alone_until) for replica in held], deadline)
    results = fetch(source, purgatory, plan, is_first=False)
    return await results if isinstance(results, asyncio.Future) else results


def _finish_reads(results: Results, pending: Pending) -> asyncio.Future[Results]:
    """The results, once all reads from disk have completed."""
    return asyncio.ensure_future(collect(results, pending))


class DelayedFetch(FetchWaiter):
    """A fetch in the purgatory.

    Only items that changed are read again; the others keep their results.
    """

    __slots__ = (
        "_at_once",
        "_changed",
        "_kept_bytes",
        "_plan",
        "_purgatory",
        "_replicas",
        "_results",
        "_scheduled",
        "_source",
        "future",
    )

    def __init__(
        self, source: ReadContext, purgatory: Purgatory, plan: FetchPlan, results: Results
    ) -> None:
        super().__init__(source.clock.monotonic() + plan.max_wait_ms / 1000, plan.replica_id)
        self._source = source
        self._purgatory = purgatory
        self._plan = plan
        self._results = results
        self._changed: set[int] = set()
        # Size of the results that need not be read again; counts towards min_bytes and max_bytes.
        self._kept_bytes = sum(result.size for result in results)
        self._scheduled = False
        self._at_once = False
        self._replicas: list[LocalReplica] = []
        self.future: asyncio.Future[Results] = purgatory.loop.create_future()
        # The client may disconnect before there is data: then stop watching the partitions.
        self.future.add_done_callback(lambda _: self._leave())
        for number, item in enumerate(plan.items):
            replica = source.partitions.find(item)
            if replica is not None:
                replica.watchers[self] = number
                self._replicas.append(replica)
                if self.waits_for_appends and replica.log.log_end_offset > item.fetch_offset:
                    # Appended during the read. The fetch itself can cause this, by acknowledging
                    # earlier records.
                    self.signal(number, WakeUrgency.NOW)
        purgatory.add(self)

    def signal(self, item: int, wake: WakeUrgency) -> None:
        if item not in self._changed:
            self._changed.add(item)
            self._kept_bytes -= self._results[item].size
        self._at_once |= wake is WakeUrgency.ANYWAY
        if wake and not self._scheduled and not self.done:
            # Respond after this turn of the event loop, so that one response covers all of its
            # changes.
            self._scheduled = True
            self._purgatory.loop.call_soon(self._try)

    def _try(self) -> None:
        self._scheduled = False
        if not self.done:
            self._finish(at_once=self._at_once)

    def on_timeout(self) -> None:
        self._finish(at_once=True)

    def _finish(self, *, at_once: bool) -> None:
        """Read the changed items. Respond if there is enough data or the time is up."""
        if self.future.done():
            return
        reader = FetchReader(self._source, self._plan, self._kept_bytes)
        fresh = {
            number: reader.read(number, self._plan.items[number])
            for number in sorted(self._changed)
        }
        for replica in reader.contradicted:
            replica.ask_again(self.follower, but_for=self)
        if not (at_once or reader.urgent or reader.pending or reader.size >= self._plan.min_bytes):
            return
        was_done, self.done = self.done, True
        if not was_done:
            self._purgatory.finished()
        for number, result in fresh.items():
            self._results[number] = result
        if reader.pending:
            _finish_reads(self._results, reader.pending).add_done_callback(self._collected)
        else:
            self.future.set_result(self._results)

    def _collected(self, done: asyncio.Future[Results]) -> None:
        if not self.future.done() and not done.cancelled():
            self.future.set_result(done.result())

    def _leave(self) -> None:
        if not self.done:
            self.done = True
            self._purgatory.finished()
        for replica in self._replicas:
            replica.watchers.pop(self, None)
