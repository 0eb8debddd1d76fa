"""Who has each lock and leads each election, since when, and who waits for it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from pegel.client import AsyncClient
from pegel.locks.places import since_ms
from pegel.locks.requests import StateRequests
from pegel.protocol.messages.state_session import StateSessionData, StateSessionRequest
from pegel.protocol.messages.state_transaction import (
    StateEntryData,
    StateOperation,
    StateTransactionRequest,
)
from pegel.protocol.shared_state import (
    ELECTIONS,
    LOCKS,
    OperationKind,
    Order,
    SessionRequestKind,
    prefix_end,
    resource_of,
)


class Place(NamedTuple):
    """One session in a queue.

    ``me`` is how a candidate of an election calls itself. ``name`` and ``principal`` are "" if this
    client may not see them. ``since_ms``: since when it has the lock, or is in the queue. For other
    clients than Pegel's, that is when the session was opened; 0 if unknown.
    """

    session_id: int
    token: int
    name: str = ""
    principal: str = ""
    since_ms: int = 0
    me: str = ""

    @property
    def who(self) -> str:
        """The best name that is known."""
        return self.me or self.name or self.principal or f"session {self.session_id:x}"


class LockQueue(NamedTuple):
    """``kind``: ``LOCKS`` or ``ELECTIONS``. The first place is the owner's; others wait."""

    kind: str
    name: str
    places: list[Place]


async def lock_queues(client: AsyncClient, timeout: float) -> list[LockQueue]:
    """All locks and elections that somebody has, by name.

    Raises:
        BrokerError: for example, the cluster does not offer them yet.
        UnsupportedFeatureError: the brokers do not know them.
    """
    requests = StateRequests(client._cluster)
    gets = [
        StateOperation(
            kind=OperationKind.GET, key=kind, range_end=prefix_end(kind), order=Order.OLDEST_FIRST
        )
        for kind in (LOCKS, ELECTIONS)
    ]
    read = await requests.transact(StateTransactionRequest(success=gets), "locks", timeout)
    listed = await requests.session(
        StateSessionRequest(kind=SessionRequestKind.LIST), "locks", timeout
    )
    sessions = {one.session_id: one for one in listed.sessions}
    found: dict[tuple[str, str], LockQueue] = {}
    for kind, result in zip((LOCKS, ELECTIONS), read.results, strict=True):
        for entry in result.entries:
            name = resource_of(entry.key)
            queue = found.setdefault((name, kind), LockQueue(kind, name, []))
            queue.places.append(_place(entry, sessions))
    return [queue for _, queue in sorted(found.items())]


def _place(entry: StateEntryData, sessions: Mapping[int, StateSessionData]) -> Place:
    session = sessions.get(entry.session_id) or StateSessionData()
    is_candidate = entry.key.startswith(ELECTIONS)
    return Place(
        entry.session_id,
        entry.create_revision,
        session.name,
        session.principal,
        since_ms(entry.key, entry.value) or session.opened_at_ms,
        entry.value.decode(errors="replace") if is_candidate else "",
    )


async def end_session(client: AsyncClient, session_id: int, timeout: float) -> None:
    """Take everything from a session that it has or waits for. Raises PegelError."""
    request = StateSessionRequest(kind=SessionRequestKind.CLOSE, session_id=session_id)
    await StateRequests(client._cluster).session(request, f"session {session_id:x}", timeout)
