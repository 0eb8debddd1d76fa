"""StateTransaction, StateSession: locks, elections and small values of programs.

This broker answers what only reads, from its copy of the metadata, as soon as that has everything
that was committed before. The active controller decides about changes and sessions.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from dataclasses import replace
from hashlib import sha256
from itertools import chain, islice, repeat

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.compiler import struct_codec
from pegel.protocol.errors import ErrorCode
from pegel.protocol.kept import EncodedList
from pegel.protocol.messages.state_session import (
    StateSessionData,
    StateSessionRequest,
    StateSessionResponse,
)
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateResult,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.messages.state_transaction import StateOperation as Operation
from pegel.protocol.shared_state import OperationKind, SessionRequestKind, lock_of, resource_of
from pegel.security.acl.rules import Operation as Right
from pegel.security.acl.rules import words
from pegel_broker.coordinator.state.access import StateAccess, StateAccessError
from pegel_broker.coordinator.state.pacing import (
    LOOKED_AT_PER_ENTRY,
    SLICE,
    Slices,
    Spaced,
    cost_of,
)
from pegel_broker.handlers.context import Request
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.state_rights import StateRights
from pegel_controller.control.state_checks import (
    StateError,
    check_offered,
    check_read,
    check_transaction,
    no_session,
)
from pegel_controller.control.state_limits import StateLimits
from pegel_controller.metadata.shared_state import (
    SharedState,
    StateEntry,
)
from pegel_controller.metadata.state_transaction import (
    ENTRIES_MAX,
    Outcome,
    StateCompare,
    StateOperation,
    TooManyEntriesError,
    evaluate,
    keys_in,
)
from pegel_controller.rpc.state_messages import (
    ChangeStateRequest,
    ChangeStateResponse,
    CloseStateSessionRequest,
    CloseStateSessionResponse,
    OpenStateSessionRequest,
    OpenStateSessionResponse,
)

REQUEST_ID_MAX = 64
# Seconds that a large read waits for others before it is refused; clients give up after three.
LARGE_WAIT = 2.0
# Seconds in which a broker that stood still notices which clients are gone.
_NOTICED_WITHIN = 0.05
LIMITS = StateLimits()


@handles(ApiKey.STATE_TRANSACTION)
async def transact(request: Request) -> StateTransactionResponse:
    message, rights = request.message, StateRights(request)
    assert isinstance(message, StateTransactionRequest)
    compares = tuple(
        StateCompare(c.key, c.target, c.operator, c.number, c.value) for c in message.compares
    )
    try:
        asked = ChangeStateRequest(
            compares, operations_of(message.success), operations_of(message.failure),
            rights.principal, request_id=_request_id(request, message.request_id),
        )  # fmt: skip
        check_offered(request.broker.image)
        check_transaction(LIMITS, compares, (*asked.success, *asked.failure))
        check_rights(rights, asked)
        locks = locks_of(asked) if message.everywhere else ()
        if any(o.kind != OperationKind.GET for o in (*asked.success, *asked.failure)):
            if locks:
                request.broker.state.on_read()  # ``joined`` will wait for this broker's copy
            response = await _change(request, rights, asked)
            if locks and not response.error_code:
                await request.broker.state.joined(response.revision, locks)
            return response
        state = (await request.broker.state.current(locks)).state
        if is_large(state, asked):
            found = _evaluated(state, rights, asked, await _large_turn(request.broker.state))
            return await _in_slices(found, state, request.version)
        await request.broker.state.small_reads.turn()
        return read(state, rights, asked, request.broker.state.small_reads)
    except (StateAccessError, StateError) as error:
        return StateTransactionResponse(
            error_code=error.code, error_message=error.message,
            throttle_time_ms=getattr(error, "throttle_ms", 0),
        )  # fmt: skip


def is_large(state: SharedState, asked: ChangeStateRequest) -> bool:
    """Whether its ranges may be more work than a slice, counting entries beyond a limit too."""
    returned, unseen = 0, SLICE * LOOKED_AT_PER_ENTRY + 1
    for one in (*asked.success, *asked.failure):
        if one.range_end is not None:
            entries = state.entries.items(*keys_in(one.key, one.range_end))
            count = len([*islice(entries, unseen if one.limit > 0 else min(unseen, SLICE + 1))])
            returned += min(count, one.limit) if one.limit > 0 else count
            unseen -= count
    return returned > SLICE or not unseen


async def _large_turn(access: StateAccess) -> Spaced:
    """Wait until a large read may be done; returns what to charge it to. Raises StateError."""
    try:
        async with asyncio.timeout(LARGE_WAIT):
            await access.large_reads.turn()
    except TimeoutError:
        text = "This broker is busy with other large reads. Try again, or watch the keys instead."
        raise StateError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, text) from None
    return access.large_reads


def read(
    state: SharedState, rights: StateRights, asked: ChangeStateRequest, turns: Slices
) -> StateTransactionResponse:
    """Raises StateError if that is too much."""
    found = _evaluated(state, rights, asked, turns)
    return _transaction(
        ChangeStateResponse(
            succeeded=found.succeeded, revision=state.revision, results=found.results
        )
    )


async def _in_slices(found: Outcome, state: SharedState, version: int) -> StateTransactionResponse:
    """The response to a large read; other work gets a turn after each slice."""
    is_flexible = version >= StateTransactionResponse.flexible_from
    encode, results = struct_codec(StateEntryData, version, is_flexible).encode, []
    for result in found.results:
        entries = EncodedList[StateEntryData](encode)
        for start in range(0, len(result.entries), SLICE):
            await asyncio.sleep(0)
            entries.add([entry_data(StateEntry(*e)) for e in result.entries[start : start + SLICE]])
        results.append(StateResult(count=result.count, entries=entries))
    return StateTransactionResponse(
        succeeded=found.succeeded, revision=state.revision, results=results
    )


def _evaluated(
    state: SharedState, rights: StateRights, asked: ChangeStateRequest, turns: Slices | Spaced
) -> Outcome:
    """Charges the whole read to ``turns``. Raises StateError if it is too much."""
    try:
        found = evaluate(state, asked.compares, asked.success, asked.failure, is_seen=rights.sees)
    except TooManyEntriesError as error:
        turns.charge(cost_of(looked_at=ENTRIES_MAX))
        raise StateError(ErrorCode.MESSAGE_TOO_LARGE, str(error)) from None
    entries = sum(len(result.entries) for result in found.results)
    turns.charge(cost_of(entries, found.size, found.looked_at))
    check_read(LIMITS, found)
    return found


def _request_id(request: Request, given: bytes, kind: int = 0) -> bytes:
    """For the controllers: the id of another user, or of another kind of request, is another one.

    Raises:
        StateError: it is too long.
    """
    if len(given) > REQUEST_ID_MAX:
        text = f"The id of a request can have at most {REQUEST_ID_MAX} bytes."
        raise StateError(ErrorCode.INVALID_REQUEST, text)
    whose = f"{request.message.api_key:d} {kind} {request.principal}\n".encode()
    return sha256(whose + given).digest() if given else b""


def operations_of(operations: Iterable[Operation]) -> tuple[StateOperation, ...]:
    return tuple(
        StateOperation(
            o.kind, o.key, o.range_end, o.value, o.session_id, o.limit, o.keys_only, o.order,
            o.created_before,
        )
        for o in operations
    )  # fmt: skip


def check_rights(rights: StateRights, asked: ChangeStateRequest) -> None:
    """Rights on all keys that the request names; ranges are only as wide as the client's rights."""
    if not rights.restricted:
        return
    named = [o for o in (*asked.success, *asked.failure) if o.range_end is None]
    seen = [o.key for o in named if o.kind == OperationKind.GET]
    for operation, keys in (
        (Right.WRITE, [o.key for o in named if o.kind != OperationKind.GET]),
        (Right.DESCRIBE, [*seen, *(c.key for c in asked.compares)]),
    ):
        refuse(operation, rights.refused(operation, keys))


def refuse(operation: Right, name: str | None) -> None:
    if name is not None:
        raise StateError(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            f"The client lacks the right: {words(operation)} on TransactionalId {name}",
        )


def locks_of(asked: ChangeStateRequest) -> tuple[str, ...]:
    keys = [one.key for one in asked.compares]
    keys += [one.key for one in (*asked.success, *asked.failure)]
    return tuple(dict.fromkeys(lock for lock in map(lock_of, keys) if lock is not None))


async def _change(
    request: Request, rights: StateRights, asked: ChangeStateRequest
) -> StateTransactionResponse:
    state, branches = request.broker.state, {True: asked.success, False: asked.failure}
    if rights.restricted:
        changes = [o for o in (*asked.success, *asked.failure) if o.kind != OperationKind.GET]
        keys = [o.key for o in changes if o.range_end is None]
        if len(keys) < len(changes):
            entries = (await state.current()).state.entries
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
        success, failure = (tuple([replace(o, limit=0) for o in b]) for b in branches.values())
        writable = tuple(dict.fromkeys(map(resource_of, keys)))
        asked = replace(asked, success=success, failure=failure, writable=writable)
    await _notice_who_is_gone(request)
    response = await state.change("change_state", asked, ChangeStateResponse)
    return _transaction(response, rights, [o.limit for o in branches[response.succeeded]])


async def _notice_who_is_gone(request: Request) -> None:
    """Cancelled if the client has closed its connection, although its request is only read now.

    If this broker stood still for long, the client may have given up its place in a queue meanwhile
    through another broker. Nobody would ever leave the place that this request takes.
    """
    broker = request.broker
    if not broker.replicas.holds_lease(broker.world.clock.monotonic()):
        await asyncio.sleep(_NOTICED_WITHIN)


def _transaction(
    response: ChangeStateResponse, rights: StateRights | None = None, limits: Iterable[int] = ()
) -> StateTransactionResponse:
    """``rights``: leaves out entries that the client may not see, then those beyond the limits."""
    sees = None if rights is None else rights.sees
    results = []
    for result, limit in zip(response.results, chain(limits, repeat(0)), strict=False):
        entries = [StateEntry(*e) for e in result.entries if sees is None or sees(e[0])]
        hidden = len(result.entries) - len(entries)
        entries = entries[:limit] if limit > 0 else entries
        results.append(
            StateResult(count=result.count - hidden, entries=[*map(entry_data, entries)])
        )
    return StateTransactionResponse(
        throttle_time_ms=response.throttle_ms, error_code=response.error,
        error_message=response.message or None, succeeded=response.succeeded,
        revision=response.revision, results=results,
    )  # fmt: skip


def entry_data(entry: StateEntry) -> StateEntryData:
    return StateEntryData(
        key=entry.key, value=entry.value, create_revision=entry.create_revision,
        mod_revision=entry.mod_revision, version=entry.version, session_id=entry.session_id,
    )  # fmt: skip


# -- sessions


@handles(ApiKey.STATE_SESSION)
async def session(request: Request) -> StateSessionResponse:
    message, rights, state = request.message, StateRights(request), request.broker.state
    assert isinstance(message, StateSessionRequest)
    try:
        check_offered(request.broker.image)
        match message.kind:
            case SessionRequestKind.OPEN:
                if not rights.may_open_session():
                    refuse(Right.WRITE, "")
                opening = OpenStateSessionRequest(
                    message.ttl_ms, message.name, request.principal, message.session_id,
                    _request_id(request, message.request_id, message.kind),
                )  # fmt: skip
                opened = await state.change("open_state_session", opening, OpenStateSessionResponse)
                return _session(opened, opened.session_id, message.ttl_ms)
            case SessionRequestKind.RENEW:
                ttl_ms = await state.renew(message.session_id, rights.principal)
                if ttl_ms is None:
                    raise no_session()
                return StateSessionResponse(session_id=message.session_id, ttl_ms=ttl_ms)
            case SessionRequestKind.CLOSE:
                closing = CloseStateSessionRequest(
                    message.session_id, rights.principal,
                    _request_id(request, message.request_id, message.kind),
                )  # fmt: skip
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
        throttle_time_ms=response.throttle_ms, error_code=response.error,
        error_message=response.message or None, session_id=session_id,
        ttl_ms=0 if response.error else ttl_ms,
    )  # fmt: skip


async def _sessions(
    request: Request, rights: StateRights, session_id: int
) -> list[StateSessionData]:
    """All sessions (or only this one, unless it is 0) that the client may see: at least its own."""
    access = request.broker.state
    remaining = await access.remaining()
    state = (await access.current()).state
    if len(state.sessions) > SLICE and not session_id:
        (await _large_turn(access)).charge(cost_of(len(state.sessions) + len(state.owned)))
    all_of_them = rights.sees_all_sessions()
    return [
        StateSessionData(
            session_id=one.session_id, name=one.name, principal=one.principal, ttl_ms=one.ttl_ms,
            remaining_ms=remaining.get(one.session_id, 0), opened_at_ms=one.opened_at_ms,
            keys=state.keys_of(one.session_id),
        )
        for one in state.sessions.values()
        if session_id in (0, one.session_id)
        and (all_of_them or one.principal == request.principal)
    ]  # fmt: skip
