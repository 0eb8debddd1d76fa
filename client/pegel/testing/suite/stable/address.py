"""Ports that last as long as the test process, and whose connections each fixture takes over.

A test's own ports close with the test, which shuts out every client that it leaves behind. These
ports are for the clients that an application keeps on purpose. While there are any, a fixture
continues in their ``Namespace``, so that they keep their leaders, groups and positions.
"""

from __future__ import annotations

import asyncio
import socket
from collections import deque
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from typing import NamedTuple

from pegel.client import AsyncClient
from pegel.errors import PegelError
from pegel.protocol.api_keys import ApiKey
from pegel.runtime.networks.free_ports import HOST
from pegel.runtime.networks.network import Listener, accept_at, listen_on_loopback
from pegel.testing.suite import real_time
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.proxy.connection import Connection
from pegel.testing.suite.proxy.proxy import Address, Proxy
from pegel.testing.suite.stable.entrance import Entrance
from pegel.testing.suite.stable.lingering import flush_producers
from pegel.testing.suite.stable.namespace import Namespace
from pegel.testing.suite.state.leaders import brokers_agree
from pegel.testing.suite.state.snapshots import EMPTY, State, new_names, put_back, take

# Producers count as drained after a pause that is well above their usual linger time of 5 ms.
_QUIET_SECONDS, _DRAIN_SECONDS_MAX = 0.025, 1.0


class Fixture(NamedTuple):
    """What the address needs from a fixture.

    Attributes:
        begin_anew: called when the proxy has other data, which begins with this state.
        finish: gives the lasting consumers a moment to handle the fixture's records.
    """

    begin_anew: Callable[[Proxy, State], None]
    finish: Callable[[], Awaitable[None]]


class StableAddress:
    """Leads to one fixture at a time. Use it only in the session's event loop.

    Args:
        outside: where the address leads between fixtures.
        discard: deletes everything with these names.

    Attributes:
        warnings: those that have not been shown yet; any thread may take them.
    """

    def __init__(
        self,
        entrance: Entrance,
        brokers: Sequence[Address],
        client: AsyncClient,
        outside: Proxy,
        discard: Callable[[Names, Iterable[str]], None],
    ) -> None:
        self.warnings: deque[str] = deque()
        self.proxy = self._outside = outside
        self._client = client
        self._discard = discard
        self._fixtures: dict[Proxy, Fixture] = {}
        self._ports: dict[tuple[int | None, Address], int] = {}
        self._servers: list[Listener] = []
        self._stuck: set[int] = set()  # producers that could not be flushed
        self.follow(outside)
        self._listen(entrance.take(), brokers, None)

    async def enter(self, proxy: Proxy, fixture: Fixture) -> None:
        self._fixtures[proxy] = fixture
        await self._lead_to(proxy, EMPTY)

    async def leave(self, proxy: Proxy) -> None:
        """Call this before the proxy is closed."""
        try:
            if proxy is self.proxy:
                proxy.wind_down()
                if proxy.lasting:
                    self._stuck = await asyncio.to_thread(flush_producers, self._stuck)
                await self.finish()
        finally:
            del self._fixtures[proxy]
        if proxy is self.proxy:
            self._outside.rename(new_names().prefix)
            await self._lead_to(self._outside, EMPTY)

    async def resume(self) -> None:
        """Return to the latest fixture of a wider scope, which a narrower one has displaced."""
        if self._fixtures and self.proxy is self._outside:
            proxy = next(reversed(self._fixtures))
            names = Names(proxy.names.prefix)
            await self._lead_to(proxy, None)
            if proxy.names.prefix != names.prefix:
                self._discard(names, ())

    async def restore(self, state: State) -> None:
        """Replace the current fixture's data in place."""
        await self.finish()
        await self._hand_over(self.proxy, state)

    async def finish(self) -> None:
        """Give the lasting clients a moment to complete their work in the current fixture."""
        await self.drain()
        if self.proxy in self._fixtures and self.namespace.clients.lasting_members:
            await self._fixtures[self.proxy].finish()
            await self.drain()

    async def drain(self) -> None:
        """Give the records that are on their way a moment to reach the current fixture."""
        deadline = real_time.monotonic() + _DRAIN_SECONDS_MAX
        while (since := real_time.monotonic()) < deadline:
            await asyncio.sleep(_QUIET_SECONDS)
            if not any(one.has_produced_since(since) for one in self.proxy.lasting):
                return

    async def close(self) -> None:
        for server in self._servers:
            server.close()
        await self._outside.close()
        self._discard(self.namespace.names, ())

    def listener_address(self, port_set: int | None, host: str, port: int) -> Address:
        """Return the lasting address of a broker; opened on first use."""
        if (key := (port_set, (host, port))) not in self._ports:
            sockets = listen_on_loopback(0)
            self._ports[key] = sockets[0].getsockname()[1]
            self._listen(sockets, [(host, port)], port_set)
        return HOST, self._ports[key]

    async def _lead_to(self, proxy: Proxy, state: State | None) -> None:
        """Switch to a proxy that has this state; None if its state has to be read."""
        previous = self.proxy
        if proxy is not self._outside:
            await self.finish()
            await self.namespace.adopt_topics()
        if not self.namespace.is_needed():
            if previous is self._outside:
                self._discard(self.namespace.names, ())
            self.follow(proxy)
            return
        if previous not in self._fixtures:
            await self._hand_over(proxy, state or await take(self._client, proxy.names))
            return
        self._warn(
            "clients were kept while several kafka fixtures were active: they use the topics of "
            "the latest fixture, and the wider one continues with a copy of its data"
        )
        names, displaced = new_names(), await self.namespace.take()
        await put_back(self._client, names, displaced)
        await self._hand_over(proxy, EMPTY)
        previous.rename(names.prefix)
        self._fixtures[previous].begin_anew(previous, displaced)

    def follow(self, proxy: Proxy) -> None:
        """Lead to the data that the proxy has; no client knows the previous data."""
        self.namespace: Namespace = Namespace(self._client, proxy, self._announce, self._warn)
        self._attach(proxy)

    async def _hand_over(self, proxy: Proxy, state: State) -> None:
        """Clear the namespace while its clients wait, and give it to the proxy with this state."""
        previous, namespace = self.proxy, self.namespace
        async with previous.standing_still():
            try:
                await namespace.clear()
            finally:
                proxy.rename(namespace.names.prefix)
                proxy.clients, proxy.origins = namespace.clients, namespace.topics.origins
                self._attach(proxy)
                if proxy in self._fixtures:
                    self._fixtures[proxy].begin_anew(proxy, state)
        await namespace.fill(state)

    def _attach(self, proxy: Proxy) -> None:
        previous, self.proxy = self.proxy, proxy
        previous.keeper, proxy.keeper = None, self.namespace
        proxy.ids |= previous.ids
        self.namespace.is_in_test = proxy is not self._outside
        for connection in previous.lasting:
            connection.move_to(proxy)

    def _announce(self, topic: str) -> None:
        self.proxy.do(self._reconnect_subscribers(topic))

    async def _reconnect_subscribers(self, topic: str) -> None:
        """Make kept members of classic groups see new partitions now, instead of in minutes.

        Clients refresh their metadata when a broker closes a connection; a rebalance follows.
        """
        members = {
            one
            for one in self.namespace.clients.lasting_members
            if one.is_kept and one.joins_with == ApiKey.JOIN_GROUP
            if topic in one.topics or not one.topics  # Its pattern may have matched nothing yet.
        }
        if members:
            with suppress(PegelError):
                await brokers_agree(self._client, self.namespace.names.prefix + topic)
            self.namespace.to_rebalance |= members
            for connection in self.proxy.lasting:
                if any(connection.peer is member.peer for member in members):
                    connection.end()

    def _listen(
        self, sockets: list[socket.socket], to: Sequence[Address], port_set: int | None
    ) -> None:
        candidates = deque(to)

        def connect() -> Connection:
            candidates.rotate()  # a client's next attempt avoids a broker that hangs
            return Connection(self.proxy, list(candidates), self, port_set)

        self._servers.append(accept_at(connect, sockets))

    def _warn(self, text: str) -> None:
        if text not in self.warnings:
            self.warnings.append(text)
