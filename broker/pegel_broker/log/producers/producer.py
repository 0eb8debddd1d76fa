"""What a log remembers of one producer id."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final, NamedTuple

KEPT_BATCHES: Final = 5
NO_SEQUENCE: Final = -1
LAST_SEQUENCE: Final = 2**31 - 1


class ProducedBatch(NamedTuple):
    """The fields of a batch that are needed to recognize a duplicate."""

    first_sequence: int
    last_sequence: int
    first_offset: int
    last_offset: int
    timestamp: int


# A producer's id, epoch, last sequence number, last timestamp and coordinator epoch, and the first
# offset of its open transaction.
ProducerSummary = tuple[int, int, int, int, int, int]


@dataclass(slots=True)
class Producer:
    """One producer's epoch and last ``KEPT_BATCHES`` batches, oldest first.

    Attributes:
        last_timestamp: the newest timestamp of its records and markers. As in Kafka, the producer
            expires by this time.
        transaction_first_offset: -1 if the producer has no open transaction in this log.
        transaction_written_ms: when this replica appended the open transaction's latest batch, by
            the broker's clock; -1 if none is open. Record timestamps cannot tell, because a stream
            processor copies them from its input.
    """

    epoch: int
    batches: list[ProducedBatch] = field(default_factory=list)
    last_timestamp: int = -1
    coordinator_epoch: int = -1
    transaction_first_offset: int = -1
    transaction_written_ms: int = -1

    @property
    def last_sequence(self) -> int:
        return self.batches[-1].last_sequence if self.batches else NO_SEQUENCE

    def summary(self, producer_id: int) -> ProducerSummary:
        return (
            producer_id,
            self.epoch,
            self.last_sequence,
            self.last_timestamp,
            self.coordinator_epoch,
            self.transaction_first_offset,
        )

    def copy(self) -> Producer:
        return Producer(
            self.epoch,
            self.batches.copy(),
            self.last_timestamp,
            self.coordinator_epoch,
            self.transaction_first_offset,
            self.transaction_written_ms,
        )
