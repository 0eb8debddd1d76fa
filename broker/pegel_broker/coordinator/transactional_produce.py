"""Appends transactional batches once their coordinator has verified the transaction.

Only a producer's first batch in each partition has to wait. Its later batches for the same
partition keep their order, and nobody else waits.
"""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import read_header
from pegel.runtime import Clock
from pegel_broker.coordinator.transaction_verification import (
    TransactionalProducer,
    TransactionVerification,
)
from pegel_broker.replication.manager import ReplicaManager
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.results import PartitionProduceResult

# The maximum total size, in bytes, of the waiting batches of all producers. Beyond this limit,
# producers get a retriable error.
WAITING_BYTES_MAX = 64 << 20
_NOT_APPENDED = 2**63 - 1
# This error makes all clients, including old ones, retry without refreshing their metadata.
_AGAIN = ErrorCode.NOT_ENOUGH_REPLICAS
_NOT_NOW = {
    ErrorCode.NETWORK_EXCEPTION,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_COORDINATOR,
}
# The first Produce version in which clients understand TRANSACTION_ABORTABLE.
_ABORTABLE_FROM = 11


class _Waiting(NamedTuple):
    """A batch that waits for its verification."""

    records: memoryview
    acks: int
    timeout_ms: int
    version: int
    operation: DelayedProduce


class TransactionalProduce:
    """Appends transactional client batches, one at a time."""

    def __init__(
        self, clock: Clock, replicas: ReplicaManager, verification: TransactionVerification
    ) -> None:
        self._clock = clock
        self._replicas = replicas
        self._verification = verification
        # Batches that wait for a coordinator's response, in the order of arrival.
        self._lines: dict[tuple[LocalReplica, TransactionalProducer], deque[_Waiting]] = {}
        self._bytes = 0

    def produce(
        self,
        producer: TransactionalProducer,
        replica: LocalReplica,
        records: memoryview,
        acks: int,
        timeout_ms: int,
        version: int,
    ) -> PartitionProduceResult | DelayedProduce:
        """Like ``ReplicaManager.produce``. ``version`` is the version of the Produce request."""
        # If this broker is not the leader, let the replica manager return the right error.
        if not isinstance(replica.core.state, Leader):
            return self._replicas.produce(*replica.key, records, acks, timeout_ms)
        key = replica, producer
        line = self._lines.get(key)
        if line is None:
            if not self._replicas.is_checking(replica):
                # Revoke the previous verification. No queued batch needs it any more, and the
                # verified transaction may have ended.
                replica.log.producers.revoke_verification(producer.producer_id)
            error = self._verification.ask(
                replica,
                producer,
                read_header(records).base_sequence,
                self._clock.wall_ms(),
                lambda answer: self._on_answer(key, answer),
            )
            if error is ErrorCode.NONE:
                return self._replicas.produce(*replica.key, records, acks, timeout_ms)
            if error is not None:
                return self._refuse(key, records, error, version)
            line = self._lines[key] = deque()
        elif self._bytes + len(records) > WAITING_BYTES_MAX:
            full = PartitionProduceResult(
                _AGAIN, message=f"{self._bytes} bytes are waiting for transaction coordinators"
            )
            return self._replicas.retried_batches.note(replica.key, records, full)
        deadline = self._clock.monotonic() + max(timeout_ms, 0) / 1000
        operation = DelayedProduce(deadline, _NOT_APPENDED, PartitionProduceResult())
        self._replicas.purgatory.add(operation)
        self._bytes += len(records)
        line.append(_Waiting(records, acks, timeout_ms, version, operation))
        return operation

    def _on_answer(self, key: tuple[LocalReplica, TransactionalProducer], error: ErrorCode) -> None:
        """Append all waiting batches, or reject them."""
        replica = key[0]
        for waiting in self._lines.pop(key, ()):
            records, acks, timeout_ms, version, operation = waiting
            self._bytes -= len(records)
            result: PartitionProduceResult | DelayedProduce
            if error:
                result = self._refuse(key, records, error, version)
            else:
                # Append the batch even if its request has timed out. Otherwise the producer's next
                # batches would be out of order. When the producer retries this batch, the retry is
                # recognized as a duplicate.
                result = self._replicas.produce(*replica.key, records, acks, timeout_ms)
            if isinstance(result, DelayedProduce) and not result.done:
                result.on_done = lambda produced, operation=operation: self._answer(
                    operation, produced
                )
            else:
                produced = result.result if isinstance(result, DelayedProduce) else result
                self._answer(operation, produced)

    def _refuse(
        self,
        key: tuple[LocalReplica, TransactionalProducer],
        records: memoryview,
        error: ErrorCode,
        version: int,
    ) -> PartitionProduceResult:
        replica, producer = key
        return self._replicas.retried_batches.note(
            replica.key, records, refusal(error, producer, version)
        )

    def _answer(self, operation: DelayedProduce, result: PartitionProduceResult) -> None:
        if not operation.done:
            operation.result = result
            operation.complete(ErrorCode.NONE)
            self._replicas.purgatory.finished(operation)


def refusal(
    error: ErrorCode, producer: TransactionalProducer, version: int
) -> PartitionProduceResult:
    """Return the response for a producer whose transaction the coordinator did not confirm."""
    if error in _NOT_NOW or (error is ErrorCode.CONCURRENT_TRANSACTIONS and not producer.joins):
        return PartitionProduceResult(
            _AGAIN, message=f"the transaction coordinator is not available: {error.name}"
        )
    if error is ErrorCode.PRODUCER_FENCED:
        error = ErrorCode.INVALID_PRODUCER_EPOCH
    elif error is ErrorCode.CLUSTER_AUTHORIZATION_FAILED or (
        error is ErrorCode.TRANSACTION_ABORTABLE and version < _ABORTABLE_FROM
    ):
        error = ErrorCode.INVALID_TXN_STATE
    message = None
    if error in {ErrorCode.INVALID_TXN_STATE, ErrorCode.TRANSACTION_ABORTABLE}:
        message = "the partition is not in an open transaction of this producer"
    return PartitionProduceResult(error, message=message)
