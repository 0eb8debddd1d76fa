"""AddPartitionsToTxn, AddOffsetsToTxn, EndTxn: requests to a transaction coordinator.

They come from producers and from partition leaders (KIP-98, KIP-890).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from contextlib import AsyncExitStack
from typing import Any

from pegel.protocol.api_keys import ApiKey
from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.add_offsets_to_txn import (
    AddOffsetsToTxnRequest,
    AddOffsetsToTxnResponse,
)
from pegel.protocol.messages.add_partitions_to_txn import (
    AddPartitionsToTxnPartitionResult,
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    AddPartitionsToTxnResult,
    AddPartitionsToTxnTopic,
    AddPartitionsToTxnTopicResult,
    AddPartitionsToTxnTransaction,
)
from pegel.protocol.messages.end_txn import EndTxnRequest, EndTxnResponse
from pegel.protocol.schema import Message
from pegel.types import TopicPartition
from pegel_broker.coordinator.runtime.effects import Effects, Moment
from pegel_broker.coordinator.runtime.kinds import GROUPS, TRANSACTIONS
from pegel_broker.coordinator.transaction.decisions import ProducerIdAndEpoch, ProducerIdResult
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.coordinator.transaction.metadata import EPOCH_PER_TRANSACTION
from pegel_broker.coordinator.transaction.shard import TransactionShard
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.find_coordinator import ensure_topic
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Request
from pegel_controller.metadata.image import INTERNAL_TOPICS, MetadataImage

# From these versions on, clients know PRODUCER_FENCED.
_FENCED_FROM = {
    ApiKey.INIT_PRODUCER_ID: 4,
    ApiKey.ADD_PARTITIONS_TO_TXN: 2,
    ApiKey.ADD_OFFSETS_TO_TXN: 2,
    ApiKey.END_TXN: 2,
}
# AddPartitionsToTxn from brokers, and EndTxn with a new epoch per transaction, start at these
# versions.
_BROKERS_FROM = 4
_EPOCH_PER_END_FROM = 5

Operation = Callable[[TransactionShard, Moment, "asyncio.Future[Any]"], Effects]


async def ask_coordinator(broker: Broker, transactional_id: str, operation: Operation) -> Any:
    """The result of ``operation(shard, now, handle)``; an ErrorCode if it was not run."""
    if not transactions_offered(broker.image):
        return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    if not transactional_id:
        return ErrorCode.INVALID_REQUEST
    coordinators = broker.coordinators
    handle: asyncio.Future[Any] = coordinators.transactions.loop.create_future()
    partition = coordinators.partition_of(TRANSACTIONS, transactional_id)
    error = coordinators.transactions.call(partition, operation, handle)
    return error or await handle


def error_for_version(request: Request[Message], error: ErrorCode) -> ErrorCode:
    """Old clients know a different error for a fenced producer."""
    if error is not ErrorCode.PRODUCER_FENCED:
        return error
    is_old = request.version < _FENCED_FROM[request.message.api_key]
    return ErrorCode.INVALID_PRODUCER_EPOCH if is_old else error


# -- partitions


@handles(AddPartitionsToTxnRequest)
async def add_partitions_to_txn(
    request: Request[AddPartitionsToTxnRequest],
) -> AddPartitionsToTxnResponse:
    """Versions 0 to 3 are sent by clients, later ones by partition leaders."""
    message = request.message
    if request.version < _BROKERS_FROM:
        transaction = AddPartitionsToTxnTransaction(
            transactional_id=message.v3_and_below_transactional_id,
            producer_id=message.v3_and_below_producer_id,
            producer_epoch=message.v3_and_below_producer_epoch,
            topics=message.v3_and_below_topics,
        )
        return AddPartitionsToTxnResponse(
            results_by_topic_v3_and_below=await _join(request, transaction)
        )
    if not request.is_for_brokers:
        return AddPartitionsToTxnResponse(error_code=ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    results = await asyncio.gather(*(_join(request, one) for one in message.transactions))
    return AddPartitionsToTxnResponse(
        results_by_transaction=[
            AddPartitionsToTxnResult(transactional_id=one.transactional_id, topic_results=found)
            for one, found in zip(message.transactions, results, strict=True)
        ]
    )


async def _join(
    request: Request[Message], transaction: AddPartitionsToTxnTransaction
) -> list[AddPartitionsToTxnTopicResult]:
    """All partitions are added or none."""
    broker, transactional_id = request.broker, transaction.transactional_id
    is_client = request.version < _BROKERS_FROM
    refused = why_none_joins(
        broker.image, transaction.topics, INTERNAL_TOPICS if is_client else frozenset()
    )
    if refused:
        return refused
    partitions = _named(transaction.topics)
    producer = ProducerIdAndEpoch(transaction.producer_id, transaction.producer_epoch)
    if transaction.verify_only:
        return _by_topic(_verify(broker, transactional_id, producer, partitions))
    version = 0 if is_client else EPOCH_PER_TRANSACTION
    error = await ask_coordinator(
        broker,
        transactional_id,
        lambda s, now, h: s.add_partitions(now, transactional_id, producer, partitions, version, h),
    )
    return _by_topic(dict.fromkeys(partitions, error_for_version(request, error)))


def why_none_joins(
    image: MetadataImage, topics: Iterable[AddPartitionsToTxnTopic], forbidden: Set[str]
) -> list[AddPartitionsToTxnTopicResult]:
    """The errors if some partitions cannot be added; empty if all can."""
    partitions = _named(topics)
    errors = {
        tp: ErrorCode.TOPIC_AUTHORIZATION_FAILED
        if tp.topic in forbidden
        else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        for tp in partitions
        if tp.topic in forbidden or image.partition(*tp) is None
    }
    if not errors:
        return []
    return _by_topic(dict.fromkeys(partitions, ErrorCode.OPERATION_NOT_ATTEMPTED) | errors)


def _verify(
    broker: Broker,
    transactional_id: str,
    producer: ProducerIdAndEpoch,
    partitions: Sequence[TopicPartition],
) -> Mapping[TopicPartition, ErrorCode]:
    coordinators = broker.coordinators
    partition = coordinators.partition_of(TRANSACTIONS, transactional_id)
    error = coordinators.transactions.check(partition)
    if not transactional_id:
        error = ErrorCode.INVALID_REQUEST
    if error:
        return dict.fromkeys(partitions, error)
    shard = coordinators.transactions.machine(partition)
    return shard.verify(transactional_id, producer, partitions)


def _named(topics: Iterable[AddPartitionsToTxnTopic]) -> list[TopicPartition]:
    """Without duplicates."""
    named = (TopicPartition(topic.name, number) for topic in topics for number in topic.partitions)
    return list(dict.fromkeys(named))


def _by_topic(errors: Mapping[TopicPartition, ErrorCode]) -> list[AddPartitionsToTxnTopicResult]:
    found: dict[str, list[AddPartitionsToTxnPartitionResult]] = {}
    for (topic, partition), error in errors.items():
        found.setdefault(topic, []).append(
            AddPartitionsToTxnPartitionResult(partition_index=partition, partition_error_code=error)
        )
    return [
        AddPartitionsToTxnTopicResult(name=topic, results_by_partition=results)
        for topic, results in found.items()
    ]


@handles(AddOffsetsToTxnRequest)
async def add_offsets_to_txn(request: Request[AddOffsetsToTxnRequest]) -> AddOffsetsToTxnResponse:
    """Adds the partition of ``__consumer_offsets`` that contains the group."""
    message, broker = request.message, request.broker
    transactional_id = message.transactional_id
    producer = ProducerIdAndEpoch(message.producer_id, message.producer_epoch)
    if transactions_offered(broker.image) and GROUPS.topic not in broker.image.topics_by_name:
        await ensure_topic(broker, GROUPS.topic)
    partition = broker.coordinators.group_partition(message.group_id)
    if partition < 0:
        return AddOffsetsToTxnResponse(error_code=ErrorCode.COORDINATOR_NOT_AVAILABLE)
    offsets = [TopicPartition(GROUPS.topic, partition)]
    error = await ask_coordinator(
        broker,
        transactional_id,
        lambda s, now, h: s.add_partitions(now, transactional_id, producer, offsets, 0, h),
    )
    return AddOffsetsToTxnResponse(error_code=error_for_version(request, error))


# -- EndTxn


@handles(EndTxnRequest)
async def end_txn(request: Request[EndTxnRequest]) -> EndTxnResponse:
    message = request.message
    transactional_id, commit = message.transactional_id, message.committed
    producer = ProducerIdAndEpoch(message.producer_id, message.producer_epoch)
    version = EPOCH_PER_TRANSACTION if request.version >= _EPOCH_PER_END_FROM else 0
    async with AsyncExitStack() as stack:
        if commit:
            for service in request.broker.services.values():
                await stack.enter_async_context(service.commit())
        answer = await ask_coordinator(
            request.broker,
            transactional_id,
            lambda s, now, h: s.end(
                now, transactional_id, producer, commit=commit, version=version, handle=h
            ),
        )
    if not isinstance(answer, ProducerIdResult):
        answer = ProducerIdResult(answer)
    return EndTxnResponse(
        error_code=error_for_version(request, answer.error),
        producer_id=answer.producer_id,
        producer_epoch=answer.producer_epoch,
    )
