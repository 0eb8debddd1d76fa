"""The handshake of every controller RPC connection: each end identifies itself."""

from __future__ import annotations

from dataclasses import replace

from pegel.errors import in_words
from pegel.protocol.errors import ErrorCode
from pegel.protocol.immutable import immutable
from pegel.runtime import Network
from pegel.text.parsing.addresses import write_address
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.dialing import NoAnswerError
from pegel_controller.rpc.framing import (
    RpcClosedError,
    RpcConnection,
    RpcError,
    RpcOwner,
    RpcRefusedError,
)
from pegel_controller.rpc.proof import PROVE, NodeSecrets, ProveRequest, Question

HELLO = "hello"
# Checks that the other end responds.
PING = "ping"
ROLE_BROKER = "broker"
ROLE_CONTROLLER = "controller"
# Which end a proof is from. The responding end uses its role, but callers have the same roles.
CALLER = "caller"
# The error code for a hello that is meant for another controller.
WRONG_NODE = ErrorCode.INVALID_VOTER_KEY


class RpcStrangerError(RpcError):
    """The other end is not the node that was called, or has not proved that it belongs here."""


class RpcNoHandshakeError(RpcError):
    """The address accepts connections, but no controller has answered there."""


def why_unreached(error: OSError | RpcError) -> str:
    """What a failure to connect says about the address, with the likely mistake."""
    if isinstance(error, ConnectionRefusedError):
        return "nothing listens there"
    if isinstance(error, NoAnswerError) and not error.is_reached:
        return "no response; is the host down, or behind a firewall?"
    if isinstance(error, NoAnswerError | RpcNoHandshakeError | RpcClosedError):
        return (
            "it accepts connections, but no controller answers; is that a port for clients or "
            "HTTP, does only one side use TLS, or does the node hang?"
        )
    return in_words(error)


@immutable
class HelloRequest(Wire):
    """``cluster_id`` is empty for a node that has never been part of a cluster.

    ``nonce``: the caller knows a secret, and wants the other end to prove that it does too
    (``proof``). ``version``: of the caller's release. ``features``: the
    highest levels that a controller supports; brokers report theirs when they register.

    The remaining fields tell a controller that has lost its disk about its cluster. ``log_id``: of
    the metadata log that the caller belongs to, if any. ``called_id``: the controller that the
    caller expects at this address. ``controllers``: id, host and port of each, from a controller.

    ``recovery``, ``recovery_time``: from a controller; as in the response. ``is_voter``: the caller
    is a controller whose vote is committed.
    """

    node_id: int
    role: str
    cluster_id: str = ""
    nonce: bytes = b""
    version: str = ""
    features: tuple[tuple[str, int], ...] = ()
    log_id: str = ""
    called_id: int = -1
    controllers: tuple[tuple[int, str, int], ...] = ()
    recovery: str = ""
    is_voter: bool = False
    recovery_time: str = ""

    def is_for_another(self, node_id: int) -> bool:
        """Whether a controller is calling, and means another controller than ``node_id``.

        A name may lead to the wrong node while a DNS cache is out of date. Raft would count that
        node's messages for the one that was called, so both ends refuse such a connection. A
        broker takes whichever controller is active.
        """
        return self.role == ROLE_CONTROLLER and self.called_id not in {-1, node_id}


@immutable
class HelloResponse(Wire):
    """``active``: the responding controller leads.

    ``leader_id`` is the leader that it knows of, or -1; ``leader_host`` and ``leader_port`` are its
    address, for callers that were down when it joined. ``log_id``: of its metadata log; empty if it
    does not know it. ``recovery``: identifies the last recovery of the quorum, if there was one,
    together with ``recovery_time``. ``version``: of its release. ``remembers`` is unused.

    With a ``nonce``, this is not the final response but a challenge, with ``proofs`` made with the
    responder's own secrets; the final response follows after ``prove``.
    """

    node_id: int
    cluster_id: str = ""
    leader_id: int = -1
    active: bool = False
    leader_host: str = ""
    leader_port: int = -1
    remembers: bool = False
    nonce: bytes = b""
    proofs: tuple[bytes, ...] = ()
    log_id: str = ""
    recovery: str = ""
    recovery_time: str = ""
    version: str = ""


async def _greet(
    connection: RpcConnection,
    address: tuple[str, int],
    hello: HelloRequest,
    secrets: NodeSecrets | None,
) -> HelloResponse:
    """Raises RpcError, or ValueError if the response is not a valid hello."""

    async def ask(method: str, request: Wire) -> HelloResponse:
        try:
            response = HelloResponse.from_wire(await connection.call(method, request.to_wire()))
        except RpcRefusedError as error:
            if error.code == WRONG_NODE:
                raise wrong_node() from None
            raise
        if hello.is_for_another(response.node_id):
            raise wrong_node()
        return response

    def wrong_node() -> RpcStrangerError:
        return RpcStrangerError(
            f"another node answers at {write_address(*address)}; if that lasts longer than a DNS "
            "cache, correct the address in controller.quorum.voters"
        )

    if secrets is None:
        return await ask(HELLO, hello)
    hello = replace(hello, nonce=secrets.new_nonce())
    response = await ask(HELLO, hello)
    if response.nonce:
        question = Question(
            hello.node_id, hello.role, response.node_id, hello.nonce, response.nonce
        )
        secret = secrets.proved(question, ROLE_CONTROLLER, response.proofs)
        if secret is not None:
            secrets.on_called(connection, secret)
            return await ask(PROVE, ProveRequest(question.proof(secret, CALLER)))
    if secrets.required:
        why = "has another secret" if response.nonce else "has no secret"
        raise RpcStrangerError(
            f"{write_address(*address)} {why}: node.secret.file must have the same content on all "
            "nodes"
        )
    return await ask(HELLO, replace(hello, nonce=b"")) if response.nonce else response


async def open_rpc(
    network: Network,
    owner: RpcOwner,
    address: tuple[str, int],
    hello: HelloRequest,
    secrets: NodeSecrets | None = None,
) -> tuple[RpcConnection, HelloResponse]:
    """Connect and say hello; with ``secrets`` both ends prove one. The caller sets the time-out.

    Raises:
        ConnectionRefusedError: nothing listens there.
        RpcStrangerError: another node has answered, or one that lacks the secret.
        OSError, RpcError: any other failure, including a rejection.
    """
    connection = RpcConnection(owner)
    try:
        await network.connect(lambda: connection, *address)
        response = await _greet(connection, address, hello, secrets)
    except ValueError as error:
        connection.drop("an invalid handshake")
        raise RpcNoHandshakeError(
            f"{write_address(*address)} sent an invalid handshake: {error}"
        ) from None
    except BaseException:
        connection.drop("the handshake failed")
        raise
    connection.peer_id, connection.peer_role = response.node_id, ROLE_CONTROLLER
    return connection, response


def discard_rpc(opened: tuple[RpcConnection, HelloResponse]) -> None:
    """Close the result of an ``open_rpc`` that has lost its race."""
    opened[0].drop("another connection was quicker")
