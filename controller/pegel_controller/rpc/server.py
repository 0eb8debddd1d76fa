"""The controller listener: identifies peers, then dispatches their requests."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import NoReturn, Protocol

from pegel.errors import in_words
from pegel.metrics.listener import ListenerCounters
from pegel.protocol.errors import ErrorCode
from pegel.protocol.schema import Buffer
from pegel.runtime import World
from pegel.runtime.logging.log_events import LogLimit
from pegel.runtime.networks.network import Listener
from pegel.runtime.scheduling.timeouts import end_tasks
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.framing import (
    MAX_HELLO_BYTES,
    MAX_RPC_FRAME_BYTES,
    Frame,
    RpcConnection,
    RpcRefusedError,
)
from pegel_controller.rpc.hello import (
    CALLER,
    HELLO,
    PING,
    ROLE_BROKER,
    ROLE_CONTROLLER,
    WRONG_NODE,
    HelloRequest,
    HelloResponse,
)
from pegel_controller.rpc.kafka_clients import turn_away
from pegel_controller.rpc.links import log_id_in
from pegel_controller.rpc.messages import METHODS, Methods
from pegel_controller.rpc.node_messages import UNREACHABLE_MAX
from pegel_controller.rpc.proof import PROVE, NodeSecrets, ProveRequest, Question

_log = logging.getLogger("pegel.controller")

# A peer needs one or two; leaked connections must not exhaust the node.
MAX_CONNECTIONS = 1_000
# Requests of one connection that are still waiting for a response.
MAX_IN_FLIGHT = 256


class RpcService(Protocol):
    """What the listener serves. ``node_id``: the id of this controller."""

    @property
    def node_id(self) -> int: ...

    def greet(self, hello: HelloRequest) -> HelloResponse:
        """Raises RpcRefusedError for a peer that does not belong to this cluster."""
        ...

    def serve(self, connection: RpcConnection, method: str, request: Wire) -> Awaitable[Wire]:
        """The response. Raises RpcRefusedError."""
        ...

    def on_raft_message(self, peer_id: int, payload: bytes, log_id: str) -> None:
        """Raises RaftError or ValueError if it is not a valid message."""
        ...

    def on_ping(self, peer_id: int, unreachable: Sequence[int]) -> None:
        """A controller is alive, and cannot reach the nodes in ``unreachable``."""
        ...

    def on_peer_closed(self, connection: RpcConnection, reason: str) -> None:
        """A peer that had said hello has disconnected."""
        ...


def unreachable_of(body: object) -> list[int]:
    """Return the nodes that the sender of a ping cannot reach; none if the ping lists none."""
    match body:
        case [[*named], *_]:
            node_ids = [node_id for node_id in named if type(node_id) is int]
            return node_ids[:UNREACHABLE_MAX] if len(node_ids) == len(named) else []
    return []


class _Accepted(RpcConnection):
    """Adds its traffic to the counters of its listener."""

    def __init__(self, server: RpcServer) -> None:
        super().__init__(server, MAX_HELLO_BYTES)
        self._server = server
        self._counters = server.counters

    def on_connected(self) -> None:
        self._server.on_opened(self)

    def on_frame(self, frame: memoryview) -> None:
        # Responses must not pile up for a client that does not read them.
        if not self.peer_role and not self.paused and (response := turn_away(frame)):
            self.write(response)
        else:
            super().on_frame(frame)

    def buffer_updated(self, nbytes: int) -> None:
        self._counters.received_bytes += nbytes
        super().buffer_updated(nbytes)

    def write(self, buffers: Sequence[Buffer]) -> int:
        size = super().write(buffers)
        self._counters.sent_bytes += size
        return size

    def on_broken(self, reason: str) -> None:
        self._counters.protocol_errors += 1
        super().on_broken(reason)


class RpcServer:
    """Accepts connections on ``host:port`` and serves ``service``.

    Args:
        strangers_max: connections that may be open without having said hello. Peers say it at once;
            when the limit is reached, the connection that has been silent for longest is closed.
        secrets: peers must prove that they know one of these.
        methods: the types of requests and responses, by name.
    """

    def __init__(
        self,
        world: World,
        service: RpcService,
        strangers_max: int = MAX_CONNECTIONS,
        secrets: NodeSecrets | None = None,
        methods: Methods = METHODS,
        refusal_of: Callable[[str], str] = lambda _host: "",
    ) -> None:
        """``refusal_of(host)`` says why a peer that proves no secret may not come from there."""
        self._refusal_of = refusal_of
        self._methods = methods
        self._secrets = secrets
        self._log_limit = LogLimit(world.clock.monotonic)
        # Peers that were asked for a proof, with their hello and the challenge.
        self._asked: dict[RpcConnection, tuple[HelloRequest, Question]] = {}
        self._proved: dict[RpcConnection, bytes] = {}
        self.counters = ListenerCounters()
        # The IP address from which each controller has last connected.
        self.controller_hosts: dict[int, str] = {}
        self._strangers_max = strangers_max
        self._strangers: dict[RpcConnection, None] = {}
        self._world = world
        self._service = service
        self._listener: Listener | None = None
        # In order of arrival: the order in which they are closed must not depend on memory
        # addresses.
        self._connections: dict[RpcConnection, None] = {}
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._in_flight: dict[RpcConnection, int] = {}

    async def start(self, host: str, port: int) -> tuple[str, int]:
        """Listen; returns the bound address. Raises OSError."""
        self._listener = await self._world.network.listen(partial(_Accepted, self), host, port)
        return self._listener.address

    async def close(self) -> None:
        """Stop listening, close every connection, cancel requests in progress."""
        if self._listener is not None:
            self._listener.close()
        for connection in list(self._connections):
            connection.drop("this controller is closing")
        self._connections.clear()
        await end_tasks(self._tasks)

    def connections(self, role: str) -> list[RpcConnection]:
        """Connections of peers with this ``role``, ordered by node id."""
        found = [c for c in self._connections if c.peer_role == role and not c.closed]
        return sorted(found, key=lambda c: c.peer_id)

    def connected_brokers(self) -> set[int]:
        return {c.peer_id for c in self.connections(ROLE_BROKER)}

    def controller(self, peer_id: int) -> RpcConnection | None:
        """The newest connection that this controller has opened to us."""
        found = [c for c in self.connections(ROLE_CONTROLLER) if c.peer_id == peer_id]
        return found[-1] if found else None

    def disconnect(self, connection: RpcConnection, reason: str) -> None:
        """Close one connection; the service is not notified."""
        self._forget(connection)
        connection.drop(reason)

    def on_opened(self, connection: RpcConnection) -> None:
        crowded = len(self._strangers) >= self._strangers_max
        if self._strangers and (crowded or len(self._connections) >= MAX_CONNECTIONS):
            self.disconnect(next(iter(self._strangers)), "it was idle, and others are waiting")
        if len(self._connections) >= MAX_CONNECTIONS:
            self.counters.refused += 1
            _log.warning("refusing a connection: %d are open", len(self._connections))
            connection.drop("too many connections")
            return
        self.counters.accepted += 1
        self._connections[connection] = self._strangers[connection] = None

    # -- RpcOwner

    def on_rpc_request(self, connection: RpcConnection, frame: Frame) -> None:
        try:
            if frame.method in (HELLO, PROVE):
                (self._greet if frame.method == HELLO else self._on_proof)(connection, frame)
                return
            if not connection.peer_role:
                raise RpcRefusedError(ErrorCode.INVALID_REQUEST, "the first message must be hello")
            if frame.method == PING:
                connection.respond(frame, [])
                if connection.peer_role == ROLE_CONTROLLER:
                    self._service.on_ping(connection.peer_id, unreachable_of(frame.body))
                return
            if frame.method not in self._methods:
                raise RpcRefusedError(
                    ErrorCode.UNSUPPORTED_VERSION, f"there is no method {frame.method!r:.60}"
                )
            if self._in_flight.get(connection, 0) >= MAX_IN_FLIGHT:
                raise RpcRefusedError(
                    ErrorCode.THROTTLING_QUOTA_EXCEEDED, f"{MAX_IN_FLIGHT} requests are waiting"
                )
            try:
                request = self._methods[frame.method][0].from_wire(frame.body)
            except ValueError as error:
                raise RpcRefusedError(ErrorCode.INVALID_REQUEST, str(error)) from None
        except RpcRefusedError as error:
            connection.refuse(frame, error.code, error.message, error.leader_id)
            return
        self._in_flight[connection] = self._in_flight.get(connection, 0) + 1
        task = asyncio.get_running_loop().create_task(self._answer(connection, frame, request))
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)

    def _greet(self, connection: RpcConnection, frame: Frame) -> None:
        try:
            hello = HelloRequest.from_wire(frame.body)
        except ValueError as error:
            raise RpcRefusedError(ErrorCode.INVALID_REQUEST, str(error)) from None
        if hello.is_for_another(self._service.node_id):
            raise RpcRefusedError(WRONG_NODE, f"this is not controller {hello.called_id}")
        secrets = self._secrets
        if secrets is not None and hello.nonce:
            node_id, nonce = self._service.node_id, secrets.new_nonce()
            question = Question(hello.node_id, hello.role, node_id, hello.nonce, nonce)
            self._asked[connection] = hello, question
            proofs = secrets.proofs(question, ROLE_CONTROLLER)
            connection.respond(frame, HelloResponse(node_id, nonce=nonce, proofs=proofs).to_wire())
            return
        if secrets is not None and secrets.required:
            self._refuse(
                f"node {hello.node_id} has no secret: give it the node.secret.file of the others"
            )
        if why := self._refusal_of(connection.peer_host):
            self._refuse(why)
        self._admit(connection, frame, hello)

    def _on_proof(self, connection: RpcConnection, frame: Frame) -> None:
        """The response to the challenge that ``_greet`` sent."""
        asked = self._asked.pop(connection, None)
        if asked is None or self._secrets is None:
            raise RpcRefusedError(ErrorCode.INVALID_REQUEST, "a proof that was not requested")
        hello, question = asked
        try:
            proof = ProveRequest.from_wire(frame.body).proof
        except ValueError as error:
            raise RpcRefusedError(ErrorCode.INVALID_REQUEST, str(error)) from None
        secret = self._secrets.proved(question, CALLER, [proof])
        if secret is None:
            self._refuse(f"node {hello.node_id} has another secret: see node.secret.file")
        assert secret is not None
        self._proved[connection] = secret
        self._admit(connection, frame, hello)

    def _refuse(self, why: str) -> NoReturn:
        """Raises RpcRefusedError."""
        self.counters.protocol_errors += 1
        if self._log_limit.due("stranger") is not None:
            _log.warning("refusing a connection: %s", why)
        raise RpcRefusedError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, why)

    def on_secrets_changed(self) -> None:
        """Close the connections of peers that proved a secret which is no longer valid."""
        known = () if self._secrets is None else self._secrets.known
        for connection, secret in list(self._proved.items()):
            if secret not in known:
                self.disconnect(connection, "its secret was replaced")

    def _admit(self, connection: RpcConnection, frame: Frame, hello: HelloRequest) -> None:
        response = self._service.greet(hello)
        self._strangers.pop(connection, None)
        connection.peer_id, connection.peer_role = hello.node_id, hello.role
        host = connection.peer_host  # read now: a closed connection no longer knows its peer
        if hello.role == ROLE_CONTROLLER:
            self.controller_hosts[hello.node_id] = host
        connection.max_frame_bytes = MAX_RPC_FRAME_BYTES
        connection.respond(frame, response.to_wire())

    async def _answer(self, connection: RpcConnection, frame: Frame, request: Wire) -> None:
        try:
            response = await self._service.serve(connection, frame.method, request)
        except RpcRefusedError as error:
            connection.refuse(frame, error.code, error.message, error.leader_id)
        except Exception as error:  # one request must not bring the controller down
            _log.exception("%s of node %d failed", frame.method, connection.peer_id)
            connection.refuse(frame, ErrorCode.UNKNOWN_SERVER_ERROR, repr(error))
        else:
            connection.respond(frame, response.to_wire())
        finally:
            left = self._in_flight.get(connection, 1) - 1
            if left:
                self._in_flight[connection] = left
            else:
                self._in_flight.pop(connection, None)

    def on_rpc_push(self, connection: RpcConnection, frame: Frame) -> None:
        match frame.body:
            case [bytes(payload), *more] if connection.peer_role and frame.method == "raft":
                try:
                    self._service.on_raft_message(connection.peer_id, payload, log_id_in(more))
                except Exception as error:  # a peer's malformed message costs only its connection
                    self.counters.protocol_errors += 1
                    _log.warning(
                        "controller %d sent an invalid message: %s",
                        connection.peer_id,
                        in_words(error),
                    )
                    self.disconnect(connection, "nonsense")
            case _:
                self.counters.protocol_errors += 1
                self.disconnect(connection, "an unknown message")

    def on_rpc_closed(self, connection: RpcConnection, reason: str) -> None:
        self._forget(connection)
        if connection.peer_role:
            self._service.on_peer_closed(connection, reason)
        elif self._log_limit.due("no handshake") is not None:
            _log.info("dropped a connection that never sent a handshake: %s", reason)

    def _forget(self, connection: RpcConnection) -> None:
        for known in (self._strangers, self._asked, self._proved):
            known.pop(connection, None)
        if self._connections.pop(connection, 0) is None:
            self.counters.closed += 1
