"""What a log remembers of one producer id."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

KEPT_BATCHES = 5
NO_SEQUENCE = -1
LAST_SEQUENCE = 2**31 - 1


class ProducedBatch(NamedTuple):
    """The fields of a batch that are needed to recognize a duplicate."""

    first_sequence: int
    last_sequence: int
    first_offset: int
    last_offset: int
    timestamp: int


@dataclass(slots=True)
class Producer:
    """One producer's epoch and last ``KEPT_BATCHES`` batches, oldest first.

    ``transaction_first_offset`` is -1 if the producer has no open transaction in this log.
    """

    epoch: int
    batches: list[ProducedBatch] = field(default_factory=list)
    last_timestamp: int = -1
    coordinator_epoch: int = -1
    transaction_first_offset: int = -1

    def copy(self) -> Producer:
        return Producer(
            self.epoch,
            self.batches.copy(),
            self.last_timestamp,
            self.coordinator_epoch,
            self.transaction_first_offset,
        )
