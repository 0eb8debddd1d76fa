"""Ports that last as long as the test process, in front of the proxy of the current test.

A test's own ports close with the test, which shuts out every client that it leaves behind. These
ports are for the clients that an application keeps on purpose.
"""

from __future__ import annotations

import asyncio
import socket
import time
from collections import deque
from collections.abc import Sequence

from pegel.client import AsyncClient
from pegel.cluster.metadata_cache import NOT_THERE
from pegel.protocol.messages.metadata import MetadataRequest, MetadataResponse
from pegel.protocol.messages.produce import ProduceRequest
from pegel.protocol.schema import Message
from pegel.runtime.free_ports import HOST
from pegel.testing.suite import real_time
from pegel.testing.suite.names import replace_addresses
from pegel.testing.suite.proxy import Proxy
from pegel.testing.suite.stable.batches import Batches
from pegel.testing.suite.stable.connection import Connection
from pegel.testing.suite.stable.entrance import Entrance
from pegel.testing.suite.stable.epochs import Epochs
from pegel.testing.suite.stable.members import Members
from pegel.testing.suite.stable.positions import Positions
from pegel.testing.suite.stable.producing import produce
from pegel.testing.suite.stable.route import Address, Route
from pegel.testing.suite.stable.turn import KnownTopics, Turn

# Producers count as drained after a pause that is well above their usual linger time of 5 ms.
_QUIET_SECONDS, _DRAIN_SECONDS_MAX = 0.025, 1.0
_RECONNECT_SECONDS_MAX = 15.0  # librdkafka waits the longest between attempts: about 10 s


class StableAddress:
    """Leads to the latest fixture that is open. Use it only in the session's event loop.

    Args:
        outside: where the address leads while no fixture is open.

    Attributes:
        warnings: those that have not been shown yet; any thread may take them.
    """

    def __init__(
        self, entrance: Entrance, brokers: Sequence[Address], client: AsyncClient, outside: Proxy
    ) -> None:
        self.warnings: deque[str] = deque()
        self.outside = outside
        self._client = client
        self._views: list[Proxy] = []
        self._connections: set[Connection] = set()
        self._cut_off_at: dict[str, float] = {}  # by client id
        self._ports: dict[Address, int] = {}
        self._servers: list[asyncio.Task[asyncio.Server]] = []
        self._known = KnownTopics()
        self._batches = Batches(entrance.opened_ms)
        self._epochs = Epochs()
        self._members = Members()
        self._positions = Positions(self._members)
        self.begin_turn()
        self._listen(entrance.take(), brokers, is_bootstrap=True)

    async def enter(self, view: Proxy) -> None:
        await self.drain()
        self._views.append(view)
        self.begin_turn()

    async def leave(self, view: Proxy) -> None:
        """Call this before the proxy is closed."""
        if view is self.turn.view:
            await self.drain()
        self._views = [other for other in self._views if other is not view]
        if view is self.turn.view:
            self.begin_turn()

    async def drain(self) -> None:
        """Give the records that are on their way a moment to reach the current test."""
        deadline = real_time.monotonic() + _DRAIN_SECONDS_MAX
        while (since := real_time.monotonic()) < deadline:
            await asyncio.sleep(_QUIET_SECONDS)
            if not any(one.is_producing or one.produced_at > since for one in self._connections):
                return

    def begin_turn(self) -> None:
        """Move all connections to the latest fixture, with the names that it has now."""
        view = self._views[-1] if self._views else self.outside
        since = real_time.monotonic() - _RECONNECT_SECONDS_MAX
        self._cut_off_at = {name: at for name, at in self._cut_off_at.items() if at > since}
        self.turn: Turn = Turn(
            view=view,
            prefix=view.names.prefix,
            is_in_test=bool(self._views),
            is_nested=len(self._views) > 1,
            kept={one.client_id for one in self._connections if one.client_id is not None},
            cut_off=set(self._cut_off_at),
            known=self._known,
            client=self._client,
            warn=self._warn,
        )
        # The middle of the pause, so that the rounding of a client's clock makes no difference.
        self._batches.on_turn(self.turn.prefix, real_time.wall_ms() - int(_QUIET_SECONDS * 500))
        self._batches.retain({one.names.prefix for one in (self.outside, *self._views)})
        self._epochs.on_turn()
        for connection in self._connections:
            connection.on_turn()

    async def close(self) -> None:
        for server in await asyncio.gather(*self._servers):
            server.close()
        for connection in list(self._connections):
            connection.end()
        await self.outside.close()

    def on_opened(self, connection: Connection) -> None:
        self._connections.add(connection)

    def on_closed(self, connection: Connection) -> None:
        if connection in self._connections:
            self._connections.remove(connection)
            by_client = connection.transport is None
            if not by_client and connection.client_id is not None:
                self._cut_off_at[connection.client_id] = real_time.monotonic()
            self._positions.on_closed(connection, self.turn.prefix, by_client=by_client)

    async def serve(
        self, connection: Connection, route: Route, request: Message, version: int
    ) -> Message | None:
        """Return the response, if the request has one. Raises OSError."""
        turn = route.turn
        self._epochs.inward(request)
        if isinstance(request, MetadataRequest) and route.client_id in turn.kept:
            turn.provided.update(topic.name for topic in request.topics or () if topic.name)
        if isinstance(request, ProduceRequest):
            # If the test has set its clock back, its own records look like late ones.
            is_set_back = self._batches.is_late(int(time.time() * 1000))
            may_be_late = connection.may_be_late and not is_set_back
            response = await produce(
                route, self._batches, request, version, may_be_late=may_be_late
            )
        elif (response := await self._members.answer(route, request)) is None:
            response = await self._positions.ask(connection, route, request, version)
            self._members.on_response(route, request, response)
        if isinstance(response, MetadataResponse):
            turn.on_metadata(response)
            if connection.first_turn is not turn or not turn.is_in_test:
                self._keep_used_topics(route, response)
        if response is not None:
            self._epochs.outward(response)
            replace_addresses(response, self._door)
        return response

    def _keep_used_topics(self, route: Route, response: MetadataResponse) -> None:
        """Hide from a kept client that its topics are missing, which it may take as fatal."""
        for index, topic in enumerate(response.topics):
            name = topic.name or self._known.name(topic.topic_id)
            if topic.error_code not in NOT_THERE or name in route.turn.topics:
                continue  # it exists, or this test has deleted it
            has_written = (route.client_id, name) in self._known.written
            if has_written or self._positions.has_read_before(route, name):
                response.topics[index] = self._known.as_before(name) or topic

    def _door(self, host: str, port: int) -> Address:
        """Return the lasting address for a port of the current proxy; opened on first use."""
        broker = self.turn.view.behind(port)
        if broker is None:
            return host, port
        if broker not in self._ports:
            listener = socket.create_server((HOST, 0))
            self._ports[broker] = listener.getsockname()[1]
            self._listen(listener, [broker], is_bootstrap=False)
        return HOST, self._ports[broker]

    def _listen(
        self, listener: socket.socket, brokers: Sequence[Address], *, is_bootstrap: bool
    ) -> None:
        candidates = deque(brokers)

        def connect() -> Connection:
            candidates.rotate()  # a client's next attempt avoids a broker that hangs
            return Connection(self, list(candidates), is_bootstrap=is_bootstrap)

        loop = asyncio.get_running_loop()
        self._servers.append(loop.create_task(loop.create_server(connect, sock=listener)))

    def _warn(self, text: str) -> None:
        if text not in self.warnings:
            self.warnings.append(text)
            self.turn.view.on_note(text, False)
