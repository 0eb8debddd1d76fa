"""Keeps a commit of a lost position from undoing a correction. Pure.

A commit's leader epoch is that of the last record read. Beyond a lost end, an epoch from before the
loss can therefore only mean a lost record. But some clients send the same epoch whatever they have
read, and those must get past that end. So the first such position is noted as ``stale_up_to``, and
a client that gets further is believed.
"""

from __future__ import annotations

from pegel_broker.coordinator.group.offsets import CommittedOffset
from pegel_broker.coordinator.group.records import OffsetCommitValue
from pegel_controller.config.kinds import LONG_MAX
from pegel_controller.metadata import PartitionState

# The value of ``stale_up_to`` from a correction until the first commit of a lost position.
ANY_POSITION = LONG_MAX


def keep_correction(state: PartitionState, stored: CommittedOffset, new: OffsetCommitValue) -> None:
    """Lower ``new`` to the corrected offset ``stored``, if it refers to lost records."""
    if (
        stored.offset < new.offset <= stored.stale_up_to
        and new.leader_epoch >= 0
        and state.last_epoch_before_loss(new.leader_epoch) is not None
    ):
        new.stale_up_to = new.offset if stored.stale_up_to == ANY_POSITION else stored.stale_up_to
        new.offset, new.leader_epoch = stored.offset, -1
