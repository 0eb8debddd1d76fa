"""DescribeSharePartitions: who works on what, in the partitions that this broker leads."""

from __future__ import annotations

import asyncio

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.describe_share_partitions import (
    DescribeSharePartitionsRequest,
    DescribeSharePartitionsResponse,
    Holder,
    SharePartition,
    ShareTopic,
)
from pegel.protocol.schema import Message
from pegel.security.acl.rules import Operation, Resource
from pegel_addons.queues.broker.service import Queues
from pegel_addons.queues.broker.state.records import SharePartitionKey
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request


@handles(DescribeSharePartitionsRequest)
async def describe(
    request: Request[DescribeSharePartitionsRequest],
) -> DescribeSharePartitionsResponse:
    message = request.message
    return DescribeSharePartitionsResponse(
        topics=[
            await _topic(request, message.group_id, name) for name in dict.fromkeys(message.topics)
        ]
    )


async def _topic(request: Request[Message], group_id: str, name: str) -> ShareTopic:
    broker = request.broker
    topic = broker.image.topics_by_name.get(name)
    if topic is None:
        error = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return ShareTopic(topic_name=name, error_code=error, error_message=error.message)
    keys = [
        SharePartitionKey(group_id, topic.topic_id, number)
        for number, state in enumerate(topic.partitions)
        if state.leader == broker.node_id
    ]
    await asyncio.gather(*map(broker.service(Queues).groups.check_failures, keys))
    # Errors often quote the job, so they are only for those who may read it.
    may_read = broker.authorizer is None or broker.authorizer.allows(
        request.principal, request.address, Operation.READ, Resource.TOPIC, name
    )
    partitions = [_partition(broker, key, with_error=may_read) for key in keys]
    return ShareTopic(topic_name=name, partitions=partitions)


def _partition(broker: Broker, key: SharePartitionKey, *, with_error: bool) -> SharePartition:
    found = broker.service(Queues).groups.progress(key)
    now = broker.world.clock.monotonic()
    failing_offset, failed_deliveries = found.most_failed
    error = found.failures.last_error if with_error else None
    return SharePartition(
        partition_index=key.partition,
        in_flight=found.in_flight,
        max_in_flight=found.limits.max_locks,
        given_up=found.failures.given_up,
        last_given_up=found.failures.last_given_up,
        redelivered=found.failures.redelivered,
        rejected=found.failures.rejected,
        lock_timeouts=found.failures.lock_timeouts,
        idle_ms=-1 if found.acquired_at is None else int(1000 * (now - found.acquired_at)),
        failing_offset=failing_offset,
        failed_deliveries=failed_deliveries,
        max_deliveries=found.limits.max_deliveries,
        held_back=found.held_back,
        skipped=found.failures.skipped,
        dead_letter_topic=broker.service(Queues).groups.options(key.group_id).dead_letters.topic,
        archiving=found.archiving,
        archiving_problem=found.archiving_problem,
        retrying=found.retrying,
        failed_in_a_row=found.failed_in_a_row,
        last_error="" if error is None else error.text,
        last_error_offset=-1 if error is None else error.offset,
        last_error_ms=0 if error is None else int(1000 * (now - error.at)),
        members_letter_topic=broker.service(Queues).groups.members_letter_topic(key.group_id),
        holders=[
            Holder(
                member_id=member_id,
                records=held.records,
                longest_offset=held.longest,
                longest_ms=0 if held.longest < 0 else int(1000 * (now - held.since)),
            )
            for member_id, held in sorted(found.held.items())
        ],
    )
