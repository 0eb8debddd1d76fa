"""DeleteRecords: raises the log start offset of the leader and its followers (KIP-107)."""

from __future__ import annotations

import asyncio
import logging
from functools import partial

from pegel.protocol.errors import ErrorCode
from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel_broker.log.errors import LogError
from pegel_broker.replication.leader.authority import Authority
from pegel_broker.replication.partition.delayed_operations import DelayedDeleteRecords
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.standing import SERVE
from pegel_broker.replication.results import DeleteRecordsResult
from pegel_controller.metadata.image import INTERNAL_TOPICS

_log = logging.getLogger("pegel.broker")

HIGH_WATERMARK = -1


class RecordDeletion:
    """Serves DeleteRecords requests, and tracks each partition's low watermark."""

    def __init__(
        self, clock: Clock, metadata: MetadataCache, partitions: LocalReplicas, authority: Authority
    ) -> None:
        self._clock = clock
        self._metadata = metadata
        self._partitions = partitions
        self._authority = authority
        # The replicas for which a DeleteRecords request is waiting.
        self._waited_for: dict[LocalReplica, None] = {}

    def delete_records(
        self, topic: str, partition: int, offset: int, timeout_ms: int
    ) -> DeleteRecordsResult | asyncio.Future[DeleteRecordsResult]:
        """Delete records below ``offset``; -1 means the high watermark.

        Returns a future if some replicas have yet to delete the records. A replica on a dead
        broker is waited for only if it could be elected. Any other one adopts the leader's log
        start offset before it joins the ISR. As in Kafka, segments that lie wholly below the offset
        are deleted at once, whereas in the segment that contains the offset, the earlier records
        are only hidden.
        """
        replica = self._partitions.get(topic, partition)
        if replica is None:
            return DeleteRecordsResult(self._partitions.why_not(topic, partition))
        log, now = replica.log, self._clock.monotonic()
        if self._authority.standing(replica, now).final is not SERVE:
            return DeleteRecordsResult(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if topic in INTERNAL_TOPICS:
            return DeleteRecordsResult(ErrorCode.INVALID_TOPIC_EXCEPTION)
        if not log.config.delete_policy:
            return DeleteRecordsResult(ErrorCode.POLICY_VIOLATION)
        if log.offline is not None:
            return DeleteRecordsResult(ErrorCode.KAFKA_STORAGE_ERROR)
        if offset == HIGH_WATERMARK:
            offset = replica.core.high_watermark
        if offset < 0:
            return DeleteRecordsResult(ErrorCode.OFFSET_OUT_OF_RANGE)
        before = log.log_start_offset
        try:
            log.delete_records_before(offset)
        except LogError as error:
            return DeleteRecordsResult(error.code)
        if log.log_start_offset > before:
            _log.info(
                Event(
                    "records_deleted",
                    partition=replica.name,
                    reason="request",
                    first_offset=before,
                    last_offset=offset - 1,
                )
            )
            replica.announce_log_start()
        if offset > log.state.saved_start_offset:
            log.save_log_start(partial(self._on_saved, replica))
        reached = self._low_watermark(replica)
        if reached >= offset:
            return DeleteRecordsResult(ErrorCode.NONE, reached)
        operation = DelayedDeleteRecords(now + max(timeout_ms, 0) / 1000, offset, reached)
        replica.wait_for_delete_records(operation)
        self._waited_for[replica] = None
        return operation.future

    def _on_saved(self, replica: LocalReplica) -> None:
        """Note that a crash of this broker no longer undoes a deletion."""
        if isinstance(replica.core.state, Leader):
            self.on_progress(replica)

    def on_progress(self, replica: LocalReplica) -> None:
        """Check a waiting request again, because a follower has deleted records or is gone."""
        replica.on_low_watermark(self._low_watermark(replica))

    def on_metadata(self) -> None:
        """Stop waiting for replicas on dead brokers that can no longer be elected."""
        for replica in list(self._waited_for):
            if replica.delayed_delete_records and isinstance(replica.core.state, Leader):
                self.on_progress(replica)
            if not replica.delayed_delete_records:
                del self._waited_for[replica]

    def _low_watermark(self, replica: LocalReplica) -> int:
        """The smallest log start offset on the disks of live and of electable replicas."""
        state = replica.core.state
        assert isinstance(state, Leader)
        known = self._metadata.image.partition(*replica.key)
        electable = () if known is None else known.isr + known.elr + known.last_known_elr
        starts = [replica.log.state.saved_start_offset]
        for replica_id, progress in state.followers.items():
            broker = self._metadata.image.brokers.get(replica_id)
            if broker is not None and (not broker.fenced or replica_id in electable):
                starts.append(progress.log_start_offset)
        return min(starts)
