"""StateTransaction: locks, elections and small values of programs.

This broker answers what only reads, from its copy of the metadata, as soon as that has everything
that was committed before. The active controller decides about changes.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import MIN_REVISION_MAX, OperationKind, resource_of
from pegel.security.acl.rules import Operation as Right
from pegel.security.acl.rules import words
from pegel_addons.locks.broker.access import StateAccess, StateAccessError
from pegel_addons.locks.broker.handlers.state_messages import (
    LIMITS,
    locks_of,
    operations_of,
    request_id_of,
    response_of,
)
from pegel_addons.locks.broker.handlers.state_reads import count_hidden, read_current
from pegel_addons.locks.broker.handlers.state_rights import StateRights, check_rights
from pegel_addons.locks.controller.checks import (
    StateError,
    check_offered,
    check_transaction,
)
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
)
from pegel_addons.locks.controller.shared_state import state_of
from pegel_addons.locks.controller.transaction import (
    StateCompare,
    keys_in,
)
from pegel_broker.handlers.forwarding import ControllerMissingError, without_holding_up
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request

# Seconds in which a broker that stood still notices which clients are gone.
_NOTICED_WITHIN = 0.05


@handles(StateTransactionRequest)
async def transact(request: Request[StateTransactionRequest]) -> StateTransactionResponse:
    try:
        return await without_holding_up(request, _carry_out(request))
    except ControllerMissingError as error:
        return StateTransactionResponse(
            error_code=ErrorCode.REQUEST_TIMED_OUT, error_message=str(error)
        )


async def _carry_out(request: Request[StateTransactionRequest]) -> StateTransactionResponse:
    message, rights = request.message, StateRights(request)
    access = request.broker.service(StateAccess)
    try:
        asked = _checked(request, rights)
        locks = locks_of(asked) if message.everywhere else ()
        if all(o.kind == OperationKind.GET for o in (*asked.success, *asked.failure)):
            found = await read_current(request, rights, asked, locks)
            if message.count_hidden:
                found.hidden = await count_hidden(access, rights)
            return found
        narrowed = await _within_rights(request, rights, asked) if rights.restricted else asked
        await _notice_who_is_gone(request)
        response = await access.transact(narrowed)
        if locks and not response.error:
            await access.wait_for_fencing(response.revision, locks)
    except (StateAccessError, StateError) as error:
        return _refusal(error)
    done = asked.success if response.succeeded else asked.failure
    return response_of(response, rights, [o.limit for o in done])


def _checked(request: Request[StateTransactionRequest], rights: StateRights) -> ChangeStateRequest:
    """The transaction as controllers know it. Raises StateError."""
    message = request.message
    compares = tuple(
        StateCompare(c.key, c.target, c.operator, c.number, c.value) for c in message.compares
    )
    asked = ChangeStateRequest(
        compares,
        operations_of(message.success),
        operations_of(message.failure),
        rights.principal,
        request_id=request_id_of(request, message.request_id),
        min_revision=message.min_revision,
    )
    if asked.min_revision > MIN_REVISION_MAX:
        text = f"The revision can be raised to at most {MIN_REVISION_MAX:,}."
        raise StateError(ErrorCode.INVALID_REQUEST, text)
    check_offered(request.broker.image)
    check_transaction(LIMITS, compares, (*asked.success, *asked.failure))
    check_rights(rights, asked)
    return asked


def _refusal(error: StateAccessError | StateError) -> StateTransactionResponse:
    return StateTransactionResponse(
        error_code=error.code,
        error_message=error.message,
        throttle_time_ms=getattr(error, "throttle_ms", 0),
    )


async def _within_rights(
    request: Request[Message], rights: StateRights, asked: ChangeStateRequest
) -> ChangeStateRequest:
    """The transaction, with what the client may write. Raises StateAccessError, StateError."""
    changes = [o for o in (*asked.success, *asked.failure) if o.kind != OperationKind.GET]
    keys = [o.key for o in changes if o.range_end is None]
    if len(keys) < len(changes):
        entries = state_of(await request.broker.service(StateAccess).current()).entries
        for one in changes:
            if one.range_end is not None:
                keys += [key for key, _ in entries.items(*keys_in(one.key, one.range_end))]
        if rights.refused(Right.WRITE, keys) is not None:
            # Without the name: the client may not be allowed to know that the key exists.
            raise StateError(
                ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                f"The client lacks the right: {words(Right.WRITE)} on each TransactionalId in "
                "the range",
            )
    # Entries that the client may not see must not count towards its limits.
    success, failure = (
        tuple([replace(o, limit=0) for o in branch]) for branch in (asked.success, asked.failure)
    )
    writable = tuple(dict.fromkeys(map(resource_of, keys)))
    return replace(asked, success=success, failure=failure, writable=writable)


async def _notice_who_is_gone(request: Request[Message]) -> None:
    """Cancelled if the client has closed its connection, although its request is only read now.

    If this broker stood still for long, the client may have given up its place in a queue meanwhile
    through another broker. Nobody would ever leave the place that this request takes.
    """
    if not request.broker.replicas.authority.holds_lease(request.broker.world.clock.monotonic()):
        await asyncio.sleep(_NOTICED_WITHIN)
