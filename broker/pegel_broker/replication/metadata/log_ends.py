"""Reports the log ends of leaderless partitions, for the controller's elections (KIP-966)."""

from __future__ import annotations

from collections.abc import Iterable

from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.replication.partition.partition import Idle
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_controller.rpc.recovery_messages import RECENT_EPOCHS, LogEnd, Wanted


def log_ends(partitions: LocalReplicas, wanted: Iterable[Wanted]) -> tuple[LogEnd, ...]:
    """Return the end of each requested log, leaving out the logs that can still change.

    A log can no longer change once the partition has no leader in the requested epoch, and all
    appends and truncations from earlier epochs have been written to the log's files. The controller
    asks again later for logs that are left out. A failed log is not reported, because its records
    cannot be served.
    """
    found = []
    for topic_id, number, epoch in wanted:
        replica = partitions.get_by_id(topic_id, number)
        if replica is None:
            continue
        state, log = replica.core.state, replica.log
        if isinstance(state, Idle) and state.epoch == epoch and _stands_still(log):
            last_epoch = _last_epoch(log)
            found.append(
                LogEnd(
                    topic_id=topic_id,
                    partition=number,
                    leader_epoch=epoch,
                    last_epoch=last_epoch,
                    end_offset=log.log_end_offset,
                    latest_epoch=log.latest_epoch,
                    last_epoch_start=dict(log.epochs.entries()).get(last_epoch, -1),
                    high_watermark=replica.core.high_watermark,
                    has_lost_nothing=log.has_lost_nothing,
                    recent_epochs=tuple(log.epochs.entries()[-RECENT_EPOCHS:]),
                    start_offset=log.log_start_offset,
                )
            )
    return tuple(found)


def _stands_still(log: PartitionLog) -> bool:
    return log.offline is None and log.ready and log.truncation is None and log.state.is_stored


def _last_epoch(log: PartitionLog) -> int:
    """The leader epoch of the last record, or the latest known epoch if the log is empty."""
    if log.log_start_offset == log.log_end_offset:
        return log.latest_epoch
    return log.epoch_for_offset(log.log_end_offset - 1)
