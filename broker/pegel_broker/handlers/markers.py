"""WriteTxnMarkers: ends transactions in the partitions that this broker leads (KIP-98).

Transaction coordinators send it, and repeat it until each marker is committed. Version 2 includes
the transaction version, which determines the expected epoch of the marker (KIP-1228).

Administrators may send it too, to end a hanging transaction that no coordinator knows (KIP-664).
Without an authorizer, any authenticated user may abort, but only brokers may commit.
"""

from __future__ import annotations

import asyncio

from pegel.protocol.errors import ErrorCode
from pegel.protocol.messages.write_txn_markers import (
    WritableTxnMarkerPartitionResult,
    WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult,
    WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
)
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.schema import Message
from pegel.runtime.scheduling.steps import Steps
from pegel_broker.coordinator.lost_ends.receipts import Receipt, receipt_key
from pegel_broker.handlers.context import Broker
from pegel_broker.handlers.registry import handles
from pegel_broker.handlers.request import Answer, Request
from pegel_broker.handlers.turns import WRITE_COST, stepwise
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.results import PartitionProduceResult

# A marker that is not committed by then is sent again.
TIMEOUT_MS = 5_000


@handles(WriteTxnMarkersRequest)
@stepwise
def write_txn_markers(request: Request[WriteTxnMarkersRequest]) -> Steps[Answer]:
    message, broker = request.message, request.broker
    # With an authorizer, the client has already been authorized for the cluster.
    may_commit = broker.authorizer is not None or request.is_for_brokers
    response = WriteTxnMarkersResponse()
    pending: list[tuple[WritableTxnMarkerPartitionResult, DelayedProduce]] = []
    for asked in message.markers:
        marker = EndMarker(
            asked.producer_id,
            asked.producer_epoch,
            asked.transaction_result,
            asked.coordinator_epoch,
        )
        answer = WritableTxnMarkerResult(producer_id=asked.producer_id)
        for topic in asked.topics:
            partitions = []
            for number in topic.partition_indexes:
                entry = WritableTxnMarkerPartitionResult(partition_index=number)
                if asked.transaction_result and not may_commit:
                    entry.error_code = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
                else:
                    written = _write(
                        broker,
                        topic.name,
                        entry,
                        marker,
                        asked.transaction_version,
                        is_from_coordinator=message.is_from_coordinator,
                    )
                    if isinstance(written, DelayedProduce):
                        pending.append((entry, written))
                    else:
                        entry.error_code = written.error
                partitions.append(entry)
                yield WRITE_COST
            answer.topics.append(
                WritableTxnMarkerTopicResult(name=topic.name, partitions=partitions)
            )
        response.markers.append(answer)
    return _when_committed(response, pending) if pending else response


def _write(
    broker: Broker,
    topic: str,
    entry: WritableTxnMarkerPartitionResult,
    marker: EndMarker,
    transaction_version: int,
    *,
    is_from_coordinator: bool,
) -> PartitionProduceResult | DelayedProduce:
    """Append the marker. For a coordinator's commit, put the receipt into ``entry``."""
    partition = entry.partition_index
    replica = broker.replicas.replica(topic, partition)
    if replica is None:  # like Kafka, for one on another broker
        return PartitionProduceResult(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if broker.coordinators.orphans.must_wait(replica, marker, retries=is_from_coordinator):
        return PartitionProduceResult(ErrorCode.REQUEST_TIMED_OUT)
    offset = replica.log.log_end_offset
    written = broker.replicas.end_transaction(
        topic, partition, marker, transaction_version=transaction_version, timeout_ms=TIMEOUT_MS
    )
    if is_from_coordinator and marker.committed and replica.log.log_end_offset > offset:
        entry.receipt_key = receipt_key(marker.producer_id, replica.topic_id, partition)
        entry.receipt = Receipt.of(replica.log.state, offset).encode()
    return written


def _when_committed(
    response: WriteTxnMarkersResponse,
    pending: list[tuple[WritableTxnMarkerPartitionResult, DelayedProduce]],
) -> asyncio.Future[Message]:
    """The response, when the last marker is committed."""
    done: asyncio.Future[Message] = asyncio.get_running_loop().create_future()
    left = len(pending)

    def wait_for(entry: WritableTxnMarkerPartitionResult, operation: DelayedProduce) -> None:
        def on_done(result: PartitionProduceResult) -> None:
            nonlocal left
            entry.error_code = result.error
            left -= 1
            if not left and not done.done():
                done.set_result(response)

        if operation.done:  # completed while later markers were written
            on_done(operation.result)
        else:
            operation.on_done = on_done

    for entry, operation in pending:
        wait_for(entry, operation)
    return done
