"""Applies metadata changes to replicas: creates them, removes them, sets their role."""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable
from uuid import UUID

from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel.text.plurals import counted
from pegel_broker.log.errors import LogError
from pegel_broker.log.manager.log_manager import LogManager
from pegel_broker.log.partition_log import PartitionLog
from pegel_broker.log.state import NO_LISTENER
from pegel_broker.log.stats import ReplicationStats, TopicStats
from pegel_broker.replication.metadata.leader_or_follower import ReplicaRoles
from pegel_broker.replication.metadata.open_replica import drop_log, open_log
from pegel_broker.replication.partition.isr import may_be_in_sync
from pegel_broker.replication.partition.metadata_cache import MetadataCache
from pegel_broker.replication.partition.partition import Partition
from pegel_broker.replication.partition.pending_replicas import (
    FEW,
    REST,
    ROLES_FOR_ONE,
    SLICE,
    PendingReplicas,
)
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.throttle import throttled_by_role
from pegel_broker.replication.purgatory import Purgatory
from pegel_controller.metadata import MetadataDelta, PartitionState
from pegel_controller.metadata.image import INTERNAL_TOPICS

_log = logging.getLogger("pegel.broker")

_Key = tuple[UUID, int]


class MetadataApplier:
    """Applies metadata to replicas. No other class adds or removes replicas in ``partitions``.

    ``on_offline()`` is called each time a replica goes offline or returns.
    """

    def __init__(
        self,
        logs: LogManager,
        metadata: MetadataCache,
        partitions: LocalReplicas,
        purgatory: Purgatory,
        roles: ReplicaRoles,
        pending_replicas: PendingReplicas,
        stats: ReplicationStats,
        clock: Clock,
        on_offline: Callable[[], None],
    ) -> None:
        self._logs = logs
        self._metadata = metadata
        self._partitions = partitions
        self._purgatory = purgatory
        self._roles = roles
        self._pending_replicas = pending_replicas
        self._stats = stats
        self._clock = clock
        self._on_offline = on_offline
        self._closed = False
        # How many replicas were created, and how many were changed. These counts are logged when no
        # more changes are pending.
        self._made = self._changed = 0
        # The logs that belong to no replica and are still to be deleted.
        self._strays: deque[PartitionLog] | None = None
        self._next_slice: asyncio.Handle | None = None
        self._next_strays: asyncio.Handle | None = None

    def apply(self, delta: MetadataDelta) -> None:
        """Apply a metadata delta to the replicas here; ``MetadataCache`` already has the new image.

        If there are only a few changes, they are applied immediately. Changes to internal topics
        are always applied immediately, because the coordinators look up those replicas. A large
        number of changes is spread over several turns of the event loop.

        If the delta also changes configs, existing replicas are updated at once. If their update
        were deferred, a lower ``min.insync.replicas`` could be combined with an older ISR, and the
        high watermark could move past the log ends of replicas that may still be elected.
        """
        if self._closed:  # the logs are about to close
            return
        partitions, node_id = self._partitions, self._metadata.node_id
        now: list[tuple[_Key, LocalReplica | None]] = []
        later: list[tuple[_Key, LocalReplica | None]] = []
        for topic_id, gone in delta.topics_deleted.items():
            at_once = gone.name in INTERNAL_TOPICS
            for number in range(len(gone.partitions)):
                replica = partitions.get_by_id(topic_id, number)
                if replica is not None:
                    # The replica's files may be deleted in a later turn of the event loop. End the
                    # replica's role now, so that writes to a new topic of the same name cannot end
                    # up in those files.
                    replica.on_topic_deleted()
                    (now if at_once else later).append(((topic_id, number), replica))
        for topic_id, topic in delta.topics_changed.items():
            at_once = topic.new.name in INTERNAL_TOPICS
            for number, change in topic.partitions.items():
                if change.old is not None and change.new.leader == node_id:
                    self._stats.on_isr(change.old, change.new)
                replica = partitions.get_by_id(topic_id, number)
                if replica is not None:
                    here = at_once or bool(delta.configs_changed)
                    (now if here else later).append(((topic_id, number), replica))
                elif node_id in change.new.replicas:
                    (now if at_once else later).append(((topic_id, number), None))
        if len(later) <= FEW:
            now, later = now + later, []
        for key, _ in now:
            self._update_replica(key)
        now_ms = self._clock.wall_ms()
        for key, replica in later:
            self._pending_replicas.add(
                key, in_use=replica is not None and replica.is_in_use(now_ms)
            )
        self._open_pending()
        if not self._pending_replicas:
            self._find_strays()

    def settle(self) -> None:
        """Apply pending changes to existing replicas before the metadata image is replaced."""
        topics, here = self._metadata.image.topics_by_id, self._partitions.get_by_id
        for key in self._pending_replicas.take_all(
            lambda key: key[0] in topics and here(*key) is not None
        ):
            self._update_replica(key)

    def _open_pending(self, rest: float = 0.0) -> None:
        """Set a timer to apply the next group of pending changes in ``rest`` seconds."""
        if self._next_slice is None and self._pending_replicas:
            self._next_slice = asyncio.get_running_loop().call_later(rest, self._make_slice)

    def _make_slice(self) -> None:
        self._next_slice = None
        try:
            self._take_slice()
        except Exception as error:
            self._pending_replicas.on_failed(error)

    def _take_slice(self) -> None:
        pending_replicas, room, rest = self._pending_replicas, SLICE * ROLES_FOR_ONE, REST
        while pending_replicas and room > 0:
            key = pending_replicas.take()
            was_here = self._partitions.get_by_id(*key) is not None
            self._update_replica(key, in_bulk=True)
            if was_here and self._partitions.get_by_id(*key) is not None:
                room -= 1
                self._changed += 1
            else:
                room -= ROLES_FOR_ONE
                rest = 0.0
                self._made += not was_here
        if pending_replicas:
            self._open_pending(rest)
            return
        _log.info(Event("hosts", new_partitions=self._made, changed_partitions=self._changed))
        self._made = self._changed = 0
        self._find_strays()
        pending_replicas.all_here()

    def _update_replica(self, key: _Key, *, in_bulk: bool = False) -> None:
        """Create the replica, remove it or set its role, according to the current metadata."""
        topic_id, number = key
        topic = self._metadata.image.topics_by_id.get(topic_id)
        if topic is None:
            replica = self._partitions.get_by_id(topic_id, number)
            if replica is not None:
                self._drop(replica)
            return
        state = topic.partitions[number]
        replica = self._partitions.get(topic.name, number)
        if replica is not None and replica.topic_id != topic_id:
            self._drop(replica)  # the topic was recreated under the same name
            replica = None
        if self._metadata.node_id not in state.replicas:
            if replica is not None:
                self._drop(replica)
            return
        if replica is None:
            try:
                replica = self._host(topic.name, topic_id, number, state)
            except LogError as error:
                self._on_open_failed(topic.name, number, error)
                return
        self._roles.apply(replica, state, in_bulk=in_bulk)

    def _host(self, topic: str, topic_id: UUID, number: int, state: PartitionState) -> LocalReplica:
        """Create a replica, and queue the disk operation that opens or creates its log.

        Raises:
            LogError: the log cannot be created.
        """
        metadata, node_id = self._metadata, self._metadata.node_id
        values, config = metadata.topic_config(topic)
        image = metadata.image
        log = open_log(
            logs=self._logs,
            image=image,
            node_id=node_id,
            key=(topic, number),
            topic_id=topic_id,
            state=state,
            config=config,
        )
        core = Partition(
            topic,
            number,
            node_id,
            lambda broker, epoch: may_be_in_sync(metadata.image, (topic_id, number), broker, epoch),
        )
        stats = self._partitions.topic_stats.setdefault(topic, TopicStats(topic))
        replica = LocalReplica(core, log, topic_id, self._purgatory, stats, self._on_log_offline)
        replica.min_insync_replicas = metadata.min_insync_replicas(topic)
        core.async_brokers = metadata.async_brokers(topic)
        replica.set_throttled(node_id, *throttled_by_role(values))
        log.listen(replica)
        self._partitions.add(replica)
        if log.offline is not None:
            self._on_log_offline(log, log.offline)
            self._on_open_failed(topic, number, log.offline)
        return replica

    def _on_open_failed(self, topic: str, number: int, reason: object) -> None:
        self._stats.metadata_errors += 1
        _log.error("cannot host %s-%d: %s", topic, number, reason)

    def _on_log_offline(self, log: PartitionLog, reason: str) -> None:
        replica = self._partitions.get(log.topic, log.partition)
        name = f"{log.topic}-{log.partition}"
        _log.error(Event("replica_offline", partition=name, reason=reason))
        if replica is None or replica.log is not log:
            return
        self._roles.on_offline(replica)
        by_itself = log.checkpoints.directory.offline is None
        offline = self._partitions.offline
        offline[replica.topic_id, replica.core.partition] = reason if by_itself else ""
        self._on_offline()

    def withdraw(self, replica: LocalReplica, reason: str) -> None:
        """Report a damaged replica as offline. If it leads, it must have resigned."""
        _log.error(Event("replica_offline", partition=replica.name, reason=reason))
        self._roles.set_withdrawn(replica, is_withdrawn=True)
        self._partitions.offline[replica.topic_id, replica.core.partition] = reason
        self._on_offline()

    def readmit(self, replica: LocalReplica) -> None:
        """Stop reporting a replica as offline, so that it can join the ISR or be elected."""
        assert replica.log.offline is None
        self._roles.set_withdrawn(replica, is_withdrawn=False)
        del self._partitions.offline[replica.topic_id, replica.core.partition]
        self._on_offline()

    def replace(self, replica: LocalReplica, folder_name: str) -> None:
        """Set a replica's files aside, and create an empty one. If it was offline, it stays so."""
        key = replica.topic_id, replica.core.partition
        reason = self._partitions.offline.get(key)
        self._remove(replica)
        replica.log.delete(keeps_files=True, name=folder_name)
        if reason is not None:
            self._partitions.offline[key] = reason
        self._update_replica(key)

    def reopen(self, placeholder: PartitionLog) -> None:
        """Give a replica the log that has taken the place of its offline ``placeholder``."""
        replica = self._partitions.get(placeholder.topic, placeholder.partition)
        if replica is not None and replica.log is placeholder:
            self._remove(replica)
            self._update_replica((replica.topic_id, placeholder.partition))
            self._on_offline()

    def accept_copy(self, replica: LocalReplica) -> None:
        """Keep a log that was found in a copied directory."""
        self._roles.accept_copy(replica)

    def _remove(self, replica: LocalReplica) -> None:
        self._partitions.remove(replica)
        replica.log.listen(NO_LISTENER)
        self._roles.end(replica)

    def _drop(self, replica: LocalReplica) -> None:
        """Remove a replica that the metadata no longer assigns to this broker."""
        self._remove(replica)
        drop_log(self._logs, self._metadata.image, replica.log, was_in_sync=replica.in_sync)

    def _find_strays(self) -> None:
        """Delete logs of topics that were deleted while this broker was down.

        This runs only once after startup, as soon as all replicas in the metadata have been opened.
        """
        if self._strays is None:
            self._logs.forget_vanished()
            hosts = self._partitions.get
            strays = [log for log in self._logs.logs() if hosts(log.topic, log.partition) is None]
            for topic, count in Counter(log.topic for log in strays).items():
                _log.info(
                    "this broker is no longer assigned %s of %s", counted(count, "log"), topic
                )
            self._strays = deque(strays)
            self._drop_strays()

    def _drop_strays(self) -> None:
        """Delete logs that belong to no replica, ``SLICE`` of them per turn of the event loop."""
        assert self._strays is not None
        for _ in range(min(SLICE, len(self._strays))):
            log = self._strays.popleft()
            key = (log.topic, log.partition)
            if self._logs.get(*key) is log and self._partitions.get(*key) is None:
                drop_log(self._logs, self._metadata.image, log)
        if self._strays:
            self._next_strays = asyncio.get_running_loop().call_soon(self._drop_strays)

    def close(self) -> None:
        self._closed = True
        self._pending_replicas.clear()
        for waiting in (self._next_slice, self._next_strays):
            if waiting is not None:
                waiting.cancel()
