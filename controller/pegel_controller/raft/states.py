"""One small class per state of a Raft node, with only the data that this state needs. Pure."""

from __future__ import annotations

from dataclasses import dataclass, field

from pegel_controller.raft.progress import Progress


@dataclass(slots=True)
class Follower:
    deadline: float  # The time at which this server will campaign.
    leader_id: int | None = None
    heard_at: float = float("-inf")  # when the leader was last heard from


@dataclass(slots=True)
class PreCandidate:
    deadline: float
    votes: dict[int, bool] = field(default_factory=dict)
    # Voters that have responded with a directory id that matches the voter set.
    remembering: set[int] = field(default_factory=set)


@dataclass(slots=True)
class Candidate:
    deadline: float
    votes: dict[int, bool] = field(default_factory=dict)
    remembering: set[int] = field(default_factory=set)


@dataclass(slots=True)
class PendingRead:
    # The number of the heartbeat round that a quorum must answer before this read may be served.
    token: int
    index: int


@dataclass(slots=True)
class Leader:
    first_index: int  # The index of the no-op entry with which this leader began its term.
    elected_at: float
    heartbeat_at: float
    # The progress of every other server, keyed by node id.
    progress: dict[int, Progress] = field(default_factory=dict)
    # The number of the latest heartbeat round. If a quorum answers a round, this node was still the
    # leader when it sent those heartbeats.
    sequence: int = 0
    round_sent_at: dict[int, float] = field(default_factory=dict)
    reads: list[PendingRead] = field(default_factory=list)
    round_pending: bool = False
    transfer_to: int | None = None
    transfer_deadline: float = float("inf")
    transfer_sent: bool = False

    def end_transfer(self) -> None:
        self.transfer_to, self.transfer_deadline = None, float("inf")


State = Follower | PreCandidate | Candidate | Leader
