"""Statistics of the active controller: elections, failovers and finished reassignments."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.metrics import Histogram
from pegel.metrics.histogram import SECONDS
from pegel.monitoring.reasons import Election, Reason
from pegel_controller.metadata import MetadataImage
from pegel_controller.metadata import records as r
from pegel_controller.metadata.history import PreviousStates, election_type


class ControllerStats:
    """Counts elections and measures controller failovers. Times are monotonic seconds."""

    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self.elections = {election.value: 0 for election in Election}
        self.reassignments_finished = 0
        self.failover = Histogram(SECONDS)
        self._leader: int | None = None
        self._alone_since: float | None = None

    def on_leader(self, now: float, leader_id: int | None, *, active: bool) -> None:
        """The Raft leader as this controller knows it; ``active`` once this one leads."""
        if leader_id is None:
            if self._leader is not None:
                self._alone_since = now
        elif leader_id != self._node_id:
            self._alone_since = None  # another controller took over
        elif active and self._alone_since is not None:
            self.failover.observe(now - self._alone_since)
            self._alone_since = None
        self._leader = leader_id

    def on_records(self, before: MetadataImage, records: Sequence[r.Record]) -> None:
        """Committed records, and the image without them."""
        states = PreviousStates(before)
        for record in records:
            if isinstance(record, r.PartitionChangeRecord):
                old = states.replace(record)
                if old is None:
                    continue
                self.reassignments_finished += old.reassigning and record.reason == Reason.MOVED
                if (kind := election_type(old, record)) is not None:
                    self.elections[kind] += 1
