"""Produce: appends one batch to each partition in the request.

The gate has already removed the topics that the client may not write to. Version 7 adds zstd
(KIP-110), 8 errors for single records (KIP-467), 10 the current leader in errors (KIP-951), 13
topic ids. From version 12 on, writing to a partition adds it to the transaction (KIP-890).
"""

from __future__ import annotations

from typing import Final

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.produce import PartitionProduceData, ProduceRequest
from pegel.protocol.record_batch.batch import HEADER_SIZE, MAGIC, MAGIC_AT, read_header
from pegel.protocol.record_batch.compression import Codec
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.coordinator.transaction.level import transactions_offered
from pegel_broker.coordinator.transaction_verification import TransactionalProducer
from pegel_broker.handlers.find_coordinator import NO_TRANSACTIONS
from pegel_broker.handlers.produce_response import (
    Outcome,
    Outcomes,
    close_if_refused,
    when_acknowledged,
)
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.turns import BATCH_COST, stepwise
from pegel_broker.replication.results import PartitionProduceResult
from pegel_controller.metadata.image import INTERNAL_TOPICS

# Clients with an earlier version could read the batch without knowing its codec (KIP-110).
ZSTD_FROM: Final = 7
# From this version on, clients do not announce the partitions that they will write to.
JOINS_FROM: Final = 12
BY_ID_FROM: Final = 13
# Kafka's own client id for clients that may write to internal topics.
ADMIN_CLIENT_ID = "__admin_client"
_ATTRIBUTES_AT: Final = 22
_TRANSACTIONAL: Final = 0x10


@handles(ProduceRequest)
@stepwise
def produce(request: Request[ProduceRequest]) -> Steps[Answer]:
    """Append the batches in order, and respond when each is acknowledged or has failed."""
    refusal = _refusal(request)
    if refusal is None:
        request.broker.replicas.clients.on_records()
    by_id = request.version >= BY_ID_FROM
    outcomes: Outcomes = []
    for topic in request.message.topic_data:
        for partition in topic.partition_data:
            name = request.topic_name(topic.topic_id) if by_id else topic.name
            outcome = refusal or _append(request, name, partition.index, _records(partition))
            outcomes.append((name, outcome))
            partition.records = None  # or a request that waits for followers would keep its frame
            yield BATCH_COST
    if request.expects_response:
        return when_acknowledged(request, outcomes)
    close_if_refused(request, outcomes)
    return None


def _append(
    request: Request[ProduceRequest], topic: str | None, partition: int, records: memoryview | None
) -> Outcome:
    """Pass one batch on to its partition, unless the request may not carry it there."""
    if topic is None:
        return PartitionProduceResult(ErrorCode.UNKNOWN_TOPIC_ID)
    if topic in INTERNAL_TOPICS and request.client_id != ADMIN_CLIENT_ID:
        return PartitionProduceResult(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            message=f"only the brokers write to {topic}: choose another topic",
        )
    if request.version < ZSTD_FROM and _is_zstd(records):
        return PartitionProduceResult(
            ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
            message=f"Produce requests with version before {ZSTD_FROM} cannot carry zstd",
        )
    broker, acks, timeout_ms = request.broker, request.message.acks, request.message.timeout_ms
    if records is not None and is_transactional(records):
        replica = broker.replicas.replica(topic, partition)
        if replica is not None:  # Otherwise the batch gets the same error as any other, below.
            return broker.transactional_produce.produce(
                _producer_of(request, records), replica, records, acks, timeout_ms, request.version
            )
    return broker.replicas.produce(topic, partition, records, acks, timeout_ms, request.peer)


def _refusal(request: Request[ProduceRequest]) -> PartitionProduceResult | None:
    """Return the error for all batches if the request is invalid as a whole, else None."""
    message = request.message
    if message.acks not in {-1, 0, 1}:
        return PartitionProduceResult(ErrorCode.INVALID_REQUIRED_ACKS)
    if message.transactional_id is not None and not transactions_offered(request.broker.image):
        return PartitionProduceResult(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, message=NO_TRANSACTIONS
        )
    producers = _transactional_producers(message)
    if producers and message.transactional_id is None:
        return PartitionProduceResult(
            ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            message="records of a transaction need a transactional id in the request",
        )
    if len(producers) > 1:
        return PartitionProduceResult(
            ErrorCode.INVALID_PRODUCER_ID_MAPPING,
            message=f"a transaction has one producer, but these records are from {len(producers)}",
        )
    return None


def _transactional_producers(message: ProduceRequest) -> set[tuple[int, int]]:
    """The producer id and epoch of each transactional batch."""
    producers = set()
    for topic in message.topic_data:
        for partition in topic.partition_data:
            records = _records(partition)
            if records is not None and is_transactional(records):
                header = read_header(records)
                producers.add((header.producer_id, header.producer_epoch))
    return producers


def _producer_of(request: Request[ProduceRequest], records: memoryview) -> TransactionalProducer:
    assert request.message.transactional_id is not None  # ensured by _refusal
    header = read_header(records)
    return TransactionalProducer(
        request.message.transactional_id,
        header.producer_id,
        header.producer_epoch,
        joins=request.version >= JOINS_FROM,
    )


def _records(partition: PartitionProduceData) -> memoryview | None:
    """A decoded batch is a view of the request's frame."""
    records = partition.records
    assert records is None or isinstance(records, memoryview)
    return records


def is_transactional(records: memoryview | None) -> bool:
    """Whether a batch is marked as transactional."""
    return (
        records is not None
        and len(records) >= HEADER_SIZE
        and records[MAGIC_AT] == MAGIC  # otherwise, its other bytes mean nothing
        and records[_ATTRIBUTES_AT] & _TRANSACTIONAL != 0
    )


def _is_zstd(records: memoryview | None) -> bool:
    return (
        records is not None
        and len(records) >= HEADER_SIZE
        and read_header(records).attributes & 7 == Codec.ZSTD
    )
