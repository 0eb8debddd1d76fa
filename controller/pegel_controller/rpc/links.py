"""Connections between controllers: one outgoing connection to each peer, for Raft messages.

Raft messages have no responses at this level, so connections in use are pinged. While a peer does
not respond, another connection is tried, by the rule of ``dial``.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from pegel.errors import in_words
from pegel.protocol.errors import ErrorCode
from pegel.runtime import Network, World
from pegel.runtime.logging.log_events import LogLimit
from pegel.runtime.scheduling.timeouts import end_tasks, retrieve, time_limit
from pegel.runtime.version import NUMBER
from pegel_controller.rpc.dialing import dial
from pegel_controller.rpc.framing import Frame, RpcConnection, RpcError, RpcRefusedError
from pegel_controller.rpc.hello import (
    PING,
    ROLE_CONTROLLER,
    HelloRequest,
    HelloResponse,
    RpcStrangerError,
    discard_rpc,
    open_rpc,
    why_unreached,
)
from pegel_controller.rpc.proof import NodeSecrets

_log = logging.getLogger("pegel.controller")

RAFT = "raft"
# The first retries follow quickly, so that a crashed peer is known to be dead within milliseconds.
BACK_OFF_MIN = 0.010
BACK_OFF_MAX = 0.250
# All peers are pinged along with the first message after this many seconds; one that does not
# respond for ``SILENCE_MAX`` counts as silent.
PING_INTERVAL = 1.0
SILENCE_MAX = 1.0
LOG_ID_LENGTH_MAX = 64
PROBE_TIMEOUT = 5.0


def log_id_in(more: Sequence[object]) -> str:
    """The id of the sender's metadata log, from the items after a Raft message; "" if unknown."""
    return more[0][:LOG_ID_LENGTH_MAX] if more and isinstance(more[0], str) else ""


class _Link:
    """A connection, and whether the peer responds on it."""

    __slots__ = ("_asked_at", "answer", "connection", "is_suspected", "recovery")

    def __init__(self, connection: RpcConnection, recovery: str = "") -> None:
        self.connection = connection
        self.recovery = recovery  # what this node reported in the handshake
        self.is_suspected = False  # it was silent at the last check
        self._asked_at = float("-inf")
        self.answer: asyncio.Future[list[object]] | None = None

    def ping(self, now: float, unreachable: Sequence[int]) -> None:
        """Ping the peer, unless the last ping is still outstanding."""
        if self._is_answered:
            self._asked_at = now
            # ``once``: a retired connection is kept open until this is answered.
            self.answer = self.connection.call(PING, [list(unreachable)], once=True)
            self.answer.add_done_callback(retrieve)  # any response will do

    def is_silent(self, now: float) -> bool:
        return not self._is_answered and now - self._asked_at > SILENCE_MAX

    @property
    def _is_answered(self) -> bool:
        return self.answer is None or self.answer.done()


class RaftLinks:
    """The ``RaftTransport`` of a controller.

    ``on_refused(peer)`` reports that the peer's process is dead: nothing listens at its address,
    and it has no connection to this node. If it has one, its name only leads to the wrong host.

    If this node cannot reach a peer, it responds on the connection that the peer has opened
    (``incoming``): it may not know the peer's address until it has received that peer's entries.
    Messages that come back on its own connections go to ``on_message``.

    Each message carries ``log_id()``, not only the handshake: a connection may be older than the
    metadata log of either end. ``features``: what this controller supports, for the handshake.

    In the handshake, both ends also report their last ``recovery()`` of the quorum and its
    ``recovery_time()``. The peer's response goes to ``on_recovery``. The caller also says whether
    it ``is_voter()``.
    """

    def __init__(
        self,
        world: World,
        node_id: int,
        peers: Mapping[int, tuple[str, int]],
        *,
        cluster_id: Callable[[], str],
        on_connected: Callable[[int], None],
        on_refused: Callable[[int], None],
        incoming: Callable[[int], RpcConnection | None],
        on_message: Callable[[int, bytes, str], None],
        secrets: NodeSecrets | None = None,
        log_id: Callable[[], str] = str,
        features: tuple[tuple[str, int], ...] = (),
        recovery: Callable[[], str] = str,
        recovery_time: Callable[[], str] = str,
        on_recovery: Callable[[HelloResponse], None] = lambda _response: None,
        is_voter: Callable[[], bool] = bool,
    ) -> None:
        self._world = world
        self._node_id = node_id
        self._peers = {peer: address for peer, address in peers.items() if peer != node_id}
        self._controllers = dict(peers)  # including this one, and without former ones
        self._cluster_id = cluster_id
        self._log_id = log_id
        self._features = features
        self._recovery = recovery
        self._recovery_time = recovery_time
        self._on_recovery = on_recovery
        self._is_voter = is_voter
        self._on_connected = on_connected
        self._on_refused = on_refused
        self._incoming = incoming
        self._on_message = on_message
        self._secrets = secrets
        self._log_limit = LogLimit(world.clock.monotonic)
        self._links: dict[int, _Link] = {}
        self._tasks: dict[int, asyncio.Task[None]] = {}
        self._lost: dict[int, asyncio.Event] = {}
        self._strangers: set[int] = set()  # peers at whose address another node last answered
        self._rejecting: set[int] = set()  # peers that do not count this node as a controller
        self._unreached: dict[int, str] = {}  # why the last attempt to connect to a peer failed
        self._started = False
        self._looked_at = float("-inf")

    def start(self) -> None:
        self._started = True
        for peer in sorted(self._peers):
            self._open(peer)

    def _open(self, peer: int) -> None:
        self._lost[peer] = asyncio.Event()
        self._tasks[peer] = asyncio.create_task(self._keep(peer), name=f"raft-link-{peer}")

    def set_peers(
        self,
        peers: Mapping[int, tuple[str, int]],
        former: Mapping[int, tuple[str, int]] | None = None,
    ) -> None:
        """Controllers have joined, left, or moved to another address.

        ``former`` controllers are still called, but never reported as unreachable.
        """
        before, called = self._peers, {**(former or {}), **peers}
        self._controllers = dict(peers)
        self._peers = {peer: address for peer, address in called.items() if peer != self._node_id}
        if not self._started:
            return
        for peer in sorted(set(before) | set(self._peers)):
            if before.get(peer) == self._peers.get(peer):
                continue
            if peer in self._tasks:
                self._tasks.pop(peer).cancel()
                del self._lost[peer]
                link = self._links.pop(peer, None)
                if link is not None:
                    link.connection.drop("this controller has left or moved")
            if peer in self._peers:
                self._open(peer)

    async def close(self) -> None:
        await end_tasks(self._tasks.values())
        for link in self._links.values():
            link.connection.drop("closing")
        self._links.clear()

    def send(self, peer_id: int, payload: bytes) -> None:
        """Best effort; dropped while there is no connection."""
        link = self._links.get(peer_id)
        if link is None:
            connection = self._incoming(peer_id)
            if connection is not None:
                connection.push(RAFT, [payload, self._log_id()])
            return
        now = self._world.clock.monotonic()
        link.connection.push(RAFT, [payload, self._log_id()])
        if now - self._looked_at >= PING_INTERVAL:
            self._look_around(now)
        self._suspect(peer_id, link, now)

    def _look_around(self, now: float) -> None:
        """Ping all peers, even those without messages to send: they may be needed at any time.

        The pings say which peers do not respond. Only the leader makes use of that.
        """
        self._looked_at = now
        unreachable = self.unreachable()
        for peer, link in list(self._links.items()):
            link.ping(now, unreachable)
            self._suspect(peer, link, now)

    def _suspect(self, peer: int, link: _Link, now: float) -> None:
        if not link.is_suspected and link.is_silent(now):
            link.is_suspected = True
            self._lost[peer].set()

    def unreachable(self) -> list[int]:
        """Peers that do not respond."""
        now = self._world.clock.monotonic()
        peers = sorted(self._peers.keys() & self._controllers.keys() - self._rejecting)
        links = ((peer, self._links.get(peer)) for peer in peers)
        return [peer for peer, link in links if link is None or link.is_silent(now)]

    def attempts(self) -> list[tuple[int, tuple[str, int], str]]:
        """Each other controller's id and address, and why it was not reached; "" if it was."""
        return [
            (peer, address, self._unreached.get(peer, ""))
            for peer, address in sorted(self._controllers.items())
            if peer != self._node_id
        ]

    def finds_stranger(self, peer_id: int) -> bool:
        """Whether another node answers at this peer's address."""
        return peer_id in self._strangers and not self.connected(peer_id)

    def connected(self, peer_id: int) -> bool:
        """Whether a message to this peer would be sent now."""
        return peer_id in self._links

    async def answers_at(self, peer_id: int, address: tuple[str, int]) -> bool:
        """Whether this very controller of this cluster answers at an address that is not in use."""
        try:
            async with time_limit(PROBE_TIMEOUT):
                opened = await self._attempt(peer_id, self._world.network, address)
        except (OSError, RpcError):
            return False
        discard_rpc(opened)
        return opened[1].log_id in {"", self._log_id()}

    def check(self, peer_id: int) -> None:
        """``peer_id`` may have died: try its port at once instead of after the back-off."""
        if peer_id in self._lost and peer_id not in self._links:
            self._lost[peer_id].set()

    def report_recovery(self) -> None:
        """Repeat the handshakes that were made before the last recovery was applied."""
        for peer, link in self._links.items():
            if link.recovery != self._recovery():
                self._lost[peer].set()

    async def _keep(self, peer: int) -> None:
        """Reconnect for as long as this node runs."""
        back_off, lost = BACK_OFF_MIN, self._lost[peer]
        while True:
            lost.clear()
            link = self._links.get(peer)
            if (
                link is not None
                and link.recovery == self._recovery()
                and not link.is_silent(self._world.clock.monotonic())
            ):
                link.is_suspected = False
                await lost.wait()
                back_off = BACK_OFF_MIN
                continue
            recovery = self._recovery()
            try:
                opened = await dial(
                    self._world.network,
                    partial(self._attempt, peer),
                    discard_rpc,
                    unless=link.answer if link is not None and link.recovery == recovery else None,
                    on_late=partial(self._on_unreached, peer),
                )
            except ConnectionRefusedError as error:
                self._on_unreached(peer, error)
                if link is not None and self._links.get(peer) is link:
                    del self._links[peer]
                    link.connection.drop("its process has ended")
                if self._incoming(peer) is None:
                    self._on_refused(peer)
            except (OSError, RpcError) as error:
                self._on_unreached(peer, error)
                stranger = isinstance(error, RpcStrangerError)
                if stranger and self._log_limit.due(peer) is not None:
                    _log.warning("no connection to controller %d: %s", peer, error)
                _log.debug("no connection to controller %d: %s", peer, in_words(error))
            else:
                self._unreached.pop(peer, None)
                self._rejecting.discard(peer)
                if opened is not None:
                    connection, response = opened
                    self._on_recovery(response)
                    if not connection.closed:
                        self._use_connection(peer, connection, recovery)
                back_off = BACK_OFF_MIN
                continue
            try:
                async with time_limit(back_off):
                    await lost.wait()
            except TimeoutError:
                back_off = min(2 * back_off, BACK_OFF_MAX)

    async def _attempt(
        self, peer: int, network: Network, address: tuple[str, int] | None = None
    ) -> tuple[RpcConnection, HelloResponse]:
        hello = HelloRequest(
            self._node_id,
            ROLE_CONTROLLER,
            self._cluster_id(),
            version=NUMBER,
            features=self._features,
            log_id=self._log_id(),
            called_id=peer,
            controllers=tuple((i, *address) for i, address in self._controllers.items()),
            recovery=self._recovery(),
            recovery_time=self._recovery_time(),
            is_voter=self._is_voter(),
        )
        return await open_rpc(network, self, address or self._peers[peer], hello, self._secrets)

    def _on_unreached(self, peer: int, error: OSError | RpcError) -> None:
        self._unreached[peer] = why_unreached(error)
        if isinstance(error, RpcStrangerError):
            self._strangers.add(peer)
        else:
            self._strangers.discard(peer)
        if isinstance(error, RpcRefusedError) and error.code == ErrorCode.INVALID_REQUEST:
            self._rejecting.add(peer)
        else:
            self._rejecting.discard(peer)

    def _use_connection(self, peer: int, connection: RpcConnection, recovery: str = "") -> None:
        """Switch to a new connection."""
        old = self._links.get(peer)
        self._links[peer] = _Link(connection, recovery)
        if old is not None and old.recovery != recovery:
            old.connection.retire("the quorum was recovered")
        elif old is not None:
            _log.info("controller %d was silent, but answers on another connection", peer)
            old.connection.retire("it was silent")
        self._on_connected(peer)

    def _is_current(self, connection: RpcConnection) -> bool:
        link = self._links.get(connection.peer_id)
        return link is not None and link.connection is connection

    # -- RpcOwner

    def on_rpc_request(self, connection: RpcConnection, frame: Frame) -> None:
        connection.refuse(frame, -1, "no requests are accepted here")

    def on_rpc_push(self, connection: RpcConnection, frame: Frame) -> None:
        """Messages from a peer that cannot reach this node on a connection of its own."""
        match frame.body:
            case [bytes(payload), *more] if frame.method == RAFT and self._is_current(connection):
                try:
                    self._on_message(connection.peer_id, payload, log_id_in(more))
                except Exception as error:  # a peer's malformed message costs only its connection
                    _log.warning(
                        "controller %d sent an invalid message: %s",
                        connection.peer_id,
                        in_words(error),
                    )
                    connection.abort()

    def on_rpc_closed(self, connection: RpcConnection, reason: str) -> None:
        if self._is_current(connection):
            _log.debug("connection to controller %d lost", connection.peer_id)
            del self._links[connection.peer_id]
            self._lost[connection.peer_id].set()
