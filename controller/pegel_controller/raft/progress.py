"""What a leader knows about one follower. Pure."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from enum import Enum


class ProgressState(Enum):
    # It is not known yet where the logs match, so the leader sends one append at a time.
    PROBE = "probe"
    REPLICATE = "replicate"  # The logs match, so the leader pipelines its appends.
    # The follower needs a snapshot, which the leader sends one chunk at a time.
    SNAPSHOT = "snapshot"


@dataclass(slots=True)
class Progress:
    """The leader's view of one follower.

    Invariants: ``match_index < next_index``, and ``match_index`` never decreases within a term.

    Each ``Progress`` is valid only as long as the follower's data directory keeps its id. If the
    follower reports another id, the leader starts a new ``Progress``.
    """

    next_index: int
    match_index: int = 0
    state: ProgressState = ProgressState.PROBE
    # True while a probe or a snapshot chunk is unanswered. The next heartbeat clears the flag,
    # which allows a retry.
    waiting: bool = False
    # The time at which the follower's latest message arrived.
    heard_at: float = float("-inf")
    # The most recent time at which the follower had all of the leader's entries.
    caught_up_at: float = float("-inf")
    # The number of the newest heartbeat round (``read_sequence``) that the follower has answered.
    acknowledged_sequence: int = 0
    commit_sent: int = 0
    snapshot_index: int = 0
    snapshot_offset: int = 0
    # For each unacknowledged append, the index of the final entry and the size of the append.
    inflight: deque[tuple[int, int]] = field(default_factory=deque)
    inflight_bytes: int = 0
    # The directory id in the follower's latest response, or None if it has not answered yet.
    directory: bytes | None = None
    # The time at which the follower first reported this directory id.
    directory_since: float = float("-inf")

    def sent(self, last_index: int, size: int) -> None:
        self.inflight.append((last_index, size))
        self.inflight_bytes += size
        self.next_index = last_index + 1

    def matched(self, index: int) -> bool:
        """Record an acknowledgement; returns whether ``match_index`` has grown."""
        while self.inflight and self.inflight[0][0] <= index:
            self.inflight_bytes -= self.inflight.popleft()[1]
        grew = index > self.match_index
        self.match_index = max(self.match_index, index)
        self.next_index = max(self.next_index, self.match_index + 1)
        return grew

    def back_off(self, next_index: int) -> None:
        self.state = ProgressState.PROBE
        self.waiting = False
        self.inflight.clear()
        self.inflight_bytes = 0
        self.next_index = max(self.match_index + 1, next_index)
