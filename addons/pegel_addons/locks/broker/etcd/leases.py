"""etcd's leases are sessions."""

from __future__ import annotations

from pegel.protocol.shared_state import SessionRequestKind
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.errors import LEASE_EXISTS, Code, EtcdError
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_addons.locks.broker.etcd.kv import encoded
from pegel_addons.locks.controller.limits import StateLimits

_SECONDS_MIN, _SECONDS_MAX = StateLimits().ttl_min // 1000, StateLimits().ttl_max // 1000


async def grant(caller: Caller, asked: Fields) -> Json:
    """As in etcd, a TTL that is too short is raised; the response has the one that applies."""
    seconds, session_id = asked.number("TTL"), asked.number("ID")
    asked.finish()
    if seconds > _SECONDS_MAX:
        text = f"the TTL of a lease must be at most {_SECONDS_MAX:,} s"
        raise EtcdError(Code.OUT_OF_RANGE, text)
    try:
        opened = await caller.session(
            SessionRequestKind.OPEN,
            session_id=session_id,
            name=f"HTTP client {caller.peer}",
            ttl_ms=max(seconds, _SECONDS_MIN) * 1000,
        )
    except EtcdError as error:
        if error.code == Code.INVALID_ARGUMENT and session_id > 0:  # nothing else can be invalid
            raise EtcdError(Code.FAILED_PRECONDITION, LEASE_EXISTS) from None
        raise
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
    sessions = []
    if session_id:  # 0 is the lease of keys without one, but would list all sessions
        sessions = (await caller.session(SessionRequestKind.LIST, session_id=session_id)).sessions
    for one in sessions:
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
    """As everywhere in this format, zeros are left out."""
    numbers = {"ID": session_id, "TTL": max(0, ttl_ms) // 1000}
    return {"header": caller.header(), **{name: str(n) for name, n in numbers.items() if n}}
