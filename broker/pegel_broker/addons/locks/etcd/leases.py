"""etcd's leases are sessions."""

from __future__ import annotations

from pegel.protocol.shared_state import SessionRequestKind
from pegel_broker.addons.locks.etcd.caller import Caller
from pegel_broker.addons.locks.etcd.errors import Code, EtcdError
from pegel_broker.addons.locks.etcd.fields import Fields, Json
from pegel_broker.addons.locks.etcd.kv import encoded

_SECONDS_MAX = (2**31 - 1) // 1000


async def grant(caller: Caller, asked: Fields) -> Json:
    seconds, session_id = asked.number("TTL"), asked.number("ID")
    asked.finish()
    opened = await caller.session(
        SessionRequestKind.OPEN,
        session_id=session_id,
        name=f"HTTP client {caller.peer}",
        ttl_ms=max(0, min(seconds, _SECONDS_MAX)) * 1000,
    )
    return _lease(caller, opened.session_id, opened.ttl_ms)


async def keep_alive(caller: Caller, asked: Fields) -> Json:
    """For one that has ended, the response has no TTL."""
    session_id = asked.number("ID")
    asked.finish()
    try:
        renewed = await caller.session(SessionRequestKind.RENEW, session_id=session_id)
    except EtcdError as error:
        if error.code != Code.NOT_FOUND:
            raise
        return {"result": _lease(caller, session_id, 0)}
    return {"result": _lease(caller, session_id, renewed.ttl_ms)}


async def revoke(caller: Caller, asked: Fields) -> Json:
    session_id = asked.number("ID")
    asked.finish()
    await caller.session(SessionRequestKind.CLOSE, session_id=session_id)
    return {"header": caller.header()}


async def time_to_live(caller: Caller, asked: Fields) -> Json:
    session_id, wants_keys = asked.number("ID"), asked.flag("keys")
    asked.finish()
    listed = await caller.session(SessionRequestKind.LIST, session_id=session_id)
    for one in listed.sessions:
        found = {"grantedTTL": str(one.ttl_ms // 1000)}
        keys = {"keys": [*map(encoded, one.keys)]} if wants_keys and one.keys else {}
        return {**_lease(caller, session_id, one.remaining_ms), **found, **keys}
    return {**_lease(caller, session_id, 0), "TTL": "-1"}


async def leases(caller: Caller, asked: Fields) -> Json:
    asked.finish()
    listed = await caller.session(SessionRequestKind.LIST)
    found = [{"ID": str(one.session_id)} for one in listed.sessions]
    return {"header": caller.header(), **({"leases": found} if found else {})}


def _lease(caller: Caller, session_id: int, ttl_ms: int) -> dict[str, object]:
    head: dict[str, object] = {"header": caller.header(), "ID": str(session_id)}
    return head | ({"TTL": str(ttl_ms // 1000)} if ttl_ms >= 1000 else {})
