"""Mutual authentication of nodes: each end proves that it knows a secret without sending it.

The caller sends a nonce. The other end uses it to prove that it knows the secret, and sends a nonce
of its own. A proof is an HMAC-SHA-256 of both nonces, both identities and the side that makes it,
so it cannot be reused for another challenge. This protects only the handshake; TLS protects what
follows from being modified in transit.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from pegel.protocol.immutable import immutable
from pegel_controller.metadata.wire import Wire
from pegel_controller.raft.packing import pack
from pegel_controller.rpc.framing import RpcConnection

PROVE = "prove"
NONCE_BYTES = 32
# A shorter secret could be guessed from a single proof.
SECRET_LENGTH_MIN = 16
SECRETS_MAX = 10


@immutable
class Question:
    """What both ends know when one of them proves its identity."""

    client_id: int
    client_role: str
    server_id: int
    client_nonce: bytes
    server_nonce: bytes

    def proof(self, secret: bytes, side: str) -> bytes:
        return hmac.digest(secret, pack([side, *_fields(self)]), "sha256")


def _fields(question: Question) -> list[object]:
    return [
        question.client_id,
        question.client_role,
        question.server_id,
        question.client_nonce,
        question.server_nonce,
    ]


@immutable
class ProveRequest(Wire):
    proof: bytes


@dataclass(slots=True)
class NodeSecrets:
    """The secrets that a node knows and accepts.

    Attributes:
        known: the first is the node's own; the others are accepted as well while one replaces
            another.
        required: reject peers that do not prove one of them. If false, such peers are accepted, for
            as long as not every node has its secret.
    """

    known: tuple[bytes, ...] = field(repr=False)
    required: bool
    new_nonce: Callable[[], bytes] = field(repr=False)
    # The connections that this node has opened, with the secret that the other end has proved.
    _called: dict[RpcConnection, bytes] = field(default_factory=dict, init=False, repr=False)

    def on_called(self, connection: RpcConnection, secret: bytes) -> None:
        self._called = {each: used for each, used in self._called.items() if not each.closed}
        self._called[connection] = secret

    def replace(self, known: tuple[bytes, ...]) -> None:
        """Use these secrets, and hang up on the controllers that have proved another one."""
        self.known = known
        for connection, secret in self._called.items():
            if secret not in known:
                connection.abort()

    def proofs(self, question: Question, side: str) -> tuple[bytes, ...]:
        return tuple(question.proof(secret, side) for secret in self.known)

    def proved(self, question: Question, side: str, proofs: Sequence[bytes]) -> bytes | None:
        """Which of our secrets one of ``proofs`` was made with; None if with none of them."""
        for secret in self.known:
            own = question.proof(secret, side)
            if any(hmac.compare_digest(own, proof) for proof in proofs[:SECRETS_MAX]):
                return secret
        return None


def parse_secrets(text: str) -> tuple[bytes, ...]:
    """One secret per line; ``#`` starts a comment. Raises ValueError, which reveals none."""
    found = []
    for number, line in enumerate(text.splitlines(), 1):
        secret = line.strip()
        if not secret or secret.startswith("#"):
            continue
        if len(secret) < SECRET_LENGTH_MIN:
            raise ValueError(f"line {number} has fewer than {SECRET_LENGTH_MIN} characters")
        found.append(secret.encode())
    if not found:
        raise ValueError(
            "it contains no secret: write one, for example with `openssl rand -hex 32`"
        )
    if len(found) > SECRETS_MAX:
        raise ValueError(f"it contains more than {SECRETS_MAX} secrets")
    return tuple(found)
