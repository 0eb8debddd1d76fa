"""Produce: appends one batch to each partition in the request.

With acks=0, there is no response; after an error, the connection is closed, which is the only thing
that the client can notice. Version 7 adds zstd (KIP-110), 8 errors for single records (KIP-467), 10
the current leader in errors (KIP-951), 13 topic ids. From version 12 on, writing to a partition
adds it to the transaction (KIP-890).
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import (
    BatchIndexAndErrorMessage,
    LeaderIdAndEpoch,
    NodeEndpoint,
    PartitionProduceData,
    PartitionProduceResponse,
    ProduceRequest,
    ProduceResponse,
    TopicProduceData,
    TopicProduceResponse,
)
from pegel.protocol.mypyc_support import Forwarded
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    MAGIC,
    MAGIC_AT,
    read_header,
)
from pegel.protocol.record_batch.compression import Codec
from pegel.protocol.schema import NULL_UUID, Message
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.coordinator.transaction_verification import TransactionalProducer
from pegel_broker.handlers.context import Answer, Request
from pegel_broker.handlers.find_coordinator import NO_TRANSACTIONS
from pegel_broker.handlers.refused_clients import note_refused
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.response_fields import leader_endpoints
from pegel_broker.handlers.turns import answer_later
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.prompt_future import PromptFuture
from pegel_broker.replication.results import PartitionProduceResult
from pegel_broker.security.errors import CloseConnectionError
from pegel_controller.metadata.image import INTERNAL_TOPICS, MetadataImage

# Clients with an earlier version could read the batch without knowing its codec (KIP-110).
ZSTD_FROM = 7
# From this version on, clients do not announce the partitions that they will write to.
JOINS_FROM = 12
_ATTRIBUTES_AT, _TRANSACTIONAL = 22, 0x10
_UNKNOWN_CODEC = PartitionProduceResult(
    ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
    message=f"Produce requests with version before {ZSTD_FROM} cannot carry zstd",
)

# Kafka's own client id for clients that may write to internal topics.
ADMIN_CLIENT_ID = "__admin_client"
# Appending this many small batches takes about 20 ms.
BATCHES_PER_TURN = 500

_Batch = tuple[TopicProduceData, PartitionProduceData]
_Result = PartitionProduceResult | DelayedProduce


@handles(ProduceRequest)
def produce(request: Request[ProduceRequest]) -> Answer:
    message = request.message
    if message.acks not in {-1, 0, 1}:
        return _respond(
            request,
            message,
            [PartitionProduceResult(ErrorCode.INVALID_REQUIRED_ACKS)] * _size(message),
        )
    refused = _refusal(request, message)
    if refused is not None:
        if message.acks == 0:
            raise _closing(refused)
        return _respond(request, message, [refused] * _size(message))
    batches: list[_Batch] = []
    for topic in message.topic_data:
        for partition in topic.partition_data:
            batches.append((topic, partition))  # noqa: PERF401 (a comprehension is another call)
    checked = request.broker.image
    if len(batches) <= BATCHES_PER_TURN:
        return _answer(request, message, _append(request, message, batches, checked))
    # The connection's next request must not overtake these batches.
    appended = request.run_alone(_append_in_turns(request, message, batches, checked))
    return None if message.acks == 0 else answer_later(appended)


async def _append_in_turns(
    request: Request[Message],
    message: ProduceRequest,
    batches: list[_Batch],
    checked: MetadataImage,
) -> Answer:
    results: list[_Result] = []
    for begin in range(0, len(batches), BATCHES_PER_TURN):
        results += _append(request, message, batches[begin : begin + BATCHES_PER_TURN], checked)
        await Forwarded(asyncio.sleep(0))
    return _answer(request, message, results)


def _append(
    request: Request[Message],
    message: ProduceRequest,
    batches: list[_Batch],
    checked: MetadataImage,
) -> list[_Result]:
    """The client's rights were checked only for the topic ids that are in ``checked``."""
    results: list[_Result] = []
    acks, timeout_ms, broker = message.acks, message.timeout_ms, request.broker
    broker.replicas.clients.on_records()
    named: TopicProduceData | None = None
    name: str | None = None
    for topic, partition in batches:
        if topic is not named:
            named, name = topic, _topic_name(broker.image, topic, request.version)
            if checked is not broker.image and _topic_name(checked, topic, request.version) is None:
                name = None
        result: _Result
        if name is None:
            result = PartitionProduceResult(ErrorCode.UNKNOWN_TOPIC_ID)
        elif name in INTERNAL_TOPICS and request.client_id != ADMIN_CLIENT_ID:
            result = PartitionProduceResult(
                ErrorCode.INVALID_TOPIC_EXCEPTION,
                message=f"only the brokers write to {name}: choose another topic",
            )
        else:
            records = partition.records
            assert records is None or isinstance(records, memoryview)
            if request.version < ZSTD_FROM and _is_zstd(records):
                result = _UNKNOWN_CODEC
            elif is_transactional(records):
                assert records is not None
                result = _in_transaction(request, message, name, partition.index, records)
            else:
                result = broker.replicas.produce(
                    name, partition.index, records, acks, timeout_ms, request.peer
                )
        partition.records = None  # or a request that waits for followers would keep its frame
        results.append(result)
        if isinstance(result, DelayedProduce):
            if acks == 0 and not result.done:
                result.on_done = partial(_close_if_refused, request, topic)
            elif acks == 0:
                _close_if_refused(request, topic, result.result)
        elif acks == 0 and result.error:
            _count_failed(request, topic)
    return results


def _answer(request: Request[Message], message: ProduceRequest, results: list[_Result]) -> Answer:
    """The response, when the last partition is acknowledged; one future for all of them."""
    if message.acks == 0:
        for result in results:
            if isinstance(result, PartitionProduceResult) and result.error:
                raise _closing(result)
        return None
    response = PromptFuture(loop=request.broker.replicas.purgatory.loop)
    left = 0

    def done(_: PartitionProduceResult) -> None:
        nonlocal left
        left -= 1
        if not left:
            response.set_from(partial(_respond, request, message), results)

    for result in results:
        if isinstance(result, DelayedProduce) and not result.done:
            result.on_done = done
            left += 1
    return response if left else _respond(request, message, results)


def _closing(refused: PartitionProduceResult) -> CloseConnectionError:
    """There is no response: the client must notice the closed connection and find the leader."""
    why = refused.error.name + (f": {refused.message}" if refused.message else "")
    return CloseConnectionError(
        f"a write with acks=0 was refused, {why}", (ProduceRequest.api_key, refused.error)
    )


def _close_if_refused(
    request: Request[Message], topic: TopicProduceData, result: PartitionProduceResult
) -> None:
    """Handle the result of a batch with acks=0 that had to wait, for example to be checked."""
    if result.error:
        _count_failed(request, topic)
        if request.close is not None:
            request.close(_closing(result))


def _refusal(request: Request[Message], message: ProduceRequest) -> PartitionProduceResult | None:
    """The error for a whole request, if its transactional records cannot be accepted."""
    transactional_id = message.transactional_id
    if transactional_id is not None and not transactions_offered(request.broker.image):
        return PartitionProduceResult(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, message=NO_TRANSACTIONS
        )
    producers = set()
    for topic in message.topic_data:
        for partition in topic.partition_data:
            records = partition.records
            assert records is None or isinstance(records, memoryview)
            if is_transactional(records):
                assert records is not None
                if transactional_id is None:
                    return PartitionProduceResult(
                        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                        message="records of a transaction need a transactional id in the request",
                    )
                header = read_header(records)
                producers.add((header.producer_id, header.producer_epoch))
    if len(producers) > 1:
        return PartitionProduceResult(
            ErrorCode.INVALID_PRODUCER_ID_MAPPING,
            message=f"a transaction has one producer, but these records are from {len(producers)}",
        )
    return None


def is_transactional(records: memoryview | None) -> bool:
    """Whether a batch is marked as transactional."""
    return (
        records is not None
        and len(records) >= HEADER_SIZE
        and records[MAGIC_AT] == MAGIC  # otherwise, its other bytes mean nothing
        and records[_ATTRIBUTES_AT] & _TRANSACTIONAL != 0
    )


def _in_transaction(
    request: Request[Message],
    message: ProduceRequest,
    topic: str,
    partition: int,
    records: memoryview,
) -> _Result:
    """Append a batch that is marked as transactional."""
    broker, acks, timeout_ms = request.broker, message.acks, message.timeout_ms
    assert message.transactional_id is not None  # ensured by _refusal
    replica = broker.replicas.replica(topic, partition)
    if replica is None:  # produce() returns the error
        return broker.replicas.produce(topic, partition, records, acks, timeout_ms)
    header = read_header(records)
    producer = TransactionalProducer(
        message.transactional_id,
        header.producer_id,
        header.producer_epoch,
        joins=request.version >= JOINS_FROM,
    )
    return broker.transactional_produce.produce(
        producer, replica, records, acks, timeout_ms, request.version
    )


def _is_zstd(records: memoryview | None) -> bool:
    return (
        records is not None
        and len(records) >= HEADER_SIZE
        and read_header(records).attributes & 7 == Codec.ZSTD
    )


def _size(message: ProduceRequest) -> int:
    return sum(len(topic.partition_data) for topic in message.topic_data)


def _topic_name(image: MetadataImage, topic: TopicProduceData, version: int) -> str | None:
    if version < 13:
        return topic.name
    state = image.topics_by_id.get(topic.topic_id)
    return None if state is None else state.name


def _count_failed(request: Request[Message], topic: TopicProduceData) -> None:
    """Count a partition of ``topic`` whose records were rejected."""
    name = _topic_name(request.broker.image, topic, request.version)
    if name is not None:
        request.broker.replicas.count_failed_produce(name)


def _respond(
    request: Request[Message], message: ProduceRequest, results: Sequence[_Result]
) -> ProduceResponse:
    by_id = request.version >= 13
    position = 0
    topics: list[TopicProduceResponse] = []
    leaders: set[int] = set()
    for topic in message.topic_data:
        answers: list[PartitionProduceResponse] = []
        for partition in topic.partition_data:
            outcome = results[position]
            position += 1
            result = outcome.result if isinstance(outcome, DelayedProduce) else outcome
            if result.error:
                _count_failed(request, topic)
                note_refused(request, result.error)
            answer = PartitionProduceResponse(
                index=partition.index,
                error_code=result.error,
                base_offset=result.base_offset,
                log_append_time_ms=result.log_append_time,
                log_start_offset=result.log_start_offset,
                error_message=result.message,
            )
            for index, text in result.record_errors:
                answer.record_errors.append(
                    BatchIndexAndErrorMessage(batch_index=index, batch_index_error_message=text)
                )
            if result.leader_id >= 0:
                answer.current_leader = LeaderIdAndEpoch(
                    leader_id=result.leader_id, leader_epoch=result.leader_epoch
                )
                leaders.add(result.leader_id)
            answers.append(answer)
        topics.append(
            TopicProduceResponse(
                name="" if by_id else topic.name,
                topic_id=topic.topic_id if by_id else NULL_UUID,
                partition_responses=answers,
            )
        )
    endpoints = leader_endpoints(request, leaders, NodeEndpoint) if leaders else []
    return ProduceResponse(responses=topics, node_endpoints=endpoints)
