"""RPC messages about shared state; conventions as in `rpc.messages`. Pure.

`principal` is the client on whose behalf a broker asks; only the one who opened a session may use
it. "" may use any: there is no authorizer, or it is a super user.
"""

from dataclasses import field

from pegel.protocol.immutable import immutable
from pegel_addons.locks.controller.transaction import StateCompare, StateOperation, StateResult
from pegel_controller.metadata.wire import Wire
from pegel_controller.rpc.change import Change
from pegel_controller.rpc.messages import Methods


@immutable
class ChangeStateRequest(Change):
    """A transaction that may change something; brokers handle all others themselves.

    `writable`: the resources of which the client may delete keys by range; None: all of them.
    `is_crowded`: so many wait behind it that a refusal is better than waiting for the rate's limit.
    `min_revision`: the least revision of the change.
    """

    compares: tuple[StateCompare, ...]
    success: tuple[StateOperation, ...]
    failure: tuple[StateOperation, ...]
    principal: str = ""
    writable: tuple[str, ...] | None = None
    request_id: bytes = b""
    is_crowded: bool = False
    min_revision: int = 0


@immutable
class ChangeStateResponse(Wire):
    """`revision`: that of the change, or the current one if nothing has changed."""

    error: int = 0
    message: str = ""
    throttle_ms: int = 0
    succeeded: bool = False
    revision: int = 0
    results: tuple[StateResult, ...] = field(default=(), repr=False)


@immutable
class ConfirmStateRequest(Wire):
    """How far must a broker be to know of everything that was committed before this request?

    `everywhere`: names of locks. If a topic demands the token of one of them, the response waits
    until no broker can accept an older one.
    """

    everywhere: tuple[str, ...] = ()


@immutable
class ConfirmStateResponse(Wire):
    """`index`: of the metadata log."""

    error: int = 0
    message: str = ""
    index: int = -1


@immutable
class OpenStateSessionRequest(Change):
    """`session_id` 0: the controller chooses one."""

    ttl_ms: int
    name: str = ""
    principal: str = ""
    session_id: int = 0
    request_id: bytes = b""


@immutable
class OpenStateSessionResponse(Wire):
    error: int = 0
    message: str = ""
    throttle_ms: int = 0
    session_id: int = 0


@immutable
class CloseStateSessionRequest(Change):
    session_id: int
    principal: str = ""
    request_id: bytes = b""


@immutable
class CloseStateSessionResponse(Wire):
    error: int = 0
    message: str = ""
    throttle_ms: int = 0


@immutable
class RenewStateSessionsRequest(Wire):
    """`sessions`: session id and principal of each."""

    sessions: tuple[tuple[int, str], ...]


@immutable
class RenewStateSessionsResponse(Wire):
    """`sessions`: id and time to live (ms) of those that have not ended."""

    error: int = 0
    message: str = ""
    sessions: tuple[tuple[int, int], ...] = ()


@immutable
class StateSessionsRequest(Wire):
    pass


@immutable
class StateSessionsResponse(Wire):
    """`sessions`: id of each, and how long it has left (ms)."""

    error: int = 0
    message: str = ""
    sessions: tuple[tuple[int, int], ...] = ()


METHODS: Methods = {
    "change_state": (ChangeStateRequest, ChangeStateResponse),
    "confirm_state": (ConfirmStateRequest, ConfirmStateResponse),
    "open_state_session": (OpenStateSessionRequest, OpenStateSessionResponse),
    "close_state_session": (CloseStateSessionRequest, CloseStateSessionResponse),
    "renew_state_sessions": (RenewStateSessionsRequest, RenewStateSessionsResponse),
    "state_sessions": (StateSessionsRequest, StateSessionsResponse),
}
