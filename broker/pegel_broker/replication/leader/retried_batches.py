"""Keeps the batches of an idempotent producer in order while it retries one of them.

A producer has up to five batches in flight to a partition. This broker may reject the first batch
for a temporary reason, such as an expired lease, and then be able to accept the second, which would
leave a gap. Rejecting the second batch with OUT_OF_ORDER_SEQUENCE_NUMBER would be correct, but
harmful. librdkafka then starts a new producer epoch for all its partitions, and duplicates the
batches that other partitions have stored but not yet acknowledged. And if the producer has not
written anything yet, the log would even accept the second batch as the producer's first. So batches
that follow a rejected one are rejected with the same error.

There is a second case. A new producer may have sent its first batch to the previous leader, which
hangs. The client sends that batch here only after its request has timed out. Until then, this
broker rejects the producer's later batches. It does not do so if the log has lost or deleted
records, because the first batch may have been among those.
"""

from __future__ import annotations

from dataclasses import dataclass

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import (
    HEADER_SIZE,
    MAX_SEQUENCE,
    BatchHeader,
    read_header,
)
from pegel_broker.log.validation import CheckedBatch
from pegel_broker.replication.results import PartitionProduceResult

# When a producer's batch is rejected, at most this many of the producer's later batches are
# rejected as a consequence. Clients have at most five batches in flight, so if more arrive, the gap
# in sequence numbers has another cause.
BEHIND_MAX = 4
# The maximum number of rejected batches that are remembered for all partitions together. Beyond
# this limit, the oldest is forgotten: its producer has probably moved to another leader and will
# not come back.
REMEMBERED_MAX = 10_000

Place = tuple[str, int]  # topic and partition

FIRST_BATCH_MISSING = PartitionProduceResult(
    ErrorCode.NOT_LEADER_OR_FOLLOWER,
    message="the first batch of this producer is missing: the previous leader may still have it",
)


@dataclass(slots=True)
class _RejectedBatch:
    """The first rejected batch of a producer.

    ``left`` is the number of later batches that may still be rejected because of it.
    """

    epoch: int
    sequence: int
    error: ErrorCode
    left: int = BEHIND_MAX


class RetriedBatches:
    """Rejected batches, keyed by partition and producer id. An empty instance is falsy."""

    __slots__ = ("_first",)

    def __init__(self) -> None:
        self._first: dict[tuple[Place, int], _RejectedBatch] = {}

    def __len__(self) -> int:
        return len(self._first)

    def note(
        self, place: Place, records: memoryview | CheckedBatch, result: PartitionProduceResult
    ) -> PartitionProduceResult:
        """Remember a batch that was rejected with a retriable error, and return ``result``."""
        header = idempotent_header(records)
        if not result.error.retriable or header is None:
            return result
        key = place, header.producer_id
        first = self._first.get(key)
        if first is None or not _is_behind(header, first):
            self._first.pop(key, None)
            if len(self._first) >= REMEMBERED_MAX:
                del self._first[next(iter(self._first))]
            self._first[key] = _RejectedBatch(
                header.producer_epoch, header.base_sequence, result.error
            )
        return result

    def refusal(self, place: Place, header: BatchHeader) -> PartitionProduceResult | None:
        """Return the error for a batch that would leave a gap in the sequence numbers.

        Returns None if the gap was not caused by an earlier rejection.
        """
        key = place, header.producer_id
        first = self._first.get(key)
        if first is None:
            return None
        if not _is_behind(header, first) or not first.left:
            del self._first[key]
            return None
        first.left -= 1
        return PartitionProduceResult(
            first.error, message="an earlier batch of this producer has to be sent again first"
        )

    def forget(self, place: Place, producer_id: int) -> None:
        """Forget the rejected batch, because its producer has continued where it left off."""
        self._first.pop((place, producer_id), None)


def idempotent_header(records: memoryview | CheckedBatch) -> BatchHeader | None:
    """The header of an idempotent producer's batch; None for any other batch or invalid data."""
    if isinstance(records, CheckedBatch):
        header = records.header
    elif len(records) < HEADER_SIZE:
        return None
    else:
        header = read_header(records)
    return header if header.has_producer_id and header.base_sequence >= 0 else None


def _is_behind(header: BatchHeader, first: _RejectedBatch) -> bool:
    """Whether the batch comes after the rejected batch in the producer's sequence.

    Sequence numbers wrap around, so a distance of more than half their range means "earlier".
    """
    distance = (header.base_sequence - first.sequence) & MAX_SEQUENCE
    return header.producer_epoch == first.epoch and 0 < distance <= MAX_SEQUENCE // 2
