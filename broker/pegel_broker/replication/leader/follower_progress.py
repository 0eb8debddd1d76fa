"""Updates the high watermark, the ISR and the low watermark from followers' fetches."""

from __future__ import annotations

from pegel.protocol.errors import ErrorCode
from pegel.runtime import Clock
from pegel_broker.replication.leader.delete_records import RecordDeletion
from pegel_broker.replication.partition.alter_partition import AlterPartitionManager
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.results import FetchItem, FetchPlan


class FollowerProgress:
    """Applies what followers report about their logs."""

    def __init__(self, clock: Clock, isr: AlterPartitionManager, trimming: RecordDeletion) -> None:
        self._clock = clock
        self._isr = isr
        self._record_deletion = trimming

    def on_fetch(self, replica: LocalReplica, plan: FetchPlan, item: FetchItem) -> None:
        """The follower has everything below its fetch offset."""
        error = replica.core.on_fetch(
            self._clock.monotonic(),
            plan.replica_id,
            plan.replica_epoch,
            item.fetch_offset,
            item.log_start_offset,
            replica.log.state.log_end_offset,
        )
        if error is ErrorCode.NONE:
            replica.advance()
            if replica.core.is_outside(plan.replica_id):
                self._isr.consider(replica)
            if replica.delayed_delete_records:
                self._record_deletion.on_progress(replica)
