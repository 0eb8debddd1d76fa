"""Connections to brokers: one per broker and purpose, opened on demand.

A broker answers the requests of a connection in order. So those that would hold each other up use
separate connections: a fetch that waits half a second for data must not delay an acknowledgement.
"""

from __future__ import annotations

import asyncio
import logging
import os
import random
from collections import Counter
from collections.abc import Callable, Coroutine, Mapping
from functools import partial
from typing import Any, NamedTuple, TypeVar

from pegel.cluster.network.attempts import first_to_answer
from pegel.cluster.network.backoff import Backoff
from pegel.cluster.network.connection import (
    NEWEST_GREETING,
    BrokerIdentity,
    Connection,
    WrongBrokerError,
)
from pegel.config import ClientOptions
from pegel.errors import ClosedError, PegelError, RequestTimeoutError, client_user
from pegel.protocol.schema import Message
from pegel.runtime import Clock, Network
from pegel.runtime.logging.limited_log import LimitedLog
from pegel.runtime.scheduling.timeouts import cancellations, retrieve, shielded, time_limit
from pegel.security.credentials import PasswordCredentials
from pegel.text.parsing.addresses import write_address
from pegel.text.plurals import span

M = TypeVar("M", bound=Message)

_log = logging.getLogger("pegel.cluster")

CONTROL = "control"
PRODUCE = "produce"
# Linux delays its TCP acknowledgements by 40 ms on a connection on which it expects to respond. A
# flush with acks=0 waits for them, so those records have a connection without responses.
PRODUCE_WITHOUT_ACKS = "acks=0 produce"
FETCH = "fetch"

_RECONNECT_BACKOFF = 0.02
# Share of a session's lifetime after which its connection is replaced (Kafka's clients: 85 to 95
# %).
_SESSION_SHARE = 0.85
_NEVER = float("inf")
# After so many seconds without an attempt, a broker may have been back in the meantime.
_NEW_SERIES_AFTER = 5.0


class Endpoint(NamedTuple):
    """A broker's address. Bootstrap addresses, whose node id is unknown, have negative ids."""

    node_id: int
    host: str
    port: int

    def __str__(self) -> str:
        return write_address(self.host, self.port)


class ConnectFailure(NamedTuple):
    """A series of failed attempts to connect: when it began, and the last one's end and error.

    If another broker has answered, ``missed_id`` is the one that was meant.
    """

    since: float
    last: float
    reason: str
    missed_id: int | None = None


async def ask(
    connection: Connection,
    request: Message,
    response_type: type[M],
    *,
    timeout: float,
    min_version: int = 0,
    max_version: int | None = None,
) -> M:
    """Send a request and wait for its typed response.

    Raises:
        RequestTimeoutError, ConnectionFailedError, UnsupportedVersionError: as ``Connection``.
    """
    version = connection.version_for(request.api_key, max_version, min_version)
    response = await connection.request(request, version=version, timeout=timeout)
    assert isinstance(response, response_type)
    return response


def forked(process: int) -> ClosedError:
    """The error of a client that was inherited through a fork."""
    return ClosedError(
        f"this client was made in process {process} and cannot be used in its child {os.getpid()}: "
        "make a client in each process, after the fork"
    )


def other_loop() -> ClosedError:
    """The error of a client that is used in more than one event loop."""
    return ClosedError(
        "this client belongs to another event loop: make a client in each, or use pegel.Client"
    )


class ConnectionPool:
    """Opens, keeps and closes connections. Host names are resolved again for each one.

    A name may lead to the wrong broker while a DNS cache is out of date. Once ``cluster_id`` is
    known, each new connection names the broker that it is meant for, and any other broker rejects
    it (KIP-1242). ``on_wrong_broker`` is called then.
    """

    def __init__(
        self,
        network: Network,
        clock: Clock,
        rng: random.Random,
        options: ClientOptions,
        *,
        cluster_id: str = "",
    ) -> None:
        self._network, self._clock, self._random = network, clock, rng
        self._options = options
        self.cluster_id = cluster_id
        self.on_wrong_broker: Callable[[], None] = lambda: None
        # Only brokers pass a cluster id at the start, and they talk to brokers of Pegel.
        self._brokers_check_identity = bool(cluster_id)
        self._open: dict[tuple[int, str], Connection] = {}
        self._opening: dict[tuple[int, str], tuple[Endpoint, asyncio.Task[Connection]]] = {}
        # By address: how long to wait before the next attempt. Removed when a connection succeeds.
        self._backoffs: dict[tuple[str, int], Backoff] = {}
        self._not_before: dict[tuple[str, int], float] = {}
        self._failures: dict[tuple[str, int], ConnectFailure] = {}
        self._greeting_time = 0.0  # seconds until a broker responded, on the latest connection
        self._log = LimitedLog(_log, clock)
        # The ApiVersions version for brokers that reject the newest one; forgotten when connecting
        # fails.
        self._greetings: dict[tuple[str, int], int] = {}
        # When to replace connections whose sessions expire.
        self._renew_at: dict[Connection, float] = {}
        # Replaced connections that still have requests to answer.
        self._retired: list[tuple[tuple[int, str], Connection]] = []
        self._closed = False
        # How many connections were opened, by node id and purpose.
        self.opened: Counter[tuple[int, str]] = Counter()
        # The cluster's finalized features, as last reported by a broker.
        self.features: Mapping[str, int] = {}
        self._features_epoch = -1
        # Whether any broker has ever responded: then there is a cluster, whatever fails now.
        self.greeted = False
        credentials = options.credentials
        self._user = credentials.user if isinstance(credentials, PasswordCredentials) else ""
        self._process = os.getpid()
        self._loop: asyncio.AbstractEventLoop | None = None  # the first one it was used in
        self._used = False

    def check_process(self) -> None:
        """Raises ClosedError in a forked child: it cannot use its parent's connections."""
        if self._process != os.getpid():
            raise forked(self._process)

    def check_loop(self) -> None:
        """Raises ClosedError in another event loop, in which no response would ever arrive."""
        loop = asyncio.get_running_loop()
        if self._loop is None:
            self._loop = loop
        elif self._loop is not loop:
            raise other_loop()

    @property
    def in_use(self) -> bool:
        """Whether this process has used the pool and not closed it."""
        return self._used and not self._closed and self._process == os.getpid()

    def name_user(self) -> None:
        """From now on, errors of this task about missing rights name this client's user."""
        if client_user.get() != self._user:  # setting it copies the context's variables
            client_user.set(self._user)

    def ready(self, endpoint: Endpoint, purpose: str = CONTROL) -> Connection | None:
        """The open connection, if there is one."""
        self.name_user()
        connection = self._open.get((endpoint.node_id, purpose))
        if connection is None:
            return None
        if (
            connection.closed
            or connection.host != endpoint.host
            or connection.port != endpoint.port
        ):
            # The peer closed it, or the broker has a new address.
            connection.close()
            del self._open[endpoint.node_id, purpose]
            return None
        if connection.overdue:
            self.retire(endpoint.node_id, purpose)
            return None
        if self._renew_at and self._renew_at.get(connection, _NEVER) <= self._clock.monotonic():
            # Its session expires soon (KIP-368); a new connection authenticates again.
            del self._renew_at[connection]
            self.retire(endpoint.node_id, purpose)
            return None
        return connection

    def is_failing(self, endpoint: Endpoint) -> bool:
        """Whether the last connection attempt failed."""
        return (endpoint.host, endpoint.port) in self._not_before

    def failure(self, endpoint: Endpoint) -> ConnectFailure | None:
        """Why the last connection attempt failed, if it did."""
        failure = self._failures.get((endpoint.host, endpoint.port))
        return failure if failure and failure.missed_id in {None, endpoint.node_id} else None

    def _note_failure(self, endpoint: Endpoint, began: float, error: PegelError) -> None:
        if endpoint.node_id >= 0 and any(node == endpoint.node_id for node, _ in self.opened):
            self._log.info("lost broker %d at %s: %s", endpoint.node_id, endpoint, error)
        else:
            self._log.info("no connection to %s: %s", str(endpoint), error)
        earlier = self.failure(endpoint)
        if earlier is not None and began - earlier.last < _NEW_SERIES_AFTER:
            began = min(began, earlier.since)
        missed_id = endpoint.node_id if isinstance(error, WrongBrokerError) else None
        failure = ConnectFailure(began, self._clock.monotonic(), str(error), missed_id)
        self._failures[endpoint.host, endpoint.port] = failure

    async def get(self, endpoint: Endpoint, purpose: str = CONTROL) -> Connection:
        """The open connection, or a new one; concurrent callers share the attempt.

        After a failure, the next attempt waits for the back-off. The wait is limited by
        ``connect_timeout`` plus the longest back-off.

        Raises:
            ConnectionFailedError, RequestTimeoutError, UnsupportedVersionError: cannot connect.
            AuthenticationError: the broker rejects the credentials.
            ClosedError: the client was closed.
        """
        connection = self.ready(endpoint, purpose)
        if connection is not None:
            return connection
        self.check_process()
        self.check_loop()
        if self._closed:
            raise ClosedError("the client is closed")
        key = (endpoint.node_id, purpose)
        opening = self._opening.get(key)
        if opening is not None and opening[0] != endpoint:
            opening[1].cancel()  # the broker has moved to a new address
            opening = None
        if opening is None or opening[1].cancelled():  # perhaps before it could remove its entry
            task = asyncio.get_running_loop().create_task(self._connect(endpoint, key))
            task.add_done_callback(retrieve)
            self._opening[key] = opening = (endpoint, task)
        earlier = cancellations()
        try:
            return await shielded(opening[1])
        except asyncio.CancelledError:
            if not opening[1].cancelled():
                raise
            if self._closed:
                raise ClosedError("the client is closed") from None
            if cancellations() > earlier:  # The end of the event loop cancels both.
                raise
            # If the broker has moved, use the attempt at its new address; otherwise callers would
            # keep cancelling each other's attempts.
            instead = self._opening.get(key, opening)
            return await self.get(instead[0], purpose)

    async def _connect(self, endpoint: Endpoint, key: tuple[int, str]) -> Connection:
        address = (endpoint.host, endpoint.port)
        task = asyncio.current_task()  # here: at the end, the event loop may be gone
        self._used = True
        try:
            pause = self._not_before.get(address, 0.0) - self._clock.monotonic()
            if pause > 0:
                await asyncio.sleep(pause)
            began = self._clock.monotonic()
            try:
                connection = await first_to_answer(
                    partial(self._attempt, endpoint),
                    self._clock,
                    timeout=self._options.connect_timeout,
                    usual=self._greeting_time,
                    is_bootstrap=endpoint.node_id < 0 and not self.greeted,
                )
            except PegelError as error:
                self._note_failure(endpoint, began, error)
                self._greetings.pop(address, None)
                backoff = self._backoffs.get(address)
                if backoff is None:
                    longest = self._options.reconnect_backoff_max
                    backoff = Backoff(_RECONNECT_BACKOFF, longest, self._random)
                    self._backoffs[address] = backoff
                self._not_before[address] = self._clock.monotonic() + backoff.next()
                if isinstance(error, WrongBrokerError):
                    self.on_wrong_broker()
                raise
            self.greeted = True
            self._brokers_check_identity |= connection.checks_identity
            _log.debug("connected to %s for %s requests", endpoint, key[1])
            if self._failures.pop(address, None) is not None:
                self._log.info("connected to %s again", str(endpoint))
            if connection.features_epoch > self._features_epoch:
                self.features = connection.features
                self._features_epoch = connection.features_epoch
            self._backoffs.pop(address, None)
            self._not_before.pop(address, None)
            if connection.greeting < NEWEST_GREETING:
                self._greetings[address] = connection.greeting
            self._open[key] = connection
            self.opened[key] += 1
            if connection.session_lifetime:
                now = self._clock.monotonic()
                self._renew_at = {c: at for c, at in self._renew_at.items() if not c.closed}
                self._renew_at[connection] = now + connection.session_lifetime * _SESSION_SHARE
            return connection
        finally:
            opening = self._opening.get(key)
            if opening is not None and opening[1] is task:
                del self._opening[key]

    async def _attempt(
        self, endpoint: Endpoint, timeout: float, on_greeted: Callable[[], None]
    ) -> Connection:
        began = self._clock.monotonic()

        def on_response() -> None:
            self._greeting_time = self._clock.monotonic() - began
            on_greeted()

        is_checked = self._brokers_check_identity and self.cluster_id and endpoint.node_id >= 0
        return await Connection.open(
            self._network,
            self._clock,
            endpoint.host,
            endpoint.port,
            client_id=self._options.client_id,
            timeout=timeout,
            credentials=self._options.credentials,
            greeting=self._greetings.get((endpoint.host, endpoint.port), NEWEST_GREETING),
            on_greeted=on_response,
            expected=BrokerIdentity(self.cluster_id, endpoint.node_id) if is_checked else None,
        )

    async def reach(
        self, endpoint: Endpoint, purpose: str = CONTROL, *, timeout: float
    ) -> tuple[Connection, float]:
        """Like ``get``, within ``timeout`` seconds; also returns the remaining time.

        Raises:
            PegelError: as ``get``.
        """
        self.check_loop()
        connection = self.ready(endpoint, purpose)
        if connection is not None:
            return connection, timeout
        ends = self._clock.monotonic() + timeout
        try:
            async with time_limit(timeout):
                connection = await self.get(endpoint, purpose)
        except TimeoutError:
            raise RequestTimeoutError(f"{endpoint} did not answer in {span(timeout)}") from None
        return connection, ends - self._clock.monotonic()

    def ask(
        self,
        endpoint: Endpoint,
        request: Message,
        response_type: type[M],
        *,
        purpose: str = CONTROL,
        timeout: float | None = None,
        min_version: int = 0,
        max_version: int | None = None,
    ) -> Coroutine[Any, Any, M]:
        """Send one request to a broker, connecting if necessary, within ``timeout`` seconds.

        Raises:
            PegelError: as ``get`` and ``Connection.request``.
        """

        async def answer() -> M:
            wait = self._options.request_timeout if timeout is None else timeout
            connection, left = await self.reach(endpoint, purpose, timeout=wait)
            return await ask(
                connection,
                request,
                response_type,
                timeout=left,
                min_version=min_version,
                max_version=max_version,
            )

        self.name_user()  # here: the answer may be awaited by a task of its own
        return answer()

    async def transfer(
        self,
        endpoint: Endpoint,
        request: Message,
        response_type: type[M],
        *,
        purpose: str,
        timeout: float,
        max_version: int | None = None,
    ) -> M:
        """Send or fetch records, which may take any time; ``timeout`` seconds of silence fail.

        Raises:
            PegelError: as ``get`` and ``Connection.transfer``.
        """
        connection, _ = await self.reach(endpoint, purpose, timeout=timeout)
        version = connection.version_for(request.api_key, max_version)
        response = await connection.transfer(request, version=version, timeout=timeout)
        assert isinstance(response, response_type)
        return response

    def retire(self, node_id: int, purpose: str) -> None:
        """Send nothing more on a connection, and close it when its requests are answered."""
        connection = self._open.pop((node_id, purpose), None)
        if connection is not None:
            connection.retire()
            self._retired = [(key, old) for key, old in self._retired if not old.closed]
            self._retired.append(((node_id, purpose), connection))

    def drop(self, node_id: int, purpose: str) -> None:
        """Close a connection; its requests in flight fail at once."""
        connection = self._open.pop((node_id, purpose), None)
        if connection is not None:
            connection.close()
        self._close_retired(lambda key: key == (node_id, purpose))

    def withdraw(self, node_id: int, purpose: str) -> None:
        """Like ``drop``, but also discard data that the broker has not received."""
        for key, connection in (*self._open.items(), *self._retired):
            if key == (node_id, purpose):
                connection.withdraw()
        self.drop(node_id, purpose)

    def drop_all(self, purpose: str) -> None:
        """Close all connections with this purpose."""
        for key in [key for key in self._open if key[1] == purpose]:
            self._open.pop(key).close()
        self._close_retired(lambda key: key[1] == purpose)
        for key in [key for key in self._opening if key[1] == purpose]:
            self._opening.pop(key)[1].cancel()

    def _close_retired(self, chosen: Callable[[tuple[int, str]], bool]) -> None:
        for key, connection in self._retired:
            if chosen(key):
                connection.close()
        self._retired = [(key, old) for key, old in self._retired if not chosen(key)]

    async def close(self) -> None:
        """Close all connections and cancel connection attempts."""
        self._closed = True
        tasks = [task for _, task in self._opening.values()]
        for task in tasks:
            task.cancel()
        for connection in self._open.values():
            connection.close()
        self._open.clear()
        self._close_retired(lambda _: True)
        if tasks:
            await asyncio.wait(tasks)
