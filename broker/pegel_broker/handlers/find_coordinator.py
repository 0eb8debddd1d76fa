"""FindCoordinator: which broker coordinates a group or transaction. Any broker can answer.

The internal topic is created on the first request. Version 4 allows several keys per request.
"""

from __future__ import annotations

import asyncio
import logging

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.find_coordinator import (
    Coordinator,
    FindCoordinatorRequest,
    FindCoordinatorResponse,
)
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps, listed
from pegel.runtime.scheduling.timeouts import shielded
from pegel.runtime.scheduling.turns import completed
from pegel_broker.coordinator.manager import internal_topic
from pegel_broker.coordinator.runtime.kinds import FOR_CLIENTS, TRANSACTIONS, CoordinatorKind
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.turns import stepwise
from pegel_controller.metadata.replication_defaults import members
from pegel_controller.rpc import messages as m
from pegel_controller.rpc.framing import RpcError

_log = logging.getLogger("pegel.broker")

CREATE_TIMEOUT = 10.0
MAX_KEYS = 10_000
NO_TRANSACTIONS = "transactions are available once all brokers run a release that supports them"


@handles(FindCoordinatorRequest)
@stepwise
def find_coordinator(request: Request[FindCoordinatorRequest]) -> Steps[Answer]:
    message, broker = request.message, request.broker
    kind = FOR_CLIENTS.get(message.key_type)
    if kind is TRANSACTIONS and not transactions_offered(broker.image):
        kind = None
    if kind is not None and kind.topic not in broker.image.topics_by_name:
        return _create_then_respond(request, kind)
    return (yield from _respond(request, kind))


async def _create_then_respond(
    request: Request[FindCoordinatorRequest], kind: CoordinatorKind
) -> Message:
    await ensure_topic(request.broker, kind.topic)
    return await completed(_respond(request, kind))


async def ensure_topic(broker: Broker, name: str) -> None:
    """Create an internal topic if there is a controller; concurrent callers share one request."""
    if not await broker.knows_controller():
        return
    creating = broker.creating.get(name)
    if creating is None:
        creating = broker.creating[name] = asyncio.ensure_future(_create(broker, name))
        creating.add_done_callback(lambda _: broker.creating.pop(name))
    await shielded(creating)


async def _create(broker: Broker, name: str) -> None:
    topic = internal_topic(
        name, len(members(broker.image)), broker.number_now, broker.static_configs
    )
    assert topic is not None
    asked = m.CreateTopicsRequest((topic,), False, int(CREATE_TIMEOUT * 1000))
    try:
        answer = await broker.controllers.call("create_topics", asked, CREATE_TIMEOUT)
    except RpcError as error:
        _log.warning("cannot create %s yet: %s", name, error)
        return
    assert isinstance(answer, m.CreateTopicsResponse)
    for result in answer.topics:
        if result.error and result.error != ErrorCode.TOPIC_ALREADY_EXISTS:
            _log.warning("cannot create %s: %s", name, result.message)


def _respond(
    request: Request[FindCoordinatorRequest], kind: CoordinatorKind | None
) -> Steps[Message]:
    if request.version < 4:
        found = _find(request, kind, request.message.key)
        return FindCoordinatorResponse(
            error_code=found.error_code,
            error_message=found.error_message or ErrorCode.NONE.name,
            node_id=found.node_id,
            host=found.host,
            port=found.port,
        )
    keys = request.message.coordinator_keys[:MAX_KEYS]
    coordinators = yield from listed(_find(request, kind, key) for key in keys)
    return FindCoordinatorResponse(coordinators=coordinators)


def _find(
    request: Request[FindCoordinatorRequest], kind: CoordinatorKind | None, key: str
) -> Coordinator:
    message, broker = request.message, request.broker
    if kind is None and message.key_type == TRANSACTIONS.key_type:
        # With any other error, clients would retry until their time-out.
        error, leader = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, -1
        why = NO_TRANSACTIONS
    elif kind is None:
        error, leader = ErrorCode.INVALID_REQUEST, -1
        why = "clients can only find coordinators of groups (key type 0) and transactions (1)"
    else:
        error, leader = broker.coordinators.locate(kind, key)
        why = error.message if error else ""
    at = None if error else request.address_of(broker.image.brokers[leader])
    if at is None and not error:
        error = ErrorCode.COORDINATOR_NOT_AVAILABLE
        why = f"broker {leader} has no listener {request.listener}"
    if at is None:
        return Coordinator(
            key=key, node_id=-1, host="", port=-1, error_code=error, error_message=why
        )
    return Coordinator(
        key=key, node_id=leader, host=at[0], port=at[1], error_code=0, error_message=""
    )
