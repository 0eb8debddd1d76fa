"""The queue of a lock or an election: what to ask to join it, and who is before whom. Pure.

Each owner or candidate has one key; they take turns in the order in which the keys were created.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from pegel.locks.entries import created_at
from pegel.protocol.messages.state_transaction import (
    StateOperation,
    StateTransactionRequest,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import WatchStateResponse
from pegel.protocol.shared_state import (
    ELECTIONS,
    LOCKS,
    OperationKind,
    Order,
    prefix_end,
    queue_key,
    queue_prefix,
)


class Kind(Enum):
    """Lock or election. The values are the prefixes of their keys in shared state."""

    LOCK = LOCKS
    ELECTION = ELECTIONS


class Place(NamedTuple):
    """A place in a queue.

    Attributes:
        revision: that of its creation; for the owner, the fencing token.
        before: the key that has to go first; "" for the owner.
        seen: the revision of the state that says so.
    """

    key: str
    revision: int
    before: str
    seen: int


def place_key(kind: Kind, name: str, session_id: int, joined_ms: int) -> str:
    """The key of one who joins now. Two threads of one client may wait for the same lock."""
    return f"{queue_key(kind.value, name, session_id)}-{joined_ms:x}"


def since_ms(key: str, value: bytes) -> int | None:
    """Since when somebody has a lock (``record_owner_since``), or is in the queue.

    ``None``: another client has made the entry.
    """
    if key.startswith(LOCKS) and value.isdigit():
        return int(value)
    _, dash, joined = key.rpartition("/")[2].partition("-")
    try:
        return int(joined, 16) if dash else None
    except ValueError:
        return None


def join(kind: Kind, name: str, key: str, value: bytes, session_id: int) -> StateTransactionRequest:
    """Join at the end, and find the last one before."""
    put = StateOperation(
        kind=OperationKind.PUT, key=key, value=value, session_id=session_id, keys_only=True
    )
    return StateTransactionRequest(
        compares=[created_at(key, 0)], success=[_last(kind, name), put], everywhere=True
    )


def after_joining(key: str, response: StateTransactionResponse) -> Place | None:
    """The place that ``join`` has found; None: the key was there already."""
    return _place(key, response.revision, response) if response.succeeded else None


def record_owner_since(place: Place, session_id: int, since_ms: int) -> StateTransactionRequest:
    """Write into the lock since when it has its owner, if it still has."""
    put = StateOperation(
        kind=OperationKind.PUT,
        key=place.key,
        value=b"%d" % since_ms,
        session_id=session_id,
        keys_only=True,
    )
    return StateTransactionRequest(compares=[created_at(place.key, place.revision)], success=[put])


def look(kind: Kind, name: str, place: Place) -> list[StateOperation]:
    """Who is before this place now, and is it still there?

    Nobody can join before it. So once it is the first one, it stays that until it is lost, and any
    broker that knows of that may say so.
    """
    own = StateOperation(kind=OperationKind.GET, key=place.key, keys_only=True)
    return [_last(kind, name, place.revision), own]


def after_looking(
    place: Place, response: StateTransactionResponse | WatchStateResponse
) -> Place | None:
    """The place as it is now; None: it is lost."""
    own = response.results[1].entries
    if not own or own[0].create_revision != place.revision:
        return None
    return _place(place.key, place.revision, response)


def leave(key: str) -> StateTransactionRequest:
    """Give up the place, or the lock itself."""
    return StateTransactionRequest(
        success=[StateOperation(kind=OperationKind.DELETE, key=key, keys_only=True)]
    )


def members(kind: Kind, name: str, *, limit: int = 0) -> StateTransactionRequest:
    """The owner, then those who wait, in order."""
    prefix = queue_prefix(kind.value, name)
    return StateTransactionRequest(
        success=[
            StateOperation(
                kind=OperationKind.GET,
                key=prefix,
                range_end=prefix_end(prefix),
                order=Order.OLDEST_FIRST,
                limit=limit,
            )
        ]
    )


def _place(
    key: str, revision: int, response: StateTransactionResponse | WatchStateResponse
) -> Place:
    before = response.results[0].entries
    return Place(key, revision, before[0].key if before else "", response.revision)


def _last(kind: Kind, name: str, before: int = 0) -> StateOperation:
    """The last one in the queue, or the last one before a revision."""
    prefix = queue_prefix(kind.value, name)
    return StateOperation(
        kind=OperationKind.GET,
        key=prefix,
        range_end=prefix_end(prefix),
        limit=1,
        keys_only=True,
        order=Order.NEWEST_FIRST,
        created_before=before,
    )
