"""Waits for a client's turn in the queue of a lock or an election."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import NamedTuple

from pegel.protocol.messages.state_transaction import (
    StateComparison,
    StateEntryData,
    StateOperation,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import (
    StateRange,
    WatchStateRequest,
    WatchStateResponse,
)
from pegel.protocol.shared_state import (
    CompareTarget,
    OperationKind,
    Order,
    SessionRequestKind,
    prefix_end,
    queue_key,
    queue_prefix,
)
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.errors import LEASE_NOT_FOUND, Code, EtcdError

# Of a client that has no lease, as in etcd.
SESSION_MS = 60_000
# After this long, look again, and renew a session that was opened here.
_WAIT_MS = 20_000


class Queue(NamedTuple):
    """The queue of a lock or an election; ``kind`` is LOCKS or ELECTIONS."""

    kind: str
    name: str


class Turn:
    """One client's place in a queue. If it gives up waiting, it leaves the queue."""

    def __init__(self, caller: Caller, queue: Queue, session_id: int, value: bytes = b"") -> None:
        self._caller = caller
        self._queue = queue
        self._session_id = session_id
        self._value = value
        self._opens_session = not session_id
        self._joined = False

    async def wait(self) -> StateEntryData:
        """The client's own entry, once it is the owner's. Raises EtcdError."""
        if self._opens_session:
            opened = await self._caller.session(
                SessionRequestKind.OPEN, ttl_ms=SESSION_MS, name=f"HTTP client {self._caller.peer}"
            )
            self._session_id = opened.session_id
        try:
            return await self._until_owner(await self._join())
        except (EtcdError, asyncio.CancelledError):
            self._caller.later(self._leave())
            raise

    @property
    def _key(self) -> str:
        return queue_key(*self._queue, self._session_id)

    async def _join(self) -> int:
        """The create revision of the entry; it may be there already, from an earlier request."""
        found = (await self._caller.persist(self._get_own())).results[0].entries
        # Otherwise it is this request's, even if the client is gone before the response comes.
        self._joined = not found
        created = found[0].create_revision if found else 0
        if found and found[0].value == self._value:
            return created
        same = StateComparison(key=self._key, target=CompareTarget.CREATE_REVISION, number=created)
        put = StateOperation(
            kind=OperationKind.PUT, key=self._key, value=self._value, session_id=self._session_id
        )
        response = await self._caller.persist(put, compares=[same], failure=[self._get_own()])
        if response.succeeded:
            return created or response.revision
        entries = response.results[0].entries  # by an attempt whose response was lost
        return entries[0].create_revision if entries else created

    async def _until_owner(self, created: int) -> StateEntryData:
        """For a lock, also until no topic accepts the token of an earlier owner any more."""
        prefix = queue_prefix(*self._queue)
        get_previous = StateOperation(
            kind=OperationKind.GET,
            key=prefix,
            range_end=prefix_end(prefix),
            limit=1,
            created_before=created,
            order=Order.NEWEST_FIRST,
            keys_only=True,
        )
        look = [self._get_own(), get_previous]
        found: StateTransactionResponse | WatchStateResponse | None = None
        while True:
            if found is None or not found.results:
                found = await self._caller.persist(*look, everywhere=True)
            own, previous = (result.entries for result in found.results)
            if not own or own[0].create_revision != created:
                raise EtcdError(Code.NOT_FOUND, LEASE_NOT_FOUND)
            if not previous:
                return own[0]
            found = await self._change(previous[0].key, found.revision + 1, look)

    async def _change(
        self, previous: str, from_revision: int, look: list[StateOperation]
    ) -> WatchStateResponse | None:
        """Wait for a change that decides about this turn, or until it is time to look again."""
        request = WatchStateRequest(
            ranges=[StateRange(key=previous), StateRange(key=self._key)],
            from_revision=from_revision,
            max_wait_ms=_WAIT_MS,
            reads=look,
        )
        found = await self._caller.changed(request)
        if self._opens_session:
            try:
                await self._caller.session(SessionRequestKind.RENEW, session_id=self._session_id)
            except EtcdError as error:
                if error.code != Code.UNAVAILABLE:  # there is time for another attempt
                    raise
        return found

    def _get_own(self) -> StateOperation:
        return StateOperation(kind=OperationKind.GET, key=self._key)

    async def _leave(self) -> None:
        """What the client got by an earlier request with the same lease stays."""
        with suppress(EtcdError):
            if self._opens_session:
                await self._caller.session(SessionRequestKind.CLOSE, session_id=self._session_id)
            elif self._joined:
                await self._caller.transact(
                    StateOperation(kind=OperationKind.DELETE, key=self._key)
                )
