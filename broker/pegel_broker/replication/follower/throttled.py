"""Decides when a throttled fetcher fetches, and how much: by quotas, clients and the link."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from pegel.runtime import Clock
from pegel_broker.replication.partition.move_pace import (
    LEAST_FETCH_BYTES,
    ClientActivity,
    FetchSize,
    FollowerShare,
    MoveWork,
    ResponseDelays,
)
from pegel_broker.replication.partition.throttle import SMALL_FETCH_BYTES, RateLimit

# The longest sleep, in seconds, before the quota is checked again. A higher quota or a cancelled
# reassignment takes effect within this time.
QUOTA_WAIT_MAX = 1.0
QUOTA_WAIT_MIN = 0.001


@dataclass(frozen=True, slots=True)
class ThrottledFetchers:
    """The state that all throttled fetchers of a broker share, such as the KIP-73 quota.

    Attributes:
        turn: only the fetcher that holds this lock may fetch, so the responses of several leaders
            do not queue on this broker's link. A fetcher whose response is late gives the lock up.
        count: returns the number of throttled fetchers.
        copy_progress: returns the sum of the log end offsets of the replicas being copied, and the
            number of records still to be copied.
    """

    limit: RateLimit
    turn: asyncio.Lock
    share: FollowerShare
    clients: ClientActivity
    work: MoveWork
    count: Callable[[], int]
    copy_progress: Callable[[], tuple[int, int]]


class FetchThrottle:
    """Paces the throttled fetcher for one leader."""

    def __init__(self, shared: ThrottledFetchers, clock: Clock) -> None:
        self._shared = shared
        self._now = clock.monotonic
        self._delays = ResponseDelays()
        self._size = FetchSize()
        self._has_turn = False
        self._turn_began = 0.0

    async def begin_turn(self, is_needed: Callable[[], object]) -> None:
        """Wait for the other fetchers, for the pause that clients get, and for the KIP-73 quota.

        Batches are fetched whole, so a single fetch may use up several minutes' worth of the quota.
        The wait for the quota ends early once ``is_needed`` returns false.
        """
        shared = self._shared
        self._has_turn = await shared.turn.acquire()
        if pause := shared.work.pause():
            await asyncio.sleep(pause)
        while is_needed() and (wait := shared.limit.wait(self._now())) > 0:  # noqa: ASYNC110
            await asyncio.sleep(min(max(wait, QUOTA_WAIT_MIN), QUOTA_WAIT_MAX))
        self._turn_began = self._now()

    def end_turn(self) -> None:
        if self._has_turn:
            self._has_turn = False
            self._shared.turn.release()

    def fetch_bytes(self, most: int) -> int:
        """Return the size of the next fetch. All throttled fetchers together get ``most`` bytes."""
        shared = self._shared
        size = min(self._size.bytes, max(most // shared.count(), LEAST_FETCH_BYTES), most)
        if shared.share.is_reduced:
            size = min(size, SMALL_FETCH_BYTES)
        return min(size, shared.limit.fetch_bytes)

    def on_response(self, size: int, arrivals: Sequence[float], clients_for: float) -> None:
        """Note that this turn's response has arrived, with ``size`` bytes of records.

        Args:
            arrivals: when the first parts of the response arrived. A leader pauses after the first
                part, so only the time from the second one on shows the rate of the link.
            clients_for: the seconds for which the leader's clients count as present.
        """
        shared, now = self._shared, self._now()
        shared.clients.on_leader_has_clients(clients_for)
        if not size:
            return
        shared.limit.take(now, size)
        if arrivals:
            waited = arrivals[0] - self._turn_began
            self._size.on_response(size, waited, now - arrivals[-1])
            is_busy = self._delays.is_busy(now, waited)
            shared.share.on_response(busy=is_busy and shared.clients.present_for() > 0)
        if shared.share.review_due(now):
            shared.share.review(now, *shared.copy_progress())

    def count_work(self, began: float) -> None:
        """Count the time since ``began`` as work for the latest turn."""
        shared = self._shared
        shared.work.add(self._now() - began, self._turn_began, shared.share.value)

    def on_partitions_changed(self) -> None:
        self._shared.share.on_change()

    def on_disconnected(self) -> None:
        """Begin with small fetches again, because the link may have become slower."""
        self._size = FetchSize()
