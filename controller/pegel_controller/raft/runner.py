"""The asyncio shell of Raft: passes inputs to the core, and carries out its effects."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from random import Random

from pegel.runtime import World
from pegel.runtime.disks.disk import DiskResult
from pegel.runtime.scheduling.pauses import Pauses
from pegel.runtime.scheduling.timeouts import shielded, time_limit
from pegel_controller.raft import views
from pegel_controller.raft.errors import RaftClosedError, RaftError
from pegel_controller.raft.interfaces import RaftStateMachine, RaftStatus, RaftTransport
from pegel_controller.raft.log_view import EntryKind
from pegel_controller.raft.messages import VoteResponse, decode, encode
from pegel_controller.raft.node import RaftNode
from pegel_controller.raft.options import RaftOptions
from pegel_controller.raft.ready import Envelope, Ready
from pegel_controller.raft.snapshots import Snapshots
from pegel_controller.raft.stats import RaftStats
from pegel_controller.raft.storage import RaftStorage
from pegel_controller.raft.timer import DeadlineTimer
from pegel_controller.raft.views import FollowerView
from pegel_controller.raft.waiting import Waiting

# Seconds for which a voter counts as reachable after it has answered a vote request. A server
# without a leader repeats its vote requests much more often, so a live voter always counts as
# reachable.
ANSWER_REMEMBERED = 5.0


class RaftRunner:
    """Runs one Raft node: its timer, its write-ahead log and its messages.

    ``voters`` maps the ids of the initial voters to their host and port. If a log exists already,
    its membership takes precedence. For ``may_form`` and ``new_log_id``, see ``RaftNode``. All
    methods must be called on one event loop.

    ``on_fatal`` is called once if the disk fails or the state machine raises an exception. The node
    has then stopped, and must not be trusted to have stored anything since the failure. A full disk
    does not count as a failure (see ``RaftStorage``).
    """

    def __init__(
        self,
        world: World,
        node_id: int,
        directory: str,
        voters: Mapping[int, tuple[str, int]],
        transport: RaftTransport,
        options: RaftOptions,
        state_machine: RaftStateMachine,
        on_fatal: Callable[[Exception], None] | None = None,
        *,
        may_form: bool = True,
        new_log_id: bytes = b"",
    ) -> None:
        if node_id < 0:
            raise ValueError(f"node id {node_id} is negative")
        self.node_id = node_id
        self.on_fatal = on_fatal
        self._world = world
        self._voters = dict(voters)
        self._may_form = may_form
        self._new_log_id = new_log_id
        self._transport = transport
        self._options = options
        self._state_machine = state_machine
        self._storage = RaftStorage(world, node_id, directory, options.segment_bytes)
        self._snapshots = Snapshots(
            state_machine, self._storage, options, self._die, world.clock.monotonic
        )
        self._node: RaftNode | None = None
        self._loop = asyncio.get_running_loop()
        self._timer = DeadlineTimer(world.clock.monotonic, self._on_timer)
        self._scheduled_pump: asyncio.Handle | None = None
        self._closed = False
        # The Readys that arrived during the sync in progress. The next sync covers them all.
        self._unsaved: list[Ready] = []
        self._syncing = False
        self._sync_began = 0.0
        self._waiting = Waiting()
        self._reported_leadership: tuple[int | None, int, bool] = (None, 0, False)
        self._pauses = Pauses(options.heartbeat_interval)
        self._paused_seconds = 0.0  # since the last call of ``take_pause``
        self._applied_index = 0  # The index of the last entry that the state machine has applied.
        # For each peer, the time when it last answered a vote request, and the directory id that it
        # reported.
        self._answers: dict[int, tuple[float, bytes]] = {}
        self.stats = RaftStats()

    # -- state

    @property
    def term(self) -> int:
        return self._node.term if self._node else 0

    @property
    def leader_id(self) -> int | None:
        return self._node.leader_id if self._node else None

    @property
    def is_leader(self) -> bool:
        """Whether this node leads and has applied an entry of its own term."""
        return bool(self._node and not self._closed and self._node.is_leader)

    def lease_valid(self, now: float) -> bool:
        """Whether a quorum has answered within the minimum election timeout before ``now``."""
        return bool(self._node and not self._closed and self._node.lease_valid(now))

    def lull(self, now: float) -> float:
        """Return the longest recent silence, in seconds, after which a leader came back.

        Such silences are typical of a busy machine.
        """
        return self._node.timeouts.lull(now) if self._node else 0.0

    def awake_since(self, now: float) -> float:
        """Return when this leader last resumed after a pause of at least a heartbeat interval.

        Returns ``now`` if the leader has only just resumed. Callers use this so that they do not
        mistake this process's own pause for silence from the other nodes.
        """
        if self._node is not None:
            self._pauses.on_timer(now, self._node.next_deadline())
        return self._pauses.awake_since

    def take_pause(self, now: float) -> float:
        """Return the seconds for which this process has stood still since the previous call."""
        self._note_pause(now)
        seconds, self._paused_seconds = self._paused_seconds, 0.0
        return seconds

    def status(self) -> RaftStatus:
        return views.status(self._require())

    def followers(self) -> dict[int, FollowerView]:
        """Return what this node knows about the other servers; empty unless this node leads."""
        return views.followers(self._node)

    def answering(self) -> dict[int, bytes]:
        """Return the peers that answer this node's vote requests, each with its directory id."""
        since = self._world.clock.monotonic() - ANSWER_REMEMBERED
        return {peer: directory for peer, (at, directory) in self._answers.items() if at > since}

    @property
    def log_id(self) -> bytes:
        """The committed ``Membership.log_id``; empty if there is none yet."""
        node = self._node
        return node.membership_at(node.log.commit_index).log_id if node else b""

    @property
    def has_applied_own_vote(self) -> bool:
        """Whether the committed voter set lists this node, and all committed entries are applied.

        The voter set must list the id of this node's current directory.
        """
        node = self._node
        if node is None or self._closed or self._applied_index < node.log.commit_index:
            return False
        committed = node.membership_at(node.log.commit_index)
        return (
            bool(node.directory)
            and self.node_id in committed.voters
            and committed.directory_of(self.node_id) == node.directory
        )

    @property
    def running(self) -> bool:
        """Whether this node has recovered its log, and is not closed."""
        return self._node is not None and not self._closed

    def follower_lag(self) -> dict[int, int]:
        """Return how many entries each other server may lack. Empty unless this node leads."""
        node = self._node
        last = node.log.last_index if node else 0
        return {peer: last - f.match_index for peer, f in self.followers().items()}

    def snapshot_bytes(self) -> int:
        """Size of the newest snapshot; 0 if there is none."""
        snapshot = self._node.snapshot if self._node else None
        return 0 if snapshot is None else len(snapshot.data)

    # -- starting and stopping

    async def start(self) -> None:
        """Recover the log from disk, and join the cluster.

        Raises:
            RaftError: the log is damaged in the middle. The message names the file and offset.
        """
        found = await self._storage.recover(is_alone=set(self._voters) == {self.node_id})
        # The node gets its own random number generator, so that elections do not depend on who else
        # uses the shared generator.
        random = Random(self._world.random.getrandbits(64))
        if found.snapshot is not None:
            snapshot = found.snapshot
            self._state_machine.restore(snapshot.index, snapshot.term, snapshot.data)
            self._applied_index = snapshot.index
        self._node = RaftNode(
            self.node_id,
            sorted(self._voters),
            random,
            self._options,
            self._world.clock.monotonic(),
            hard_state=found.hard_state,
            snapshot=found.snapshot,
            entries=found.entries,
            may_form=self._may_form,
            is_copy=found.is_copy,
            new_log_id=self._new_log_id,
        )
        self._schedule_pump()
        self._arm()

    async def close(self) -> None:
        """Stop the node, and fail pending calls with ``RaftClosedError``. May be called twice."""
        if self._closed:
            return
        self._stop(RaftClosedError("this Raft node is closed"))
        await self._snapshots.close(self._node)
        await self._storage.close(recovered=self._node is not None)

    def _stop(self, error: Exception) -> None:
        self._closed = True
        self._timer.cancel()
        self._snapshots.stop()
        self._storage.stop()
        self._waiting.fail(error)

    def _die(self, error: Exception) -> None:
        """Stop for good, because the contents of the disk or the state machine are now unknown."""
        if self._closed:
            return
        closed = RaftClosedError(f"the Raft log failed: {error}")
        closed.__cause__ = error
        self._stop(closed)
        if self.on_fatal is not None:
            self.on_fatal(error)

    # -- requests

    def propose_nowait(self, data: bytes) -> int:
        """Append an entry and return its index at once.

        Once the entry is committed, it is passed to the state machine's ``apply``.

        Raises:
            NotLeaderError: this node does not lead.
            RaftError: ``pending_proposals_max`` entries are already waiting to be committed.
        """
        node = self._require()
        if node.log.last_index - node.log.commit_index >= self._options.pending_proposals_max:
            raise RaftError("too many proposals are waiting for a quorum")
        now = self._world.clock.monotonic()
        index = node.propose(data, now)
        self.stats.on_proposed(index, now)
        self._schedule_pump()
        return index

    async def propose(self, data: bytes) -> int:
        """Propose an entry, and return its index once it is committed and applied on this node.

        Raises:
            NotLeaderError: this node does not lead, or has lost its leadership. In the second case,
                the entry may still be committed.
            RaftClosedError: this node was closed before the entry was applied.
        """
        return await self._appended(self.propose_nowait(data))

    async def change_membership(self, voters: Sequence[int], learners: Sequence[int]) -> int:
        """Add or remove one voter, or change the learners.

        Returns the index of the membership entry once it is committed.

        Raises:
            NotLeaderError, RaftClosedError: for the same reasons as in ``propose``.
            RaftError: the change is not allowed, or another one is still in progress.
        """
        node = self._require()
        index = node.propose_membership(voters, learners, self._world.clock.monotonic())
        self._schedule_pump()
        return await self._appended(index)

    async def _appended(self, index: int) -> int:
        return await self._waiting.entry(index, self.term)

    async def read_barrier(self) -> None:
        """Wait until this node has applied everything that was committed before the call.

        This is Raft's read index protocol.

        Raises:
            NotLeaderError: leadership was not confirmed.
        """
        token = self._require().read_index(self._world.clock.monotonic())
        future = self._waiting.read(token)
        self._schedule_pump()
        await shielded(future)

    async def transfer_leadership(self, to: int | None = None) -> None:
        """Transfer the leadership to the node ``to``, or by default to the most advanced voter.

        Raises:
            NotLeaderError: this node does not lead.
            RaftError: the target is not a voter, or did not take over within an election timeout.
        """
        node = self._require()
        target = node.transfer_leadership(to, self._world.clock.monotonic())
        self._schedule_pump()
        waiter = self._waiting.other_leader()
        try:
            async with time_limit(self._options.election_timeout_max):
                await waiter
        except TimeoutError:
            raise RaftError(f"node {target} did not take over in time") from None

    def snapshot_soon(self, index: int) -> None:
        """Request a snapshot that covers the entry at ``index``, even if the log is still short."""
        self._snapshots.wanted_from = index

    def step_down(self) -> None:
        """Stop leading in this term. Does nothing if this node does not lead, or is closed."""
        if self._node is not None and not self._closed:
            self._node.step_down(self._world.clock.monotonic())
            self._schedule_pump()

    def on_message(self, peer_id: int, payload: bytes) -> None:
        """Handle a payload from ``peer_id``. Raises RaftError if it cannot be decoded."""
        if self._node is None or self._closed:
            return
        message, now = decode(payload), self._world.clock.monotonic()
        if isinstance(message, VoteResponse):
            self._answers[peer_id] = now, message.directory
        self._note_pause(now)
        self._node.step(peer_id, message, now)
        self._schedule_pump()

    def on_cluster_exists(self) -> None:
        """Do not form a new cluster, because a cluster already exists.

        This may be called during log recovery.
        """
        self._may_form = False
        if self._node is not None and not self._closed:
            self._node.on_cluster_exists(self._world.clock.monotonic())
            self._schedule_pump()

    def on_peer_connected(self, peer_id: int) -> None:
        """Note that the transport can reach ``peer_id`` again.

        Nothing has to be done, because the next heartbeat resumes replication.
        """

    def on_peer_lost(self, peer_id: int) -> None:
        """Note that the process of ``peer_id`` is dead.

        If that peer was the leader, an election starts without the usual timeout.
        """
        if self._node is not None and not self._closed:
            self._node.on_peer_lost(peer_id, self._world.clock.monotonic())
            self._schedule_pump()
            self._arm()

    def _require(self) -> RaftNode:
        if self._closed or self._node is None:
            raise RaftClosedError("this Raft node is not running")
        return self._node

    # -- time

    def _arm(self) -> None:
        assert self._node is not None
        now = self._world.clock.monotonic()
        self._note_pause(now)
        self._timer.reads_first = not self._node.is_leader  # Followers wait for its heartbeats.
        # Only a late timer reveals a pause, so a follower wakes up as often as a leader.
        self._timer.arm(min(self._node.next_deadline(), now + self._options.heartbeat_interval))

    def _note_pause(self, now: float) -> None:
        assert self._node is not None
        seconds = self._timer.take_pause(now)
        self._paused_seconds += seconds
        self._node.timeouts.on_paused(seconds)

    def _on_timer(self) -> None:
        if self._closed:
            return
        assert self._node is not None
        now = self._world.clock.monotonic()
        if now >= self._node.next_deadline():
            self._pauses.on_timer(now, self._node.next_deadline())
            self._node.tick(now)
            # A leader can send heartbeats and commit entries without waiting for its own disk. If
            # that disk hangs, the leader therefore has to step down by itself. Otherwise it would
            # lead forever, with a log that exists only in memory and is never compacted.
            if self._syncing and now - self._sync_began > self._options.disk_stall_max:
                self._node.step_down(now)
            self._pump()
        self._arm()

    # -- effects

    def _schedule_pump(self) -> None:
        """Handle the Raft node's output after this turn of the event loop, in one batch."""
        if self._scheduled_pump is None:
            self._scheduled_pump = self._loop.call_soon(self._pump)

    def _pump(self) -> None:
        if self._scheduled_pump is not None:
            # Cancel the scheduled call, in case a timer or a completed sync has called this method
            # first.
            self._scheduled_pump.cancel()
            self._scheduled_pump = None
        if self._closed:
            return
        assert self._node is not None
        if (ready := self._node.ready()) is not None:
            if ready.hard_state is not None:
                self.stats.on_hard_state(ready.hard_state, self.node_id)
            self._send(ready.messages)
            self._unsaved.append(ready)
        self._sync()
        if not self._node.is_copy:
            self._storage.accept_copy()
        if ready is not None:
            try:
                self._apply(ready)
            except Exception as error:
                # Stop the node. Otherwise later entries would be applied to a state that lacks the
                # failed entry.
                self._die(error)
                raise
            # Run again if more entries are committed than fit into one Ready.
            if self._applied_index < self._node.log.commit_index:
                self._schedule_pump()
        self._report_leadership()
        self._arm()

    def _send(self, envelopes: Sequence[Envelope]) -> None:
        for envelope in envelopes:
            self._transport.send(envelope.to, encode(envelope.message))

    def _sync(self) -> None:
        """Persist all waiting Readys with one sync, unless a sync is already in progress."""
        if self._syncing or not self._unsaved or self._closed:
            return
        batch, self._unsaved = self._unsaved, []
        if not any(r.must_sync for r in batch):
            self._storage.remember_commit(batch)
            self._finish(batch)
            return
        self._syncing = True
        self._sync_began = self._world.clock.monotonic()
        self._storage.save(batch, partial(self._persisted, batch))

    def _persisted(self, batch: Sequence[Ready], outcome: DiskResult[None]) -> None:
        self._syncing = False
        if self._closed:
            return
        error = outcome.error
        if error is not None:
            self._die(error if isinstance(error, Exception) else RaftError(repr(error)))
            return
        self._finish(batch)
        self._pump()

    def _finish(self, batch: Sequence[Ready]) -> None:
        """Send the messages that had to wait until ``batch`` was durable."""
        assert self._node is not None
        now = self._world.clock.monotonic()
        for ready in batch:
            self._send(ready.messages_after_sync)
            self._node.on_persisted(ready, now)

    def _apply(self, ready: Ready) -> None:
        """Apply what is committed, and resolve the calls that waited for it."""
        assert self._node is not None
        if not (ready.committed or ready.snapshot is not None or ready.reads):
            return
        if ready.snapshot is not None:
            snapshot = ready.snapshot
            self._state_machine.restore(snapshot.index, snapshot.term, snapshot.data)
            self._snapshots.applied_bytes, self._applied_index = 0, snapshot.index
        for entry in ready.committed:
            if entry.kind is EntryKind.COMMAND:
                self._state_machine.apply(entry.index, entry.term, entry.data)
            self._snapshots.applied_bytes += len(entry.data)
            self._waiting.on_entry(entry, self.leader_id)
        if ready.committed:
            self._applied_index = ready.committed[-1].index
            self.stats.on_applied(self._applied_index, self._world.clock.monotonic())
            self._node.on_applied(ready.committed[-1].index)
        # Pass the runner's applied index, not that of the ``RaftNode``. When that node installs a
        # snapshot, its applied index jumps ahead before the state machine has restored the
        # snapshot.
        self._waiting.on_reads(ready.reads, self._applied_index, self.leader_id)
        self._snapshots.take_if_due(self._node)

    def _report_leadership(self) -> None:
        """Report a change of leadership, and fail calls that only a leader could complete."""
        assert self._node is not None
        now = (self._node.leader_id, self._node.term, self._node.is_leader)
        if now == self._reported_leadership:
            return
        before, self._reported_leadership = self._reported_leadership, now
        self.stats.on_leader(before[0], now[0], now[1])
        # Compare the leader id and the term instead of ``is_leader``, because this node may have
        # accepted proposals before ``is_leader`` became true. If this node now leads in a newer
        # term, it must have lost its leadership in between.
        if before[0] == self.node_id and before[:2] != now[:2]:
            self._waiting.on_leadership_lost(now[1], now[0], leads_again=now[0] == self.node_id)
        if now[0] not in {None, self.node_id}:
            self._waiting.on_other_leader()
        self._state_machine.on_leader_change(*now)
