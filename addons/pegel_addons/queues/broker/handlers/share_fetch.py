"""ShareFetch and ShareAcknowledge: share groups get records, and say what became of them.

Version 2 adds the renewal of locks (KIP-1222) and a strict limit of records (KIP-1206).
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from itertools import groupby
from operator import itemgetter
from typing import Any, NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import share_acknowledge as a
from pegel.protocol.messages import share_fetch as f
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.turns import completed
from pegel_addons.queues.broker.feature import share_groups_offered
from pegel_addons.queues.broker.handlers.share_groups import NOT_OFFERED, prepare_persister
from pegel_addons.queues.broker.leader.fetch import Delivery
from pegel_addons.queues.broker.leader.partition import (
    AcknowledgeError,
    Acknowledgement,
    AcknowledgeType,
)
from pegel_addons.queues.broker.leader.sessions import (
    FINAL,
    FIRST,
    ClosedSession,
    Owner,
    Place,
    ShareSessionError,
)
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.handlers.authorization.gate import read_error
from pegel_broker.handlers.refused_clients import note_refused
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.handlers.response_fields import leader_endpoints

# Acquire whole batches, even if they have more records than asked for.
_WHOLE_BATCHES = 0
_OFF = ErrorCode.UNSUPPORTED_VERSION
_MOVED = (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH)


class _AcknowledgeResult(NamedTuple):
    """What became of the acknowledgements for one partition."""

    error: ErrorCode
    message: str | None = None


_DONE = _AcknowledgeResult(ErrorCode.NONE)
AcknowledgeResults = dict[Place, _AcknowledgeResult]


@handles(f.ShareFetchRequest)
async def share_fetch(request: Request[f.ShareFetchRequest]) -> f.ShareFetchResponse:
    message, broker = request.message, request.broker
    if not share_groups_offered(broker.image):
        return f.ShareFetchResponse(error_code=_OFF, error_message=NOT_OFFERED)
    groups = broker.service(Queues).groups
    owner = message.group_id or "", message.member_id or ""
    epoch = message.share_session_epoch
    await prepare_persister(broker)
    try:
        if epoch == FIRST and _said(message.topics):  # of a session that does not exist yet
            raise ShareSessionError(ErrorCode.INVALID_REQUEST)
        _follow(request, owner, epoch)
    except ShareSessionError as error:
        return f.ShareFetchResponse(error_code=error.code, error_message=str(error))
    acknowledged = _acknowledge(request, owner)
    deliveries: Mapping[SharePartitionKey, Delivery] = {}
    errors: dict[Place, ErrorCode] = {}
    if epoch == FINAL:
        _close(request, owner)
    else:
        named = _places(message.topics)
        groups.sessions.change(owner, named, _forgotten(message))
        allowed, errors = _readable(request, groups.sessions.places(owner))
        if message.dead_letter_topic:
            groups.on_members_letter_topic(owner[0], message.dead_letter_topic)
        if message.isolation_level >= 0:
            groups.on_members_isolation(owner[0], read_committed=message.isolation_level == 1)
        if not message.is_renew_ack:
            is_outdated = ErrorCode.UNKNOWN_TOPIC_ID in errors.values()
            asking = groups.fetch(
                *owner,
                allowed,
                max_records=message.max_records,
                max_bytes=min(message.max_bytes, broker.replicas.options.answer_max_bytes),
                max_wait=0.0 if is_outdated else message.max_wait_ms / 1000,
                whole=message.share_acquire_mode == _WHOLE_BATCHES,
                waiting_from=message.waiting_from,
            )
            waiting, failed = await completed(asking)
            errors |= failed
            deliveries = await waiting
            errors |= _release_unreadable(request, owner, deliveries)
    outcomes = await _settled(acknowledged)
    return _fetched(request, owner, deliveries, errors, outcomes)


@handles(a.ShareAcknowledgeRequest)
async def share_acknowledge(
    request: Request[a.ShareAcknowledgeRequest],
) -> a.ShareAcknowledgeResponse:
    message = request.message
    if not share_groups_offered(request.broker.image):
        return a.ShareAcknowledgeResponse(error_code=_OFF, error_message=NOT_OFFERED)
    owner = message.group_id or "", message.member_id or ""
    epoch = message.share_session_epoch
    try:
        if epoch == FIRST:
            why = ErrorCode.INVALID_SHARE_SESSION_EPOCH if all(owner) else ErrorCode.INVALID_REQUEST
            raise ShareSessionError(why)
        _follow(request, owner, epoch)
    except ShareSessionError as error:
        return a.ShareAcknowledgeResponse(error_code=error.code, error_message=str(error))
    acknowledged = _acknowledge(request, owner)
    if epoch == FINAL:
        _close(request, owner)
    outcomes = await _settled(acknowledged)
    response = a.ShareAcknowledgeResponse(acquisition_lock_timeout_ms=_lock_ms(request, owner))
    leaders: set[int] = set()
    for (topic_id, partition), outcome in outcomes.items():
        data = a.PartitionData(
            partition_index=partition, error_code=outcome.error, error_message=outcome.message
        )
        if outcome.error in _MOVED:
            data.current_leader = _leader(request, (topic_id, partition), leaders)
        response.responses.append(
            a.ShareAcknowledgeTopicResponse(topic_id=topic_id, partitions=[data])
        )
    response.node_endpoints = leader_endpoints(request, leaders, f.NodeEndpoint)
    return response


# -- sessions


def _follow(request: Request[Message], owner: Owner, epoch: int) -> None:
    """Raises ShareSessionError."""
    if not all(owner):
        raise ShareSessionError(ErrorCode.INVALID_REQUEST)
    groups = request.broker.service(Queues).groups
    if epoch == FIRST:
        most = request.broker.number_now("group.share.max.share.sessions")
        ended = groups.sessions.open(owner, request.peer, most)
        if ended is not None:
            groups.release(ended)
    else:
        groups.sessions.follow(owner, epoch, request.peer)


def _close(request: Request[Message], owner: Owner) -> None:
    groups = request.broker.service(Queues).groups
    ended = groups.sessions.close(owner)
    if ended is not None:
        groups.release(ended)


def _places(topics: Iterable[Any]) -> list[Place]:
    return [(topic.topic_id, p.partition_index) for topic in topics for p in topic.partitions]


def _forgotten(message: f.ShareFetchRequest) -> list[Place]:
    return [(t.topic_id, p) for t in message.forgotten_topics_data for p in t.partitions]


def _readable(
    request: Request[Message], places: Iterable[Place]
) -> tuple[list[Place], dict[Place, ErrorCode]]:
    """The partitions that the gate admits, and the errors of the others."""
    allowed: list[Place] = []
    refused: dict[Place, ErrorCode] = {}
    for topic_id, of_topic in groupby(places, itemgetter(0)):
        if error := read_error(request, topic_id):
            refused |= dict.fromkeys(of_topic, error)
        else:
            allowed += of_topic
    return allowed, refused


def _release_unreadable(
    request: Request[Message], owner: Owner, delivered: Iterable[SharePartitionKey]
) -> dict[Place, ErrorCode]:
    """Rights may end during a wait. Release the records of such partitions; return their errors."""
    _, refused = _readable(request, [key[1:] for key in delivered])
    if refused:
        request.broker.service(Queues).groups.release(ClosedSession(owner, tuple(refused)))
    return refused


# -- acknowledgements


def _said(topics: Iterable[Any]) -> dict[Place, list[Acknowledgement]]:
    """Only partitions with acknowledgements."""
    return {
        (topic.topic_id, p.partition_index): [
            Acknowledgement(
                b.first_offset,
                b.last_offset,
                b.acknowledge_types,
                b.is_waiting,
                b.error[: f.ERROR_MAX],
            )
            for b in p.acknowledgement_batches
        ]
        for topic in topics
        for p in topic.partitions
        if p.acknowledgement_batches
    }


def _acknowledge(
    request: Request[f.ShareFetchRequest | a.ShareAcknowledgeRequest], owner: Owner
) -> dict[Place, _AcknowledgeResult | asyncio.Future[ErrorCode]]:
    found: dict[Place, _AcknowledgeResult | asyncio.Future[ErrorCode]] = {}
    message = request.message
    said = _said(message.topics)
    allowed, refused = _readable(request, said)
    found.update(
        {place: _AcknowledgeResult(error, error.message) for place, error in refused.items()}
    )
    for place in allowed:
        renews = any(AcknowledgeType.RENEW in each.kinds for each in said[place])
        if renews and not message.is_renew_ack:
            found[place] = _AcknowledgeResult(
                ErrorCode.INVALID_REQUEST, "the request does not allow renewals"
            )
            continue
        try:
            found[place] = request.broker.service(Queues).groups.acknowledge(
                SharePartitionKey(owner[0], *place), owner[1], said[place]
            )
        except AcknowledgeError as error:
            found[place] = _AcknowledgeResult(error.code, str(error))
    return found


async def _settled(
    found: Mapping[Place, _AcknowledgeResult | asyncio.Future[ErrorCode]],
) -> AcknowledgeResults:
    outcomes = {}
    for place, outcome in found.items():
        if isinstance(outcome, _AcknowledgeResult):
            outcomes[place] = outcome
        else:
            error = await outcome
            outcomes[place] = _AcknowledgeResult(error, error.message) if error else _DONE
    return outcomes


# -- responses


def _lock_ms(request: Request[Message], owner: Owner) -> int:
    return round(request.broker.service(Queues).groups.options(owner[0]).limits.lock_seconds * 1000)


def _leader(request: Request[Message], place: Place, leaders: set[int]) -> f.LeaderIdAndEpoch:
    """Who leads the partition now (KIP-951)."""
    topic = request.broker.image.topics_by_id.get(place[0])
    state = None if topic is None else request.broker.image.partition(topic.name, place[1])
    if state is None or state.leader == request.broker.node_id:
        return f.LeaderIdAndEpoch(leader_id=-1, leader_epoch=-1)
    leaders.add(state.leader)
    return f.LeaderIdAndEpoch(leader_id=state.leader, leader_epoch=state.leader_epoch)


def _fetched(
    request: Request[Message],
    owner: Owner,
    deliveries: Mapping[SharePartitionKey, Delivery],
    errors: Mapping[Place, ErrorCode],
    outcomes: AcknowledgeResults,
) -> f.ShareFetchResponse:
    found = {key[1:]: delivery for key, delivery in deliveries.items()}
    found |= {place: Delivery(error) for place, error in errors.items()}
    response = f.ShareFetchResponse(acquisition_lock_timeout_ms=_lock_ms(request, owner))
    leaders: set[int] = set()
    for place in dict.fromkeys([*found, *outcomes]):
        error, acquired, batches = found.get(place, Delivery(ErrorCode.NONE))
        outcome = outcomes.get(place, _DONE)
        data = f.PartitionData(
            partition_index=place[1],
            error_code=error,
            error_message=error.message if error else None,
            acknowledge_error_code=outcome.error,
            acknowledge_error_message=outcome.message,
            records=batches or b"",
            acquired_records=[
                f.AcquiredRecords(
                    first_offset=first, last_offset=last, delivery_count=deliveries_so_far
                )
                for first, last, deliveries_so_far in acquired
            ],
        )
        if error in _MOVED or outcome.error in _MOVED:
            data.current_leader = _leader(request, place, leaders)
            note_refused(request, error)
        response.responses.append(
            f.ShareFetchableTopicResponse(topic_id=place[0], partitions=[data])
        )
    response.node_endpoints = leader_endpoints(request, leaders, f.NodeEndpoint)
    return response
