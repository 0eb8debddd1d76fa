"""Takes one damaged replica through its repair; ``decision.py`` chooses the steps."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from dataclasses import dataclass

from pegel.protocol.messages.check_replica import CheckReplicaResponse, Verdict
from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel.runtime.scheduling.timeouts import shielded
from pegel_broker.log.errors import LogError
from pegel_broker.replication.leader.authority import Authority
from pegel_broker.replication.leader.succession import Succession
from pegel_broker.replication.leader.without_lease import AskBroker
from pegel_broker.replication.metadata.apply_metadata import MetadataApplier
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.repair.decision import Obstacle, Situation, Step, decide
from pegel_broker.replication.repair.journal import Journal, Key
from pegel_broker.replication.repair.old_files import OldFiles
from pegel_broker.replication.repair.peer_checks import PeerChecks
from pegel_broker.replication.repair.requested_checks import RequestedChecks
from pegel_controller.metadata import PartitionState

_log = logging.getLogger("pegel.broker")

# Seconds between two looks at a repair that is under way, and at one that has an obstacle.
POLL_INTERVAL, OBSTACLE_INTERVAL = 0.1, 1.0
# Seconds for which a leader accepts no writes while its followers catch up, and until it tries
# again if they have not.
CATCH_UP_MAX, CATCH_UP_RETRY = 1.0, 5.0


@dataclass(frozen=True, slots=True)
class RepairContext:
    """What all repairs of a broker share. ``bytes_to_copy`` is the room that they still need."""

    clock: Clock
    metadata: MetadataCache
    partitions: LocalReplicas
    applier: MetadataApplier
    authority: Authority
    succession: Succession
    ask: AskBroker
    checks: RequestedChecks
    journal: Journal
    old_files: OldFiles
    bytes_to_copy: Callable[[], int]


class ReplicaRepair:
    """Looks at the replica again before each step, so any step may be overtaken by a failure."""

    def __init__(self, context: RepairContext, key: Key) -> None:
        self.obstacle: Obstacle | None = None
        self._context = context
        self._metadata = context.metadata
        self._key = key
        self._peers: PeerChecks | None = None
        self._has_waited = False
        # What the leader said about its log when the copy began.
        self._source: CheckReplicaResponse | None = None
        # The latest leader epoch in which the damaged replica is known to have been in sync.
        self._in_sync_epoch = -1

    @property
    def replica(self) -> LocalReplica | None:
        return self._context.partitions.get_by_id(*self._key)

    @property
    def bytes_to_copy(self) -> int:
        if self._source is None or self.replica is None:
            return 0
        return max(0, self._source.size_bytes - self.replica.log.size_bytes)

    async def run(self) -> None:
        """Return once the replica is intact and its old files are released, or once it is gone."""
        while self._partition() is not None:
            if await self._step():
                break
            await asyncio.sleep(OBSTACLE_INTERVAL if self.obstacle else POLL_INTERVAL)
        await self._context.old_files.release(self._key, self._metadata.image)

    def _partition(self) -> PartitionState | None:
        """Return the partition's metadata, if it has a replica on this broker."""
        topic_id, number = self._key
        topic = self._metadata.image.topics_by_id.get(topic_id)
        if topic is None or number >= len(topic.partitions):
            return None
        state = topic.partitions[number]
        return state if self._metadata.node_id in state.replicas else None

    def _is_listed_offline(self) -> bool:
        broker = self._metadata.image.brokers.get(self._metadata.node_id)
        return broker is not None and self._key in broker.offline_replicas

    def _is_settled(self) -> bool:
        """Whether the metadata shows this broker's latest report about the replica."""
        return self._is_listed_offline() == (self._key in self._context.partitions.offline)

    async def _step(self) -> bool:
        """Do what can be done now. Returns whether the replica needs nothing more."""
        replica = self.replica
        if replica is None or replica.log.checkpoints.directory.offline is not None:
            return False
        log = replica.log
        if log.may_be_rid_of_damage:
            await shielded(self._context.checks.start(log))
        elif log.finding is not None:
            await self._step_while_damaged(replica)
        else:
            self.obstacle = self._peers = None
            if self._key not in self._context.partitions.offline:
                return await self._is_complete(replica)
            self._readmit(replica)
        return False

    async def _step_while_damaged(self, replica: LocalReplica) -> None:
        state, node_id = self._partition(), self._metadata.node_id
        if state is None or not self._is_settled():
            return
        if node_id in state.isr:
            self._in_sync_epoch = state.leader_epoch
        was_withdrawn = self._is_listed_offline()
        if was_withdrawn and replica.may_fetch:  # a new copy that is damaged again
            await self._withdraw(replica)
            return
        peers = self._peers = self._peers or PeerChecks(self._context.ask, *replica.key)
        answers = await peers.ask([r for r in state.keeping_up if r != node_id])
        have_all_answered = answers.keys() >= set(state.isr) - {node_id}
        if not have_all_answered or state.isr == (node_id,):
            # An asynchronous replica can step in only while another one leads.
            answers = {r: answer for r, answer in answers.items() if r in state.isr}
        is_same = self._partition() is state and self._is_listed_offline() == was_withdrawn
        if not is_same or self.replica is not replica or replica.log.finding is None:
            return
        step, obstacle = decide(self._situation(replica, state, answers))
        self._has_waited |= obstacle is not None
        self._note_obstacle(replica, obstacle)
        # A replica that does not answer may be about to, so clients go on trying.
        is_stuck = step is Step.SERVE and obstacle is not None and state.leader == node_id
        replica.log.state.is_damage_lasting = is_stuck and have_all_answered
        if step is Step.SERVE:
            self._readmit(replica)
        elif step is Step.WITHDRAW:
            await self._withdraw(replica)
        elif self._has_waited:
            # The leader's log may have been checked long ago, so have it checked again.
            self._peers, self._has_waited = None, False
        elif answers[state.leader].leader_epoch == state.leader_epoch:
            await self._copy(replica, answers[state.leader])

    def _situation(
        self,
        replica: LocalReplica,
        state: PartitionState,
        answers: Mapping[int, CheckReplicaResponse],
    ) -> Situation:
        context, room = self._context, replica.log.checkpoints.directory.room
        size = max((answer.size_bytes for answer in answers.values()), default=0)
        if self.obstacle is Obstacle.NO_ROOM:
            replica.log.checkpoints.directory.space.look()  # An idle directory does not measure.
        return Situation(
            node_id=self._metadata.node_id,
            partition=state,
            needed=min(replica.min_insync_replicas, state.replication_factor),
            live={n for n, broker in self._metadata.image.brokers.items() if not broker.fenced},
            verdicts={n: Verdict(answer.verdict) for n, answer in answers.items()},
            is_withdrawn=self._is_listed_offline(),
            can_serve=replica.log.offline is None and self._may_return(replica),
            has_room=size + context.bytes_to_copy() - self.bytes_to_copy <= room.spare,
            recent_repairs=context.old_files.recent_repairs(self._key),
        )

    def _note_obstacle(self, replica: LocalReplica, obstacle: Obstacle | None) -> None:
        if obstacle is not None and obstacle is not self.obstacle:
            reason, advice = obstacle.value
            _log.error(Event("repair_waits", partition=replica.name, reason=reason, advice=advice))
        self.obstacle = obstacle

    async def _withdraw(self, replica: LocalReplica) -> None:
        """Report the replica as offline. A leader first passes on what it has acknowledged."""
        context, role, finding = self._context, replica.core.state, replica.log.finding
        if replica.is_withdrawn or replica.log.offline is not None:
            return
        if not context.authority.holds_lease(context.clock.monotonic()):
            return  # Without a controller to change the ISR, writes need this replica.
        if isinstance(role, Leader):
            role.resigned, given_up = True, [(*self._key, role.epoch)]
            await context.succession.acknowledge(given_up, CATCH_UP_MAX)
            if replica.core.state is not role:
                return
            if not context.succession.may_any_succeed(replica):
                # Only a new leader epoch lets this replica accept writes again.
                context.authority.hand_over(given_up)
                await asyncio.sleep(CATCH_UP_RETRY)
                return
        assert finding is not None
        context.applier.withdraw(replica, finding)

    async def _copy(self, replica: LocalReplica, source: CheckReplicaResponse) -> None:
        """Set the files aside, and begin an empty replica that follows the leader."""
        context, log, finding = self._context, replica.log, replica.log.finding
        assert finding is not None
        epoch = max(self._in_sync_epoch, log.epoch_for_offset(log.log_end_offset - 1))
        # Files that contradict the metadata may be intact ones of another topic or history.
        is_foreign = log.topic_id.int not in {0, self._key[0].int} or epoch > source.leader_epoch
        folder = context.old_files.add(self._key, log, None if is_foreign else epoch, finding)
        _log.warning(Event("replica_copied_again", partition=replica.name, old_files=folder))
        self._source, self._peers = source, None
        context.applier.replace(replica, folder)
        await context.journal.save()

    def _readmit(self, replica: LocalReplica) -> None:
        """Stop reporting the replica as offline, once that is safe."""
        if self._is_listed_offline() and self._is_settled() and self._may_return(replica):
            self._context.applier.readmit(replica)

    def _may_return(self, replica: LocalReplica) -> bool:
        """Whether the replica has all the records that its leader may count on.

        The leader remembers how far the *old* log had got, and would add an empty replica to the
        ISR for that. So the new log must have got as far, unless that leader's epoch has ended.
        """
        source = self._source
        return (
            source is None
            or source.leader_epoch < replica.core.state.epoch
            or replica.log.stored_offset >= source.log_end_offset
        )

    async def _is_complete(self, replica: LocalReplica) -> bool:
        """Whether no copy is under way, or the copy is in sync and would survive a power cut."""
        if not self._context.old_files.of(self._key):
            return True
        if not replica.keeps_up:
            return False
        try:
            await replica.log.flush()
        except LogError:
            return False
        if replica.log.finding is not None:
            return False
        replica.log.checkpoints.directory.stats.repairs += 1
        _log.warning(Event("replica_repaired", partition=replica.name))
        return True
