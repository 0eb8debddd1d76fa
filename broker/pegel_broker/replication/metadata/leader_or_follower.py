"""Makes a replica a leader or a follower, as the metadata says."""

from __future__ import annotations

import logging

from pegel.protocol.errors import ErrorCode
from pegel.runtime import Clock
from pegel.runtime.logging.log_events import Event
from pegel_broker.replication.follower.fetchers import ReplicaFetchers
from pegel_broker.replication.partition.alter_partition import AlterPartitionManager
from pegel_broker.replication.partition.partition import Follower, Leader, State
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_controller.metadata import PartitionState

_log = logging.getLogger("pegel.broker")


class ReplicaRoles:
    """Updates fetchers, ISR checks and waiting requests when a replica's role changes."""

    def __init__(self, clock: Clock, fetchers: ReplicaFetchers, isr: AlterPartitionManager) -> None:
        self._clock = clock
        self._fetchers = fetchers
        self._isr = isr

    def apply(
        self, replica: LocalReplica, metadata: PartitionState, *, in_bulk: bool = False
    ) -> None:
        """Apply the committed state of the partition.

        If many replicas are changing together (``in_bulk``), a role change is logged only at
        DEBUG level. Logging a line for each of thousands of replicas would take longer than the
        changes themselves.
        """
        core, log = replica.core, replica.log
        before, throttled, kept_up = core.state, replica.throttled, replica.keeps_up
        replica.set_membership(core.node_id, metadata)
        log.set_in_sync(replica.in_sync and not replica.is_withdrawn)
        now = self._clock.monotonic()
        if core.update(now, metadata, log.log_end_offset, log.high_watermark):
            self._on_role_changed(replica, before, in_bulk)
        elif throttled != replica.throttled:
            self._fetchers.reassign(replica)
        if kept_up and not replica.keeps_up:
            replica.wake_readers()
        replica.advance()
        if isinstance(core.state, Leader):
            self._isr.consider(replica)

    def _on_role_changed(self, replica: LocalReplica, before: State, in_bulk: bool) -> None:
        state = replica.core.state
        self._fetchers.forget(replica)
        if isinstance(before, Leader) and isinstance(state, Leader):
            # This replica leads again in a new epoch, so the records that it appended will stay and
            # be committed. The produce requests that wait for those records must not fail.
            # librdkafka takes NOT_LEADER_OR_FOLLOWER to mean "not persisted", and would write the
            # records again under a new producer epoch.
            replica.wake_readers()
        else:
            replica.fail_waiting(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if isinstance(state, Leader):
            # The controller replaces a withdrawn leader without waiting for its lease to end.
            state.resigned |= replica.is_withdrawn
            replica.log.assign_epoch(state.epoch)
            replica.log.hurry_sync()
            self._isr.watch_lag(replica)
        elif replica.may_fetch:
            self._fetchers.follow(replica)
        # Only the old and the new leader log the change at INFO, not every follower.
        involves_leader = isinstance(before, Leader) or isinstance(state, Leader)
        level = logging.INFO if involves_leader and not in_bulk else logging.DEBUG
        if _log.isEnabledFor(level):
            _log.log(level, self._role_event(replica))

    def _role_event(self, replica: LocalReplica) -> Event:
        state, at_ms = replica.core.state, self._clock.wall_ms()
        if isinstance(state, Leader):
            return Event(
                "leads",
                partition=replica.name,
                epoch=state.epoch,
                isr=list(state.isr),
                offset=state.epoch_start_offset,
                at_ms=at_ms,
            )
        if isinstance(state, Follower):
            return Event(
                "follows",
                partition=replica.name,
                epoch=state.epoch,
                leader=state.leader_id,
                offset=replica.log.log_end_offset,
                at_ms=at_ms,
            )
        return Event("leaderless", partition=replica.name, epoch=state.epoch, at_ms=at_ms)

    def on_offline(self, replica: LocalReplica) -> None:
        """Stop using a failed log. The replica keeps its role until the metadata changes."""
        self._fetchers.forget(replica)
        replica.fail_waiting(ErrorCode.KAFKA_STORAGE_ERROR)

    def set_withdrawn(self, replica: LocalReplica, *, is_withdrawn: bool) -> None:
        """Stop or resume fetching for a damaged replica, and serving consumers as a follower."""
        if replica.is_withdrawn != is_withdrawn:
            replica.is_withdrawn = is_withdrawn
            self._fetchers.forget(replica)
            if replica.may_fetch:
                self._fetchers.follow(replica)
            replica.wake_readers()

    def accept_copy(self, replica: LocalReplica) -> None:
        """Let a copied log fetch like any other."""
        was_fetching, replica.log.state.is_copy = replica.may_fetch, False
        if replica.may_fetch and not was_fetching:
            self._fetchers.forget(replica)
            self._fetchers.follow(replica)

    def end(self, replica: LocalReplica) -> None:
        """End the role of a replica that this broker no longer has."""
        self._fetchers.forget(replica)
        self._isr.forget(replica)
        replica.core.on_dropped()
        replica.fail_waiting(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
