"""The parts of etcd's v3 JSON gateway that a node serves, by their path."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import NamedTuple

from pegel.metrics.site import Stream
from pegel.protocol.messages.state_transaction import StateOperation
from pegel_addons.locks.broker.etcd import elections, leases, locks
from pegel_addons.locks.broker.etcd.caller import Caller
from pegel_addons.locks.broker.etcd.errors import COMPACTED, FUTURE, Code, EtcdError
from pegel_addons.locks.broker.etcd.fields import Fields, Json
from pegel_addons.locks.broker.etcd.kv import (
    Tell,
    Transaction,
    check_size,
    read_delete,
    read_put,
    read_range,
)
from pegel_addons.locks.broker.etcd.members import members
from pegel_addons.locks.broker.etcd.watch import Watch

# Bytes of a request: a value or a whole transaction, with its keys, in base64. Each request stays
# in memory until its response, which can take any length of time.
_BODY_MAX, _TRANSACTION_MAX = 128 * 1024, 2 * 1024 * 1024


class Service(NamedTuple):
    """One path of etcd's interface. ``changes``: whether it can change something."""

    answer: Callable[[Caller, Fields], Awaitable[Json | Stream]]
    changes: bool
    body_max: int = _BODY_MAX


def _single(read: Callable[[Fields], tuple[StateOperation, Tell]], *, changes: bool) -> Service:
    """One operation, as a transaction of its own."""

    async def answer(caller: Caller, asked: Fields) -> Json:
        wanted = 0 if changes else asked.number("revision")
        operation, tell = read(asked)
        response = await caller.transact(operation)
        if wanted > 0 and wanted != response.revision:  # only the newest one can be read
            text = COMPACTED if wanted < response.revision else FUTURE
            raise EtcdError(Code.OUT_OF_RANGE, text)
        check_size(response.results)
        return {"header": caller.header(response.revision), **tell(response.results[0])}

    return Service(answer, changes)


async def _transaction(caller: Caller, asked: Fields) -> Json:
    transaction = Transaction(asked)
    response = await caller.run(transaction.request)
    return {"header": caller.header(response.revision), **transaction.tell(response)}


async def _watch(caller: Caller, asked: Fields) -> Stream:
    return await Watch(caller, asked).open()


_LEASES = {
    "lease/revoke": Service(leases.revoke, True),
    "lease/timetolive": Service(leases.time_to_live, False),
    "lease/leases": Service(leases.leases, False),
}
SERVICES: Mapping[str, Service] = {
    "kv/range": _single(read_range, changes=False),
    "kv/put": _single(read_put, changes=True),
    "kv/deleterange": _single(read_delete, changes=True),
    "kv/txn": Service(_transaction, True, _TRANSACTION_MAX),
    "watch": Service(_watch, False),
    "lease/grant": Service(leases.grant, True),
    "lease/keepalive": Service(leases.keep_alive, True),
    **_LEASES,
    **{f"kv/{path}": service for path, service in _LEASES.items()},  # their former paths
    "lock/lock": Service(locks.lock, True),
    "lock/unlock": Service(locks.unlock, True),
    "election/campaign": Service(elections.campaign, True),
    "election/proclaim": Service(elections.proclaim, True),
    "election/leader": Service(elections.leader, False),
    "election/observe": Service(elections.observe, False),
    "election/resign": Service(elections.resign, True),
    "cluster/member/list": Service(members, False),
}
