"""Accepts client connections, enforces their limits, and closes those that stall or are idle."""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from math import inf

from pegel.metrics.listener import ListenerCounters
from pegel.runtime import Network, World
from pegel.runtime.networks.network import Listener
from pegel.security.acl.hosts import canonical
from pegel.text.plurals import counted
from pegel_broker.handlers.context import Broker
from pegel_broker.network.accounting import Accounting
from pegel_broker.network.channel import ListenerState, Pause
from pegel_broker.network.connection import ClientConnection
from pegel_broker.network.metering import Metering
from pegel_broker.network.receiving import ReceivingMemory
from pegel_broker.quota.connections import ConnectionRates
from pegel_broker.security.sasl.sasl import Users
from pegel_broker.security.sasl.session import LOGIN_TIMEOUT, LoginCounters, SaslServer
from pegel_controller.config.addresses import per_address
from pegel_controller.config.kinds import INT_MAX
from pegel_controller.metadata.quotas import connection_rate_of, kept

_log = logging.getLogger("pegel.broker")

# After its first byte, a request must arrive completely within this time (seconds).
PARTIAL_FRAME_TIMEOUT = 30.0
# A large request on a slow link earns more: a second for so many bytes, up to so many seconds.
_SLOWEST_RATE, _EARNED_MAX = 2048, 900.0
SWEEP_INTERVAL = 10.0
# Seconds for which a deleted user still gets responses to earlier requests.
LAST_ANSWERS = 1.0
# Minimum seconds between log lines about rejected connections.
CROWDED_LOG_INTERVAL = 60.0
_FULL = "which is the limit (max.connections, or the limit of open files)"
_QUICK = (
    "and new ones come faster than allowed (connection_creation_rate of the address, or "
    "max.connection.creation.rate)"
)


@dataclass(frozen=True, slots=True)
class ListenerOptions:
    """Limits that only a restart changes.

    Attributes:
        connections_possible: with the limit of open files, whatever ``max.connections`` says.
        max_receiving_bytes: see ``ReceivingMemory``.
    """

    max_request_bytes: int
    connections_possible: float = inf
    max_receiving_bytes: int = -1

    @classmethod
    def from_numbers(
        cls, number: Callable[[str], int], connections_possible: float = inf
    ) -> ListenerOptions:
        """From the broker configs."""
        return cls(
            max_request_bytes=number("socket.request.max.bytes"),
            connections_possible=connections_possible,
            max_receiving_bytes=number("queued.max.request.bytes"),
        )


@dataclass(frozen=True, slots=True)
class ListenerEndpoint:
    """One of the addresses of a broker, and how clients authenticate there.

    Attributes:
        network: with TLS if this listener uses it.
        sasl_server: if set, clients have to authenticate with SASL.
        called: maps a client certificate (DER) to the name of its user.
    """

    name: str
    network: Network
    sasl_server: SaslServer | None = None
    called: Callable[[bytes], str] | None = None


class ClientListener:
    """Serves ``broker`` on one or more addresses. The limits apply to all of them together."""

    def __init__(
        self,
        world: World,
        broker: Broker,
        options: ListenerOptions,
        sasl_server: SaslServer | None = None,
        *,
        name: str = "",
        called: Callable[[bytes], str] | None = None,
    ) -> None:
        """``sasl_server``, ``name`` and ``called`` are for the address that ``start`` listens on.

        See ``ListenerEndpoint``. ``open`` adds further addresses.
        """
        self._world = world
        self.broker = broker
        self.sasl_server = sasl_server
        self.logins = LoginCounters() if sasl_server is None else sasl_server.counters
        self.options = options
        self.accounting = Accounting(broker)
        self.counters = ListenerCounters()
        self.receiving = ReceivingMemory(options.max_receiving_bytes)
        self.shared = ListenerState(
            broker=broker,
            accounting=self.accounting,
            counters=self.counters,
            receiving=self.receiving,
            sasl_server=sasl_server,
            now=world.clock.monotonic,
            metering=Metering(broker.quotas, self.accounting, world.clock.monotonic),
            listener=name,
            called=called,
            brokers=self._sasl_server_of_brokers(),
        )
        self._connections: dict[ClientConnection, None] = {}
        self._from: Counter[str] = Counter()  # connections per client address
        self._rates = ConnectionRates(broker.quotas.windows)
        # In the order of arrival: connections that have not authenticated, or have not sent a
        # request if they need not authenticate. Others are removed only when room is needed.
        self._strangers: OrderedDict[ClientConnection, None] = OrderedDict()
        # By reason: how many since the last log line, and when that was.
        self._turned_away: Counter[str] = Counter()
        self._logged_at: dict[str, float] = {}
        self.serving = False
        self._listeners: list[Listener] = []
        self.delayed = 0  # connections that had to wait because of a rate limit
        self._timer: asyncio.TimerHandle | None = None

    def _sasl_server_of_brokers(self) -> SaslServer:
        """For other brokers, if nobody else has to authenticate."""
        clock = self._world.clock
        sasl_server = SaslServer(
            Users(lambda: self.broker.image, clock.wall_ms), (), clock.monotonic
        )
        sasl_server.counters = self.logins
        return sasl_server

    @property
    def connections(self) -> int:
        return len(self._connections)

    async def start(self, host: str, port: int) -> tuple[str, int]:
        """Start listening. Returns the bound address. Raises OSError."""
        return await self._listen(self._world.network, lambda: self.shared, host, port)

    async def open(self, endpoint: ListenerEndpoint, host: str, port: int) -> tuple[str, int]:
        """Listen on another address. Returns the bound address. Raises OSError."""
        if endpoint.sasl_server is not None:
            endpoint.sasl_server.counters = self.logins
        shared = replace(
            self.shared,
            sasl_server=endpoint.sasl_server,
            listener=endpoint.name,
            called=endpoint.called,
        )
        return await self._listen(endpoint.network, lambda: shared, host, port)

    async def _listen(
        self, network: Network, shared: Callable[[], ListenerState], host: str, port: int
    ) -> tuple[str, int]:
        listener = await network.listen(partial(self._accept, shared, host), host, port)
        self._listeners.append(listener)
        return listener.address

    def begin_serving(self) -> None:
        """The metadata has arrived: handle the requests that connections have been waiting with."""
        self.serving = True
        for connection in list(self._connections):
            connection.end_pause(Pause.STARTING)

    def _accept(self, shared: Callable[[], ListenerState], host: str) -> ClientConnection:
        return ClientConnection(shared(), host, self, self.options.max_request_bytes)

    def _may_have(self, address: str) -> int:
        """The current ``max.connections.per.ip``, with its overrides."""
        overrides = per_address(str(self.broker.value_now("max.connections.per.ip.overrides")))
        return overrides.get(address, self.broker.number_now("max.connections.per.ip"))

    def _most_connections(self) -> float:
        """Further ones are closed, or replace one that has not authenticated or sent a request."""
        return min(self.broker.number_now("max.connections"), self.options.connections_possible)

    def _idle_max(self) -> float:
        """Connections that are idle for longer (seconds) are closed."""
        idle_ms = self.broker.number_now("connections.max.idle.ms")
        return inf if idle_ms < 0 else idle_ms / 1000

    def on_opened(self, connection: ClientConnection) -> None:
        address = _address_of(connection)
        if self._from[address] >= self._may_have(address):
            self.counters.refused += 1
            _log.warning(
                "refusing %s: this address has %d connections (max.connections.per.ip)",
                connection.peer,
                self._from[address],
            )
            connection.abort()
            return
        if len(self._connections) >= self._most_connections() and not self._make_room(connection):
            self.counters.refused += 1
            self._log_crowd("refusing %s", connection)
            connection.abort()
            return
        delay = self._delay(address, connection)
        if delay is None:
            self.counters.refused += 1
            self._log_crowd("refusing %s", connection, _QUICK)
            connection.abort()
            return
        self.counters.accepted += 1
        self._connections[connection] = None
        self._from[address] += 1
        self._strangers[connection] = None
        if not self.serving:
            connection.begin_pause(Pause.STARTING)
        if delay > 0:
            self.delayed += 1
            connection.mute(delay)
        if self._timer is None:
            self._arm()

    def _is_apart(self, connection: ClientConnection) -> bool:
        """Whether it uses the inter-broker listener, while clients have others.

        As in Kafka, limits for all connections together do not apply there: otherwise a crowd of
        clients could cut followers off.
        """
        return len(self._listeners) > 1 and connection.shared.listener == self.shared.listener

    def _delay(self, address: str, connection: ClientConnection) -> float | None:
        """Seconds until a new connection is served; None: it is rejected."""
        now, limits = self.shared.now(), kept(self.broker.image)
        if limits:
            rate = connection_rate_of(limits, address)
            if rate is not None and not self._rates.admits(now, address, rate):
                return None
        if self._is_apart(connection):
            return 0.0
        rate_of_all = self.broker.number_now("max.connection.creation.rate")
        return 0.0 if rate_of_all == INT_MAX else self._rates.delay(now, rate_of_all)

    def _make_room(self, newcomer: ClientConnection) -> bool:
        """Close a connection so that a new one can be accepted. False if there is none to close.

        The first choice is the oldest one that has not authenticated or not sent a request. So
        silent connections cannot lock anybody out, and brokers speak up long before their turn
        comes. If there is no such connection, a broker takes the place of the client that has been
        idle longest.
        """
        while self._strangers:
            oldest, _ = self._strangers.popitem(last=False)
            if oldest.is_known:
                continue
            self._send_away(oldest, "closing %s, which has been idle")
            return True
        if not self._is_apart(newcomer):
            return False
        clients = (each for each in self._connections if not self._is_apart(each))
        now = self.shared.now()
        idlest = max(clients, key=lambda each: each.idle_seconds(now), default=None)
        if idlest is None:
            return False
        self._send_away(idlest, "closing %s to make room for a broker")
        return True

    def _send_away(self, connection: ClientConnection, what: str) -> None:
        self._log_crowd(what, connection)
        self.on_closed(connection)  # now, not when the event loop gets to it
        connection.abort()

    def _log_crowd(self, what: str, connection: ClientConnection, why: str = _FULL) -> None:
        """At most one line a minute for each reason, because there may be thousands."""
        self._turned_away[why] += 1
        now = self.shared.now()
        if now - self._logged_at.get(why, -inf) < CROWDED_LOG_INTERVAL:
            return
        _log.warning(
            what + ": %d connections are open, " + why + "; turned away so far: %d",
            connection.peer,
            len(self._connections),
            self._turned_away.pop(why),
        )
        self._logged_at[why] = now

    def on_known(self, connection: ClientConnection) -> None:
        """The connection has been authenticated."""
        self._strangers.pop(connection, None)

    def on_closed(self, connection: ClientConnection) -> None:
        self._strangers.pop(connection, None)
        if self._connections.pop(connection, 0) is None:
            self.counters.closed += 1
            address = _address_of(connection)
            self._from[address] -= 1
            if not self._from[address]:
                del self._from[address]

    def dismiss(self) -> None:
        """Close the connections of users who could not authenticate any more."""
        for connection in list(self._connections):
            session = connection.login.session
            if session is None or not session.outdated:
                continue
            if session.is_broker:  # it has reconnected, and only waits for its last responses here
                connection.retire()
            else:
                # An earlier request may be the one that changed the user, so it gets its response.
                _log.info(
                    "closing %s: its user was deleted, or has a new password", connection.peer
                )
                connection.retire(within=LAST_ANSWERS)

    def send_refused_away(self, age: float) -> None:
        """Close the connections of refused clients, unless younger than ``age`` seconds."""
        now, refused = self.broker.world.clock.monotonic(), self.broker.refused_clients
        clients = [c for c in self._connections if c.peer in refused and now - c.opened_at > age]
        for connection in clients:
            connection.abort()
        if clients:
            _log.warning(
                "closed %s to clients: no controller answers, and other brokers may lead by now",
                counted(len(clients), "connection"),
            )

    def _arm(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(SWEEP_INTERVAL, self._sweep)

    def _time_to_arrive(self, connection: ClientConnection) -> float:
        """Seconds for its incomplete request. It earns none if it stalls, or holds up others."""
        silent_for = self.shared.now() - connection.read_at
        if silent_for > PARTIAL_FRAME_TIMEOUT or self.receiving.is_full:
            return PARTIAL_FRAME_TIMEOUT
        return PARTIAL_FRAME_TIMEOUT + min(connection.partial_bytes / _SLOWEST_RATE, _EARNED_MAX)

    def _sweep(self) -> None:
        """Runs only while there are connections."""
        self._timer = None
        now, idle_max = self.broker.world.clock.monotonic(), self._idle_max()
        self.dismiss()  # an old secret may have expired
        for connection in list(self._connections):
            since = connection.partial_since
            if since is not None and now - since > self._time_to_arrive(connection):
                _log.warning(
                    "closing %s: a request was still incomplete after %d s",
                    connection.peer,
                    now - since,
                )
                connection.abort()
            elif (
                self.serving
                and connection.login.session is not None
                and connection.login.session.user is None
                and now - connection.opened_at > LOGIN_TIMEOUT
            ):
                _log.warning(
                    "closing %s: it did not authenticate within %d s",
                    connection.peer,
                    LOGIN_TIMEOUT,
                )
                connection.abort()
            elif connection.paused and now - connection.last_used > idle_max:
                _log.warning("closing %s: it does not read its responses", connection.peer)
                connection.abort()
            elif connection.idle_seconds(now) > idle_max:
                _log.debug("closing %s: idle", connection.peer)
                connection.close()
        self.broker.quotas.forget(self.shared.now())
        self._rates.forget(self.shared.now())
        if self._connections:
            self._arm()

    def stop_accepting(self) -> None:
        for listener in self._listeners:
            listener.close()
        self._listeners.clear()

    async def close(self) -> None:
        """Stop listening, flush written data and close every connection."""
        self.stop_accepting()
        if self._timer is not None:
            self._timer.cancel()
        for connection in list(self._connections):
            connection.close()
        await asyncio.sleep(0)
        for connection in list(self._connections):
            connection.abort()
        self._connections.clear()
        self._strangers.clear()


def _address_of(connection: ClientConnection) -> str:
    """In the form in which limits of single addresses are stored."""
    return canonical(connection.peer.rpartition(":")[0])
