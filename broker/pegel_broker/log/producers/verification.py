"""Verification of a transaction by its coordinator before its first batch is appended (KIP-890).

Without it, a delayed batch could open a transaction that no coordinator knows. Nobody would ever
end it, and ``read_committed`` consumers could never read past its start.
"""

from __future__ import annotations


class VerificationState:
    """A requested or confirmed verification of one producer's transaction in one partition.

    The log discards this state when the transaction's first batch is appended. It also discards the
    state when a marker is appended, because the confirmation may have been for the transaction that
    the marker ended. The method ``outlives`` describes the one case in which the state survives a
    marker.

    A batch with a higher epoch updates ``epoch`` and ``lowest_sequence`` immediately. But the
    producer with the current epoch keeps its confirmation, because the coordinator may yet reject
    the higher epoch.

    Attributes:
        epoch: the highest epoch of any batch that is waiting for the verification.
        lowest_sequence: the lowest sequence number among the waiting batches of that epoch. Later
            batches must not overtake the batch with this number, or that batch could never be
            appended.
        has_own_epoch: whether each transaction has its own epoch, as in transaction version 2.
        asked_ms: when verification was first requested.
    """

    __slots__ = ("_granted_epoch", "asked_ms", "epoch", "has_own_epoch", "lowest_sequence")

    def __init__(
        self, epoch: int, lowest_sequence: int, asked_ms: int, *, has_own_epoch: bool
    ) -> None:
        self.epoch = epoch
        self.lowest_sequence = lowest_sequence
        self.asked_ms = asked_ms
        self.has_own_epoch = has_own_epoch
        self._granted_epoch = -1

    def take_batch(self, epoch: int, sequence: int) -> None:
        """Note that another batch waits for the verification."""
        if epoch > self.epoch:
            self.epoch, self.lowest_sequence = epoch, sequence
        elif epoch == self.epoch:
            self.lowest_sequence = min(self.lowest_sequence, sequence)

    def grant(self, epoch: int) -> None:
        """Note that the coordinator has confirmed the transaction in this epoch and partition."""
        self._granted_epoch = max(self._granted_epoch, epoch)

    def revoke(self) -> None:
        """Withdraw the confirmation, because the confirmed transaction may have ended."""
        self._granted_epoch = -1

    def is_for(self, epoch: int) -> bool:
        return self._granted_epoch == epoch

    def outlives(self, marker_epoch: int) -> bool:
        """Whether this verification belongs to the next transaction, and so outlives the marker."""
        return self.has_own_epoch and marker_epoch in (self.epoch, self._granted_epoch)
