"""OffsetCommit, OffsetFetch, OffsetDelete: the committed offsets of groups.

A commit is acknowledged when all in-sync replicas of ``__consumer_offsets`` have it. OffsetFetch
returns only such offsets. From version 10 on, both have topic ids instead of names.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from itertools import groupby, islice, starmap
from operator import itemgetter
from typing import TypeVar
from uuid import UUID

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.offset_commit import (
    OffsetCommitRequest,
    OffsetCommitResponse,
    OffsetCommitResponsePartition,
    OffsetCommitResponseTopic,
)
from pegel.protocol.messages.offset_delete import (
    OffsetDeleteRequest,
    OffsetDeleteResponse,
    OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
)
from pegel.protocol.messages.offset_fetch import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
    OffsetFetchResponse,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
)
from pegel.protocol.messages.txn_offset_commit import TxnOffsetCommitRequest
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps, listed
from pegel.runtime.scheduling.turns import completed
from pegel_broker.coordinator.group.consumer.offsets import may_fetch
from pegel_broker.coordinator.group.offsets import NO_EXPIRY, CommittedOffset
from pegel_broker.coordinator.group.records import OffsetCommitValue
from pegel_broker.coordinator.group.shard import GroupShard, OffsetToCommit
from pegel_broker.coordinator.lost_ends.offsets import OffsetCheck, StoredOffsets
from pegel_broker.coordinator.runtime.runtime import coordinator_error
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.group_membership import group_response
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.response_fields import partition_errors
from pegel_broker.handlers.turns import stepwise
from pegel_controller.config.kinds import LONG_MAX

PartitionKey = tuple[str, int]
_Row = tuple[int, CommittedOffset, ErrorCode]
_Rows = list[tuple[str, list[_Row]]]
T = TypeVar("T")
_BY_ID = 10
_STABLE = ErrorCode.NONE
_NOTHING = CommittedOffset(-1, -1, "", -1, -1, UUID(int=0))


@handles(OffsetCommitRequest)
@stepwise
def offset_commit(request: Request[OffsetCommitRequest]) -> Steps[Answer]:
    message, broker = request.message, request.broker
    offsets, unknown = yield from known_offsets(
        request,
        message.retention_time_ms,  # in versions 2 to 4
        by_id=request.version >= _BY_ID,
    )
    if not offsets and unknown:
        return _committed(message, unknown)

    def respond(errors: Sequence[ErrorCode] | ErrorCode) -> OffsetCommitResponse:
        if isinstance(errors, ErrorCode):
            errors = [errors] * len(offsets)
        by_partition = {(o.topic, o.partition): e for o, e in zip(offsets, errors, strict=True)}
        return _committed(message, unknown | by_partition)

    if error := broker.coordinators.offset_check.admit(message.group_id, offsets):
        return respond(error)
    return group_response(
        broker,
        message.group_id,
        lambda s, now, h: s.commit_offsets(now, message, offsets, request.version, h),
        respond,
    )


def known_offsets(
    request: Request[OffsetCommitRequest | TxnOffsetCommitRequest],
    retention_ms: int = -1,
    *,
    by_id: bool = False,
) -> Steps[tuple[list[OffsetToCommit], dict[PartitionKey, ErrorCode]]]:
    """The offsets that can be committed, and errors for partitions that do not exist.

    ``by_id``: the topics have only ids. Those that exist are given their names here.
    """
    broker = request.broker
    now_ms = broker.world.clock.wall_ms()
    expires = min(now_ms + retention_ms, LONG_MAX) if retention_ms >= 0 else NO_EXPIRY
    offsets: list[OffsetToCommit] = []
    unknown: dict[PartitionKey, ErrorCode] = {}
    # The offsets must not pass to a topic that is created again between two steps.
    known = broker.image.topics_by_name
    for topic in request.message.topics:
        if by_id:
            topic.name = request.topic_name(topic.topic_id) or ""
        state = known.get(topic.name)
        for p in topic.partitions:
            if state is None or not 0 <= p.partition_index < len(state.partitions):
                unknown[topic.name, p.partition_index] = (
                    ErrorCode.UNKNOWN_TOPIC_ID
                    if by_id and state is None
                    else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                )
                continue
            value = OffsetCommitValue(
                offset=p.committed_offset,
                leader_epoch=p.committed_leader_epoch,
                metadata=p.committed_metadata or "",
                commit_timestamp=now_ms,
                expire_timestamp=expires,
                topic_id=state.topic_id,
                log_epoch=state.partitions[p.partition_index].leader_epoch,
            )
            offsets.append(OffsetToCommit(topic.name, p.partition_index, value))
        yield 1 + len(topic.partitions)
    return offsets, unknown


def _committed(
    message: OffsetCommitRequest, errors: dict[PartitionKey, ErrorCode]
) -> OffsetCommitResponse:
    return OffsetCommitResponse(
        topics=partition_errors(
            message.topics, errors, OffsetCommitResponseTopic, OffsetCommitResponsePartition
        )
    )


# -- OffsetFetch


@handles(OffsetFetchRequest)
@stepwise
def offset_fetch(request: Request[OffsetFetchRequest]) -> Steps[Answer]:
    """Version 8 allows several groups per request.

    With ``require_stable`` (KIP-447), waits for commits in progress, so that a member does not
    start from offsets that its predecessor is about to replace. If an open transaction may replace
    them, the client has to retry.
    """
    message, broker = request.message, request.broker
    if message.require_stable:
        named = [group.group_id for group in message.groups]
        if request.version < 8:
            named = [message.group_id]
        groups = broker.coordinators.groups
        partitions = {broker.coordinators.group_partition(group_id) for group_id in named}
        unsettled = sorted(p for p in partitions if not groups.is_settled(p))
        if unsettled:
            return _fetch_settled(request, unsettled)
    return (yield from _fetched(request, frozenset()))


async def _fetch_settled(
    request: Request[OffsetFetchRequest], partitions: Sequence[int]
) -> Message:
    groups = request.broker.coordinators.groups
    errors = await asyncio.gather(*(groups.settle(partition) for partition in partitions))
    failed = frozenset(p for p, error in zip(partitions, errors, strict=True) if error)
    return await completed(_fetched(request, failed))


def _fetched(request: Request[OffsetFetchRequest], unsettled: frozenset[int]) -> Steps[Message]:
    """``unsettled``: partitions of ``__consumer_offsets`` whose latest offsets are unknown."""
    message, broker = request.message, request.broker
    if request.version >= 8:
        # Return a group only once even if it is listed twice: it may have many offsets.
        groups = {group.group_id: group for group in message.groups}
        fetch = _fetch_group_by_ids if request.version >= _BY_ID else _fetch_group
        response = OffsetFetchResponse()
        for group in groups.values():
            found = yield from fetch(request, unsettled, group)
            response.groups.append(found)
            yield 2
        return response
    wanted = (
        None if message.topics is None else [(t.name, t.partition_indexes) for t in message.topics]
    )
    error, shard = _shard_of(broker, unsettled, message.group_id)
    rows: _Rows = []
    if shard is not None:
        error, rows = _offsets(
            broker.coordinators.offset_check,
            shard,
            message.group_id,
            wanted,
            message.require_stable,
        )
    if error and request.version >= 2:
        return OffsetFetchResponse(error_code=error)
    if error:
        rows = [(topic, [(p, _NOTHING, error) for p in asked]) for topic, asked in wanted or ()]
    topics = yield from _topics(rows, OffsetFetchResponseTopic, OffsetFetchResponsePartition)
    return OffsetFetchResponse(topics=topics)


def _shard_of(
    broker: Broker, unsettled: frozenset[int], group_id: str
) -> tuple[ErrorCode, GroupShard | None]:
    coordinators = broker.coordinators
    partition = coordinators.group_partition(group_id)
    error = coordinators.groups.check(partition)
    if not error and partition in unsettled:
        error = ErrorCode.NOT_COORDINATOR  # all clients retry after this error
    return error, None if error else coordinators.groups.machine(partition)


def _fetch_group(
    request: Request[OffsetFetchRequest], unsettled: frozenset[int], asked: OffsetFetchRequestGroup
) -> Steps[OffsetFetchResponseGroup]:
    broker, group_id, require_stable = (
        request.broker,
        asked.group_id,
        request.message.require_stable,
    )
    wanted = None
    if asked.topics is not None:
        wanted = [(topic.name, topic.partition_indexes) for topic in asked.topics]
    error, shard = _shard_of(broker, unsettled, group_id)
    if shard is not None:
        error, rows = _offsets(
            broker.coordinators.offset_check, shard, group_id, wanted, require_stable
        )
        if not error and (group := shard.consumers.get(group_id)) is not None:
            error = may_fetch(group, asked.member_id, asked.member_epoch)
    if error:
        return OffsetFetchResponseGroup(group_id=group_id, error_code=error)
    topics = yield from _topics(rows, OffsetFetchResponseTopics, OffsetFetchResponsePartitions)
    return OffsetFetchResponseGroup(group_id=group_id, topics=topics)


def _topics(
    rows: _Rows, topic_response: Callable[..., T], partition_response: Callable[..., object]
) -> Steps[list[T]]:
    topics = []
    for name, of_topic in rows:
        partitions = yield from listed(
            partition_response(
                partition_index=partition,
                committed_offset=found.offset,
                committed_leader_epoch=found.leader_epoch,
                metadata=found.metadata,
                error_code=error,
            )
            for partition, found, error in of_topic
        )
        topics.append(topic_response(name=name, partitions=partitions))
    return topics


def _fetch_group_by_ids(
    request: Request[OffsetFetchRequest], unsettled: frozenset[int], asked: OffsetFetchRequestGroup
) -> Steps[OffsetFetchResponseGroup]:
    for wanted in asked.topics or ():
        wanted.name = request.topic_name(wanted.topic_id) or ""
    unknown = [topic for topic in asked.topics or () if not topic.name]
    if asked.topics is not None:
        asked.topics = [topic for topic in asked.topics if topic.name]
    known = request.broker.image.topics_by_name  # as it is when the offsets are read
    answer = yield from _fetch_group(request, unsettled, asked)
    if answer.error_code:
        return answer
    answer.topics = [topic for topic in answer.topics if topic.name in known]
    for topic in answer.topics:
        topic.topic_id = known[topic.name].topic_id
    answer.topics += map(_unknown_topic, unknown)
    return answer


def _unknown_topic(asked: OffsetFetchRequestTopics) -> OffsetFetchResponseTopics:
    return OffsetFetchResponseTopics(
        topic_id=asked.topic_id,
        partitions=[
            OffsetFetchResponsePartitions(
                partition_index=partition,
                committed_offset=-1,
                error_code=ErrorCode.UNKNOWN_TOPIC_ID,
            )
            for partition in asked.partition_indexes
        ],
    )


def _offsets(
    check: OffsetCheck,
    shard: GroupShard,
    group_id: str,
    wanted: list[tuple[str, list[int]]] | None,
    require_stable: bool,
) -> tuple[ErrorCode, _Rows]:
    """Read the committed offsets by topic; -1 if there is none. ``wanted`` None: all of them.

    A row's error is for an offset that an open transaction may replace, if that matters. This takes
    no turns, because a shard that is unloaded meanwhile would seem to have no offsets.
    """
    stored: StoredOffsets
    if wanted is None:
        stored = shard.all_offsets(group_id)
    else:
        stored = [(t, p, shard.offset(group_id, t, p)) for t, asked in wanted for p in asked]
    if check.must_wait(shard, group_id, stored, is_tool=wanted is None):
        return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, []

    def one(topic: str, partition: int, found: CommittedOffset | None) -> _Row:
        if require_stable and shard.is_open(group_id, topic, partition):
            return partition, _NOTHING, ErrorCode.UNSTABLE_OFFSET_COMMIT
        if found is None:
            return partition, _NOTHING, _STABLE
        return partition, check.with_epoch(shard, group_id, topic, partition, found), _STABLE

    if wanted is None:
        by_topic = groupby(stored, itemgetter(0))
        return ErrorCode.NONE, [(topic, list(starmap(one, found))) for topic, found in by_topic]
    rows = starmap(one, stored)
    return ErrorCode.NONE, [(topic, list(islice(rows, len(asked)))) for topic, asked in wanted]


# -- OffsetDelete


@handles(OffsetDeleteRequest)
def offset_delete(request: Request[OffsetDeleteRequest]) -> Answer:
    """Rejected for topics that members of the group subscribe to."""
    message, broker = request.message, request.broker
    known: list[PartitionKey] = []
    errors: dict[PartitionKey, ErrorCode] = {}
    for topic in message.topics:
        state = broker.image.topics_by_name.get(topic.name)
        for p in topic.partitions:
            key = topic.name, p.partition_index
            if state is None or not 0 <= p.partition_index < len(state.partitions):
                errors[key] = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            else:
                known.append(key)

    def respond(result: ErrorCode | Sequence[ErrorCode]) -> OffsetDeleteResponse:
        if isinstance(result, ErrorCode):
            return OffsetDeleteResponse(error_code=coordinator_error(result))
        errors.update(zip(known, result, strict=True))
        return _deleted(message, errors)

    group_id = message.group_id
    if not group_id:
        return respond(ErrorCode.INVALID_GROUP_ID)
    return group_response(
        broker, group_id, lambda s, _now, h: s.delete_offsets(group_id, known, h), respond
    )


def _deleted(
    message: OffsetDeleteRequest, errors: dict[PartitionKey, ErrorCode]
) -> OffsetDeleteResponse:
    return OffsetDeleteResponse(
        topics=partition_errors(
            message.topics, errors, OffsetDeleteResponseTopic, OffsetDeleteResponsePartition
        )
    )
