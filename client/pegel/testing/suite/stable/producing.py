"""Takes a kept producer's records to this test's leaders, whatever metadata the producer has.

An error would make most producers refresh their metadata. But a producer with acks=0 never sees the
error, and one without retries gives up.
"""

from __future__ import annotations

from contextlib import suppress
from copy import copy

from pegel.protocol.error_responses import refusal
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.metadata import (
    MetadataResponseTopic,
)
from pegel.protocol.messages.produce import (
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
    TopicProduceResponse,
)
from pegel.protocol.record_batch import CorruptBatchError
from pegel.protocol.schema import NULL_UUID, Buffer, Message
from pegel.testing.suite.stable.batches import Batches
from pegel.testing.suite.stable.route import Route
from pegel.testing.suite.stable.turn import Turn


def discarded(turn: Turn, request: ProduceRequest) -> Message | None:
    """Acknowledge records whose test is over; after an error, they would be sent to the next."""
    for topic in request.topic_data:
        name = topic.name or turn.known.name(topic.topic_id)
        turn.warn(
            f"records for {name!r} were discarded, because they were still on their way when a "
            "kafka fixture began or ended: flush the application's producer before a test ends"
        )
    return refusal(request, ErrorCode.NONE) if request.acks else None


async def produce(
    route: Route, batches: Batches, request: ProduceRequest, version: int, *, may_be_late: bool
) -> Message | None:
    """Return the response for the client. Raises OSError."""
    turn = route.turn
    is_kept = route.client_id in turn.kept or any(
        turn.known.is_foreign(topic.topic_id, turn.prefix) for topic in request.topic_data
    )
    results: dict[str, TopicProduceResponse] = {}
    by_leader: dict[int, dict[str, TopicProduceData]] = {}
    for topic in request.topic_data:
        name = topic.name or turn.known.name(topic.topic_id)
        turn.known.written.add((route.client_id, name))
        results[name] = TopicProduceResponse(name=topic.name, topic_id=topic.topic_id)
        for part in topic.partition_data:
            if not _fit(route, batches, name, part, may_be_late):
                results[name].partition_responses.append(PartitionProduceResponse(index=part.index))
                continue
            leader, topic_id = -1, topic.topic_id
            if is_kept:
                current = await _described(route, name)
                leader = _leader(route, current, part.index)
                topic_id = current.topic_id if topic_id.int else NULL_UUID
            empty = TopicProduceData(name=topic.name, topic_id=topic_id)
            by_leader.setdefault(leader, {}).setdefault(name, empty).partition_data.append(part)
    response = ProduceResponse(responses=list(results.values()))
    for leader, topics in by_leader.items():
        share = copy(request)
        share.topic_data = list(topics.values())
        names = {topic.topic_id: name for name, topic in topics.items()}
        if (answer := await route.ask(share, version, leader)) is None:
            continue
        response.node_endpoints += answer.node_endpoints
        response.throttle_time_ms = max(response.throttle_time_ms, answer.throttle_time_ms)
        for result in answer.responses:
            name = result.name or names[result.topic_id]
            results[name].partition_responses += result.partition_responses
            if any(part.error_code for part in result.partition_responses):
                turn.topics.pop(name, None)
    return response if request.acks else None


def _fit(
    route: Route, batches: Batches, topic: str, part: PartitionProduceData, may_be_late: bool
) -> bool:
    """Adapt a partition's batch, and warn of surprises; return whether any record is left."""
    turn, late = route.turn, 0
    if isinstance(part.records, Buffer):
        with suppress(CorruptBatchError):  # the broker rejects the batch
            part.records, late = batches.fit((topic, part.index), part.records, is_kept=may_be_late)
    if late:
        turn.warn(
            f"records for {topic!r} were discarded, because their timestamps are from before this "
            "test: flush the application's producer before a test ends"
        )
        if part.records is None:
            return False
    if not turn.is_in_test:
        turn.warn(
            f"records for {topic!r} were written while no kafka fixture was active, so no test "
            "sees them: let the test or fixture that writes them use kafka or module_kafka"
        )
    elif turn.is_nested and route.client_id in turn.kept:
        turn.warn(
            f"a kept producer wrote to {topic!r} while several kafka fixtures were active, and "
            "only the latest fixture has these records: use one scope at a time with kafka_env"
        )
    return True


async def _described(route: Route, name: str) -> MetadataResponseTopic:
    turn = route.turn
    if name not in turn.topics:
        await turn.provide(name)
        return await route.describe(name)
    return turn.topics[name]


def _leader(route: Route, topic: MetadataResponseTopic, partition: int) -> int:
    for one in topic.partitions:
        if one.partition_index == partition:
            return one.leader_id
    route.turn.warn(
        f"a kept producer wrote to {topic.name}-{partition}, which this test does not have: give "
        "the topic the same number of partitions in all tests"
    )
    return -1
