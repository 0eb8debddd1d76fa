"""Waits for changes of shared state, at whichever broker responds."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError, UnsupportedFeatureError, UnsupportedVersionError
from pegel.locks.requests import NOT_OFFERED, state_error
from pegel.protocol.messages.state_transaction import StateOperation
from pegel.protocol.messages.watch_state import StateRange, WatchStateRequest, WatchStateResponse

# Seconds for which a poll waits for a change.
POLL_TIME = 5.0
# A broker that hangs must not hide changes for long, so a poll consists of shorter requests. A
# response may be late by a grace period, which doubles with each consecutive failure because the
# link may be slow.
_WAIT = 2.5
_GRACE, _GRACE_MAX = 0.75, 6.0


class Watches:
    """Gives each watch of a client its own connection, because a request that waits blocks one."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._taken: set[int] = set()

    def take(self) -> int:
        """Reserve and return the smallest free connection number."""
        number = next(n for n in range(len(self._taken) + 1) if n not in self._taken)
        self._taken.add(number)
        return number

    def give_back(self, number: int) -> None:
        self._taken.remove(number)


class Watch:
    """One watch; use it with ``with``, so that its connection is closed or used again.

    ``reads`` are operations whose results come with the changes; brokers may omit the results.
    """

    def __init__(
        self, watches: Watches, *ranges: StateRange, reads: Iterable[StateOperation] = ()
    ) -> None:
        self._watches, self._ranges, self._reads = watches, [*ranges], [*reads]
        self._cluster = watches.cluster
        self._broker: Endpoint | None = None
        self._failures = 0

    def __enter__(self) -> Watch:
        self._number = self._watches.take()
        self._purpose = f"state watch {self._number}"
        return self

    def __exit__(self, *_: object) -> None:
        self._watches.give_back(self._number)

    async def poll(self, from_revision: int) -> WatchStateResponse | None:
        """Return the next changes, an empty response after a few seconds, or ``None`` on failure.

        Raises:
            OffsetOutOfRangeError: the changes from this revision on are no longer known.
            PegelError: the request was refused.
        """
        now = self._cluster.clock.monotonic
        ends = now() + POLL_TIME
        try:
            while True:
                response = await self._ask(from_revision)
                if code := response.error_code:
                    raise state_error(code, "watching shared state", response.error_message)
                self._failures = 0
                if response.events or now() >= ends:
                    return response
                from_revision = response.revision + 1
        except UnsupportedVersionError:
            raise UnsupportedFeatureError(NOT_OFFERED) from None
        except PegelError as error:
            if not error.retriable:
                raise
        self.move_on()
        await asyncio.sleep(self._cluster.retry_pause(self._failures))
        self._failures += 1
        return None

    async def _ask(self, from_revision: int) -> WatchStateResponse:
        if self._broker is None:
            self._broker = self._cluster.metadata.endpoints(self._purpose)[0]
        broker, pool = self._broker, self._cluster.pool
        request = WatchStateRequest(
            ranges=self._ranges,
            from_revision=from_revision,
            max_wait_ms=round(_WAIT * 1000),
            reads=self._reads,
        )
        grace = min(_GRACE * 2 ** min(self._failures, 8), _GRACE_MAX)
        try:
            return await pool.ask(
                broker, request, WatchStateResponse, purpose=self._purpose, timeout=_WAIT + grace
            )
        except BaseException:
            pool.drop(broker.node_id, self._purpose)  # the request would still block it
            raise

    def move_on(self) -> None:
        """Ask another broker from now on."""
        if self._broker is not None:
            self._cluster.metadata.suspect(self._broker)
        self._cluster.metadata.request_refresh()
        brokers = self._cluster.metadata.endpoints()
        self._broker = next((b for b in brokers if b != self._broker), brokers[0])
