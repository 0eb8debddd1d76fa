"""The page's own process, separate from the nodes of ``pegel up``."""

from __future__ import annotations

import asyncio
import json
import logging
import random
import socket
from collections.abc import Callable, Mapping
from contextlib import suppress

from pegel.client import AsyncClient
from pegel.config import ClientOptions
from pegel.errors import ConnectionFailedError, PegelError
from pegel.metrics.access import Access
from pegel.metrics.http import HttpServer, text_page
from pegel.metrics.listener import ListenerCounters
from pegel.runtime import World
from pegel.runtime.clock import RealClock
from pegel.runtime.disks.disk import RealDisk, ThreadDiskQueue
from pegel.runtime.networks.network import Listener, RealNetwork, accept_at
from pegel.text.parsing.ack_modes import parse_acks
from pegel_addons.page.broker.routes import schemas_of
from pegel_addons.page.local.load import PARTITION, TOPIC, ProbeLoad
from pegel_addons.page.local.owner import OwnerLogin, is_accepted
from pegel_addons.page.local.timeline import failure_timeline
from pegel_addons.page.site.answers import Answer, answers
from pegel_addons.page.site.arguments import ArgumentError, Arguments
from pegel_addons.page.site.live import Live
from pegel_addons.page.site.shared_client import SharedClient
from pegel_addons.page.site.site import PageSite
from pegel_broker.config.node_config import NodeConfig
from pegel_broker.node.isolation import IS_POSSIBLE
from pegel_broker.security.tls import NodeNetworks, NodeTls
from pegel_controller.config import value_now
from pegel_controller.metadata import MetadataImage
from pegel_deploy.local_cluster.cluster_page import CommandResult, NodeAction, NodeCommand

_log = logging.getLogger("pegel.page")

# After this time, a producer that waits for a hanging broker tries another one.
_REQUEST_TIMEOUT = 3.0


class _InheritedNetwork(RealNetwork):
    """Uses the sockets on which ``pegel up`` already listens."""

    def __init__(self, listening: list[socket.socket]) -> None:
        self._listening = listening

    async def listen(
        self, factory: Callable[[], asyncio.BaseProtocol], host: str, port: int
    ) -> Listener:
        return accept_at(factory, self._listening)


class NodeControl:
    """Sends commands about nodes to ``pegel up``, one at a time."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._lock = asyncio.Lock()
        self._replies: asyncio.Queue[bytes] = asyncio.Queue()

    async def listen(self) -> None:
        """Run until ``pegel up`` has exited, or wants this process to exit."""
        while line := await self._reader.readline():
            self._replies.put_nowait(line)

    async def order(self, act: str, node: int = 0) -> CommandResult:
        async with self._lock:
            self._writer.write(json.dumps(NodeCommand(act=act, node=node)).encode() + b"\n")
            found: CommandResult = json.loads(await self._replies.get())
            return found


class FaultPage:
    """The additional requests of a page that can break nodes."""

    def __init__(self, foreman: NodeControl, load: ProbeLoad, live: Live, clock: RealClock) -> None:
        self._foreman, self._load, self._live, self._clock = foreman, load, live, clock
        self._pressed: tuple[int, int, str] | None = None  # time, node, action
        self._changed_ms = clock.wall_ms()  # when a node or the load was last switched

    def answers(self) -> Mapping[str, Answer]:
        return {
            "workshop": Answer("GET", Access.LOOK, self._tell),
            "order": Answer("POST", Access.CHANGE, self._order),
            "load": Answer("POST", Access.CHANGE, self._switch),
            "count": Answer("POST", Access.CHANGE, self._count),
        }

    async def _tell(self, _client: AsyncClient, given: Arguments) -> Mapping[str, object]:
        """``since``: the page already has the points of the chart before this."""
        self._load.on_look()
        reply = await self._foreman.order(NodeAction.TELL)
        story = None
        if self._pressed is not None:
            at, node, act = self._pressed
            # With acks=0, writes continue whatever happens.
            heard = [] if self._load.acks == "0" else self._load.acknowledged_ms
            steps = failure_timeline(at, node, PARTITION, self._live.news, heard)
            story = {"at_ms": at, "node": node, "act": act, "steps": steps}
        since = given.number("since", 0)
        return {
            "nodes": reply["nodes"],
            "situation": self._situation(reply),
            "can_cut": IS_POSSIBLE,
            "story": story,
            "topic": TOPIC,
            "load": {
                "on": self._load.is_on,
                "acks": self._load.acks,
                "points": [point for point in self._load.points if point[0] >= since],
            },
        }

    def _situation(self, reply: CommandResult) -> str:
        """Return a text that changes with whatever outdates a count of the records."""
        return json.dumps([self._changed_ms, reply["nodes"]])

    async def _order(self, _client: AsyncClient, given: Arguments) -> Mapping[str, object]:
        act, node = given.text("act"), given.number("node")
        if act not in set(NodeAction):
            raise ArgumentError(f"act must be one of {', '.join(NodeAction)}, not {act!r:.40}")
        if breaks := act in {NodeAction.KILL, NodeAction.PAUSE, NodeAction.CUT}:
            self._load.listen_anew()
            self._pressed = self._clock.wall_ms(), node, act
        self._changed_ms = self._clock.wall_ms()
        reply = await self._foreman.order(act, node)
        if reply["error"]:
            if breaks:
                self._pressed = None
            raise ArgumentError(reply["error"])
        return {"nodes": reply["nodes"]}

    async def _switch(self, _client: AsyncClient, given: Arguments) -> Mapping[str, object]:
        self._changed_ms = self._clock.wall_ms()
        if not given.has("on"):
            await self._load.stop()
            return {"on": False}
        try:
            acks = str(parse_acks(given.text("acks", "all")))
        except ValueError as error:
            raise ArgumentError(str(error)) from None
        try:
            await self._load.start(acks)
        except ConnectionFailedError:
            raise ArgumentError("no broker responds: start one, then the load") from None
        return {"on": True}

    async def _count(self, _client: AsyncClient, _given: Arguments) -> Mapping[str, object]:
        situation = self._situation(await self._foreman.order(NodeAction.TELL))
        try:
            return {**await self._load.count(), "situation": situation}
        except (ConnectionFailedError, TimeoutError):
            raise ArgumentError("the records cannot be read now: start the brokers first") from None


async def _serve(
    bootstrap: str,
    config: NodeConfig,
    owner: OwnerLogin | None,
    listening: list[socket.socket],
    orders: socket.socket,
) -> None:
    clock = RealClock()
    world = World(
        clock, _InheritedNetwork(listening), RealDisk(), ThreadDiskQueue, random.SystemRandom()
    )
    encryptions = NodeTls(
        world.disk.read_small,
        lambda name, listener: value_now(MetadataImage(), config.settings, name, listener=listener),
    )
    if config.has_certificate_at(""):
        encryptions.at("").contexts  # noqa: B018 (from now on there is one to be shown)
    networks = NodeNetworks(world, encryptions)
    counters = ListenerCounters()
    to_brokers = networks.of_broker(
        config.listeners[0].name,
        lambda _host, _port: config.encrypts_clients,
        lambda: counters,
        encrypted=False,
    ).network

    def open_client(password: str = "") -> AsyncClient:
        """Raises PegelError."""
        return AsyncClient(
            bootstrap,
            network=to_brokers,
            credentials=None if owner is None else owner.credentials(config, password),
            options=ClientOptions(client_id="page", request_timeout=_REQUEST_TIMEOUT),
        )

    reader, writer = await asyncio.open_connection(sock=orders)
    live = Live(open_client, clock, shows_groups=True, apart=PARTITION)
    load = ProbeLoad(open_client, clock)
    foreman = NodeControl(reader, writer)
    workshop = FaultPage(foreman, load, live, clock)
    site = PageSite(
        live,
        SharedClient(open_client),
        lambda: (Access.CHANGE, ()),
        {"workshop": True},
        {**answers(schemas_of(config, clock)), **workshop.answers()},
    )

    async def close_clients() -> None:
        await site.close()
        with suppress(PegelError):  # Records of the load can no longer be sent.
            await load.close()

    async def ask_brokers(password: str) -> bool | None:
        return await is_accepted(lambda: open_client(password))

    about = text_page("the live page of a cluster: open it in a browser\n")
    server = HttpServer(
        networks.of_pages(counters, encrypted=False).network,
        ThreadDiskQueue,
        {"/": lambda _request: about},
        {},
        counters,
        None if owner is None else owner.authenticator(world, ask_brokers, close_clients),
        site=site,
    )
    await server.start("", 0)
    try:
        await foreman.listen()
    finally:
        await site.close()
        await server.close()
        await load.close()


def run_page(
    bootstrap: str,
    config: NodeConfig,
    owner: OwnerLogin | None,
    listening: list[socket.socket],
    orders: socket.socket,
) -> None:
    """Run until the other end of ``orders`` is closed; ``config`` is that of any node.

    ``owner``: the only user who may access the page, if clients must authenticate.
    """
    import uvloop

    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        runner.run(_serve(bootstrap, config, owner, listening, orders))
