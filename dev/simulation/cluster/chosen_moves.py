"""The invariant for acks=1: a record is lost only if its leader has crashed or was fenced."""

from __future__ import annotations

from typing import NamedTuple
from uuid import UUID

from dev.simulation.cluster.cluster import Cluster
from pegel_broker.node.broker_part import SUCCESSOR_TIMEOUT
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.metadata import MetadataImage


class _Promise(NamedTuple):
    """The newest record that a partition's leader has acknowledged alone."""

    topic: str
    partition: int
    leader_epoch: int
    offset: int


class ChosenMoves:
    """Checks each election that replaces a live leader."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._promises: dict[tuple[UUID, int], _Promise] = {}

    def on_acknowledged_alone(self, replica: LocalReplica, end_offset: int) -> None:
        promise = _Promise(*replica.key, replica.core.state.epoch, end_offset - 1)
        self._promises[replica.topic_id, promise.partition] = promise

    def on_committed(self, before: MetadataImage, after: MetadataImage) -> None:
        """Check the elections of one metadata entry."""
        for key, promise in list(self._promises.items()):
            old = before.partition(promise.topic, promise.partition)
            new = after.partition(promise.topic, promise.partition)
            if old is None or new is None:
                del self._promises[key]
            elif old.leader != new.leader and not self._has(new.leader, promise):
                del self._promises[key]
                if self._was_avoidable(key, promise, old.leader, after):
                    self._cluster.fail(
                        f"a chosen move loses records: {promise.topic}-{promise.partition} goes "
                        f"from node {old.leader} to {new.leader} ({new.reason}), which lacks "
                        f"offset {promise.offset}"
                    )

    def _was_avoidable(
        self, key: tuple[UUID, int], promise: _Promise, old_leader: int, after: MetadataImage
    ) -> bool:
        broker, new = after.brokers.get(old_leader), after.topics_by_id[key[0]].partitions[key[1]]
        if broker is None or broker.fenced or key in broker.offline_replicas:
            return False
        if not self._runs_as_registered(new.leader, after):
            return False  # the successor has crashed meanwhile
        if not broker.shutting_down:
            return True
        # A shutdown cannot be called off, and waits only so long for a follower to catch up.
        waited = self._cluster.now - self._cluster.nodes[old_leader].asked_to_stop_at
        return waited < SUCCESSOR_TIMEOUT and any(self._has(n, promise) for n in new.isr)

    def _runs_as_registered(self, n: int, image: MetadataImage) -> bool:
        node = dict(self._cluster.running()).get(n)
        session = None if node is None else node.session
        return session is not None and session.broker_epoch == image.brokers[n].broker_epoch

    def _has(self, n: int, promise: _Promise) -> bool:
        node = dict(self._cluster.running()).get(n)
        if node is None or node.replicas is None:
            return False
        replica = node.replicas.replica(promise.topic, promise.partition)
        if replica is None or replica.log.log_end_offset <= promise.offset:
            return False
        is_deleted = promise.offset < replica.log.log_start_offset
        return is_deleted or replica.log.epoch_for_offset(promise.offset) == promise.leader_epoch
