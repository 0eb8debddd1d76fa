"""Starts a repair for each damaged replica of this broker, and reports how the repairs stand."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Coroutine
from itertools import islice

from pegel.runtime import Clock
from pegel.runtime.scheduling.timeouts import end_tasks, shielded
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.replication.leader.authority import Authority
from pegel_broker.replication.leader.succession import Succession
from pegel_broker.replication.leader.without_lease import AskBroker
from pegel_broker.replication.metadata.apply_metadata import MetadataApplier
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.repair.journal import Journal, Key
from pegel_broker.replication.repair.old_files import OldFiles
from pegel_broker.replication.repair.outdated_copies import CopiedReplica
from pegel_broker.replication.repair.peer_checks import PeerChecks
from pegel_broker.replication.repair.replica_repair import (
    POLL_INTERVAL,
    RepairContext,
    ReplicaRepair,
)
from pegel_broker.replication.repair.requested_checks import RequestedChecks
from pegel_controller.rpc.node_messages import DAMAGED_NAMED_MAX, DamagedReplica

_log = logging.getLogger("pegel.broker")

# Seconds until a follower that keeps refusing a batch asks its leader for another check.
REFUSAL_INTERVAL = 60.0
# Seconds until a repair that has failed unexpectedly goes on.
RETRY_INTERVAL = 10.0
# Seconds between two attempts to replay the journal for the logs that wait for room.
ROOM_INTERVAL = 2.0


class Repairs:
    """The repairs and the requested checks of one broker. Nothing is repaired before ``start``."""

    def __init__(
        self,
        *,
        clock: Clock,
        logs: LogManager,
        metadata: MetadataCache,
        partitions: LocalReplicas,
        applier: MetadataApplier,
        authority: Authority,
        succession: Succession,
        ask: AskBroker,
    ) -> None:
        self.checks = RequestedChecks()
        self.journal = Journal(logs.directories[0])
        self.journal.load()
        self.old_files = OldFiles(clock, logs, self.journal)
        self._logs = logs
        if self._is_new_copy:
            for log in logs.logs():
                log.state.is_copy = True
        self._context = RepairContext(
            clock=clock,
            metadata=metadata,
            partitions=partitions,
            applier=applier,
            authority=authority,
            succession=succession,
            ask=ask,
            checks=self.checks,
            journal=self.journal,
            old_files=self.old_files,
            bytes_to_copy=lambda: sum(repair.bytes_to_copy for repair in self._repairs.values()),
        )
        self._repairs: dict[Key, ReplicaRepair] = {}
        self._refusing: set[LocalReplica] = set()
        self._tasks: dict[asyncio.Task[None], None] = {}
        self._is_running = False

    def start(self, *, is_moved: bool = False) -> None:
        """Take up what an earlier run has left. The broker must have opened all its replicas.

        If the directory ``is_moved``, its files are copies that are known to be up to date.
        """
        self._is_running = True
        for directory in self._logs.directories:
            directory.on_damage = self._on_damage
        for key in {**self.journal.damaged, **self.journal.repairs}:
            self._begin(key, checks_first=key in self.journal.damaged)
        for log in self._logs.logs():
            self._on_damage(log.topic, log.partition)
        if self._is_new_copy:
            self._spawn(self._settle_copies(is_moved=is_moved))
        if self._logs.awaits_room:
            self._spawn(self._await_room())

    async def _await_room(self) -> None:
        """Bring back the replicas whose replay has found no room at the start."""
        while self._logs.awaits_room:
            await asyncio.sleep(ROOM_INTERVAL)
            await self._logs.replay_waiting(self._on_replayed)

    def _on_replayed(self, placeholder: PartitionLog) -> None:
        self._context.applier.reopen(placeholder)
        self._on_damage(placeholder.topic, placeholder.partition)

    @property
    def _is_new_copy(self) -> bool:
        return self._logs.copy_id not in ("", self.journal.copy_id)

    async def _settle_copies(self, *, is_moved: bool) -> None:
        """Accept or replace each copied log. If that is interrupted, the next start repeats it."""
        hosted = self._context.partitions.get
        copies = [
            hosted(log.topic, log.partition) for log in self._logs.logs() if log.state.is_copy
        ]
        if is_moved:
            for replica in filter(None, copies):
                self._context.applier.accept_copy(replica)
        else:
            await asyncio.gather(*map(self._settle_copy, filter(None, copies)))
        self.journal.copy_id = self._logs.copy_id
        await self.journal.save()

    async def _settle_copy(self, replica: LocalReplica) -> None:
        if await CopiedReplica(self._context, replica).settle():
            key = replica.topic_id, replica.core.partition
            self._begin(key)
            # Until the repair has synced the new log, a power cut could bring the old one back.
            while self.old_files.of(key):  # noqa: ASYNC110
                await asyncio.sleep(POLL_INTERVAL)

    def _on_damage(self, topic: str, partition: int) -> None:
        replica = self._context.partitions.get(topic, partition)
        if replica is not None and replica.log.finding is not None:
            self._begin((replica.topic_id, partition))

    def _begin(self, key: Key, *, checks_first: bool = False) -> None:
        if self._is_running and key not in self._repairs:
            repair = self._repairs[key] = ReplicaRepair(self._context, key)
            self._spawn(self._repair(key, repair, checks_first))

    async def _repair(self, key: Key, repair: ReplicaRepair, checks_first: bool) -> None:
        if checks_first and repair.replica is not None:
            await shielded(self.checks.start(repair.replica.log))
        self.journal.damaged[key] = None
        self._spawn(self.journal.save())
        while True:
            try:
                await repair.run()
                break
            except Exception:
                _log.exception("the repair of a replica has failed, and will be tried again")
                await asyncio.sleep(RETRY_INTERVAL)
        del self._repairs[key], self.journal.damaged[key]
        if repair.replica is not None:
            self._on_damage(*repair.replica.key)  # in case that was found during the last step
        await self.journal.save()

    def on_refused(self, replica: LocalReplica, leader: int) -> None:
        """Have the leader check its log, because it has sent this follower an invalid batch."""
        if self._is_running and replica not in self._refusing:
            self._refusing.add(replica)
            self._spawn(self._ask_leader(replica, leader))

    async def _ask_leader(self, replica: LocalReplica, leader: int) -> None:
        await PeerChecks(self._context.ask, *replica.key).ask([leader])
        await asyncio.sleep(REFUSAL_INTERVAL)
        self._refusing.remove(replica)

    def _spawn(self, work: Coroutine[None, None, None]) -> None:
        task = asyncio.create_task(work, name="repair")
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)

    def describe(self, key: Key) -> DamagedReplica | None:
        """Describe the replica, if it is damaged or is being copied again."""
        repair = self._repairs.get(key)
        if repair is None or (replica := repair.replica) is None:
            return None
        finding = replica.log.finding or next((r.finding for r in self.old_files.of(key)), None)
        if finding is None:
            return None
        obstacle = repair.obstacle
        return DamagedReplica(*replica.key, finding, *(obstacle.value if obstacle else ("", "")))

    def damaged(self) -> tuple[DamagedReplica, ...]:
        """Describe some damaged replicas, those with an obstacle first. Safe on any thread."""
        repairs = self._repairs.copy()
        keys = sorted(repairs, key=lambda key: repairs[key].obstacle is None)
        return tuple(islice(filter(None, map(self.describe, keys)), DAMAGED_NAMED_MAX))

    def unfit_to_lead(self) -> tuple[Key, ...]:
        """Return the replicas whose repair has not finished. Safe on any thread."""
        return tuple(filter(self.describe, self._repairs.copy()))

    async def close(self) -> None:
        self._is_running = False
        await end_tasks(list(self._tasks))
        await self.checks.close()
