"""In-sync replicas: a leader's view of each follower, and the rules for leaving and joining.

This module is pure.
"""

from __future__ import annotations

from dataclasses import dataclass
from uuid import UUID

from pegel_controller.metadata import MetadataImage

UNKNOWN_END = -1
UNKNOWN_EPOCH = -1


@dataclass(slots=True)
class ReplicaProgress:
    """One follower as the leader sees it. Times are in seconds of the leader's monotonic clock.

    ``log_end_offset`` is the follower's latest fetch offset, because a follower fetches from an
    offset only once it has written everything below that offset. ``caught_up_at`` is when the
    follower last had everything that the leader had.
    """

    caught_up_at: float
    log_end_offset: int = UNKNOWN_END
    log_start_offset: int = UNKNOWN_END
    broker_epoch: int = UNKNOWN_EPOCH
    fetched_at: float = float("-inf")
    leader_end_at_fetch: int = 0

    def on_fetch(
        self, now: float, offset: int, log_start_offset: int, broker_epoch: int, leader_end: int
    ) -> None:
        """Update the follower's progress after its fetch at ``offset``.

        If the follower now has all the records that the leader had during the previous fetch, it
        counts as having been caught up at the time of that fetch, even if the log has grown since.
        As in Kafka, this keeps the followers of busy partitions in the ISR.
        """
        if offset >= leader_end:
            self.caught_up_at = max(self.caught_up_at, now)
        elif offset >= self.leader_end_at_fetch:
            self.caught_up_at = max(self.caught_up_at, self.fetched_at)
        self.log_end_offset = offset
        self.log_start_offset = log_start_offset
        self.broker_epoch = broker_epoch
        self.fetched_at = now
        self.leader_end_at_fetch = leader_end

    def lags(self, now: float, leader_end: int, lag_max: float) -> bool:
        """Whether the follower has lagged for so long that it has to leave the ISR."""
        return self.log_end_offset < leader_end and now - self.caught_up_at > lag_max

    def may_join(self, high_watermark: int, epoch_start_offset: int) -> bool:
        """Whether the follower has reached both the high watermark and the leader epoch's start."""
        return self.log_end_offset >= max(high_watermark, epoch_start_offset)


def may_be_in_sync(
    image: MetadataImage, partition: tuple[UUID, int], broker_id: int, broker_epoch: int
) -> bool:
    """Whether the controller would admit this replica to the ISR.

    ``broker_epoch`` is the epoch that the follower sent in its fetch.
    """
    broker = image.brokers.get(broker_id)
    return (
        broker is not None
        and broker.eligible_for(partition)
        and broker_epoch in {UNKNOWN_EPOCH, broker.broker_epoch}
    )
