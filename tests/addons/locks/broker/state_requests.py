"""Requests for sessions, values and locks, as a client sends them."""

from __future__ import annotations

from typing import Any

from dev.support.node import RawClient
from pegel.protocol.messages import state_session as s
from pegel.protocol.messages import state_transaction as t
from pegel.protocol.messages.state_session import StateSessionRequest, StateSessionResponse
from pegel.protocol.shared_state import LOCKS, OperationKind, SessionRequestKind, queue_key

LOCK = "nightly"


def put(key: str, value: bytes = b"", session_id: int = 0, **more: Any) -> t.StateOperation:
    return t.StateOperation(
        kind=OperationKind.PUT, key=key, value=value, session_id=session_id, **more
    )


def get(key: str, **more: Any) -> t.StateOperation:
    return t.StateOperation(kind=OperationKind.GET, key=key, **more)


async def transact(
    client: RawClient,
    *success: t.StateOperation,
    compares: list[t.StateComparison] | None = None,
    **more: Any,
) -> t.StateTransactionResponse:
    request = t.StateTransactionRequest(compares=compares or [], success=[*success], **more)
    return await client.ask(request, 0, t.StateTransactionResponse)


async def session(client: RawClient, kind: int, **more: Any) -> s.StateSessionResponse:
    return await client.ask(s.StateSessionRequest(kind=kind, **more), 0, s.StateSessionResponse)


async def opened(client: RawClient, ttl_ms: int = 10_000, name: str = "host-1") -> int:
    response = await session(client, SessionRequestKind.OPEN, ttl_ms=ttl_ms, name=name)
    assert response.error_code == 0, response.error_message
    return response.session_id


async def catch_up(client: RawClient) -> None:
    """A broker may confirm a change before its own copy has it; a read waits for that."""
    assert (await transact(client, get("any"))).error_code == 0


async def enter(client: RawClient, lock: str = LOCK) -> tuple[int, int]:
    """Join the queue of the lock: the session, and its token once it is the owner."""
    session_id = await opened(client, ttl_ms=600_000)
    response = await transact(client, put(queue_key(LOCKS, lock, session_id), b"", session_id))
    assert response.error_code == 0, response.error_message
    await catch_up(client)
    return session_id, response.revision


async def leave(client: RawClient, session_id: int) -> None:
    request = StateSessionRequest(kind=SessionRequestKind.CLOSE, session_id=session_id)
    assert (await client.ask(request, 0, StateSessionResponse)).error_code == 0
    await catch_up(client)
