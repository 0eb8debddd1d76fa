"""Describe, alter and delete the offsets of share groups (KIP-932): where they begin to work.

The coordinator of the group answers. The offsets are at the persister.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any, TypeVar
from uuid import UUID

from pegel.errors import PegelError
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages import alter_share_group_offsets as a
from pegel.protocol.messages import delete_share_group_offsets as d
from pegel.protocol.messages import describe_share_group_offsets as s
from pegel.protocol.messages import list_offsets as lo
from pegel_addons.queues.broker.feature import share_groups_offered
from pegel_addons.queues.broker.group.group import ShareGroup
from pegel_addons.queues.broker.group.groups import ShareGroupMembers
from pegel_addons.queues.broker.handlers.share_groups import NOT_OFFERED, prepare_persister
from pegel_addons.queues.broker.leader.persister import StateSummary
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.coordinator.group.shard import GroupShard
from pegel_broker.coordinator.runtime.effects import Effects, Handle, Moment
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.group_membership import Operation, ask_group, modern_group
from pegel_broker.handlers.registry import deletes_groups, handles
from pegel_broker.handlers.request import Request

T = TypeVar("T")
_LATEST = -1
# Seconds to wait for the end of a partition.
_ENDS_TIMEOUT = 5.0


def _group(broker: Broker, group_id: str) -> ShareGroup | tuple[ErrorCode, str | None]:
    if not share_groups_offered(broker.image):
        return ErrorCode.UNSUPPORTED_VERSION, NOT_OFFERED
    return modern_group(broker, group_id, ShareGroup)


async def _all(broker: Broker, work: Iterable[Awaitable[T]]) -> list[T]:
    """Like ``asyncio.gather``, but only a few of the tasks begin in each turn of the event loop."""
    tasks: list[asyncio.Future[T]] = []
    try:
        for one in work:
            tasks.append(asyncio.ensure_future(one))
            await broker.service(Queues).groups.persister.budget.take()
        return list(await asyncio.gather(*tasks))
    except asyncio.CancelledError:
        for task in tasks:
            task.cancel()
        raise


# -- describe


@handles(s.DescribeShareGroupOffsetsRequest)
async def describe_offsets(
    request: Request[s.DescribeShareGroupOffsetsRequest],
) -> s.DescribeShareGroupOffsetsResponse:
    message, broker = request.message, request.broker
    groups = await _all(broker, (_described(broker, asked) for asked in message.groups))
    return s.DescribeShareGroupOffsetsResponse(groups=groups)


async def _described(
    broker: Broker, asked: s.DescribeShareGroupOffsetsRequestGroup
) -> s.DescribeShareGroupOffsetsResponseGroup:
    entry = s.DescribeShareGroupOffsetsResponseGroup(group_id=asked.group_id)
    group = _group(broker, asked.group_id)
    if not isinstance(group, ShareGroup):
        # Like Kafka: it has no offsets.
        if group[0] not in (ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.INVALID_GROUP_ID):
            entry.error_code, entry.error_message = group
        return entry
    await prepare_persister(broker)
    if asked.topics is None:
        topics = [
            (name, sorted(numbers))
            for topic_id, (name, numbers) in group.state_partitions.items()
            if topic_id in broker.image.topics_by_id
        ]
    else:
        topics = [(topic.topic_name, topic.partitions) for topic in asked.topics]
    entry.topics = await _all(
        broker, (_topic(broker, asked.group_id, *topic) for topic in sorted(topics))
    )
    return entry


async def _topic(
    broker: Broker, group_id: str, name: str, numbers: Sequence[int]
) -> s.DescribeShareGroupOffsetsResponseTopic:
    entry = s.DescribeShareGroupOffsetsResponseTopic(topic_name=name)
    topic = broker.image.topics_by_name.get(name)
    if topic is None:
        entry.partitions = [
            s.DescribeShareGroupOffsetsResponsePartition(partition_index=number, start_offset=-1)
            for number in numbers
        ]
        return entry
    entry.topic_id = topic.topic_id
    persister = broker.service(Queues).groups.persister
    summaries = await _all(
        broker,
        (
            persister.summary(SharePartitionKey(group_id, topic.topic_id, number))
            for number in numbers
        ),
    )
    ends = await _all(broker, (_end(broker, name, number) for number in numbers))
    entry.partitions = [
        _partition(number, summary, end)
        for number, summary, end in zip(numbers, summaries, ends, strict=True)
    ]
    return entry


def _partition(
    number: int, summary: StateSummary, end: int
) -> s.DescribeShareGroupOffsetsResponsePartition:
    """The lag is what has not been completed; -1 if that is not known."""
    error, _, leader_epoch, start, completed = summary
    known = start >= 0 and end >= 0 and completed >= 0
    return s.DescribeShareGroupOffsetsResponsePartition(
        partition_index=number,
        start_offset=start,
        leader_epoch=max(leader_epoch, 0),
        lag=max(end - start - completed, 0) if known else -1,
        error_code=error,
        error_message=error.message if error else None,
    )


async def _end(broker: Broker, topic: str, partition: int) -> int:
    """The partition's high watermark, from its leader; -1 if that does not respond."""
    state = broker.image.partition(topic, partition)
    if state is None or state.leader < 0:
        return -1
    asked = lo.ListOffsetsPartition(partition_index=partition, timestamp=_LATEST)
    request = lo.ListOffsetsRequest(
        replica_id=-1, topics=[lo.ListOffsetsTopic(name=topic, partitions=[asked])]
    )
    try:
        response = await broker.peers.ask(state.leader, request, _ENDS_TIMEOUT)
    except PegelError:
        return -1
    assert isinstance(response, lo.ListOffsetsResponse)
    return response.topics[0].partitions[0].offset


# -- alter, delete


async def _ask(broker: Broker, group_id: str, operation: Operation) -> ErrorCode:
    """Run an operation on the group's coordinator that responds with an ErrorCode."""
    handle = ask_group(broker, group_id, operation)
    return handle if isinstance(handle, ErrorCode) else ErrorCode(await handle)


async def _while_closed(
    broker: Broker, group_id: str, change: Callable[[], Awaitable[ErrorCode]]
) -> ErrorCode:
    """Run ``change`` while the group has no members, and nobody joins."""
    closed: list[tuple[GroupShard, Handle]] = []

    def close(shard: GroupShard, _now: Moment, handle: Handle) -> Effects:
        closed.append((shard, handle))
        return shard.of_kind(ShareGroupMembers).close(group_id, handle)

    try:
        return await _ask(broker, group_id, close) or await change()
    finally:
        # Also if this broker may not act as the coordinator now: it may again in a moment.
        for shard, handle in closed:
            shard.of_kind(ShareGroupMembers).reopen(group_id, handle)


def _refusal(broker: Broker, group_id: str) -> ErrorCode:
    if not share_groups_offered(broker.image):
        return ErrorCode.UNSUPPORTED_VERSION
    return ErrorCode.NONE if group_id else ErrorCode.INVALID_GROUP_ID


async def _change(
    broker: Broker, group_id: str, change: Callable[[], Awaitable[ErrorCode]]
) -> tuple[ErrorCode, str | None]:
    """Run ``change`` as ``_while_closed`` does; returns the error for the group, and its text."""
    error = _refusal(broker, group_id)
    if not error:
        await prepare_persister(broker)
        error = await _while_closed(broker, group_id, change)
    if error is ErrorCode.UNSUPPORTED_VERSION:
        return error, NOT_OFFERED
    return error, error.message if error else None


@handles(a.AlterShareGroupOffsetsRequest)
async def alter_offsets(
    request: Request[a.AlterShareGroupOffsetsRequest],
) -> a.AlterShareGroupOffsetsResponse:
    message, broker = request.message, request.broker
    response = a.AlterShareGroupOffsetsResponse()
    error, why = await _change(broker, message.group_id, lambda: _alter(broker, message, response))
    if error:
        return a.AlterShareGroupOffsetsResponse(error_code=error, error_message=why)
    return response


async def _alter(
    broker: Broker,
    message: a.AlterShareGroupOffsetsRequest,
    response: a.AlterShareGroupOffsetsResponse,
) -> ErrorCode:
    """Fill in what became of each partition, unless there is an error for the group."""
    group_id, image = message.group_id, broker.image
    places = [
        (image.topics_by_name[topic.topic_name].topic_id, p.partition_index)
        for topic in message.topics
        for p in topic.partitions
        if image.partition(topic.topic_name, p.partition_index) is not None
    ]
    error = await _ask(
        broker,
        group_id,
        lambda x, _now, h: x.of_kind(ShareGroupMembers).change_states(group_id, h, added=places),
    )
    if error:
        return error

    async def alter(topic: str, asked: Any) -> a.AlterShareGroupOffsetsResponsePartition:
        failed = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if image.partition(topic, asked.partition_index) is not None:
            key = SharePartitionKey(
                group_id, image.topics_by_name[topic].topic_id, asked.partition_index
            )
            failed = await broker.service(Queues).groups.persister.initialize(
                key, asked.start_offset
            )
        return a.AlterShareGroupOffsetsResponsePartition(
            partition_index=asked.partition_index,
            error_code=failed,
            error_message=failed.message if failed else None,
        )

    for topic in message.topics:
        entry = a.AlterShareGroupOffsetsResponseTopic(topic_name=topic.topic_name)
        if (known := image.topics_by_name.get(topic.topic_name)) is not None:
            entry.topic_id = known.topic_id
        entry.partitions = await _all(
            broker, (alter(topic.topic_name, p) for p in topic.partitions)
        )
        response.responses.append(entry)
    return ErrorCode.NONE


@handles(d.DeleteShareGroupOffsetsRequest)
async def delete_offsets(
    request: Request[d.DeleteShareGroupOffsetsRequest],
) -> d.DeleteShareGroupOffsetsResponse:
    message, broker = request.message, request.broker
    response = d.DeleteShareGroupOffsetsResponse()
    error, why = await _change(broker, message.group_id, lambda: _delete(broker, message, response))
    if error:
        return d.DeleteShareGroupOffsetsResponse(error_code=error, error_message=why)
    return response


async def _delete(
    broker: Broker,
    message: d.DeleteShareGroupOffsetsRequest,
    response: d.DeleteShareGroupOffsetsResponse,
) -> ErrorCode:
    """Fill in what became of each topic, unless there is an error for the group."""
    group_id = message.group_id
    group = modern_group(broker, group_id, ShareGroup)
    if not isinstance(group, ShareGroup):
        return group[0]
    deleted = []
    for name in dict.fromkeys(topic.topic_name for topic in message.topics):
        entry = d.DeleteShareGroupOffsetsResponseTopic(topic_name=name)
        topic = broker.image.topics_by_name.get(name)
        failed = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        entry.error_message = failed.message
        if topic is not None and topic.topic_id not in group.state_partitions:
            entry.error_message = "The group has no offsets in this topic."
        elif topic is not None:
            entry.topic_id = topic.topic_id
            failed = await _delete_states(broker, group, topic.topic_id)
            entry.error_message = failed.message if failed else None
            if not failed:
                deleted.append(topic.topic_id)
        entry.error_code = failed
        response.responses.append(entry)
    return await _ask(
        broker,
        group_id,
        lambda x, _now, h: x.of_kind(ShareGroupMembers).change_states(group_id, h, removed=deleted),
    )


@deletes_groups
async def delete_share_group(broker: Broker, group_id: str) -> ErrorCode | None:
    """Forget where it was, then the group. None: it is of another kind, and nothing is done."""
    if not isinstance(modern_group(broker, group_id, ShareGroup), ShareGroup):
        return None
    return await _while_closed(broker, group_id, lambda: _delete_closed(broker, group_id))


async def _delete_closed(broker: Broker, group_id: str) -> ErrorCode:
    """A group whose progress is not deleted stays: a new one with its name would continue there."""
    group = modern_group(broker, group_id, ShareGroup)
    if not isinstance(group, ShareGroup):
        return group[0]
    if group.state_partitions:
        await prepare_persister(broker)
    errors = await _all(
        broker,
        (_delete_states(broker, group, topic_id) for topic_id in list(group.state_partitions)),
    )
    if error := next(filter(None, errors), None):
        return error
    handle = ask_group(broker, group_id, lambda x, _now, h: x.delete_group(group_id, h))
    return handle if isinstance(handle, ErrorCode) else ErrorCode((await handle)[0])


async def _delete_states(broker: Broker, group: ShareGroup, topic_id: UUID) -> ErrorCode:
    """Returns an error if some are left."""
    numbers = group.state_partitions[topic_id][1] if topic_id in group.state_partitions else ()
    errors = await _all(
        broker,
        (
            broker.service(Queues).groups.persister.delete(
                SharePartitionKey(group.group_id, topic_id, number)
            )
            for number in sorted(numbers)
        ),
    )
    return next(filter(None, errors), ErrorCode.NONE)
