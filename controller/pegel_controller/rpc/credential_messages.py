"""RPC messages for changing SCRAM credentials (KIP-554); conventions as in `rpc.messages`. Pure."""

from dataclasses import dataclass, field

from pegel_controller.metadata.records import NO_RENEWAL, SecretRenewal
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change


@dataclass(frozen=True, slots=True)
class CredentialChange(Wire):
    """One credential of one user, set or (without iterations) deleted."""

    user: str
    mechanism: int
    iterations: int = 0
    salt: bytes = b""
    stored_key: bytes = field(default=b"", repr=False)
    server_key: bytes = field(default=b"", repr=False)


@dataclass(frozen=True, slots=True)
class AlterCredentialsRequest(Change):
    """`first_users`: ignore these changes if the cluster already has users.

    `inter_broker_secret` is stored if there is none yet or if `replaces` is the current one, and
    ignored otherwise.
    """

    changes: tuple[CredentialChange, ...] = ()
    first_users: bool = False
    inter_broker_secret: bytes = field(default=b"", repr=False)
    request_id: bytes = b""
    replaces: bytes = field(default=b"", repr=False)
    renewal: SecretRenewal = NO_RENEWAL


@dataclass(frozen=True, slots=True)
class CredentialResult(Wire):
    user: str
    error: int = 0
    message: str | None = None


@dataclass(frozen=True, slots=True)
class AlterCredentialsResponse(Wire):
    """One result for each user in the request."""

    results: tuple[CredentialResult, ...] = ()
    error: int = 0
    message: str = ""
