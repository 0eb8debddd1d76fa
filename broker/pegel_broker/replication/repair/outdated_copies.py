"""Replaces the compacted logs of a copied directory, where an intact leader has the partition.

Compaction keeps tombstones and transaction markers until all replicas have them. A copy from before
that time has the records that they removed, and catching up would not remove those records. So such
a log does not fetch (``LocalReplica.may_fetch``) until it is either accepted or set aside.
"""

from __future__ import annotations

import asyncio
import logging

from pegel.protocol.messages.check_replica import Verdict
from pegel.runtime.logging.log_events import Event
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.repair.decision import Obstacle
from pegel_broker.replication.repair.old_files import would_be_kept
from pegel_broker.replication.repair.peer_checks import PeerChecks
from pegel_broker.replication.repair.replica_repair import POLL_INTERVAL, RepairContext
from pegel_controller.metadata.image import NO_LEADER, PartitionState

_log = logging.getLogger("pegel.broker")

_FINDING = "its files were a copy, which may have had records that compaction has since removed"


class CopiedReplica:
    """One replica that was found in a copied directory, which may be out of date."""

    def __init__(self, context: RepairContext, replica: LocalReplica) -> None:
        self._context = context
        self._replica = replica
        self._key = replica.topic_id, replica.core.partition
        self._peers = PeerChecks(context.ask, *replica.key)
        self._epoch = replica.log.epoch_for_offset(replica.log.log_end_offset - 1)
        self._lacks_room = False

    async def settle(self) -> bool:
        """Accept the log, or set it aside for an empty one. Return whether it was set aside."""
        context, replica = self._context, self._replica
        while (state := self._partition()) is not None and not self._must_stay(state):
            verdict = await self._check_leader(state)
            if verdict is Verdict.INTACT and self._has_room():
                folder = context.old_files.add(self._key, replica.log, self._epoch, _FINDING)
                _log.warning(
                    Event("replica_copied_again", partition=replica.name, old_files=folder)
                )
                context.applier.replace(replica, folder)
                return True
            if verdict is Verdict.DAMAGED:
                break  # This log may have the last intact copy of some records.
            await asyncio.sleep(POLL_INTERVAL)
        context.applier.accept_copy(replica)
        return False

    def _partition(self) -> PartitionState | None:
        replica = self._replica
        return None if replica.log.deleted else self._context.metadata.image.partition(*replica.key)

    def _must_stay(self, state: PartitionState) -> bool:
        """Whether the log needs no replacement, is left to a repair, or may be the best one."""
        log, metadata = self._replica.log, self._context.metadata
        if not log.state.has_gaps or not log.size_bytes:
            return True
        if log.finding is not None or log.offline is not None:
            return True
        is_counted_on = metadata.node_id in state.isr + state.elr
        return is_counted_on or would_be_kept(self._key, self._epoch, metadata.image)

    async def _check_leader(self, state: PartitionState) -> Verdict | None:
        """Return the leader's verdict on its own log, if ``state`` still holds afterwards."""
        if state.leader == NO_LEADER:
            return None
        answer = (await self._peers.ask([state.leader])).get(state.leader)
        if answer is None or self._partition() is not state or self._must_stay(state):
            return None
        if answer.verdict == Verdict.UNKNOWN:  # The check was interrupted, so begin another.
            self._peers = PeerChecks(self._context.ask, *self._replica.key)
        return Verdict(answer.verdict) if answer.leader_epoch == state.leader_epoch else None

    def _has_room(self) -> bool:
        replica = self._replica
        directory = replica.log.checkpoints.directory
        if replica.log.size_bytes + self._context.bytes_to_copy() <= directory.room.spare:
            return True
        if not self._lacks_room:
            self._lacks_room, (reason, advice) = True, Obstacle.NO_ROOM.value
            _log.error(Event("repair_waits", partition=replica.name, reason=reason, advice=advice))
        directory.space.look()  # An idle directory does not measure.
        return False
