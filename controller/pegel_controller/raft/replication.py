"""A leader's side of replication: appends, snapshots, commits, and transfers of leadership.

This module is pure.
"""

from __future__ import annotations

from pegel.runtime.scheduling.pauses import paused_for
from pegel.runtime.scheduling.ticks import next_tick
from pegel_controller.raft.errors import RaftError
from pegel_controller.raft.messages import (
    AppendRequest,
    AppendResponse,
    SnapshotChunk,
    SnapshotResponse,
    TimeoutNow,
)
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.progress import Progress, ProgressState
from pegel_controller.raft.quorum import quorum_size, quorum_time
from pegel_controller.raft.role import Role
from pegel_controller.raft.rounds import Rounds
from pegel_controller.raft.server_state import ServerState
from pegel_controller.raft.states import Leader


class Replication:
    """Brings the followers' logs up to date, and keeps track of what each one has."""

    def __init__(
        self, server: ServerState, role: Role, rounds: Rounds, options: RaftOptions
    ) -> None:
        self._server, self._role, self._rounds, self._options = server, role, rounds, options

    # -- requests

    def on_heartbeat_due(self, leader: Leader, now: float) -> None:
        """Send the next heartbeats, or step down if no quorum has answered for too long."""
        server, options = self._server, self._options
        heard = {peer: progress.heard_at for peer, progress in leader.progress.items()}
        heard[server.node_id] = now
        # If this process was paused, it could not hear from its followers. In that case, ignore
        # their silence until the next heartbeat.
        was_paused = paused_for(now, leader.heartbeat_at, options.heartbeat_interval)
        # Only this method advances ``heartbeat_at``. Extra heartbeats are sent to confirm reads,
        # and if those advanced it too, they could keep postponing the check for silent followers.
        leader.heartbeat_at = next_tick(now, options.heartbeat_interval)
        heard_at = quorum_time(
            server.memberships.newest.voters, heard, self._rounds.remembering(leader)
        )
        silent = heard_at < now - options.election_timeout_max
        if silent and not was_paused:
            self._role.follow(server.term, None, now)
        else:
            self.begin_round(leader, now)
            # Stop tracking the removed servers, now that they have been sent one last heartbeat.
            self.on_membership(leader, now)

    def begin_round(self, leader: Leader, now: float) -> None:
        """Send each peer a heartbeat, and stop waiting for responses that may have been lost."""
        self._rounds.begin(leader, now)
        for peer, progress in leader.progress.items():
            progress.waiting = False
            if progress.state is ProgressState.SNAPSHOT:
                self._send_chunk(peer, progress)
            self._send_append(leader, peer, progress, empty=True)
        self._rounds.release_reads(leader)

    def flush(self, leader: Leader, now: float) -> None:
        """Send each follower the entries and commit index that it lacks, as far as limits allow."""
        if leader.round_pending:
            self.begin_round(leader, now)
        for peer, progress in leader.progress.items():
            self._flush_peer(leader, peer, progress)

    def _flush_peer(self, leader: Leader, peer: int, progress: Progress) -> None:
        options, log = self._options, self._server.log
        if (
            progress.next_index <= log.snapshot_index
            and progress.state is not ProgressState.SNAPSHOT
        ):
            self._begin_snapshot(progress)
        if progress.state is ProgressState.SNAPSHOT:
            if not progress.waiting:
                self._send_chunk(peer, progress)
            return
        while progress.next_index <= log.last_index and not progress.waiting:
            full = len(progress.inflight) >= options.inflight_messages_max
            if full or progress.inflight_bytes >= options.inflight_bytes_max:
                return
            self._send_append(leader, peer, progress)
        if progress.state is ProgressState.REPLICATE and progress.commit_sent < log.commit_index:
            self._send_append(leader, peer, progress, empty=True)
        elif progress.state is ProgressState.PROBE and not progress.waiting:
            self._send_append(leader, peer, progress, empty=True)
            progress.waiting = True

    def _send_append(
        self, leader: Leader, peer: int, progress: Progress, *, empty: bool = False
    ) -> None:
        server, log = self._server, self._server.log
        # While a snapshot is being sent, a heartbeat may refer only to entries that are known to
        # match the follower's log.
        snapshotting = progress.state is ProgressState.SNAPSHOT
        previous = progress.match_index if snapshotting else progress.next_index - 1
        previous_term = log.term_at(previous)
        if previous_term is None:
            # The previous entry is no longer in this log. So send a heartbeat that refers to index
            # 0. That index matches every log, and claims nothing about the follower's entries.
            previous, previous_term = 0, 0
            empty = True
        entries = (
            () if empty else log.slice(previous + 1, log.last_index, self._options.append_bytes_max)
        )
        commit = log.commit_index
        server.send_now(
            peer,
            AppendRequest(
                term=server.term,
                previous_index=previous,
                previous_term=previous_term,
                commit_index=commit,
                read_sequence=leader.sequence,
                entries=tuple(entries),
                directory=progress.directory or b"",
                confirmed_index=progress.match_index,
            ),
        )
        progress.commit_sent = commit
        if entries and progress.state is ProgressState.REPLICATE:
            progress.sent(entries[-1].index, sum(len(entry.data) for entry in entries))
        elif entries:
            progress.waiting = True

    def _begin_snapshot(self, progress: Progress) -> None:
        snapshot = self._server.snapshot
        assert snapshot is not None
        progress.back_off(progress.next_index)
        progress.state = ProgressState.SNAPSHOT
        progress.snapshot_index, progress.snapshot_offset = snapshot.index, 0

    def _send_chunk(self, peer: int, progress: Progress) -> None:
        server, snapshot = self._server, self._server.snapshot
        assert snapshot is not None
        # If a newer snapshot has replaced the one being sent, start again with the newer one.
        if progress.snapshot_index != snapshot.index:
            progress.snapshot_index, progress.snapshot_offset = snapshot.index, 0
        size = len(snapshot.head()) + len(snapshot.data)
        start = min(progress.snapshot_offset, size)
        data = snapshot.encode(start, self._options.snapshot_chunk_bytes)
        done = start + len(data) == size
        chunk = SnapshotChunk(server.term, snapshot.index, snapshot.term, start, data, done)
        server.send_now(peer, chunk)
        progress.waiting = True

    # -- responses

    def _progress(
        self, sender: int, response: AppendResponse | SnapshotResponse, now: float
    ) -> tuple[Leader | None, Progress | None]:
        """Record a response, and return this leader's state and the follower's ``Progress``.

        Both are None unless this node leads in the response's term. A response with a newer term
        makes this node step down.
        """
        if response.term > self._server.term:
            self._role.follow_term(response.term, now)
        leader = self._role.state
        if response.term != self._server.term or not isinstance(leader, Leader):
            return None, None
        progress = leader.progress.get(sender)
        if progress is not None:
            if progress.directory != response.directory:
                # The follower reports a new directory id, so the progress that was recorded for its
                # previous directory no longer applies.
                if progress.directory is not None:
                    progress = Progress(self._server.log.last_index + 1)
                    leader.progress[sender] = progress
                progress.directory, progress.directory_since = response.directory, now
            progress.heard_at = now
        return leader, progress

    def on_append_response(self, sender: int, response: AppendResponse, now: float) -> None:
        leader, progress = self._progress(sender, response, now)
        if leader is None or progress is None:
            return
        progress.acknowledged_sequence = max(progress.acknowledged_sequence, response.read_sequence)
        log = self._server.log
        if response.success:
            # An index beyond the log is impossible if the peer follows the protocol.
            if response.index > log.last_index:
                raise RaftError(
                    f"node {sender} acknowledges entry {response.index}, beyond the log"
                )
            grew = progress.matched(response.index)
            if progress.match_index == log.last_index:
                progress.caught_up_at = now
            if progress.state is ProgressState.PROBE and response.index >= progress.next_index - 1:
                progress.state, progress.waiting = ProgressState.REPLICATE, False
            if grew:
                self.advance_commit()
        elif progress.state is not ProgressState.SNAPSHOT:
            index = response.index
            while response.conflict_term and log.term_at(index) == response.conflict_term:
                index += 1
            progress.back_off(min(index, log.last_index + 1))
        self._rounds.release_reads(leader)
        self._advance_transfer(leader)

    def on_snapshot_response(self, sender: int, response: SnapshotResponse, now: float) -> None:
        leader, progress = self._progress(sender, response, now)
        if leader is None or progress is None or progress.state is not ProgressState.SNAPSHOT:
            return
        if response.index != progress.snapshot_index:
            return
        progress.waiting = False
        if response.installed:
            progress.matched(response.index)
            progress.back_off(response.index + 1)
            self.advance_commit()
        else:
            progress.snapshot_offset = response.offset

    def advance_commit(self) -> None:
        """If this node leads, commit the entries that a quorum has synced."""
        server, leader = self._server, self._role.state
        commit = server.log.commit_index
        if not isinstance(leader, Leader) or commit == server.log.last_index:
            return
        match_indexes = {peer: progress.match_index for peer, progress in leader.progress.items()}
        # The leader counts its own copy of an entry only once that copy is synced.
        match_indexes[server.node_id] = server.disk.index
        ahead = [index for index in match_indexes.values() if index > commit]
        if len(ahead) < quorum_size(len(server.memberships.newest.voters)):
            # This is the usual case: the servers that are ahead of the commit index are too few to
            # form a quorum. There is then no need to check which servers have a valid directory id.
            return
        index = self._rounds.reached(leader, match_indexes)
        # An entry of an older term is committed only together with an entry of the current term
        # (Raft paper, section 5.4.2).
        if index > commit and server.log.term_at(index) == server.term:
            server.log.commit_to(index)
            self._rounds.release_reads(leader)

    # -- membership and transfers

    def on_membership(self, leader: Leader, now: float) -> None:
        """Update the set of tracked followers after a new membership has taken effect."""
        known, next_index = leader.progress, self._server.log.last_index + 1
        leader.progress = {
            peer: known.get(peer) or Progress(next_index, heard_at=now)
            for peer in self._server.peers()
        }
        if leader.transfer_to not in leader.progress:
            leader.end_transfer()

    def begin_transfer(self, leader: Leader, to: int | None, now: float) -> int:
        """Start to transfer the leadership, and return the target.

        The target is the node ``to``, or the most advanced voter if ``to`` is None.
        """
        server = self._server
        others = [
            peer
            for peer in server.memberships.newest.voters
            if peer != server.node_id and server.holds_vote(peer, leader.progress[peer].directory)
        ]
        if not others or (to is not None and to not in others):
            raise RaftError(f"node {to} is not another voter")
        target = (
            to
            if to is not None
            else max(others, key=lambda peer: (leader.progress[peer].match_index, -peer))
        )
        leader.transfer_to, leader.transfer_sent = target, False
        leader.transfer_deadline = now + self._options.election_timeout_min
        self._advance_transfer(leader)
        return target

    def _advance_transfer(self, leader: Leader) -> None:
        target = leader.transfer_to
        if target is None or leader.transfer_sent:
            return
        if leader.progress[target].match_index == self._server.log.last_index:
            leader.transfer_sent = True
            self._server.send_now(target, TimeoutNow(self._server.term))
