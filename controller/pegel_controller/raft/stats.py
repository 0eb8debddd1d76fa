"""Statistics of one Raft node for operators; no decision depends on them."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field

from pegel.metrics import Histogram, counter
from pegel.metrics.histogram import SHORT_SECONDS
from pegel_controller.raft.ready import HardState


@dataclass(slots=True)
class RaftStats:
    """Counts elections and measures commits. Times are monotonic seconds."""

    elections: int = counter("raft_elections_total", "Elections that this controller started.")
    leader_changes: int = counter(
        "raft_leader_changes_total", "Times that this controller learned of a new leader."
    )
    commit: Histogram = field(default_factory=lambda: Histogram(SHORT_SECONDS))
    _stood_in: int = -1
    _led_by: tuple[int, int] | None = None
    _proposed: deque[tuple[int, float]] = field(default_factory=deque)

    def on_hard_state(self, state: HardState, node_id: int) -> None:
        """Count an election if this node has voted for itself in a new term."""
        if state.vote == node_id and state.term > self._stood_in:
            self._stood_in = state.term
            self.elections += 1

    def on_leader(self, before: int | None, leader_id: int | None, term: int) -> None:
        if before != leader_id:
            # The pending proposals were made under an earlier leader, so their commit times are not
            # measured.
            self._proposed.clear()
        if leader_id is not None and self._led_by != (leader_id, term):
            self._led_by = (leader_id, term)
            self.leader_changes += 1

    def on_proposed(self, index: int, now: float) -> None:
        self._proposed.append((index, now))

    def on_applied(self, index: int, now: float) -> None:
        proposed = self._proposed
        while proposed and proposed[0][0] <= index:
            self.commit.observe(now - proposed.popleft()[1])
