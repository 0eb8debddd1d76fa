"""RPCs about shared state: changes, linearizable reads, and the sessions of programs."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.protocol.errors import ErrorCode
from pegel.runtime.clock import Clock
from pegel_controller.addons.locks.fencing_locks import DemandedLocks
from pegel_controller.addons.locks.messages import (
    ChangeStateRequest,
    CloseStateSessionRequest,
    ConfirmStateRequest,
    ConfirmStateResponse,
    OpenStateSessionRequest,
    RenewStateSessionsRequest,
    StateSessionsRequest,
    StateSessionsResponse,
)
from pegel_controller.addons.locks.pacing import StatePacing
from pegel_controller.control.controller import Controller
from pegel_controller.control.options import ControllerResult
from pegel_controller.metadata.wire import Wire
from pegel_controller.node.answered import response_to
from pegel_controller.node.leadership import Leadership
from pegel_controller.node.propagation import MetadataPropagation
from pegel_controller.rpc.framing import RpcRefusedError

# Changes that wait for their commit; elections need the rest of what Raft lets wait.
CHANGES_WAITING_MAX = 1_000
# How long to wait until every live broker has applied a change. One that hangs is fenced before.
EVERYWHERE_TIMEOUT = 5.0

StateChangeRequest = ChangeStateRequest | OpenStateSessionRequest | CloseStateSessionRequest
StateRequest = (
    StateChangeRequest | ConfirmStateRequest | RenewStateSessionsRequest | StateSessionsRequest
)


class StateRequests:
    """Serves brokers while this controller is active."""

    def __init__(
        self,
        controller: Controller,
        leadership: Leadership,
        spreading: MetadataPropagation,
        pacing: StatePacing,
        clock: Clock,
    ) -> None:
        self._controller = controller
        self._leadership = leadership
        self._spreading = spreading
        self._pacing = pacing
        self._clock = clock
        self._changing = 0
        self._demanded = DemandedLocks()

    async def serve(self, request: StateRequest, request_id: bytes) -> Wire:
        now, controller = self._clock.monotonic(), self._controller
        match request:
            case ChangeStateRequest():
                # Before anything is looked up: another controller may be active in the meantime.
                await self._pacing.turn(is_crowded=request.is_crowded)
                now = self._clock.monotonic()
            case ConfirmStateRequest():
                return await self._confirm(request)
            case RenewStateSessionsRequest():
                return await self._confirmed(controller.renew_state_sessions(now, request))
            case StateSessionsRequest():
                remaining = controller.state.remaining(now)
                return await self._confirmed(StateSessionsResponse(sessions=remaining))
        answer = controller.history.state_answers.get(request_id)
        if answer is not None:
            return response_to(request, answer)
        if self._changing >= CHANGES_WAITING_MAX:
            raise RpcRefusedError(
                ErrorCode.REQUEST_TIMED_OUT,
                f"{CHANGES_WAITING_MAX:,} changes of shared state are waiting for a quorum",
            )
        self._changing += 1
        try:
            result = self._decide(now, request)
            return await self._leadership.respond(result, request_id=request_id)
        finally:
            self._changing -= 1

    def _decide(self, now: float, request: StateChangeRequest) -> ControllerResult:
        match request:
            case ChangeStateRequest():
                return self._controller.change_state(now, request)
            case OpenStateSessionRequest():
                now_ms = self._clock.wall_ms()
                return self._controller.open_state_session(now, now_ms, request)
            case CloseStateSessionRequest():
                return self._controller.close_state_session(now, request)

    async def _confirmed(self, response: Wire) -> Wire:
        """The response, once it is certain that no other controller was active before.

        It contains nothing that is not committed: clients know only of committed sessions.
        """
        return await self._leadership.respond(ControllerResult((), response), rests_on_tip=False)

    async def _confirm(self, request: ConfirmStateRequest) -> Wire:
        """Everything committed before the request is at most at the index in the response."""
        await self._confirmed(ConfirmStateResponse())
        index = self._controller.committed.index
        if await self._is_everywhere(request.everywhere, index):
            return ConfirmStateResponse(index=index)
        error = ErrorCode.REQUEST_TIMED_OUT
        return ConfirmStateResponse(error, error.message)

    async def _is_everywhere(self, locks: Sequence[str], index: int) -> bool:
        """Wait until no broker can accept an older token of these locks; False: not yet.

        That is when every live broker has applied ``index``: one that is fenced has no lease any
        more. The fence must be committed, otherwise the next active controller would not know of it
        and renew the lease.
        """
        if self._demanded.among(self._controller.committed.configs).isdisjoint(locks):
            return True
        await self._spreading.wait(index, EVERYWHERE_TIMEOUT)
        if self._controller.brokers_behind(index):
            return False
        await self._leadership.respond(ControllerResult((), ConfirmStateResponse()))
        return True
