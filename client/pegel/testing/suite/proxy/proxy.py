"""The proxy between the tested code and the cluster: it reads every message in both directions.

It has one port on this machine for each broker, known only to this test. ``Names`` translates
names, ``Plan`` decides which requests fail, and ``on_exchange`` is called with each request and its
response. If a broker refuses connections, so does its port here.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from pegel.protocol.messages.share_group_heartbeat import ShareGroupHeartbeatRequest
from pegel.protocol.schema import Message
from pegel.runtime.networks.free_ports import HOST, Ports
from pegel.runtime.networks.network import Listener, accept_at, listen_on_loopback
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel.testing.suite.messages.clients import Clients, Member, Peer
from pegel.testing.suite.messages.events import Exchange, OnNote
from pegel.testing.suite.messages.names import Names
from pegel.testing.suite.messages.origins import Origins
from pegel.testing.suite.messages.plan import Plan
from pegel.testing.suite.proxy.frame_pipe import FramePipe, Link
from pegel.testing.suite.proxy.logins import Users
from pegel.testing.suite.proxy.rejoins import Rejoins
from pegel.testing.suite.proxy.sequence_gaps import Gaps
from pegel.types import TopicPartition

_WATCH_INTERVAL = 0.02
_WRITE_SECONDS = 10.0

Address = tuple[str, int]


class Accepted(Protocol):
    """What a proxy needs from a ``Connection``."""

    peer: Peer
    requests: FramePipe

    def is_writing(self) -> bool: ...

    def has_produced_since(self, moment: float) -> bool: ...

    def move_to(self, proxy: Proxy) -> None: ...

    def end_delays(self) -> None: ...

    def end(self) -> None: ...


class Keeper(Protocol):
    """Looks after data that outlasts the proxy. Requests have the cluster's names."""

    def origins_of(self, peer: Peer) -> Origins: ...

    def port_set_for(self, client_id: str) -> int: ...

    async def admit(self, peer: Peer, member: Member | None, request: Any) -> bool:
        """Prepare for a request that joins a group or creates topics; False if it must wait."""

    def on_response(self, peer: Peer, member: Member | None, request: Any, response: Any) -> None:
        """Take note of a response, which has the test's names, and complete it if necessary."""


@dataclass(slots=True)
class _Listener:
    """The port that leads to one broker."""

    port: int
    to: Address
    link: Link = field(default_factory=Link)
    server: Listener | None = None
    closed: bool = False  # the broker refuses connections

    def close(self) -> None:
        self.closed = True
        if self.server is not None:
            self.server.close()


class Proxy:
    """All ports of one test. Use it only in the event loop in which it was created.

    Args:
        on_exchange: called with each request that has been answered, or never will be.
        on_note: called with a sentence, and whether it describes a fault that the test injected.
        prepare: called with each new share group and its topics, by the cluster's names, before
            it has a member.
    """

    def __init__(
        self,
        names: Names,
        on_exchange: Callable[[Exchange], None],
        on_note: OnNote,
        prepare: Callable[[str, Sequence[str]], Awaitable[object]],
        accept: Callable[[Proxy, Sequence[Address]], asyncio.BaseProtocol],
    ) -> None:
        self._accept = accept
        self._prepare = prepare
        self._prepared: dict[str, asyncio.Task[Any]] = {}
        self.names = names
        self.clients = Clients()
        self.origins: Origins = {}
        self.keeper: Keeper | None = None
        self.plan = Plan()
        self.gaps = Gaps()
        self.rejoins = Rejoins()
        self.users = Users()
        self._held: set[asyncio.Task[Any]] = set()
        self.on_exchange = on_exchange
        self.on_note = on_note
        self.connections = 0
        self._ports = Ports()
        self._listeners: dict[Address, _Listener] = {}
        self._tasks: set[asyncio.Task[Any]] = set()
        self._connections: set[Accepted] = set()
        self.ids: dict[Address, int] = {}  # node ids of brokers, by address
        self._stopped: set[Accepted] | None = None  # while the proxy stands still
        self.has_read = False
        self.asked = Counter[int]()  # how many requests there were so far, by API key

    def listener_address(self, host: str, port: int) -> Address:
        """Where this test can reach the broker; opened on first use."""
        return HOST, self.listener_for((host, port)).port

    def listener_for(self, broker: Address) -> _Listener:
        if broker not in self._listeners:
            self._listeners[broker] = _Listener(self._ports.find(1)[0], broker)
            self._open(self._listeners[broker])
        return self._listeners[broker]

    def origin(self, place: TopicPartition) -> int:
        """Return the offset at which the test began in a partition of the cluster."""
        return self.origins.get((self.names.stripped(place.topic), place.partition), 0)

    @property
    def lasting(self) -> list[Accepted]:
        """The connections that came through the stable address."""
        return [one for one in self._connections if one.peer.is_lasting]

    def rename(self, prefix: str) -> None:
        """Map the test's names to other resources from now on; its own clients must reconnect."""
        self._cut_off()
        self.names.prefix = prefix
        self.clients, self.origins = Clients(), {}
        self._prepared.clear()

    def wind_down(self) -> None:
        """Take no more requests of the test's own clients, and end the faults for the others."""
        for listener in self._listeners.values():
            listener.close()
        for one in self._connections.difference(self.lasting):
            one.requests.hold()
        self.mend()
        for one in self.lasting:
            one.end_delays()

    @contextlib.asynccontextmanager
    async def standing_still(self) -> AsyncIterator[None]:
        """Keep all requests and writes from the brokers; then disconnect the test's own clients."""
        self._stopped = stopped = set(self._connections)
        for one in stopped:
            one.requests.hold()
        try:
            await self.settle(_WRITE_SECONDS)
            for _ in range(int(_WRITE_SECONDS / _WATCH_INTERVAL)):
                if not any(one.is_writing() for one in self._connections):
                    break
                await asyncio.sleep(_WATCH_INTERVAL)
            yield
        finally:
            self._stopped = None
            self._cut_off()
            for one in stopped:
                one.requests.release()

    def _cut_off(self) -> None:
        for client in self._connections.difference(self.lasting):
            client.end()

    async def close(self) -> None:
        """Close every port and connection. Safe to call twice."""
        self.plan.clear()
        for listener in self._listeners.values():
            listener.close()
        for client in list(self._connections):
            client.end()
        await end_tasks(self._tasks)
        self._ports.close()

    def do(self, work: Any) -> asyncio.Task[Any]:
        task: asyncio.Task[Any] = asyncio.ensure_future(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def hold(self, work: Any) -> asyncio.Task[Any]:
        """Keep track of work that holds back a request."""
        task = self.do(work)
        self._held.add(task)
        task.add_done_callback(self._held.discard)
        return task

    async def prepared(self, request: Message) -> None:
        """Wait until the share group that this request joins, if any, is ready for members."""
        if isinstance(request, ShareGroupHeartbeatRequest):
            group, topics = request.group_id, request.subscribed_topic_names or ()
            if group not in self._prepared:
                self._prepared[group] = self.do(self._prepare(group, topics))
            await asyncio.wait([self._prepared[group]])

    @property
    def connected(self) -> set[str]:
        """The client ids of all connected clients."""
        return {client.peer.client_id for client in self._connections}

    def mend(self) -> None:
        """Forward requests and responses normally again."""
        self.plan.clear()
        for listener in self._listeners.values():
            listener.link.cut, listener.link.delay = False, 0.0
            listener.link.changed()

    async def settle(self, timeout: float) -> None:
        """Wait until no request is held back any more."""
        if self._held:
            await asyncio.wait(self._held, timeout=timeout)

    def _open(self, listener: _Listener) -> None:
        listener.server = accept_at(
            lambda: self._accept(self, [listener.to]), listen_on_loopback(listener.port)
        )
        listener.closed = False

    def refused(self, listener: _Listener) -> None:
        """The broker is down: refuse further connections too, until it is back."""
        if not listener.closed:
            listener.close()
            self.do(self._watch(listener))

    async def _watch(self, listener: _Listener) -> None:
        while True:
            await asyncio.sleep(_WATCH_INTERVAL)
            with contextlib.suppress(OSError):
                _, writer = await asyncio.open_connection(*listener.to)
                writer.close()
                self._open(listener)
                return

    async def look(self, listener: _Listener) -> None:
        """Check whether the broker is still up after it has closed a connection."""
        try:
            _, writer = await asyncio.open_connection(*listener.to)
            writer.close()
        except ConnectionRefusedError:
            self.refused(listener)
        except OSError:
            pass

    def joined(self, client: Accepted) -> None:
        self._connections.add(client)
        self.clients.peers.add(client.peer)
        if self._stopped is not None and client not in self._stopped:
            self._stopped.add(client)
            client.requests.hold()

    def left(self, client: Accepted) -> None:
        self._connections.discard(client)
