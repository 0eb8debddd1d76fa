"""One connection to another broker, which is replaced only if a new one works sooner."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel.cluster.network.backoff import Backoff
from pegel.cluster.network.connection import BrokerIdentity, Connection
from pegel.errors import ConnectionFailedError, PegelError, RequestTimeoutError
from pegel.runtime import Network, World
from pegel.runtime.scheduling.timeouts import retrieve
from pegel_broker.security.sasl.sasl import BrokerCredentials
from pegel_controller.metadata import MetadataImage
from pegel_controller.rpc.dialing import GIVE_UP_AFTER, NoAnswerError, dial

# Seconds after which a response is late.
LATE_AFTER = 2.0
_BACK_OFF_MIN, _BACK_OFF_MAX = 0.010, 0.250

# A connection, and the secret with which it has logged in.
_Opened = tuple[Connection, bytes]


class PeerLink:
    """Connects to broker ``peer_id`` by the rule of ``dial``.

    Attributes:
        patience: the seconds after which the caller should ``doubt`` the connection. A new
            connection also wins if only the request is slow, for example because of the peer's
            disk. So each replacement doubles this time, until responses are fast again.
    """

    def __init__(
        self, world: World, image: Callable[[], MetadataImage], peer_id: int, client_id: str
    ) -> None:
        self.patience = LATE_AFTER
        self._world = world
        self._image = image
        self._peer_id = peer_id
        self._client_id = client_id
        self._connection: Connection | None = None
        self._secret = b""
        self._retired: Connection | None = None  # It has logged in with the previous secret.
        self._renewal: asyncio.Task[None] | None = None
        self._back_off = Backoff(_BACK_OFF_MIN, _BACK_OFF_MAX, world.random)
        self._not_before = 0.0

    @property
    def has_current_secret(self) -> bool:
        """Whether the connection has logged in with the secret that brokers use now."""
        return self._secret == self._image().inter_broker_secret

    async def get(self) -> Connection:
        """Return the connection, once it is open and not in doubt.

        A caller that stops waiting does not end the attempts to connect.

        Raises:
            PegelError: the broker cannot be reached, or rejects the connection.
        """
        connection = self._connection
        if connection is not None and not self.has_current_secret:
            connection.retire()
            self._retired, self._connection = connection, None
        if self._connection is None or self._connection.closed:
            self._renew(None)
        if (renewal := self._renewal) is not None and not renewal.done():
            await asyncio.wait([renewal])
            try:
                if not renewal.cancelled():
                    renewal.result()
            finally:
                del renewal  # The traceback of its error leads here, which would form a cycle.
        if self._connection is None:
            raise ConnectionFailedError(f"the connection to broker {self._peer_id} was closed here")
        return self._connection

    def doubt(self) -> None:
        """Try a new connection, because a response is late.

        If the new connection works before anything arrives on the old one, the old one is closed,
        and its requests fail.
        """
        if self._connection is not None and not self._connection.closed:
            self._renew(self._connection)

    def on_response(self, took: float) -> None:
        """End any doubt: a busy loop may have read the response just before the doubt arose."""
        if self._renewal is not None and self._connection and not self._connection.closed:
            self._renewal.cancel()
            self._renewal = None
        if took < LATE_AFTER / 2:
            self.patience = LATE_AFTER

    def close(self) -> None:
        """End the attempts to connect, and close the connection. ``get`` starts afresh."""
        if self._renewal is not None:
            self._renewal.cancel()
        for connection in (self._connection, self._retired):
            if connection is not None:
                connection.close()
        self._connection = self._retired = self._renewal = None
        self.patience, self._not_before = LATE_AFTER, 0.0

    def _renew(self, doubted: Connection | None) -> None:
        if self._renewal is None or self._renewal.done():
            heard = None if doubted is None else doubted.next_bytes()
            self._renewal = asyncio.create_task(self._dial(heard), name=f"link-{self._peer_id}")
            self._renewal.add_done_callback(retrieve)

    async def _dial(self, heard: asyncio.Future[None] | None) -> None:
        now = self._world.clock.monotonic
        if now() < self._not_before:
            await asyncio.sleep(self._not_before - now())
        try:
            opened = await dial(self._world.network, self._attempt, _discard, unless=heard)
        except (PegelError, NoAnswerError) as error:
            self._not_before = now() + self._back_off.next()
            self._replace(None)
            if isinstance(error, NoAnswerError):
                raise RequestTimeoutError(f"broker {self._peer_id}: {error}") from None
            raise
        self._back_off.reset()
        if opened is not None:
            connection, self._secret = opened
            self._replace(connection)

    def _replace(self, new: Connection | None) -> None:
        old, self._connection = self._connection, new
        if old is not None and not old.closed:
            self.patience = min(2 * self.patience, GIVE_UP_AFTER)
            old.close()

    async def _attempt(self, network: Network) -> _Opened:
        image = self._image()
        broker = image.brokers.get(self._peer_id)
        if broker is None:
            raise ConnectionFailedError(f"broker {self._peer_id} is not registered")
        connection = await Connection.open(
            network,
            self._world.clock,
            broker.host,
            broker.port,
            client_id=self._client_id,
            credentials=BrokerCredentials.of(image),
            expected=BrokerIdentity(image.cluster_id, self._peer_id),
        )
        return connection, image.inter_broker_secret


def _discard(opened: _Opened) -> None:
    opened[0].close()
