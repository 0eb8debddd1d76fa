"""Reads shared state from this broker's copy, in turns with other work."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from itertools import islice

from pegel.protocol.compiler import struct_codec
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateResult,
    StateTransactionResponse,
)
from pegel.protocol.pre_encoded import EncodedList
from pegel.protocol.schema import Message
from pegel.protocol.shared_state import EVERYTHING, LAST_BACKUP
from pegel.runtime.scheduling.timeouts import time_limit
from pegel_addons.locks.broker.access import StateAccess
from pegel_addons.locks.broker.handlers.state_messages import (
    LIMITS,
    entry_data,
    response_of,
)
from pegel_addons.locks.broker.handlers.state_rights import StateRights
from pegel_addons.locks.broker.pacing import (
    LOOKED_AT_PER_ENTRY,
    SLICE,
    LargeReadPacing,
    SmallReadPacing,
    cost_of,
)
from pegel_addons.locks.controller.checks import (
    StateError,
    check_read,
)
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ChangeStateResponse,
)
from pegel_addons.locks.controller.shared_state import (
    SharedState,
    StateEntry,
    state_of,
)
from pegel_addons.locks.controller.transaction import (
    ENTRIES_MAX,
    TooManyEntriesError,
    TransactionResult,
    evaluate,
    keys_in,
)
from pegel_broker.handlers.request import Request

# Seconds that a large read waits for others before it is refused; clients give up after three.
LARGE_WAIT = 2.0


async def read_current(
    request: Request[Message],
    rights: StateRights,
    asked: ChangeStateRequest,
    everywhere: Sequence[str],
) -> StateTransactionResponse:
    """A linearizable read. ``everywhere``: see ``StateAccess.current``.

    Raises:
        StateAccessError, StateError: it has no result.
    """
    access = request.broker.service(StateAccess)
    state = state_of(await access.current(everywhere))
    if is_large(state, asked):
        found = _evaluated(state, rights, asked, await large_turn(access))
        return await _in_slices(found, state, request.version)
    await access.small_reads.turn()
    return read(state, rights, asked, access.small_reads)


async def count_hidden(access: StateAccess, rights: StateRights) -> int:
    """The values that a backup by this client would lack. Raises StateAccessError, StateError."""
    if (sees := rights.sees) is None:
        return 0
    if not rights.sees_all_sessions():
        text = "The client lacks the right: describe on the cluster"
        raise StateError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, text)
    state, hidden = state_of(await access.current()), 0
    for number, (key, stored) in enumerate(state.entries.items(*keys_in("", EVERYTHING)), 1):
        hidden += not (StateEntry(*stored).session_id or key == LAST_BACKUP or sees(key))
        if not number % SLICE:
            await asyncio.sleep(0)
    return hidden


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


async def large_turn(access: StateAccess) -> LargeReadPacing:
    """Wait until a large read may be done; returns what to charge it to. Raises StateError."""
    try:
        async with time_limit(LARGE_WAIT):
            await access.large_reads.turn()
    except TimeoutError:
        text = "This broker is busy with other large reads. Try again, or watch the keys instead."
        raise StateError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, text) from None
    return access.large_reads


def read(
    state: SharedState, rights: StateRights, asked: ChangeStateRequest, turns: SmallReadPacing
) -> StateTransactionResponse:
    """Raises StateError if that is too much."""
    found = _evaluated(state, rights, asked, turns)
    return response_of(
        ChangeStateResponse(
            succeeded=found.succeeded, revision=state.revision, results=found.results
        )
    )


async def _in_slices(
    found: TransactionResult, state: SharedState, version: int
) -> StateTransactionResponse:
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
    state: SharedState,
    rights: StateRights,
    asked: ChangeStateRequest,
    turns: SmallReadPacing | LargeReadPacing,
) -> TransactionResult:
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
