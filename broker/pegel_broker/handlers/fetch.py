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
from pegel_broker.handlers.authorization.gate import read_error
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.fetched_topics import FetchedTopics
from pegel_broker.handlers.refused_clients import note_refused
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import leader_endpoints
from pegel_broker.replication.leader.fetch_session import Key, SessionError, SessionRequest
from pegel_broker.replication.results import FetchItem, FetchPlan, Found, PartitionFetchResult
from pegel_broker.replication.stream_frames import decode_confirmation
from pegel_controller.metadata.image import MetadataImage

_TOPIC = attrgetter("topic", "topic_id")


@handles(FetchRequest)
def fetch(request: Request[FetchRequest[list[FetchItem]]]) -> Answer:
    message, broker, version = request.message, request.broker, request.version
    replica_id = message.replica_state.replica_id if version >= 15 else message.replica_id
    follower = replica_id >= 0
    if follower and not request.is_for_brokers:
        # Otherwise, a client could pose as a follower and have records acknowledged that no replica
        # has.
        return FetchResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    replicas = broker.replicas
    is_broker = follower and replicas.on_follower_request(replica_id, message.max_bytes)
    named = message.topics  # decoded by ``FetchItems``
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
    refused = {} if follower else _refused(request, items)
    max_wait_ms = message.max_wait_ms
    if refused:
        items = [item for item in items if item not in refused]
        if any(result.error == ErrorCode.UNKNOWN_TOPIC_ID for result in refused.values()):
            max_wait_ms = 0  # The consumer should refresh its metadata now.
    max_bytes = min(message.max_bytes, replicas.options.answer_max_bytes)
    plan = FetchPlan(
        items=items,
        max_wait_ms=max_wait_ms,
        min_bytes=_min_bytes(message.min_bytes, max_bytes, follower=follower),
        max_bytes=max_bytes,
        replica_id=replica_id,
        replica_epoch=message.replica_state.replica_epoch,
        read_committed=message.isolation_level == 1,
        rack=message.rack_id,
        reader=request.peer,
        allow_follower=version >= 11,
        may_stay_on_former_leader=follower or max_wait_ms <= 0 or _has_rack(request),
        takes_unchecked=is_broker and message.takes_unchecked,
        push=request.push if watched and message.takes_pushes else None,
    )
    if watched:  # reads only the partitions of the session that have changed
        build = partial(_response, request, plan, resolved)
        return replicas.follower_fetches.fetch(plan, resolved, build)
    respond = partial(_response_after_wait, request, plan, resolved, refused, broker.image)
    return replicas.fetch(plan, respond, request.peer)


def confirm(broker: Broker, peer: str, frame: memoryview) -> None:
    """Take a follower's confirmation, which is no request, and gets no response.

    Only the connection that has a follower's fetch session may confirm its records. If that session
    has ended, the follower's next fetch begins a new one, which names all offsets.

    Raises:
        ProtocolError: the frame is malformed.
    """
    follower, broker_epoch, session_id, partitions = decode_confirmation(frame)
    session = broker.fetch_sessions.of_follower(session_id, peer)
    if session is not None:
        broker.replicas.follower_fetches.on_confirmed(session, follower, broker_epoch, partitions)


def _has_rack(request: Request[FetchRequest[list[FetchItem]]]) -> bool:
    """Whether this broker or the consumer has a rack, so that a leader may have sent it here.

    Otherwise, a consumer that waits at a follower which has led the partition has probably missed
    the leader change, as happens to clients that send no leader epoch.
    """
    own = request.broker.image.brokers.get(request.broker.node_id)
    return bool(request.message.rack_id) or (own is not None and bool(own.rack))


def _response_after_wait(
    request: Request[FetchRequest[list[FetchItem]]],
    plan: FetchPlan,
    resolved: SessionRequest,
    refused: dict[FetchItem, PartitionFetchResult],
    admitted_with: MetadataImage,
    results: Sequence[PartitionFetchResult],
) -> FetchResponse[FetchedTopics]:
    """Respond with ``results`` and the refusals. A consumer's rights may have ended meanwhile."""
    items = plan.items
    if plan.replica_id < 0 and request.broker.image is not admitted_with:
        lost = _refused(request, items)
        if lost:
            results = [lost.get(item, read) for item, read in zip(items, results, strict=True)]
    found = resolved.visible(items, results)
    if refused:
        found += resolved.visible(list(refused), list(refused.values()))
    return _response(request, plan, resolved, found)


def _min_bytes(requested: int, max_bytes: int, *, follower: bool) -> int:
    """A fetch does not wait for more than it may return.

    But a follower without room asks for no bytes, and would ask again at once if it did not wait.
    """
    return min(requested, max(max_bytes, 1) if follower else max_bytes)


def _refused(
    request: Request[FetchRequest[list[FetchItem]]], items: Sequence[FetchItem]
) -> dict[FetchItem, PartitionFetchResult]:
    """The errors of the partitions that the gate does not admit for a consumer with ACLs."""
    authorizer = request.broker.authorizer
    refused: dict[FetchItem, PartitionFetchResult] = {}
    if authorizer is not None and request.principal not in authorizer.super_users:
        for (name, topic_id), partitions in groupby(items, _TOPIC):
            if error := read_error(request, topic_id, name):
                refused.update(dict.fromkeys(partitions, PartitionFetchResult(error)))
    return refused


def _response(
    request: Request[FetchRequest[list[FetchItem]]],
    plan: FetchPlan,
    resolved: SessionRequest,
    found: Found,
) -> FetchResponse[FetchedTopics]:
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
        responses=topics,
        node_endpoints=leader_endpoints(request, leaders, NodeEndpoint) if leaders else [],
        takes_confirmations=follower and resolved.session is not None,
        pushes=0 if resolved.session is None else resolved.session.pushes,
    )
