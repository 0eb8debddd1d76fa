"""StateTransaction: locks, elections and small values of programs.

This broker answers what only reads, from its copy of the metadata, as soon as that has everything
that was committed before. The active controller decides about changes.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.shared_state import OperationKind, resource_of
from pegel.security.acl.rules import Operation as Right
from pegel.security.acl.rules import words
from pegel_broker.addons.locks.access import Begun, StateAccessError
from pegel_broker.addons.locks.handlers.state_messages import (
    LIMITS,
    locks_of,
    operations_of,
    request_id_of,
    response_of,
)
from pegel_broker.addons.locks.handlers.state_reads import read_current
from pegel_broker.addons.locks.handlers.state_rights import StateRights, check_rights
from pegel_broker.handlers.context import Answer, Request
from pegel_broker.handlers.registry import handles
from pegel_controller.control.state_checks import (
    StateError,
    check_offered,
    check_transaction,
)
from pegel_controller.metadata.state_transaction import (
    StateCompare,
    keys_in,
)
from pegel_controller.rpc.state_messages import (
    ChangeStateRequest,
)

# Seconds in which a broker that stood still notices which clients are gone.
_NOTICED_WITHIN = 0.05


@handles(ApiKey.STATE_TRANSACTION)
def transact(request: Request) -> Answer:
    """Not a coroutine: a change may be on its way to the followers before its task begins."""
    rights = StateRights(request)
    try:
        asked = _checked(request, rights)
    except StateError as error:
        return _refusal(error)
    is_change = any(o.kind != OperationKind.GET for o in (*asked.success, *asked.failure))
    may_begin = is_change and not rights.restricted and _has_lease(request)
    begun = request.broker.state.begin(asked) if may_begin else None
    return _answer(request, rights, asked, begun, is_change=is_change)


def _checked(request: Request, rights: StateRights) -> ChangeStateRequest:
    """The transaction as controllers know it. Raises StateError."""
    message = request.message
    assert isinstance(message, StateTransactionRequest)
    compares = tuple(
        StateCompare(c.key, c.target, c.operator, c.number, c.value) for c in message.compares
    )
    asked = ChangeStateRequest(
        compares,
        operations_of(message.success),
        operations_of(message.failure),
        rights.principal,
        request_id=request_id_of(request, message.request_id),
    )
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


async def _answer(
    request: Request,
    rights: StateRights,
    asked: ChangeStateRequest,
    begun: Begun | None,
    *,
    is_change: bool,
) -> StateTransactionResponse:
    message, access = request.message, request.broker.state
    assert isinstance(message, StateTransactionRequest)
    locks = locks_of(asked) if message.everywhere else ()
    try:
        if not is_change:
            return await read_current(request, rights, asked, locks)
        if locks:
            access.on_read()  # ``joined`` will wait for this broker's copy
        narrowed = await _within_rights(request, rights, asked) if rights.restricted else asked
        if begun is None:
            await _notice_who_is_gone(request)
        response = await access.transact(narrowed, begun)
        if locks and not response.error:
            await access.joined(response.revision, locks)
    except (StateAccessError, StateError) as error:
        return _refusal(error)
    done = asked.success if response.succeeded else asked.failure
    return response_of(response, rights, [o.limit for o in done])


async def _within_rights(
    request: Request, rights: StateRights, asked: ChangeStateRequest
) -> ChangeStateRequest:
    """The transaction, with what the client may write. Raises StateAccessError, StateError."""
    changes = [o for o in (*asked.success, *asked.failure) if o.kind != OperationKind.GET]
    keys = [o.key for o in changes if o.range_end is None]
    if len(keys) < len(changes):
        entries = (await request.broker.state.current()).state.entries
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


def _has_lease(request: Request) -> bool:
    return request.broker.replicas.holds_lease(request.broker.world.clock.monotonic())


async def _notice_who_is_gone(request: Request) -> None:
    """Cancelled if the client has closed its connection, although its request is only read now.

    If this broker stood still for long, the client may have given up its place in a queue meanwhile
    through another broker. Nobody would ever leave the place that this request takes.
    """
    if not _has_lease(request):
        await asyncio.sleep(_NOTICED_WITHIN)
