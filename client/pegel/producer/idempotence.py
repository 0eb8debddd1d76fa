"""Producer ids, epochs and sequence numbers, by which brokers detect duplicates (KIP-98, KIP-360).

Sequence numbers count records per partition. A broker accepts a batch only if its first sequence
number follows the last one, answers a duplicate with the original result, and expects 0 again after
a higher epoch. Brokers check epochs per partition, and without transactions nothing links the
partitions of a producer. So each partition has its own epoch here, and a problem in one does not
affect the others. This module is pure.
"""

from __future__ import annotations

from typing import Final, NamedTuple

MAX_EPOCH: Final = 0x7FFF
SEQUENCES: Final = 0x80000000

NO_SEQUENCE: Final = -1


class ProducerIdentity(NamedTuple):
    """The producer id and epoch written into a batch."""

    producer_id: int
    epoch: int


NO_IDENTITY: Final = ProducerIdentity(-1, -1)


class SequenceState:
    """Identity and next sequence number of one partition.

    ``proven``: a batch with this identity has been acknowledged. Until then, only one may be in
    flight: a broker that does not know the producer accepts any first sequence number, so the
    second of two batches could be written although the first was rejected. ``written_to``: the
    sequence number after the last acknowledged batch.
    """

    __slots__ = ("identity", "next_sequence", "proven", "written_to")

    def __init__(self, identity: ProducerIdentity) -> None:
        self.identity = identity
        self.next_sequence = self.written_to = 0
        self.proven = False

    def take(self, count: int) -> int:
        """The first sequence number of the next ``count`` records; wraps from 2^31 - 1 to 0."""
        assert count > 0
        first = self.next_sequence
        self.next_sequence = (first + count) % SEQUENCES
        return first

    def bump(self) -> bool:
        """Start a new epoch at sequence number 0.

        Only legal while nothing of this partition is in flight: a batch of the old epoch that
        arrived after one of the new epoch would be rejected.

        Returns False when the epochs of this producer id are used up: call ``renew`` then.
        """
        if self.identity.epoch >= MAX_EPOCH - 1:
            return False
        self.renew(ProducerIdentity(self.identity.producer_id, self.identity.epoch + 1))
        return True

    def renew(self, identity: ProducerIdentity) -> None:
        """Continue with another producer id or epoch."""
        self.identity = identity
        self.next_sequence = self.written_to = 0
        self.proven = False

    def on_written(self, first: int, count: int) -> None:
        """A batch of this identity was acknowledged."""
        self.proven = True
        self.written_to = (first + count) % SEQUENCES

    def forget_unwritten(self) -> None:
        """Reuse sequence numbers that were not acknowledged: the broker still expects them."""
        self.next_sequence = self.written_to
