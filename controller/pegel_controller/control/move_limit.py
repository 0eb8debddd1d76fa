"""Removes the replication throttle of reassignments once they have finished.

The command that starts reassignments may set the throttle, but that command might no longer be
running when the final reassignment ends, for example because it was interrupted or a laptop was
closed. So the active controller removes the throttle once no reassignment has been running for a
while.
"""

from pegel_controller.control.proposed_state import ProposedState
from pegel_controller.metadata.image import RESOURCE_BROKER
from pegel_controller.metadata.records import ConfigRecord, Record

LIMIT_KEY = "reassignment.throttled.rate"
# The throttle is removed after this many seconds without a reassignment. The delay is needed
# because commands set the throttle first, and then start reassignments in batches.
GRACE_SECONDS = 10.0


class MoveLimit:
    """Removes the reassignment throttle once no reassignment has used it for a while."""

    def __init__(self) -> None:
        self._idle_since: float | None = None

    def clear(self) -> None:
        self._idle_since = None

    @staticmethod
    def is_set(proposed: ProposedState) -> bool:
        return LIMIT_KEY in proposed.image.configs.get((RESOURCE_BROKER, ""), {})

    def expire(self, now: float, proposed: ProposedState) -> list[Record]:
        """Remove a throttle that was unused for a while, and apply the record to ``proposed``."""
        if proposed.moving or not self.is_set(proposed):
            self._idle_since = None
            return []
        if self._idle_since is None:
            self._idle_since = now
        if now < self._idle_since + GRACE_SECONDS:
            return []
        records: list[Record] = [ConfigRecord(RESOURCE_BROKER, "", LIMIT_KEY, None)]
        proposed.apply(records)
        return records
