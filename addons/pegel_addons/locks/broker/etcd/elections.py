"""etcd's Election service, on the same elections as those of Pegel's client."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable

from pegel.protocol.messages.state_transaction import (
    StateComparison,
    StateOperation,
    StateTransactionResponse,
)
from pegel.protocol.messages.watch_state import StateRange, WatchStateRequest
from pegel.protocol.shared_state import (
    ELECTIONS,
    CompareTarget,
    OperationKind,
    Order,
    prefix_end,
    queue_prefix,
)
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.errors import NO_LEADER, NOT_LEADER, Code, EtcdError
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_addons.locks.broker.etcd.keys import text_of
from pegel_addons.locks.broker.etcd.kv import encoded, entry_json
from pegel_addons.locks.broker.etcd.queue import Queue, Turn
from pegel_addons.locks.broker.etcd.streams import JsonStream
from pegel_addons.locks.broker.etcd.watch import WAIT_MS


async def campaign(caller: Caller, asked: Fields) -> Json:
    """Waits as long as it takes."""
    name, lease, value = _name(asked), asked.number("lease"), asked.data("value")
    asked.finish()
    own = await Turn(caller, Queue(ELECTIONS, name), lease, value).wait()
    leader = {
        "name": encoded(name),
        "key": encoded(own.key),
        "rev": str(own.create_revision),
        "lease": str(own.session_id),
    }
    return {"header": caller.header(), "leader": leader}


async def proclaim(caller: Caller, asked: Fields) -> Json:
    key, is_leader, lease = _leadership(asked)
    put = StateOperation(
        kind=OperationKind.PUT,
        key=key,
        value=asked.data("value"),
        session_id=lease,
        keys_only=True,
    )
    asked.finish()
    response = await caller.transact(put, compares=[is_leader])
    if not response.succeeded:
        raise EtcdError(Code.UNKNOWN, NOT_LEADER)
    return {"header": caller.header(response.revision)}


async def resign(caller: Caller, asked: Fields) -> Json:
    """Has no effect if the client does not lead any more."""
    key, is_leader, _ = _leadership(asked)
    asked.finish()
    delete = StateOperation(kind=OperationKind.DELETE, key=key, keys_only=True)
    response = await caller.transact(delete, compares=[is_leader])
    return {"header": caller.header(response.revision)}


async def leader(caller: Caller, asked: Fields) -> Json:
    name = _name(asked)
    asked.finish()
    response = await _look(caller.transact, name)
    for entry in response.results[0].entries:
        return {"header": caller.header(response.revision), "kv": entry_json(entry)}
    raise EtcdError(Code.UNKNOWN, NO_LEADER)


async def observe(caller: Caller, asked: Fields) -> JsonStream:
    """A stream of each new leader, and each new value of one."""
    name = _name(asked)
    asked.finish()
    found = await _look(caller.transact, name)
    return JsonStream(None, _leaders(caller, name, found))


async def _leaders(
    caller: Caller, name: str, found: StateTransactionResponse
) -> AsyncGenerator[Json, None]:
    prefix, last_sent = queue_prefix(ELECTIONS, name), 0
    candidates = StateRange(key=prefix, range_end=prefix_end(prefix))
    while True:
        for entry in found.results[0].entries:
            if entry.mod_revision != last_sent:
                last_sent = entry.mod_revision
                yield {"header": caller.header(found.revision), "kv": entry_json(entry)}
        request = WatchStateRequest(
            ranges=[candidates], from_revision=found.revision + 1, max_wait_ms=WAIT_MS
        )
        await caller.changed(request)
        found = await _look(caller.persist, name)


async def _look(
    ask: Callable[..., Awaitable[StateTransactionResponse]], name: str
) -> StateTransactionResponse:
    """The leader is the first result. Raises EtcdError if the client has no right to know."""
    prefix = queue_prefix(ELECTIONS, name)
    oldest = StateOperation(
        kind=OperationKind.GET,
        key=prefix,
        range_end=prefix_end(prefix),
        limit=1,
        order=Order.OLDEST_FIRST,
    )
    # Ranges only leave out what the client may not see; a single key needs the right.
    return await ask(oldest, StateOperation(kind=OperationKind.GET, key=prefix))


def _name(asked: Fields) -> str:
    return text_of(asked.data("name"), "name")


def _leadership(asked: Fields) -> tuple[str, StateComparison, int]:
    """The key of a leader, whether it still leads, and its lease."""
    if "leader" not in asked:
        raise EtcdError(
            Code.INVALID_ARGUMENT, 'give "leader", with the value that the campaign call returned'
        )
    given = asked.part("leader")
    given.data("name")
    key, revision, lease = text_of(given.data("key")), given.number("rev"), given.number("lease")
    given.finish()
    leads = StateComparison(key=key, target=CompareTarget.CREATE_REVISION, number=revision)
    return key, leads, lease
