"""Appends batches of clients and coordinators to partitions that this broker leads."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import read_header
from pegel.protocol.record_batch.control import EndMarker
from pegel.runtime import Clock
from pegel_broker.log.append_check import AppendCheck
from pegel_broker.log.config import LogConfig
from pegel_broker.log.errors import LogError, MissingKeyError
from pegel_broker.log.results import AppendResult
from pegel_broker.log.stats import ReplicationStats
from pegel_broker.log.validation import CheckedBatch
from pegel_broker.replication.leader.authority import Authority
from pegel_broker.replication.leader.retried_batches import (
    FIRST_BATCH_MISSING,
    RetriedBatches,
    idempotent_header,
)
from pegel_broker.replication.partition.alter_partition import AlterPartitionManager
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.standing import SERVE
from pegel_broker.replication.results import ACKS_ALL, ACKS_LEADER, PartitionProduceResult, refused


class Appender:
    """Appends batches if this broker may do so, then notifies followers and the ISR manager."""

    def __init__(
        self,
        *,
        clock: Clock,
        authority: Authority,
        isr: AlterPartitionManager,
        retried_batches: RetriedBatches,
        check: AppendCheck[Any] | None,
        stats: ReplicationStats,
    ) -> None:
        self._clock = clock
        self._authority = authority
        self._isr = isr
        self._retried_batches = retried_batches
        self._check = check
        self._stats = stats

    def check_for(self, config: LogConfig) -> AppendCheck[Any] | None:
        """Return the check that an add-on applies to this topic's batches, or None if none does."""
        check = self._check
        return check if check is not None and check.covers(config) else None

    def accepts_writes(self, replica: LocalReplica, now: float) -> bool:
        """Whether this replica's leadership allows it to accept a write with acks=1."""
        return self._refusal(replica, ACKS_LEADER, now) is None

    def effective_acks_for_one(self, replica: LocalReplica, now: float) -> int:
        """Return the acks that a write with acks=1 actually gets.

        With acks=all, a former leader cannot acknowledge anything once another broker has taken
        over. The former leader would have to wait for all in-sync replicas, but one of them is now
        the leader and has stopped fetching.
        """
        standing = self._authority.standing(replica, now)
        return ACKS_LEADER if standing.acks_one is SERVE else ACKS_ALL

    def append(
        self, replica: LocalReplica, records: memoryview | CheckedBatch, acks: int, now: float
    ) -> AppendResult | PartitionProduceResult:
        """Append the batch if this broker is allowed to, or else return the error.

        The checks and the append happen without an ``await`` in between. Likewise, the caller must
        not ``await`` between reading the clock for ``now`` and calling this method.
        """
        refusal = self._refusal(replica, acks, now)
        if refusal is None and (self._retried_batches or replica.core.is_newly_elected(now)):
            refusal = self._check_retry_order(replica, records, now)
        if refusal is not None:
            return self._retried_batches.note(replica.key, records, refusal)
        log = replica.log
        try:
            appended = log.append_as_leader(
                records,
                replica.core.state.epoch,
                self._clock.wall_ms(),
                self.check_for(log.state.config),
            )
        except LogError as error:
            return self.refuse(replica, records, error)
        if appended.duplicate:
            self._stats.duplicates += 1
            return appended
        stats = replica.stats
        stats.received_bytes += appended.size
        stats.received_records += appended.count
        self._on_appended(replica, appended, now, awaited=acks == ACKS_ALL)
        return appended

    def refuse(
        self, replica: LocalReplica, records: memoryview | CheckedBatch, error: LogError
    ) -> PartitionProduceResult:
        """Count a batch that the log has refused, and return the producer's result.

        ``records`` might be invalid, so its header must not be trusted.
        """
        replica.stats.too_large += error.code == ErrorCode.MESSAGE_TOO_LARGE
        if isinstance(error, MissingKeyError):
            replica.stats.missing_key_records += len(error.records)
        result = refused(error, replica.log.log_start_offset)
        return self._retried_batches.note(replica.key, records, result)

    def append_for_coordinator(
        self, replica: LocalReplica, records: memoryview
    ) -> tuple[ErrorCode, int]:
        """Append a coordinator's batch, as with acks=all.

        It is up to the coordinator to wait until the high watermark has passed the batch.

        Batches that a coordinator writes for a transactional producer have no sequence numbers. The
        caller must already have verified the producer's transaction.

        Returns the offset after the batch, or an error.
        """
        now = self._clock.monotonic()
        appended: AppendResult | PartitionProduceResult
        if read_header(records).has_producer_id:
            appended = self._write(
                replica, partial(replica.log.append_for_coordinator, records), now
            )
        else:
            appended = self.append(replica, records, ACKS_ALL, now)
        if isinstance(appended, PartitionProduceResult):
            return appended.error, -1
        return ErrorCode.NONE, appended.last_offset + 1

    def append_marker(
        self, replica: LocalReplica, marker: EndMarker, transaction_version: int, now: float
    ) -> AppendResult | PartitionProduceResult:
        """Append a marker that ends a producer's transaction, as with acks=all."""

        def write(leader_epoch: int, now_ms: int) -> AppendResult:
            return replica.log.append_marker(marker, leader_epoch, now_ms, transaction_version)

        appended = self._write(replica, write, now)
        if isinstance(appended, AppendResult) and replica.on_marker is not None:
            replica.on_marker(marker, appended.last_offset + 1)
        return appended

    def append_restored(
        self, replica: LocalReplica, records: memoryview, now: float
    ) -> AppendResult | PartitionProduceResult:
        """Append batches from a backup at their original offsets, as with acks=all."""
        return self._write(replica, partial(replica.log.append_restored, records), now)

    def _write(
        self, replica: LocalReplica, write: Callable[[int, int], AppendResult], now: float
    ) -> AppendResult | PartitionProduceResult:
        """Call ``write(leader_epoch, now_ms)`` if this broker may append to the replica."""
        refusal = self._refusal(replica, ACKS_ALL, now)
        if refusal is not None:
            return refusal
        try:
            appended = write(replica.core.state.epoch, self._clock.wall_ms())
        except LogError as error:
            return refused(error, replica.log.log_start_offset)
        self._on_appended(replica, appended, now, awaited=True)
        return appended

    def _refusal(
        self, replica: LocalReplica, acks: int, now: float
    ) -> PartitionProduceResult | None:
        """Return an error if this broker is not allowed to append now, or else None."""
        state, standing = replica.core.state, self._authority.standing(replica, now)
        # An add-on's check of a batch depends on current metadata, and no follower repeats it.
        if standing.write is not SERVE or (
            standing.final is not SERVE and self.check_for(replica.log.config) is not None
        ):
            leader_id, leader_epoch = replica.leader_hint
            # This broker cannot name the leader, because another broker may have taken over by now.
            if leader_id == replica.core.node_id:
                leader_id = leader_epoch = -1
            return PartitionProduceResult(
                ErrorCode.NOT_LEADER_OR_FOLLOWER, leader_id=leader_id, leader_epoch=leader_epoch
            )
        if acks == ACKS_ALL and not replica.core.accepts_acks_all(replica.min_insync_replicas):
            assert isinstance(state, Leader)
            return PartitionProduceResult(
                ErrorCode.NOT_ENOUGH_REPLICAS,
                message=f"{replica.name} has only the in-sync replicas "
                f"{list(state.isr + state.async_replicas)}, but "
                f"min.insync.replicas is {replica.min_insync_replicas}",
            )
        return None

    def _check_retry_order(
        self, replica: LocalReplica, records: memoryview | CheckedBatch, now: float
    ) -> PartitionProduceResult | None:
        """Reject a batch if its producer may have to retry an earlier batch first."""
        header = idempotent_header(records)
        if header is None:
            return None
        log = replica.log
        if not log.producers.leaves_gap(header):
            self._retried_batches.forget(replica.key, header.producer_id)
            return None
        refusal = self._retried_batches.refusal(replica.key, header)
        if (
            refusal is None
            and replica.core.is_newly_elected(now)
            and header.producer_id not in log.producers
            and not log.may_have_forgotten(self._clock.wall_ms())
        ):
            return FIRST_BATCH_MISSING
        return refusal

    def _on_appended(
        self, replica: LocalReplica, appended: AppendResult, now: float, *, awaited: bool
    ) -> None:
        replica.core.on_append(now, appended.first_offset)
        replica.on_appended(appended.size, awaited=awaited)
        self._isr.watch_lag(replica)
