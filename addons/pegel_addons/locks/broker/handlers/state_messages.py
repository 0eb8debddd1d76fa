"""Translates between clients' messages about shared state and those of the controllers."""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256
from itertools import chain, repeat

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateResult,
    StateTransactionResponse,
)
from pegel.protocol.messages.state_transaction import StateOperation as Operation
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import lock_of
from pegel_addons.locks.broker.handlers.state_rights import StateRights
from pegel_addons.locks.controller.checks import (
    StateError,
)
from pegel_addons.locks.controller.limits import StateLimits
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ChangeStateResponse,
)
from pegel_addons.locks.controller.shared_state import (
    StateEntry,
)
from pegel_addons.locks.controller.transaction import (
    StateOperation,
)
from pegel_broker.handlers.request import Request

REQUEST_ID_MAX = 64
LIMITS = StateLimits()


def request_id_of(request: Request[Message], given: bytes, kind: int = 0) -> bytes:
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
            kind=o.kind,
            key=o.key,
            range_end=o.range_end,
            value=o.value,
            session_id=o.session_id,
            limit=o.limit,
            keys_only=o.keys_only,
            order=o.order,
            created_before=o.created_before,
        )
        for o in operations
    )


def locks_of(asked: ChangeStateRequest) -> tuple[str, ...]:
    keys = [one.key for one in asked.compares]
    keys += [one.key for one in (*asked.success, *asked.failure)]
    return tuple(dict.fromkeys(lock for lock in map(lock_of, keys) if lock is not None))


def response_of(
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
        throttle_time_ms=response.throttle_ms,
        error_code=response.error,
        error_message=response.message or None,
        succeeded=response.succeeded,
        revision=response.revision,
        results=results,
    )


def entry_data(entry: StateEntry) -> StateEntryData:
    return StateEntryData(
        key=entry.key,
        value=entry.value,
        create_revision=entry.create_revision,
        mod_revision=entry.mod_revision,
        version=entry.version,
        session_id=entry.session_id,
    )
