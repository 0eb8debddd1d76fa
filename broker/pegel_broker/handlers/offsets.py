"""ListOffsets and OffsetForLeaderEpoch: offsets by time, or where a leader epoch ends."""

from __future__ import annotations

import asyncio
from collections import Counter

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.list_offsets import (
    ListOffsetsPartition,
    ListOffsetsPartitionResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from pegel.protocol.messages.offset_for_leader_epoch import (
    EpochEndOffset,
    OffsetForLeaderEpochRequest,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
)
from pegel.runtime.scheduling.steps import ELEMENTS_PER_TURN
from pegel_broker.handlers.refused_clients import note_refused
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_broker.replication.leader.list_offsets import (
    DEBUGGING_CONSUMER,
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST_TIERED,
    MAX_TIMESTAMP,
)

# The versions of ListOffsets that introduced special timestamps: the record with the largest
# timestamp (KIP-734), and the boundaries of tiered storage (KIP-405, KIP-1005, KIP-1023).
_FIRST_VERSION = {
    MAX_TIMESTAMP: 7,
    EARLIEST_LOCAL: 8,
    LATEST_TIERED: 9,
    EARLIEST_PENDING_UPLOAD: 11,
}


@handles(ListOffsetsRequest)
async def list_offsets(request: Request[ListOffsetsRequest]) -> ListOffsetsResponse:
    message, replicas = request.message, request.broker.replicas
    debugging = message.replica_id == DEBUGGING_CONSUMER
    named = Counter((t.name, p.partition_index) for t in message.topics for p in t.partitions)
    if not debugging:
        at_end = [
            (topic.name, p.partition_index)
            for topic in message.topics
            for p in topic.partitions
            if p.timestamp not in {EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD}
        ]
        await replicas.count_all(at_end)
        await replicas.await_standing(at_end, lambda standing: standing.offsets)

    answered = 0

    async def one(topic: str, p: ListOffsetsPartition) -> ListOffsetsPartitionResponse:
        nonlocal answered
        answered += 1
        if answered % ELEMENTS_PER_TURN == 0:
            await asyncio.sleep(0)
        refused = ErrorCode.NONE
        if request.version < _FIRST_VERSION.get(p.timestamp, 0):
            refused = ErrorCode.UNSUPPORTED_VERSION
        if named[topic, p.partition_index] > 1:  # it is unclear which timestamp is meant
            refused = ErrorCode.INVALID_REQUEST
        if refused:
            return ListOffsetsPartitionResponse(
                partition_index=p.partition_index, error_code=refused
            )
        found = replicas.list_offset(
            topic,
            p.partition_index,
            p.timestamp,
            current_leader_epoch=p.current_leader_epoch,
            debugging=debugging,
            read_committed=message.isolation_level == 1,
        )
        result = await found if isinstance(found, asyncio.Future) else found
        error = result.error
        note_refused(request, error)
        if error is ErrorCode.OFFSET_NOT_AVAILABLE and request.version < 5:
            error = ErrorCode.LEADER_NOT_AVAILABLE  # older clients retry after this error (KIP-207)
        return ListOffsetsPartitionResponse(
            partition_index=p.partition_index,
            error_code=error,
            timestamp=result.timestamp,
            offset=result.offset,
            leader_epoch=result.leader_epoch,
        )

    return ListOffsetsResponse(
        topics=[
            ListOffsetsTopicResponse(
                name=topic.name,
                partitions=[
                    await one(topic.name, p)
                    for p in {p.partition_index: p for p in topic.partitions}.values()
                ],
            )
            for topic in message.topics
        ]
    )


@handles(OffsetForLeaderEpochRequest)
def offset_for_leader_epoch(
    request: Request[OffsetForLeaderEpochRequest],
) -> OffsetForLeaderEpochResponse:
    message, replicas = request.message, request.broker.replicas
    topics: list[OffsetForLeaderTopicResult] = []
    for topic in message.topics:
        answers = []
        for p in topic.partitions:
            result = replicas.end_offset_for_epoch(
                topic.topic, p.partition, p.current_leader_epoch, p.leader_epoch
            )
            note_refused(request, result.error)
            answers.append(
                EpochEndOffset(
                    error_code=result.error,
                    partition=p.partition,
                    leader_epoch=result.leader_epoch,
                    end_offset=result.end_offset,
                )
            )
        topics.append(OffsetForLeaderTopicResult(topic=topic.topic, partitions=answers))
    return OffsetForLeaderEpochResponse(topics=topics)
