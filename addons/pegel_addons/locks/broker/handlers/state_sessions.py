"""StateSession: opens, renews, closes and lists the sessions that keep programs' locks alive."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_session import (
    StateSessionData,
    StateSessionRequest,
    StateSessionResponse,
)
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import SessionRequestKind
from pegel.security.acl.rules import Operation as Right
from pegel_addons.locks.broker.access import StateAccess, StateAccessError
from pegel_addons.locks.broker.handlers.state_messages import (
    request_id_of,
)
from pegel_addons.locks.broker.handlers.state_reads import large_turn
from pegel_addons.locks.broker.handlers.state_rights import StateRights, refuse
from pegel_addons.locks.broker.pacing import (
    SLICE,
    cost_of,
)
from pegel_addons.locks.controller.checks import (
    StateError,
    check_offered,
    no_session,
)
from pegel_addons.locks.controller.messages import (
    CloseStateSessionRequest,
    CloseStateSessionResponse,
    OpenStateSessionRequest,
    OpenStateSessionResponse,
)
from pegel_addons.locks.controller.shared_state import state_of
from pegel_broker.handlers.forwarding import ControllerMissingError, without_holding_up
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request


@handles(StateSessionRequest)
async def session(request: Request[StateSessionRequest]) -> StateSessionResponse:
    try:
        return await without_holding_up(request, _carry_out(request))
    except ControllerMissingError as error:
        return StateSessionResponse(
            error_code=ErrorCode.REQUEST_TIMED_OUT, error_message=str(error)
        )


async def _carry_out(request: Request[StateSessionRequest]) -> StateSessionResponse:
    message, rights = request.message, StateRights(request)
    state = request.broker.service(StateAccess)
    try:
        check_offered(request.broker.image)
        match message.kind:
            case SessionRequestKind.OPEN:
                if not rights.may_open_session():
                    refuse(Right.WRITE, "")
                opening = OpenStateSessionRequest(
                    message.ttl_ms,
                    message.name,
                    request.principal,
                    message.session_id,
                    request_id_of(request, message.request_id, message.kind),
                )
                opened = await state.change("open_state_session", opening, OpenStateSessionResponse)
                return _session(opened, opened.session_id, message.ttl_ms)
            case SessionRequestKind.RENEW:
                ttl_ms = await state.renew(message.session_id, rights.principal)
                if ttl_ms is None:
                    raise no_session()
                return StateSessionResponse(session_id=message.session_id, ttl_ms=ttl_ms)
            case SessionRequestKind.CLOSE:
                closing = CloseStateSessionRequest(
                    message.session_id,
                    rights.principal,
                    request_id_of(request, message.request_id, message.kind),
                )
                closed = await state.change(
                    "close_state_session", closing, CloseStateSessionResponse
                )
                return _session(closed, message.session_id, 0)
            case SessionRequestKind.LIST:
                sessions = await _sessions(request, rights, message.session_id)
                return StateSessionResponse(sessions=sessions)
        raise StateError(ErrorCode.INVALID_REQUEST, f"Unknown kind of request: {message.kind}")
    except (StateAccessError, StateError) as error:
        return StateSessionResponse(error_code=error.code, error_message=error.message)


def _session(
    response: OpenStateSessionResponse | CloseStateSessionResponse, session_id: int, ttl_ms: int
) -> StateSessionResponse:
    return StateSessionResponse(
        throttle_time_ms=response.throttle_ms,
        error_code=response.error,
        error_message=response.message or None,
        session_id=session_id,
        ttl_ms=0 if response.error else ttl_ms,
    )


async def _sessions(
    request: Request[Message], rights: StateRights, session_id: int
) -> list[StateSessionData]:
    """All sessions (or only this one, unless it is 0) that the client may see: at least its own."""
    access = request.broker.service(StateAccess)
    remaining = await access.remaining()
    state = state_of(await access.current())
    if len(state.sessions) > SLICE and not session_id:
        (await large_turn(access)).charge(cost_of(len(state.sessions) + len(state.owned)))
    all_of_them = rights.sees_all_sessions()
    return [
        StateSessionData(
            session_id=one.session_id,
            name=one.name,
            principal=one.principal,
            ttl_ms=one.ttl_ms,
            remaining_ms=remaining.get(one.session_id, 0),
            opened_at_ms=one.opened_at_ms,
            keys=state.keys_of(one.session_id),
        )
        for one in state.sessions.values()
        if session_id in (0, one.session_id) and (all_of_them or one.principal == request.principal)
    ]
