"""RPC messages for adding and removing voters (KIP-853); conventions as in `rpc.messages`. Pure."""

from dataclasses import dataclass

from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change


@dataclass(frozen=True, slots=True)
class AddVoterRequest(Change):
    """`cluster_id` None is not checked.

    `directory`: the id of the directory that should vote; not checked if empty.
    """

    node_id: int
    host: str
    port: int
    cluster_id: str | None = None
    timeout_ms: int = 30_000
    request_id: bytes = b""
    directory: bytes = b""


@dataclass(frozen=True, slots=True)
class RemoveVoterRequest(Change):
    """`directory`: the one that must have the vote, or empty."""

    node_id: int
    cluster_id: str | None = None
    timeout_ms: int = 30_000
    request_id: bytes = b""
    directory: bytes = b""


@dataclass(frozen=True, slots=True)
class ChangeVoterResponse(Wire):
    error: int = 0
    message: str = ""
