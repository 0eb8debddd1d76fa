"""Waits for changes of shared state, at whichever broker responds.

The node of the active controller is asked first, as the others hear of changes from it. It accepts
only a few such watches, since it also elects the leaders of partitions.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from math import inf

from pegel.addons.locks.requests import NOT_OFFERED, state_error
from pegel.cluster.cluster import Cluster
from pegel.cluster.network.pool import Endpoint
from pegel.errors import PegelError, UnsupportedFeatureError, UnsupportedVersionError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import StateOperation
from pegel.protocol.messages.watch_state import StateRange, WatchStateRequest, WatchStateResponse

# Seconds for which a poll waits for a change.
POLL_TIME = 5.0
# A broker that hangs must not hide changes for long, so a poll consists of shorter requests. The
# few at the controller can be frequent. The response may be later by the grace, which doubles with
# each failure in succession: the link may be slow.
_WAIT, _WAIT_AT_CONTROLLER = 2.5, 0.5
_GRACE, _GRACE_MAX = 0.75, 6.0
# Seconds until the node of the active controller is asked again after it has declined. Thousands of
# clients may try.
DECLINED_FOR = 600.0
_AT_CONTROLLER_SINCE = 2  # the version of WatchState


class Watches:
    """A request that waits blocks its connection: each watch has one of its own."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self._taken: set[int] = set()
        # Until when the active controller is not asked: by its node id; None: whichever it is.
        self._avoided: dict[int | None, float] = {}

    def controller(self) -> Endpoint | None:
        """The node of the active controller, if it is worth asking."""
        cluster, endpoint = self.cluster, self.cluster.metadata.controller()
        if endpoint is None or cluster.pool.is_failing(endpoint):
            return None
        until = max(self._avoided.get(node, -inf) for node in (None, endpoint.node_id))
        return None if cluster.clock.monotonic() < until else endpoint

    def on_declined(self, node_id: int | None = None) -> None:
        self._avoided[node_id] = self.cluster.clock.monotonic() + DECLINED_FOR

    def take(self) -> int:
        """The smallest free number of a connection."""
        number = next(n for n in range(len(self._taken) + 1) if n not in self._taken)
        self._taken.add(number)
        return number

    def give_back(self, number: int) -> None:
        self._taken.remove(number)


class Watch:
    """One watch; use it with ``with``, so that its connection is closed or used again.

    ``reads``: what to get with the changes; brokers may leave that out.
    """

    def __init__(
        self, watches: Watches, *ranges: StateRange, reads: Iterable[StateOperation] = ()
    ) -> None:
        self._watches, self._ranges, self._reads = watches, [*ranges], [*reads]
        self._cluster = watches.cluster
        self._broker: Endpoint | None = None
        self._is_at_controller = False
        self._failures = 0

    def __enter__(self) -> Watch:
        self._number = self._watches.take()
        self._purpose = f"state watch {self._number}"
        return self

    def __exit__(self, *_: object) -> None:
        self._watches.give_back(self._number)

    async def poll(self, from_revision: int) -> WatchStateResponse | None:
        """The next changes, or none after some seconds; ``None`` if a broker failed.

        Raises:
            OffsetOutOfRangeError: the changes from this revision on are no longer known.
            PegelError: the request was refused.
        """
        now = self._cluster.clock.monotonic
        ends = now() + POLL_TIME
        try:
            while True:
                response = await self._ask(from_revision)
                if response is None:
                    self._is_at_controller, self._broker = False, None
                    continue
                if code := response.error_code:
                    raise state_error(code, "watching shared state", response.error_message)
                if self._failures:  # another controller may be active by now
                    self._failures = 0
                    self._cluster.metadata.request_refresh()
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

    async def _ask(self, from_revision: int) -> WatchStateResponse | None:
        """None: this was meant for the node of the active controller, which declines."""
        broker, pool, at_controller = self._choose(), self._cluster.pool, self._is_at_controller
        wait = _WAIT_AT_CONTROLLER if at_controller else _WAIT
        request = WatchStateRequest(
            ranges=self._ranges,
            from_revision=from_revision,
            max_wait_ms=round(wait * 1000),
            reads=self._reads,
            at_controller=at_controller,
        )
        response: WatchStateResponse | None = None
        try:
            found = await pool.ask(
                broker,
                request,
                WatchStateResponse,
                purpose=self._purpose,
                timeout=wait + min(_GRACE * 2 ** min(self._failures, 8), _GRACE_MAX),
                min_version=_AT_CONTROLLER_SINCE if at_controller else 0,
            )
            if at_controller and found.error_code == ErrorCode.NOT_CONTROLLER:
                self._watches.on_declined(broker.node_id)
                self._cluster.metadata.request_refresh()
            elif at_controller and found.error_code == ErrorCode.THROTTLING_QUOTA_EXCEEDED:
                self._watches.on_declined()
            else:
                response = found
        except UnsupportedVersionError:
            if not at_controller:
                raise
            self._watches.on_declined(broker.node_id)
        finally:
            if response is None:  # nobody waits for its answer, or will ask it again
                pool.drop(broker.node_id, self._purpose)
        return response

    def _choose(self) -> Endpoint:
        if not self._is_at_controller and (controller := self._watches.controller()) is not None:
            if self._broker not in (None, controller):
                self._cluster.pool.drop(self._broker.node_id, self._purpose)
            self._is_at_controller, self._broker = True, controller
        if self._broker is None:
            self._broker = self._cluster.metadata.endpoints(self._purpose)[0]
        return self._broker

    def move_on(self) -> None:
        """Ask another broker from now on."""
        if self._broker is not None:
            self._cluster.metadata.suspect(self._broker)
        self._is_at_controller = False
        self._cluster.metadata.request_refresh()
        brokers = self._cluster.metadata.endpoints()
        self._broker = next((b for b in brokers if b != self._broker), brokers[0])
