"""Serves produce requests: appends the batch and waits for the requested acks."""

from __future__ import annotations

from typing import Final

from pegel.protocol.errors import ErrorCode
from pegel.protocol.mypyc_support import Forwarded
from pegel.protocol.record_batch.batch import CODEC_MASK
from pegel.protocol.record_batch.control import EndMarker
from pegel.runtime import Clock
from pegel.runtime.scheduling.turn_budget import TurnBudget
from pegel_broker.log.errors import LogError
from pegel_broker.log.results import AppendResult
from pegel_broker.log.validation import ATTRIBUTES_AT, CheckedBatch, check_if_quick
from pegel_broker.replication.leader.appending import Appender
from pegel_broker.replication.leader.retried_batches import RetriedBatches
from pegel_broker.replication.leader.validation_queue import ValidationQueue
from pegel_broker.replication.partition.delayed_operations import DelayedProduce
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.results import (
    ACKS_ALL,
    ACKS_LEADER,
    ACKS_NONE,
    PartitionProduceResult,
    acknowledged,
)

# Seconds that one turn of the event loop may spend on checking batches. Further batches go to the
# worker thread, where a check costs more. One check takes about a millisecond at most, but a
# request can have thousands of batches.
CHECK_SECONDS_PER_TURN = 0.02
# Checks of uncompressed batches below this size are not timed, because such a check takes only
# about as long as the append.
_SMALL_BATCH_BYTES: Final = 512


class ProduceRequests:
    """Appends client batches and transaction markers, one at a time."""

    def __init__(
        self,
        clock: Clock,
        metadata: MetadataCache,
        partitions: LocalReplicas,
        appender: Appender,
        validation_queue: ValidationQueue,
        retried_batches: RetriedBatches,
    ) -> None:
        self._clock = clock
        self._metadata = metadata
        self._partitions = partitions
        self._appender = appender
        self._validation_queue = validation_queue
        self._retried_batches = retried_batches
        self._budget = TurnBudget(CHECK_SECONDS_PER_TURN, negligible=CHECK_SECONDS_PER_TURN / 10)

    def produce(
        self,
        topic: str,
        partition: int,
        records: memoryview | None,
        acks: int,
        timeout_ms: int,
        peer: str = "",
    ) -> PartitionProduceResult | DelayedProduce:
        """Append a client's batch.

        Returns a delayed operation if the acknowledgement has to wait. ``peer`` is the host:port
        of the client.
        """
        replica = self._partitions.get(topic, partition)
        if replica is None:
            result = self._no_replica_error(topic, partition)
            if records is None:
                return result
            return self._retried_batches.note((topic, partition), records, result)
        if records is None:
            return PartitionProduceResult(
                ErrorCode.INVALID_RECORD, message="the request contains no record batch"
            )
        replica.stats.produced[acks] += 1
        checked = self._check_if_quick(replica, records)
        now = self._clock.monotonic()
        if checked is None or replica in self._validation_queue.queued:
            # If the append would be refused, refuse the batch now instead of queueing it. A
            # producer with acks=0 learns of an error only when its connection is closed, and
            # everything that it sends until then is lost.
            if acks == ACKS_NONE and not self._appender.accepts_writes(replica, now):
                return PartitionProduceResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            return self._validation_queue.add(replica, records, checked, acks, timeout_ms, peer)
        if acks == ACKS_LEADER:
            acks = self._appender.effective_acks_for_one(replica, now)
        appended = self._appender.append(replica, checked, acks, now)
        if isinstance(appended, PartitionProduceResult):
            return appended
        return self._acknowledge(replica, appended, acks, now, timeout_ms)

    def end_transaction(
        self,
        topic: str,
        partition: int,
        marker: EndMarker,
        transaction_version: int,
        timeout_ms: int,
    ) -> PartitionProduceResult | DelayedProduce:
        """Write a transaction marker; the operation completes once the marker is committed."""
        replica = self._partitions.get(topic, partition)
        if replica is None:
            return self._no_replica_error(topic, partition)
        now = self._clock.monotonic()
        appended = self._appender.append_marker(replica, marker, transaction_version, now)
        if isinstance(appended, PartitionProduceResult):
            return appended
        return self._acknowledge(replica, appended, ACKS_ALL, now, timeout_ms)

    async def restore(
        self, topic: str, partition: int, records: memoryview, timeout_ms: int
    ) -> PartitionProduceResult | DelayedProduce:
        """Append batches from a backup at their original offsets, as with acks=all."""
        try:
            await Forwarded(self._validation_queue.check_restored(records))
        except LogError as error:
            return PartitionProduceResult(error.code, message=error.message)
        replica = self._partitions.get(topic, partition)
        if replica is None:
            return self._no_replica_error(topic, partition)
        now = self._clock.monotonic()
        appended = self._appender.append_restored(replica, records, now)
        if isinstance(appended, PartitionProduceResult):
            return appended
        return self._acknowledge(replica, appended, ACKS_ALL, now, timeout_ms)

    def _check_if_quick(
        self, replica: LocalReplica, records: memoryview
    ) -> CheckedBatch | memoryview | None:
        """Return the batch to append, or None if a thread has to check the batch first.

        The log itself checks a batch that is returned as plain ``records``.
        """
        is_compressed = len(records) > ATTRIBUTES_AT and records[ATTRIBUTES_AT] & CODEC_MASK != 0
        if len(records) < _SMALL_BATCH_BYTES and not is_compressed:
            return records
        if self._budget.is_spent:
            return None
        clock, config = self._clock, replica.log.config
        began = clock.monotonic()
        checked = check_if_quick(records, config, clock.wall_ms(), self._appender.check_for(config))
        self._budget.spend(clock.monotonic() - began)
        return checked

    def _acknowledge(
        self,
        replica: LocalReplica,
        appended: AppendResult,
        acks: int,
        now: float,
        timeout_ms: int,
    ) -> PartitionProduceResult | DelayedProduce:
        """Respond now, or once the requested acks are satisfied."""
        result = acknowledged(appended)
        if acks == ACKS_NONE:
            return result
        all_replicas = acks == ACKS_ALL
        if not all_replicas:
            replica.log.write_at_once()
        deadline = now + max(timeout_ms, 0) / 1000
        operation = DelayedProduce(deadline, appended.last_offset + 1, result)
        if not replica.await_offset(operation, all_replicas=all_replicas):
            return result
        replica.purgatory.add(operation)
        return operation

    def _no_replica_error(self, topic: str, partition: int) -> PartitionProduceResult:
        state = self._metadata.image.partition(topic, partition)
        if state is None:
            return PartitionProduceResult(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        return PartitionProduceResult(
            ErrorCode.NOT_LEADER_OR_FOLLOWER,
            leader_id=state.leader,
            leader_epoch=state.leader_epoch,
        )
