"""etcd's Lock service, on the same locks as those of Pegel's client."""

from __future__ import annotations

from pegel.protocol.messages.state_transaction import StateOperation
from pegel.protocol.shared_state import LOCKS, OperationKind
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_addons.locks.broker.etcd.keys import text_of
from pegel_addons.locks.broker.etcd.kv import encoded
from pegel_addons.locks.broker.etcd.queue import Queue, Turn


async def lock(caller: Caller, asked: Fields) -> Json:
    """Waits as long as it takes. The create revision of the key is the fencing token."""
    name, lease = text_of(asked.data("name"), "name"), asked.number("lease")
    asked.finish()
    own = await Turn(caller, Queue(LOCKS, name), lease).wait()
    return {"header": caller.header(), "key": encoded(own.key)}


async def unlock(caller: Caller, asked: Fields) -> Json:
    key = text_of(asked.data("key"))
    asked.finish()
    operation = StateOperation(kind=OperationKind.DELETE, key=key, keys_only=True)
    return {"header": caller.header((await caller.transact(operation)).revision)}
