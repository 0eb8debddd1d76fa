"""Remembers the partitions that a consumer has read to their end, until they change.

Most partitions of most fetches have nothing new. A fetch neither reads nor watches those. They are
recognized by their ``FetchItem``, which stays the same object while the consumer asks for the same:
a fetch session keeps the items, and so does ``FetchItems`` for a client without a session.
"""

from __future__ import annotations

from collections.abc import Callable

from pegel_broker.replication.leader.follower_fetch import FULL_ROUND_SECONDS
from pegel_broker.replication.leader.reading import EXPEDITE_SECONDS_MAX
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import (
    NEXT_FETCH_SECONDS,
    LocalReplica,
    QuietReader,
)
from pegel_broker.replication.results import FetchItem, FetchPlan, PartitionFetchResult


class QuietPartitions(QuietReader):
    """The quiet partitions of one connection, with at most one item for each replica.

    Attributes:
        results: what a read of each item would return.
        on_active: tells the waiting fetch, if there is one, of an item that is no longer quiet.
    """

    __slots__ = (
        "_awaits_until",
        "_has_former_leaders",
        "_items",
        "_terms",
        "_trusted_until",
        "on_active",
        "results",
    )

    def __init__(self) -> None:
        self.results: dict[FetchItem, PartitionFetchResult] = {}
        self.on_active: Callable[[FetchItem, LocalReplica], None] | None = None
        self._items: dict[LocalReplica, FetchItem] = {}
        self._terms = ("", False)
        self._has_former_leaders = False  # whether a result may be that of a former leader
        self._awaits_until = self._trusted_until = 0.0

    def on_fetch(self, plan: FetchPlan, now: float) -> None:
        """Forget the results if the consumer asks in another way, and now and then to be safe."""
        terms = (plan.rack, plan.allow_follower)
        must_leave = self._has_former_leaders and not plan.may_stay_on_former_leader
        if terms != self._terms or must_leave or now > self._trusted_until:
            self.clear()
            self._terms, self._trusted_until = terms, now + FULL_ROUND_SECONDS
        self._awaits_until = (
            now + min(plan.max_wait_ms / 1000, EXPEDITE_SECONDS_MAX) + NEXT_FETCH_SECONDS
        )

    def keep(self, item: FetchItem, replica: LocalReplica, result: PartitionFetchResult) -> bool:
        """Remember a result if only a change of the replica can outdate it; return whether so."""
        if (
            not item.fetch_offset == result.last_stable_offset == replica.log.state.log_end_offset
            or result.error
            or result.diverging is not None
            or result.preferred_read_replica >= 0
        ):
            return False
        if replica in self._items:
            del self.results[self._items[replica]]
        self._items[replica], self.results[item] = item, result
        self._has_former_leaders |= replica.core.has_led and not isinstance(
            replica.core.state, Leader
        )
        replica.quiet_readers[self] = None
        return True

    def on_change(self, replica: LocalReplica) -> None:
        item = self._items.pop(replica)
        del self.results[item]
        replica.expedited_until = max(replica.expedited_until, self._awaits_until)
        if self.on_active is not None:
            self.on_active(item, replica)

    def clear(self) -> None:
        for replica in self._items:
            del replica.quiet_readers[self]
        self._items, self.results, self._has_former_leaders = {}, {}, False
