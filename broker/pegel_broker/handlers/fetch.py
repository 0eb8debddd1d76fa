"""Fetch: returns records to consumers and follower replicas, which use the same request.

Version 7 adds sessions (KIP-227), 9 leader epochs (KIP-320), 11 racks (KIP-392), 12 diverging
epochs (KIP-595), 13 topic ids (KIP-516), 15 the epoch of the replica's broker (KIP-903), 16 the
current leader with its address (KIP-951).
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from itertools import groupby
from operator import attrgetter

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.fetch import (
    FetchRequest,
    FetchResponse,
    NodeEndpoint,
)
from pegel.protocol.schema import Message
from pegel.security.acl.rules import Operation, Resource
from pegel_broker.handlers.context import Answer, Request
from pegel_broker.handlers.fetched_topics import FetchedTopics
from pegel_broker.handlers.refused_clients import note_refused
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.response_fields import leader_endpoints
from pegel_broker.replication.leader.fetch_session import Key, SessionError, SessionRequest
from pegel_broker.replication.results import FetchItem, FetchPlan, Found, PartitionFetchResult
from pegel_broker.security.authorizer import BrokerAuthorizer

_REFUSED = ErrorCode.TOPIC_AUTHORIZATION_FAILED
_TOPIC = attrgetter("topic", "topic_id")


@handles(FetchRequest)
def fetch(request: Request[FetchRequest]) -> Answer:
    message, broker, version = request.message, request.broker, request.version
    replica_id = message.replica_state.replica_id if version >= 15 else message.replica_id
    follower = replica_id >= 0
    if follower and not request.is_for_brokers:
        # Otherwise, a client could pose as a follower and have records acknowledged that no replica
        # has.
        return FetchResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    replicas = broker.replicas
    is_broker = follower and replicas.on_follower_request(replica_id, message.max_bytes)
    named: list[FetchItem] = message.topics  # type: ignore[assignment]  # see ``FetchItems``
    forgotten: list[Key] = []
    for gone in message.forgotten_topics_data:
        forgotten += [(gone.topic, gone.topic_id.int, number) for number in gone.partitions]
    try:
        resolved = broker.fetch_sessions.resolve(
            message.session_id,
            message.session_epoch if version >= 7 else -1,
            named,
            forgotten,
            follower=is_broker,
            peer=request.peer,
            now=broker.world.clock.monotonic(),
            by_id=version >= 13,
        )
    except SessionError as error:
        return FetchResponse(error_code=error.code)
    watched = is_broker and resolved.incremental
    items = named if watched else resolved.items
    refused: Sequence[FetchItem] = ()
    if broker.authorizer is not None and not follower:
        items, refused = _readable(request, broker.authorizer, items)
    max_bytes = min(message.max_bytes, replicas.options.answer_max_bytes)
    plan = FetchPlan(
        items=items,
        max_wait_ms=message.max_wait_ms,
        min_bytes=_min_bytes(message.min_bytes, max_bytes, follower=follower),
        max_bytes=max_bytes,
        replica_id=replica_id,
        replica_epoch=message.replica_state.replica_epoch,
        read_committed=message.isolation_level == 1,
        rack=message.rack_id,
        allow_follower=version >= 11,
    )
    build = partial(_response, request, plan, resolved)
    if watched:  # reads only the partitions of the session that have changed
        return replicas.follower_fetches.fetch(plan, resolved, build)
    authorized_by = broker.image

    def respond(results: Sequence[PartitionFetchResult]) -> FetchResponse:
        if broker.authorizer is not None and not follower and broker.image is not authorized_by:
            results = _still_readable(request, broker.authorizer, items, results)
        found = resolved.visible(items, results)
        if refused:
            found += resolved.visible(refused, [PartitionFetchResult(_REFUSED)] * len(refused))
        return build(found)

    return replicas.fetch(plan, respond, request.peer)


def _min_bytes(requested: int, max_bytes: int, *, follower: bool) -> int:
    """A fetch does not wait for more than it may return.

    But a follower without room asks for no bytes, and would ask again at once if it did not wait.
    """
    return min(requested, max(max_bytes, 1) if follower else max_bytes)


def _readable(
    request: Request[Message], authorizer: BrokerAuthorizer, items: Sequence[FetchItem]
) -> tuple[Sequence[FetchItem], Sequence[FetchItem]]:
    """What a consumer is authorized to read, and the rest."""
    who, address, topics = request.principal, request.address, request.broker.image.topics_by_id
    if who in authorizer.super_users:
        return items, ()
    readable: list[FetchItem] = []
    refused: list[FetchItem] = []
    for (asked, topic_id), partitions in groupby(items, _TOPIC):
        topic = None if asked else topics.get(topic_id)
        name = asked or (topic.name if topic is not None else "")
        # Nobody is authorized for a topic that does not exist, and its own error is more helpful.
        if not name or authorizer.allows(who, address, Operation.READ, Resource.TOPIC, name):
            readable.extend(partitions)
        else:
            authorizer.on_refused(who, request.peer, "Fetch", Operation.READ, Resource.TOPIC, name)
            refused.extend(partitions)
    return readable, refused


def _still_readable(
    request: Request[Message],
    authorizer: BrokerAuthorizer,
    items: Sequence[FetchItem],
    results: Sequence[PartitionFetchResult],
) -> Sequence[PartitionFetchResult]:
    """Remove records of topics for which the waiting consumer has lost its authorization."""
    lost = set(_readable(request, authorizer, items)[1])
    if not lost:
        return results
    pairs = zip(items, results, strict=True)
    return [PartitionFetchResult(_REFUSED) if item in lost else result for item, result in pairs]


def _response(
    request: Request[Message], plan: FetchPlan, resolved: SessionRequest, found: Found
) -> FetchResponse:
    replicas, follower = request.broker.replicas, plan.replica_id >= 0
    leaders: set[int] = set()
    topics = FetchedTopics(found, request.version, plan.read_committed)
    if follower:
        replicas.stats.sent_bytes += topics.size
    elif topics.size:
        replicas.count_sent(topics.notable)
    for item, result in topics.notable:
        if result.error:
            if not follower:
                replicas.count_failed_fetch(item)
                note_refused(request, result.error)
            if result.leader_id >= 0:
                leaders.add(result.leader_id)
    return FetchResponse(
        # Followers that copy data for a reassignment slow down in favour of the leader's clients.
        throttle_time_ms=round(replicas.clients.present_for() * 1000) if follower else 0,
        session_id=resolved.session_id,
        responses=topics,  # type: ignore[arg-type]
        node_endpoints=leader_endpoints(request, leaders, NodeEndpoint) if leaders else [],
    )
