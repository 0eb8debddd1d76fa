"""WatchState: a long poll for changes of shared state.

The history in this broker's metadata is the same on all brokers.
"""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.watch_state import (
    StateEventData,
    StateRange,
    WatchStateRequest,
    WatchStateResponse,
)
from pegel.protocol.shared_state import OperationKind
from pegel.security.acl.rules import Operation as Right
from pegel_addons.locks.broker.access import StateAccess
from pegel_addons.locks.broker.handlers.state_messages import (
    LIMITS,
    entry_data,
    locks_of,
    operations_of,
)
from pegel_addons.locks.broker.handlers.state_reads import is_large, read
from pegel_addons.locks.broker.handlers.state_rights import StateRights, check_rights, refuse
from pegel_addons.locks.broker.pacing import SLICE, SmallReadPacing, cost_of
from pegel_addons.locks.broker.watches import Ranges
from pegel_addons.locks.controller.checks import StateError, check_offered, check_transaction
from pegel_addons.locks.controller.messages import ChangeStateRequest
from pegel_addons.locks.controller.shared_state import (
    SharedState,
    StateEvent,
    size_of_events,
    state_of,
)
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request

RANGES_MAX = 1_000
WAIT_MS_MAX = 30_000
# After this many bytes, or a slice of events, the rest is left for the next response.
EVENT_BYTES_MAX = 1024 * 1024


@handles(WatchStateRequest)
async def watch(request: Request[WatchStateRequest]) -> WatchStateResponse:
    message, broker, clock = request.message, request.broker, request.broker.world.clock
    rights, now = StateRights(request), clock.monotonic()
    reads = ChangeStateRequest((), operations_of(message.reads), ())
    deadline = now + min(max(message.max_wait_ms, 0), WAIT_MS_MAX) / 1000
    try:
        check_offered(broker.image)
        _check(rights, message.ranges, reads)
        return await _next_changes(broker, message, rights, reads, deadline)
    except StateError as error:
        return WatchStateResponse(error_code=error.code, error_message=error.message)


def _check(rights: StateRights, ranges: list[StateRange], reads: ChangeStateRequest) -> None:
    check_transaction(LIMITS, (), reads.success)
    if any(o.kind != OperationKind.GET for o in reads.success):
        raise StateError(ErrorCode.INVALID_REQUEST, "A watch must not change anything.")
    check_rights(rights, reads)
    if len(ranges) > RANGES_MAX:
        text = f"A request can watch at most {RANGES_MAX:,} ranges."
        raise StateError(ErrorCode.INVALID_REQUEST, text)
    if rights.restricted:
        named = [one.key for one in ranges if one.range_end is None]
        refuse(Right.DESCRIBE, rights.refused(Right.DESCRIBE, named))


async def _next_changes(
    broker: Broker,
    message: WatchStateRequest,
    rights: StateRights,
    reads: ChangeStateRequest,
    deadline: float,
) -> WatchStateResponse:
    """Raises StateError."""
    access = broker.service(StateAccess)
    turns = access.small_reads
    ranges = Ranges([(one.key, one.range_end) for one in message.ranges])
    from_revision = message.from_revision or await access.revision_now() + 1
    while True:
        await turns.turn()
        check_offered(broker.image)
        state = state_of(broker.image)
        if not state.covers(from_revision):
            return WatchStateResponse(
                error_code=ErrorCode.OFFSET_OUT_OF_RANGE,
                error_message=f"The history starts at revision {state.history_from}: read the "
                "entries again, and watch from their revision.",
                revision=state.revision,
            )
        last, events = _events(state, ranges, from_revision, rights, turns)
        left = deadline - broker.world.clock.monotonic()
        if events or left <= 0:
            break
        from_revision = max(last, await access.watches.changed(ranges, left)) + 1
    found = WatchStateResponse(revision=last, events=events)
    if (
        events
        and reads.success
        and not (access.has_fenced_topic(locks_of(reads)) or is_large(state, reads))
    ):
        found.results = read(state, rights, reads, turns).results
    return found


def _events(
    state: SharedState,
    ranges: Ranges,
    from_revision: int,
    rights: StateRights,
    turns: SmallReadPacing,
) -> tuple[int, list[StateEventData]]:
    """Events in these ranges, and the revision up to which there are no others."""
    sees, last = rights.sees, max(state.revision, from_revision - 1)
    found: list[StateEventData] = []
    size = looked_at = 0
    for revision, events in state.events(from_revision):
        looked_at += len(events)
        for event in events:
            if event.key in ranges and (sees is None or sees(event.key)):
                found.append(_event(revision, event))
                size += size_of_events((event,))
        if size > EVENT_BYTES_MAX or 2 * len(found) >= SLICE:  # each has two entries
            last = revision
            break
    turns.charge(cost_of(2 * len(found), size, looked_at))
    return last, found


def _event(revision: int, event: StateEvent) -> StateEventData:
    return StateEventData(
        revision=revision,
        key=event.key,
        entry=None if event.entry is None else entry_data(event.entry),
        previous=None if event.previous is None else entry_data(event.previous),
    )
