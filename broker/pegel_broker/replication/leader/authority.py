"""The right of this broker to act as a leader: how it is granted, given up and checked."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from uuid import UUID

from pegel.runtime import Clock
from pegel_broker.replication.leader.without_lease import WithoutLease
from pegel_broker.replication.partition.lease import Lease
from pegel_broker.replication.partition.partition import Leader
from pegel_broker.replication.partition.replica import LocalReplica
from pegel_broker.replication.partition.replicas import LocalReplicas
from pegel_broker.replication.partition.standing import AT_MINIMUM, DOUBTED, LEASED, Standing


class Authority:
    """Combines the lease from the controller with what other brokers confirm in its absence."""

    def __init__(
        self, *, clock: Clock, lease: Lease, without_lease: WithoutLease, partitions: LocalReplicas
    ) -> None:
        self._clock = clock
        self._lease = lease
        self._without_lease = without_lease
        self._partitions = partitions

    # -- changes

    def on_lease(self, valid_until: float) -> None:
        """Renew the lease after a heartbeat; ``valid_until`` is monotonic time in seconds."""
        self._lease.renew(valid_until)
        if self._lease.holds(self._clock.monotonic()):
            self._without_lease.stop_asking(has_lease=True)

    def on_controllers_silent(self) -> None:
        """Prepare for the lease to expire, because no controller answers."""
        self._without_lease.begin_asking()

    def on_controller_disconnected(self) -> None:
        """Doubt the lease until the next one, because the controller may think this broker dead."""
        self._lease.is_in_doubt = True

    def resign(self) -> None:
        """Accept no writes until the next lease, because this broker was fenced."""
        self._lease.resign()
        self._without_lease.stop_asking(has_lease=False)

    def retire(self) -> None:
        """Accept no more writes, ever. Call this before asking the controller for new leaders."""
        self._lease.retire()
        self._without_lease.stop_asking(has_lease=False)

    def hand_over(
        self, asked: Iterable[tuple[UUID, int, int]]
    ) -> tuple[tuple[UUID, int, int], ...]:
        """Stop accepting writes for the given partitions, in order to hand over their leadership.

        Each entry of ``asked`` is (topic id, partition, leader epoch). Returns every partition that
        this broker has given up and that has no new leader yet. The caller keeps reporting each
        such partition to the controller until the partition's leader epoch has ended.
        """
        for topic_id, number, epoch in asked:
            replica = self._partitions.get_by_id(topic_id, number)
            if replica is not None:
                self._lease.hand_over(topic_id, replica.core, epoch)
        return self._lease.handed_over()

    # -- the standing of a replica

    def standing(self, replica: LocalReplica, now: float) -> Standing:
        """Return which operations this replica may serve. Do not ``await`` before serving one."""
        state = replica.core.state
        if not isinstance(state, Leader) or state.resigned or not self._lease.holds(now):
            return self._without_lease.standing(replica, now)
        if not self._lease.is_in_doubt:
            return LEASED
        # Usually the controller's node has died. If the ISR cannot spare that node's replica, a
        # write with acks=1 would fail if it waited for the ISR.
        return DOUBTED if state.count_keeping_up > replica.min_insync_replicas else AT_MINIMUM

    # -- the broker as a whole

    def holds_lease(self, now: float) -> bool:
        """Whether the lease is valid, which proves that no partition led here has a new leader."""
        return self._lease.holds(now)

    def lease_lapsed_for(self, now: float) -> float:
        """Seconds since the lease expired; 0 if the lease is still valid or was given up."""
        return self._lease.lapsed_for(now)

    def confirmation(self) -> asyncio.Future[bool] | None:
        """Ask other brokers to confirm that this broker was still leader at the time of the call.

        Returns a future with the outcome, or None if the lease is valid or this broker already
        knows that it must stop leading.
        """
        if self._lease.holds(self._clock.monotonic()):
            return None
        return self._without_lease.confirmation()
