"""Transactions on shared state, and the sessions of the programs that use it. Pure.

A session ends when it has not been renewed for its time to live. Renewals are not in the metadata
log: a new active controller gives each session its full time again, so none ends too early.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterable
from random import Random

from pegel.protocol.errors import ErrorCode
from pegel.protocol.shared_state import resource_of
from pegel_addons.locks.controller.checks import (
    StateError,
    StateRates,
    check_offered,
    check_room,
    check_transaction,
    no_session,
)
from pegel_addons.locks.controller.limits import StateLimits
from pegel_addons.locks.controller.messages import (
    ChangeStateRequest,
    ChangeStateResponse,
    CloseStateSessionRequest,
    CloseStateSessionResponse,
    OpenStateSessionRequest,
    OpenStateSessionResponse,
)
from pegel_addons.locks.controller.records import (
    StateChangedRecord,
    StateSessionOpenedRecord,
    StateSessionsEndedRecord,
)
from pegel_addons.locks.controller.shared_state import KEY_COST, SharedState, StateSession, state_of
from pegel_addons.locks.controller.transaction import (
    TooManyEntriesError,
    TransactionError,
    TransactionResult,
    evaluate,
)
from pegel_controller.control.brokers import BrokerControl
from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.extension import SHARED_STATE
from pegel_controller.metadata.image import MetadataImage
from pegel_controller.metadata.records import Record
from pegel_controller.metadata.wire import Wire

# Sessions that end with one Raft entry, and keys after which no further session joins it.
EXPIRED_MAX = 500
EXPIRED_KEYS_MAX = 500
# Closed sessions, beyond as many as are open, that may be in the queue.
CLOSED_MAX = 100
SESSION_ID_BITS = 62


class StateControl:
    """The active controller's decisions about shared state: a ``ControlExtension``."""

    def __init__(self, limits: StateLimits, random: Random, brokers: BrokerControl) -> None:
        self.limits = limits
        self._brokers = brokers
        self._random = random
        self._rates = StateRates(0.0, limits)
        self._deadlines: dict[int, float] = {}  # when each open session ends
        # A heap of deadlines and session ids. Renewals and closing do not update it, so it may have
        # an earlier deadline than a session's, and sessions that are closed.
        self._queue: list[tuple[float, int]] = []

    def take_over(self, now: float, image: MetadataImage) -> None:
        state = state_of(image)
        self._rates = StateRates(now, self.limits)
        self._deadlines = {i: now + session.ttl_ms / 1000 for i, session in state.sessions.items()}
        self._sort()

    def _sort(self) -> None:
        self._queue = [(deadline, i) for i, deadline in self._deadlines.items()]
        heapq.heapify(self._queue)

    def on_failure(self, image: MetadataImage) -> None:
        """Sessions that the failed decision has ended exist again, and need a deadline."""
        for session_id in state_of(image).sessions.keys():  # noqa: SIM118
            if session_id not in self._deadlines:
                self._set_deadline(session_id, 0.0)

    def _set_deadline(self, session_id: int, deadline: float) -> None:
        known = self._deadlines.get(session_id)
        if known is None or deadline < known:  # one that ended with the feature had the same id
            heapq.heappush(self._queue, (deadline, session_id))
        self._deadlines[session_id] = deadline

    def next_deadline(self) -> float | None:
        while self._queue:
            at, session_id = self._queue[0]
            deadline = self._deadlines.get(session_id)
            if deadline is None:
                heapq.heappop(self._queue)
            elif deadline > at:
                heapq.heapreplace(self._queue, (deadline, session_id))
            else:
                return at
        return None

    def changes_allowed(self, now: float) -> int:
        """How many changes the limit of their rate allows now."""
        return self._rates.changes_allowed(now)

    # -- requests

    def decide(
        self, now: float, now_ms: int, proposed: ProposedState, index: int, request: Wire
    ) -> tuple[list[Record], Wire]:
        match request:
            case ChangeStateRequest():
                return self._change(now, proposed, index, request)
            case OpenStateSessionRequest():
                return self._open_session(now, now_ms, proposed, request)
            case CloseStateSessionRequest():
                return self._close_session(proposed, index, request)
        raise TypeError(f"{type(request).__name__} does not change shared state")

    def _change(
        self, now: float, proposed: ProposedState, index: int, request: ChangeStateRequest
    ) -> tuple[list[Record], ChangeStateResponse]:
        state = state_of(proposed.image)
        revision = max(_next_revision(state, index), request.min_revision)
        try:
            self._check(now, proposed)
            check_transaction(self.limits, request.compares, (*request.success, *request.failure))
            outcome = evaluate(state, request.compares, request.success, request.failure, revision)
            self._rates.take(now, outcome.cost, 0)  # even if it is refused: it took the time
            check_room(self.limits, state, outcome)
            _check_sessions(self.limits, state, outcome, request.principal)
            _check_writable(outcome, request.writable)
        except TransactionError as error:
            self._rates.take(now, error.cost, 0)
            is_large = isinstance(error, TooManyEntriesError)
            code = ErrorCode.MESSAGE_TOO_LARGE if is_large else ErrorCode.INVALID_REQUEST
            return [], ChangeStateResponse(code, str(error))
        except StateError as error:
            return [], ChangeStateResponse(error.code, error.message, error.throttle_ms)
        records: list[Record] = []
        if outcome.changes or request.request_id:
            # Even if nothing changes: the client may have asked another broker before, and that
            # request is yet to come. It could have an effect by then, so it gets this response too.
            self._rates.take(now, 0)
            revision = revision if outcome.changes else state.revision
            changed = StateChangedRecord(revision, outcome.changes)
            proposed.apply([changed])
            records.append(changed)
        return records, ChangeStateResponse(
            succeeded=outcome.succeeded,
            revision=state_of(proposed.image).revision,
            results=outcome.results,
        )

    def _open_session(
        self, now: float, now_ms: int, proposed: ProposedState, request: OpenStateSessionRequest
    ) -> tuple[list[Record], OpenStateSessionResponse]:
        state, limits = state_of(proposed.image), self.limits
        session_id = request.session_id or self._random.getrandbits(SESSION_ID_BITS) + 1
        try:
            self._check(now, proposed)
            if not limits.ttl_min <= request.ttl_ms <= limits.ttl_max:
                raise StateError(
                    ErrorCode.INVALID_SESSION_TIMEOUT,
                    f"The time to live of a session must be from {limits.ttl_min:,} to "
                    f"{limits.ttl_max:,} ms.",
                )
            if len(request.name.encode()) > limits.name_max:
                text = f"The name of a session can have at most {limits.name_max:,} bytes."
                raise StateError(ErrorCode.INVALID_REQUEST, text)
            if session_id < 0 or state.sessions.get(session_id) is not None:
                text = f"Session {session_id} already exists, or its id is negative."
                raise StateError(ErrorCode.INVALID_REQUEST, text)
            if len(state.sessions) >= limits.sessions_max:
                text = f"The cluster can have at most {limits.sessions_max:,} sessions."
                raise StateError(ErrorCode.POLICY_VIOLATION, text)
        except StateError as error:
            return [], OpenStateSessionResponse(error.code, error.message, error.throttle_ms)
        # Two changes: closing it is possible at any rate.
        self._rates.take(now, KEY_COST + len(request.name) + len(request.principal), changes=2)
        opened = StateSessionOpenedRecord(
            session_id, request.ttl_ms, request.name, request.principal, now_ms
        )
        proposed.apply([opened])
        self._set_deadline(session_id, now + request.ttl_ms / 1000)
        return [opened], OpenStateSessionResponse(session_id=session_id)

    def _close_session(
        self, proposed: ProposedState, index: int, request: CloseStateSessionRequest
    ) -> tuple[list[Record], CloseStateSessionResponse]:
        """Always possible, whatever the rate: it makes room."""
        state = state_of(proposed.image)
        session = state.sessions.get(request.session_id)
        if session is None or not _may_use(session, request.principal):
            error = no_session()
            return [], CloseStateSessionResponse(error.code, error.message)
        return (
            self._end(proposed, index, (request.session_id,), "closed"),
            CloseStateSessionResponse(),
        )

    def renew(
        self, now: float, proposed: ProposedState, sessions: Iterable[tuple[int, str]]
    ) -> tuple[tuple[int, int], ...]:
        """Renew sessions (id, principal); returns id and time to live of those that exist."""
        known, renewed = state_of(proposed.image).sessions, []
        for session_id, principal in sessions:
            session = known.get(session_id)
            if session is not None and _may_use(session, principal):
                self._set_deadline(session_id, now + session.ttl_ms / 1000)
                renewed.append((session_id, session.ttl_ms))
        return tuple(renewed)

    def remaining(self, now: float) -> tuple[tuple[int, int], ...]:
        """How many milliseconds each session has left."""
        return tuple(
            (session_id, max(0, round((deadline - now) * 1000)))
            for session_id, deadline in sorted(self._deadlines.items())
        )

    # -- time

    def expire(self, now: float, proposed: ProposedState, index: int) -> list[Record]:
        """End sessions whose time is over; if there are many, the rest follows next time."""
        state, expired, keys = state_of(proposed.image), list[int](), 0
        while len(expired) < EXPIRED_MAX and keys < EXPIRED_KEYS_MAX:
            deadline = self.next_deadline()
            if deadline is None or now < deadline:
                break
            _, session_id = heapq.heappop(self._queue)
            del self._deadlines[session_id]
            if state.sessions.get(session_id) is not None:  # may have ended with the feature
                expired.append(session_id)
                keys += len(state.keys_of(session_id))
        return self._end(proposed, index, tuple(expired), "expired") if expired else []

    def _end(
        self, proposed: ProposedState, index: int, session_ids: tuple[int, ...], reason: str
    ) -> list[Record]:
        revision = _next_revision(state_of(proposed.image), index)
        ended = StateSessionsEndedRecord(revision, session_ids, reason)
        proposed.apply([ended])
        for session_id in session_ids:
            self._deadlines.pop(session_id, None)
        if len(self._queue) > 2 * len(self._deadlines) + CLOSED_MAX:
            self._sort()
        return [ended]

    def _check(self, now: float, proposed: ProposedState) -> None:
        check_offered(proposed.image)
        for controller, supported_features in self._brokers.controllers.items():
            if supported_features is not None and SHARED_STATE not in supported_features:
                text = f"Controller {controller} runs a release without shared state: upgrade it."
                raise StateError(ErrorCode.UNSUPPORTED_VERSION, text)
        self._rates.check(now)


def _next_revision(state: SharedState, index: int) -> int:
    """The revision of the next change.

    The first revision starts at the index of the metadata log, and each entry raises it by at most
    one, except in a restore. So fencing tokens still grow after a downgrade to a release that drops
    shared state.
    """
    return (state.revision or index) + 1


def _may_use(session: StateSession, principal: str) -> bool:
    return principal in ("", session.principal)


def _check_sessions(
    limits: StateLimits, state: SharedState, outcome: TransactionResult, principal: str
) -> None:
    keys: dict[int, set[str]] = {}
    for key, _, session_id in outcome.changes:
        if session_id:
            keys.setdefault(session_id, set()).add(key)
    for session_id, more in keys.items():
        session = state.sessions.get(session_id)
        if session is None or not _may_use(session, principal):
            raise no_session()
        if len(more.union(state.keys_of(session_id))) > limits.session_keys_max:
            text = f"A session can have at most {limits.session_keys_max:,} keys."
            raise StateError(ErrorCode.POLICY_VIOLATION, text)


def _check_writable(outcome: TransactionResult, writable: tuple[str, ...] | None) -> None:
    """Refuse to delete a key that joined a range after the broker checked the client's rights."""
    if writable is None:
        return
    allowed = frozenset(writable)
    if any(resource_of(key) not in allowed for key, *_ in outcome.changes):
        text = "Another client has just added a key to the range that is deleted. Try again."
        raise StateError(ErrorCode.CONCURRENT_TRANSACTIONS, text)
