"""Tuning parameters of Raft."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class RaftOptions:
    """Timeouts and limits of a Raft node. Times are in seconds, sizes in bytes.

    Raises:
        ValueError: the timeouts would make elections unstable, or a limit on appends or on
            in-flight data is below 1.
    """

    heartbeat_interval: float = 0.200
    election_timeout_min: float = 0.600
    election_timeout_max: float = 0.900
    # If a leader was silent for a while but came back, followers add the length of that silence to
    # their election timeout. They add at most ``lull_max`` seconds, and keep the longer timeout for
    # the next ``lull_remembered`` seconds.
    lull_max: float = 1.0
    lull_remembered: float = 60.0
    peer_lost_delay_min: float = 0.005
    peer_lost_delay_max: float = 0.010
    peer_lost_stagger: float = 0.060
    hurry_retry_min: float = 0.030
    hurry_retry_max: float = 0.090
    # After a voter's data directory was replaced, the server may vote again only once it has been
    # reporting the same new directory id for this many seconds.
    replacement_wait: float = 1.0
    # A sole voter waits this many seconds before it leads, in case other voters connect. Its log
    # may be empty after a lost disk, or be a copy from before they joined.
    forming_wait: float = 0.0
    # At most this many seconds are added to an election timeout if voters sync their votes slowly.
    vote_wait_max: float = 5.0
    # A leader steps down if its own sync takes longer than this. Until then, the leader keeps
    # committing the entries that the other voters have synced.
    disk_stall_max: float = 10.0
    append_bytes_max: int = 1 << 20
    inflight_messages_max: int = 64
    inflight_bytes_max: int = 8 << 20
    snapshot_chunk_bytes: int = 1 << 20
    snapshot_after_entries: int = 20_000
    snapshot_after_bytes: int = 16 << 20
    segment_bytes: int = 16 << 20
    pending_proposals_max: int = 10_000

    def __post_init__(self) -> None:
        if not 0 < 2 * self.heartbeat_interval <= self.election_timeout_min:
            raise ValueError("election_timeout_min must be at least two heartbeat intervals")
        if not self.election_timeout_min < self.election_timeout_max:
            raise ValueError("election_timeout_max must be above election_timeout_min")
        if not 0 <= self.peer_lost_delay_min <= self.peer_lost_delay_max:
            raise ValueError("peer_lost_delay_max must not be below peer_lost_delay_min")
        if min(self.inflight_messages_max, self.inflight_bytes_max, self.append_bytes_max) < 1:
            raise ValueError("windows and batches must hold at least one message")
