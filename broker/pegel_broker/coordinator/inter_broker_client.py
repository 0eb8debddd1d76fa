"""Requests between the brokers of a cluster, in Kafka's own protocol.

Each type of request has its own connection to each broker. The reason is that the responses on a
connection arrive in order, and a response that waits for a commit must not hold up other types.
"""

from __future__ import annotations

import asyncio
import random
from collections import defaultdict
from collections.abc import Awaitable, Callable

from pegel.cluster.network.backoff import AnswerTimeout
from pegel.cluster.network.pool import ConnectionPool, Endpoint, ask
from pegel.config import ClientOptions
from pegel.errors import ConnectionFailedError, RequestTimeoutError
from pegel.protocol.schema import Message
from pegel.runtime import World
from pegel.runtime.plurals import span
from pegel_broker.security.sasl.sasl import BrokerCredentials
from pegel_controller.metadata import MetadataDelta, MetadataImage

# Seconds to wait for a connection. The timeout is short, so that a restarted broker is reached
# soon. It is still long enough for the kernel to retry the connection after one second.
CONNECT_TIMEOUT = 2.0
_RECONNECT_BACKOFF_MAX = 0.25
# The lower and upper bound, in seconds, of the adaptive timeout for responses. When that timeout
# expires, the connection is replaced, even if the caller would wait longer.
ANSWER_TIMEOUT_MIN, ANSWER_TIMEOUT_MAX = 2.0, 30.0


class InterBrokerClient:
    """Sends requests to any broker, including this one.

    The function ``image`` returns the metadata that has the brokers' addresses. A request to this
    broker needs no socket: it is passed directly to the function ``here``.
    """

    def __init__(
        self,
        world: World,
        node_id: int,
        image: Callable[[], MetadataImage],
        here: Callable[[Message], Awaitable[Message]],
    ) -> None:
        self._world = world
        self._node_id = node_id
        self._image = image
        self._here = here
        self._pool: ConnectionPool | None = None
        # The secret with which the pool authenticates. The secret can change while the cluster is
        # running.
        self._secret = b""
        self._replaced: list[ConnectionPool] = []
        self._timeouts: defaultdict[tuple[int, str], AnswerTimeout] = defaultdict(
            lambda: AnswerTimeout(ANSWER_TIMEOUT_MIN, ANSWER_TIMEOUT_MAX)
        )

    async def ask(
        self, node_id: int, message: Message, timeout: float, *, min_version: int = 0
    ) -> Message:
        """Send a request to a broker, in the newest version that both brokers support.

        ``timeout`` is in seconds. The request may time out earlier than that, and the caller then
        has to retry, although the broker may have processed the request.

        Raises:
            PegelError: the broker cannot be reached, does not respond in time, or supports no
                version >= ``min_version``.
        """
        if node_id == self._node_id:
            try:
                async with asyncio.timeout(timeout):
                    return await self._here(message)
            except TimeoutError:
                raise RequestTimeoutError(f"no answer within {span(timeout)}") from None
        broker = self._image().brokers.get(node_id)
        if broker is None:
            raise ConnectionFailedError(f"broker {node_id} is not registered")
        pool, endpoint = self._connections(), Endpoint(node_id, broker.host, broker.port)
        purpose, clock = message.api_key.name, self._world.clock
        connection, left = await pool.reach(endpoint, purpose, timeout=timeout)
        limit = self._timeouts[node_id, purpose]
        began = clock.monotonic()
        try:
            wait = min(left, limit.seconds)
            answer = await ask(connection, message, Message, timeout=wait, min_version=min_version)
        except RequestTimeoutError:
            limit.on_timeout()
            raise
        limit.on_answer(clock.monotonic() - began)
        return answer

    def on_metadata(self, delta: MetadataDelta) -> None:
        """Replace the connections to brokers that have just been unfenced.

        Such a broker's host may have lost power, or may have a new address. In either case, the old
        connections are dead. Each request type has its own connection, and each of those would take
        seconds to time out.
        """
        for node_id, change in delta.brokers_changed.items():
            old, new = change.old, change.new
            if old is None or new is None or new.fenced or not old.fenced:
                continue
            # If this broker is the one that was unfenced, its connections to all other brokers may
            # be dead.
            for other in self._image().brokers if node_id == self._node_id else (node_id,):
                if self._pool is not None:
                    self._pool.withdraw_all(other)
                for key in [key for key in self._timeouts if key[0] == other]:
                    del self._timeouts[key]

    def _connections(self) -> ConnectionPool:
        image = self._image()
        secret = image.inter_broker_secret
        if self._pool is not None and secret != self._secret:
            self._replaced.append(self._pool)
            self._pool = None
        if self._pool is None:
            self._secret = secret
            options = ClientOptions(
                client_id=f"broker-{self._node_id}",
                connect_timeout=CONNECT_TIMEOUT,
                reconnect_backoff_max=_RECONNECT_BACKOFF_MAX,
                credentials=BrokerCredentials.of(image),
            )
            rng = random.Random(self._world.random.getrandbits(64))
            network, clock, cluster_id = self._world.network, self._world.clock, image.cluster_id
            self._pool = ConnectionPool(network, clock, rng, options, cluster_id=cluster_id)
        return self._pool

    async def close(self) -> None:
        """Close all connections; pending requests fail."""
        for pool in (*self._replaced, self._pool):
            if pool is not None:
                await pool.close()
