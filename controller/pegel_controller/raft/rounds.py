"""Rounds of heartbeats: once a quorum answers, the leader may serve reads and trust its lease.

This module is pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pegel.runtime.clock import CLOCK_DRIFT
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.quorum import quorum_index
from pegel_controller.raft.ready import ReadResult
from pegel_controller.raft.server_state import ServerState
from pegel_controller.raft.states import Leader, PendingRead

# The number of recent heartbeat rounds whose send time is remembered.
ROUNDS_MAX = 64


class Rounds:
    """A leader's rounds of heartbeats.

    In each round, the leader sends one heartbeat with the round's number to every follower. If a
    quorum answers a round, no other server was leader when the round was sent.
    """

    def __init__(self, server: ServerState, options: RaftOptions) -> None:
        self._server, self._options = server, options

    def begin(self, leader: Leader, now: float) -> None:
        leader.sequence += 1
        leader.round_sent_at[leader.sequence] = now
        leader.round_sent_at.pop(leader.sequence - ROUNDS_MAX, None)
        leader.round_pending = False

    def reached(self, leader: Leader, values: Mapping[int, int]) -> int:
        """Return the highest value that a quorum of the voters has reached."""
        server = self._server
        remembering = self.remembering(leader)
        return min(quorum_index(m.voters, values, remembering) for m in server.deciding)

    def remembering(self, leader: Leader) -> Collection[int]:
        """Return the voters whose reported directory id matches the voter set."""
        server = self._server
        heard = {peer: progress.directory for peer, progress in leader.progress.items()}
        return {
            voter
            for membership in server.deciding
            for voter in membership.voters
            if server.holds_vote(voter, heard.get(voter))
        }

    def _confirmed(self, leader: Leader) -> int:
        """The number of the newest heartbeat round that a quorum has answered."""
        seen = {peer: progress.acknowledged_sequence for peer, progress in leader.progress.items()}
        seen[self._server.node_id] = leader.sequence
        return self.reached(leader, seen)

    def lease_valid(self, leader: Leader, now: float) -> bool:
        """Whether a quorum has answered recent heartbeats, so no other leader can exist yet."""
        if leader.transfer_to is not None:
            return False
        # A voter that has answered a heartbeat votes for no other server for at least the minimum
        # election timeout, counted from when the heartbeat was sent. Each voter measures that time
        # with its own clock, so allow for clock drift.
        lease = self._options.election_timeout_min / CLOCK_DRIFT
        return now < self._lease_start(leader) + lease

    def _lease_start(self, leader: Leader) -> float:
        """Return the send time of the newest heartbeat round that a quorum has answered."""
        if self._server.memberships.newest.voters == (self._server.node_id,):
            return float("inf")
        return leader.round_sent_at.get(self._confirmed(leader), float("-inf"))

    def read(self, leader: Leader) -> int:
        """Request a read, and return the token that ``release_reads`` later puts in the result."""
        # Only heartbeats that are sent after the request can prove that this node was still the
        # leader when the request arrived.
        token = leader.sequence + 1
        leader.reads.append(PendingRead(token, self._server.log.commit_index))
        leader.round_pending = True
        return token

    def release_reads(self, leader: Leader) -> None:
        server = self._server
        if not leader.reads or server.log.commit_index < leader.first_index:
            return
        confirmed = self._confirmed(leader)
        while leader.reads and leader.reads[0].token <= confirmed:
            read = leader.reads.pop(0)
            index = max(read.index, leader.first_index)
            server.outbox.reads.append(ReadResult(read.token, index))
