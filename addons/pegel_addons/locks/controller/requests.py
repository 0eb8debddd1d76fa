"""RPCs about shared state: changes, linearizable reads, and the sessions of programs."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import Clock
from pegel_addons.locks.controller.control import StateControl
from pegel_addons.locks.controller.fencing_locks import FencingLocks
from pegel_addons.locks.controller.messages import (
    METHODS,
    ChangeStateRequest,
    ChangeStateResponse,
    ConfirmStateRequest,
    ConfirmStateResponse,
    OpenStateSessionResponse,
    RenewStateSessionsRequest,
    RenewStateSessionsResponse,
    StateSessionsRequest,
    StateSessionsResponse,
)
from pegel_addons.locks.controller.pacing import StatePacing
from pegel_controller.control.controller import Controller
from pegel_controller.control.options import ControllerResult
from pegel_controller.metadata.wire import Wire
from pegel_controller.node.answered import response_to
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.propagation import MetadataPropagation
from pegel_controller.rpc.framing import RpcRefusedError

# Changes that may wait for their commit. Raft limits uncommitted entries, and elections of
# partition leaders must never reach that limit because of shared state.
CHANGES_WAITING_MAX = 1_000
# How long to wait until every live broker has applied a change. One that hangs is fenced before.
EVERYWHERE_TIMEOUT = 5.0

_REQUEST_TYPES = frozenset(request for request, _ in METHODS.values())
_RETRIABLE = {
    ErrorCode.NONE,
    ErrorCode.THROTTLING_QUOTA_EXCEEDED,
    ErrorCode.UNSUPPORTED_VERSION,
    ErrorCode.CONCURRENT_TRANSACTIONS,
}


class StateRequests:
    """Serves brokers while this controller is active: a ``RequestExtension``."""

    def __init__(
        self,
        controller: Controller,
        leadership: Leadership,
        propagation: MetadataPropagation,
        clock: Clock,
    ) -> None:
        assert isinstance(controller.extension, StateControl)
        self._controller = controller
        self._control = controller.extension
        self._leadership = leadership
        self._propagation = propagation
        self._pacing = StatePacing(self._control.changes_allowed, clock)
        self._clock = clock
        self._changing = 0
        self._fencing_locks = FencingLocks()

    def handles(self, request: Wire) -> bool:
        return type(request) in _REQUEST_TYPES

    def is_retriable(self, response: Wire) -> bool:
        """Clients repeat these changes with the same id. One that succeeded is in the log."""
        if isinstance(response, ChangeStateResponse | OpenStateSessionResponse):
            return response.error in _RETRIABLE
        return False

    def on_broker_suspected(self) -> None:
        self._pacing.pause()

    async def serve(self, request: Wire, request_id: bytes) -> Wire:
        now, controller = self._clock.monotonic(), self._controller
        match request:
            case ChangeStateRequest():
                # Before anything is looked up: another controller may be active in the meantime.
                await self._pacing.turn(is_crowded=request.is_crowded)
                now = self._clock.monotonic()
            case ConfirmStateRequest():
                return await self._confirm(request)
            case RenewStateSessionsRequest():
                renewed = self._control.renew(now, controller.proposed, request.sessions)
                return await self._confirmed(RenewStateSessionsResponse(sessions=renewed))
            case StateSessionsRequest():
                remaining = self._control.remaining(now)
                return await self._confirmed(StateSessionsResponse(sessions=remaining))
        answer = controller.history.extension_answers.get(request_id)
        if answer is not None:
            return response_to(request, answer, METHODS)
        if self._changing >= CHANGES_WAITING_MAX:
            raise RpcRefusedError(
                ErrorCode.REQUEST_TIMED_OUT,
                f"{CHANGES_WAITING_MAX:,} changes of shared state are waiting for a quorum",
            )
        self._changing += 1
        try:
            result = controller.decide_in_extension(now, self._clock.wall_ms(), request)
            return await self._leadership.respond(result, request_id=request_id)
        finally:
            self._changing -= 1

    async def _confirmed(self, response: Wire) -> Wire:
        """The response, once it is certain that no other controller was active before.

        It contains nothing that is not committed: clients know only of committed sessions.
        """
        return await self._leadership.respond(
            ControllerResult((), response), depends_on_uncommitted=False
        )

    async def _confirm(self, request: ConfirmStateRequest) -> Wire:
        """Everything committed before the request is at most at the index in the response."""
        await self._confirmed(ConfirmStateResponse())
        index = self._controller.committed.index
        if await self._wait_for_all_brokers(request.everywhere, index):
            return ConfirmStateResponse(index=index)
        error = ErrorCode.REQUEST_TIMED_OUT
        return ConfirmStateResponse(error, error.message)

    async def _wait_for_all_brokers(self, locks: Sequence[str], index: int) -> bool:
        """Wait until no broker can accept an older token of these locks; False: not yet.

        That is when every live broker has applied ``index``: one that is fenced has no lease any
        more. The fence must be committed, otherwise the next active controller would not know of it
        and renew the lease.
        """
        if self._fencing_locks.among(self._controller.committed.configs).isdisjoint(locks):
            return True
        await self._propagation.wait(index, EVERYWHERE_TIMEOUT)
        if self._controller.brokers_behind(index):
            return False
        await self._leadership.respond(ControllerResult((), ConfirmStateResponse()))
        return True
