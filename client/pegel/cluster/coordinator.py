"""Finds the coordinator of a group or transactional id, and follows it when it moves."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from enum import IntEnum
from functools import partial
from operator import attrgetter
from typing import TypeVar

from pegel.cluster.cluster import Cluster
from pegel.cluster.network.connection import Connection
from pegel.cluster.network.pool import CONTROL, Endpoint, ask
from pegel.errors import (
    BrokerError,
    ConnectionFailedError,
    PegelError,
    RequestTimeoutError,
    broker_error,
    check_result,
    is_better_reason,
    to_error_code,
)
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.find_coordinator import FindCoordinatorRequest, FindCoordinatorResponse
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.timeouts import unless
from pegel.text.plurals import counted, span

M = TypeVar("M", bound=Message)


class Kind(IntEnum):
    """What a coordinator is responsible for; numbers as in the protocol."""

    GROUP = 0
    TRANSACTION = 1


_WORDS = {Kind.GROUP: "group", Kind.TRANSACTION: "transactional id"}
_MOVED = {ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE}
# The same coordinator will be able to respond in a moment.
_LATER = {ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.UNSTABLE_OFFSET_COMMIT}
# The last transaction is just ending, which takes a moment: retry much sooner than a back-off.
_SOON = 0.001
# If a coordinator does not respond for this long, ask other brokers whether it has been replaced.
_DOUBT = 1.0
# On a distant link, wait for this many round trips instead. A question that times out there would
# make the client give up a healthy connection, together with the request that is waiting on it.
_DOUBT_ROUND_TRIPS = 4


class Coordinator:
    """Sends requests to the coordinator of one group (or id), whichever broker that currently is.

    Args:
        name: the group or the transactional id.
        purpose: use a separate connection of this name. A JoinGroup waits at the broker for the
            other members, and requests behind it on the same connection wait as well.
        needs: the operation on the group (or id) to name in the error if access is denied.

    Attributes:
        known: the broker that was the coordinator last, unless it has failed since.
        was_asked: whether some coordinator may have received a request.
    """

    def __init__(
        self,
        cluster: Cluster,
        name: str,
        purpose: str = CONTROL,
        kind: Kind = Kind.GROUP,
        needs: str = "describe",
    ) -> None:
        self._cluster, self.name, self.purpose, self._kind = cluster, name, purpose, kind
        self.needs = needs
        self._what = f"{_WORDS[kind]} {name!r}"
        self.known: Endpoint | None = None
        self.was_asked = False

    async def find(self, *, timeout: float) -> Endpoint:
        """Look up the coordinator once.

        Raises:
            BrokerError: there is none at the moment, or access is denied.
            ConnectionFailedError, RequestTimeoutError: no broker responds.
        """
        request = FindCoordinatorRequest(
            key=self.name, key_type=self._kind, coordinator_keys=[self.name]
        )
        response = await self._cluster.ask_hedged(request, FindCoordinatorResponse, timeout=timeout)
        found = response.coordinators[0] if response.coordinators else response
        check_result(found, self._what, needs=self.needs, name=self.name)
        return Endpoint(found.node_id, found.host, found.port)

    def connection(self) -> Connection | None:
        """Return the open connection to ``known``, if there is one."""
        known = self.known
        return None if known is None else self._cluster.pool.ready(known, self.purpose)

    async def ask(
        self,
        request: Message,
        response_type: type[M],
        error_of: Callable[[M], int] = attrgetter("error_code"),
        *,
        timeout: float,
        wait: float = 0.0,
        newest: int | None = None,
        every: bool = False,
        again: Message | None = None,
    ) -> M:
        """Send a request, and retry while the coordinator moves or cannot be reached.

        The response may still contain any error except those of finding the coordinator.

        Args:
            error_of: returns the code that concerns the coordinator.
            timeout: seconds for which to keep retrying.
            wait: additional seconds that a healthy coordinator may take to respond.
            newest: the highest version allowed.
            every: retry after every error that may be temporary.
            again: what to send instead of ``request`` after the first attempt.

        Raises:
            BrokerError, ConnectionFailedError, RequestTimeoutError: no coordinator responded within
                ``timeout`` seconds; the last error is raised.
        """
        clock = self._cluster.clock
        deadline = clock.monotonic() + timeout
        attempts = busy = 0
        last: PegelError | None = None
        while True:
            left = deadline - clock.monotonic()
            if left <= 0:
                raise last or RequestTimeoutError(
                    f"{self._what}: no coordinator answered in {span(timeout)}"
                )
            asked_at: float | None = None
            try:
                if self.known is None:
                    self.known = await self.find(timeout=left)
                asked_at = clock.monotonic()
                self.was_asked = True
                message = request if again is None or not attempts else again
                response = await self._ask_known(
                    self.known, message, response_type, left + wait, newest
                )
                if not (number := error_of(response)):
                    return response
                code = to_error_code(number)
                if code not in _MOVED and code not in _LATER and not (every and code.retriable):
                    return response
                busy = busy + 1 if code is ErrorCode.CONCURRENT_TRANSACTIONS else 0
                last = broker_error(number, f"{self._what} at {self.known}")
                if code in _MOVED:
                    self.known = None
            except PegelError as error:
                if not error.retriable:
                    raise
                if is_better_reason(error, last, left=left, timeout=timeout):
                    last = error
                if not isinstance(error, BrokerError):
                    self.known = None
            if asked_at is not None:  # the wait for a dead coordinator does not count
                deadline += min(wait, clock.monotonic() - asked_at)
            pause = min(deadline - clock.monotonic(), self._cluster.retry_pause(attempts))
            if pause > 0:
                await asyncio.sleep(min(pause, _SOON * 2.0 ** min(busy, 20)) if busy else pause)
            attempts += 1

    async def _ask_known(
        self,
        endpoint: Endpoint,
        request: Message,
        response_type: type[M],
        timeout: float,
        newest: int | None,
    ) -> M:
        """Wait for the response as long as this broker is still the coordinator."""
        pool = self._cluster.pool
        pool.check_loop()
        if (connection := pool.ready(endpoint, self.purpose)) is None:
            patience = self._patience()
            connecting = pool.reach(endpoint, self.purpose, timeout=timeout)
            doubt = partial(self._doubt, endpoint, patience)
            connection, timeout = await unless(connecting, doubt, patience)
        response = ask(connection, request, response_type, timeout=timeout, max_version=newest)
        return await self.watching(endpoint, response)

    def _patience(self) -> float:
        return max(_DOUBT, _DOUBT_ROUND_TRIPS * self._cluster.metadata.round_trip)

    async def watching(self, endpoint: Endpoint, response: Awaitable[M], waited: float = 0.0) -> M:
        """Wait for a response, unless another broker turns out to be the coordinator.

        Closing the connection then ends the wait, so a prompt response costs only a timer.

        Args:
            waited: seconds since the request was sent.
        """
        patience = self._patience()
        doubts: list[asyncio.Task[RequestTimeoutError]] = []
        timer = asyncio.get_running_loop().call_later(
            max(0.0, patience - waited),
            lambda: doubts.append(asyncio.create_task(self._watch(endpoint, patience))),
        )
        try:
            return await response
        except ConnectionFailedError:
            if doubts and doubts[0].done() and not doubts[0].cancelled():
                raise doubts[0].result() from None
            raise
        finally:
            timer.cancel()
            for task in doubts:
                task.cancel()

    async def _watch(self, endpoint: Endpoint, patience: float) -> RequestTimeoutError:
        """Call ``_doubt`` until it gives the broker up; return its error."""
        while True:
            try:
                await self._doubt(endpoint, patience)
            except RequestTimeoutError as error:
                return error
            await asyncio.sleep(patience)

    async def _doubt(self, endpoint: Endpoint, timeout: float) -> None:
        """If another broker is the coordinator now, disconnect and raise RequestTimeoutError."""
        try:
            found = await self.find(timeout=timeout)
        except PegelError:
            return
        if found != endpoint:
            # Other requests on the connection to a hanging broker would wait as well. They must not
            # arrive late either: the broker may be the coordinator again by then.
            self._cluster.pool.withdraw(endpoint.node_id, self.purpose)
            raise RequestTimeoutError(
                f"{endpoint} does not answer, and is not the coordinator of {self.name!r} now"
            )


async def find_coordinators(
    cluster: Cluster, names: Sequence[str], timeout: float, kind: Kind = Kind.GROUP
) -> dict[str, Endpoint]:
    """The coordinators of many groups (or ids), in one request if supported (KIP-699).

    Raises:
        BrokerError: one of the names has no coordinator at the moment. ConnectionFailedError: no
            response.
    """
    request = FindCoordinatorRequest(key_type=kind, coordinator_keys=list(names))
    response = await cluster.ask_hedged(request, FindCoordinatorResponse, timeout=timeout)
    if not response.coordinators:  # an older broker, which looked up the group ""
        return {
            name: await Coordinator(cluster, name, kind=kind).find(timeout=timeout)
            for name in names
        }
    found: dict[str, Endpoint] = {}
    for c in response.coordinators:
        check_result(c, f"{_WORDS[kind]} {c.key!r}", needs="describe", name=c.key)
        found[c.key] = Endpoint(c.node_id, c.host, c.port)
    left_out = [name for name in names if name not in found]
    if left_out:
        missing = f"{counted(len(left_out), _WORDS[kind])}, such as {left_out[0]!r}"
        raise broker_error(15, f"the coordinators of {missing}")
    return found
