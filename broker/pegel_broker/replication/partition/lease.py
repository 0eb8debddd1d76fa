"""The leader lease: until when, and for which partitions, this broker may accept writes. Pure."""

from __future__ import annotations

from uuid import UUID

from pegel_broker.replication.partition.partition import Leader, Partition


class Lease:
    """This broker's permission to acknowledge writes without asking other brokers.

    Times are monotonic, in seconds. After the lease has expired, ``WithoutLease`` decides whether a
    leader may still accept writes.

    Invariant: while the lease holds, no other broker has been elected leader of a partition that
    this broker leads and has not handed over. The controller elects another leader only after the
    lease has expired, or once this broker has promised to accept no more writes. ``retire`` makes
    that promise for all partitions, and ``hand_over`` makes it for one.
    """

    __slots__ = ("_handed_over", "_retired", "_until", "is_in_doubt")

    def __init__(self) -> None:
        self._until = float("-inf")
        self._retired = False
        # Whether the connection to the controller has broken since the last renewal. If a firewall
        # did that, the controller takes this process for dead, and does not wait for the lease.
        self.is_in_doubt = False
        # The partitions that were handed over, each with the leader epoch that this broker gave up.
        # The key is the topic id and the partition number.
        self._handed_over: dict[tuple[UUID, int], tuple[Partition, int]] = {}

    def renew(self, valid_until: float) -> None:
        """Extend the lease, because the controller has acknowledged a heartbeat."""
        self.is_in_doubt = False
        if not self._retired:
            self._until = max(self._until, valid_until)

    def resign(self) -> None:
        """Accept no writes until the next lease, because this broker was fenced."""
        self._until = float("-inf")

    def retire(self) -> None:
        """Accept no more writes, ever. Call this before asking the controller for new leaders.

        Otherwise the old and the new leader would both accept writes with acks=1 until this broker
        learns of the election.
        """
        self._retired = True
        self.resign()

    def holds(self, now: float) -> bool:
        """Whether the lease is valid, which proves that no partition led here has a new leader."""
        return now < self._until

    @property
    def is_revoked(self) -> bool:
        """Whether this broker is fenced or stopping, and so knows that other brokers will lead."""
        return self._until == float("-inf")

    def lapsed_for(self, now: float) -> float:
        """Seconds since the latest lease expired.

        Returns 0 if the lease is still valid, or if this broker has given it up and therefore knows
        that other brokers lead.
        """
        return 0.0 if self.is_revoked else max(0.0, now - self._until)

    def hand_over(self, topic_id: UUID, partition: Partition, epoch: int) -> None:
        """Accept no more writes for the partition, if this broker leads it in that epoch."""
        state = partition.state
        if isinstance(state, Leader) and state.epoch == epoch:
            state.resigned = True
            self._handed_over[topic_id, partition.partition] = partition, epoch

    def handed_over(self) -> tuple[tuple[UUID, int, int], ...]:
        """Return the partitions that this broker has given up and that have no new leader yet.

        Each entry is (topic id, partition, leader epoch).
        """
        for key, (partition, epoch) in list(self._handed_over.items()):
            state = partition.state
            if not isinstance(state, Leader) or state.epoch != epoch:
                del self._handed_over[key]
        return tuple((*key, epoch) for key, (_, epoch) in self._handed_over.items())
