"""Producer state of a log, for idempotent producers and transactions. Pure.

The rules are Apache Kafka's (KIP-98, KIP-360, KIP-890). The last five batches of each producer are
remembered: a batch equal to one of them is a duplicate, and any other must continue the sequence of
its epoch. The first batch of a transaction must have been verified by the transaction's
coordinator; see ``verification.py``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import TRANSACTIONAL, BatchHeader
from pegel.protocol.record_batch.control import EndMarker
from pegel.protocol.record_batch.kernel import Run
from pegel_broker.log.errors import LogError
from pegel_broker.log.producers.aborted_transactions import AbortedTransaction
from pegel_broker.log.producers.last_stable_offset import OpenTransactions
from pegel_broker.log.producers.producer import (
    KEPT_BATCHES,
    LAST_SEQUENCE,
    NO_SEQUENCE,
    ProducedBatch,
    Producer,
)
from pegel_broker.log.producers.snapshot import EMPTY_SNAPSHOT, Snapshot
from pegel_broker.log.producers.store import ProducerStore
from pegel_broker.log.producers.verification import VerificationState

_LAST_EPOCH = 2**15 - 1
# From this transaction version on, a producer gets a new epoch for each transaction (KIP-890).
EPOCH_FOR_EACH = 2


class ProducerTable:
    """The unexpired producers of one log, and the rules that their batches must follow.

    Attributes:
        store: the producers.
        unstable: the transactions that are still open, or whose markers are not committed yet.
    """

    __slots__ = ("_verification", "store", "unstable")

    def __init__(self, snapshot: Snapshot = EMPTY_SNAPSHOT) -> None:
        self.store = ProducerStore(snapshot)
        self._verification: dict[int, VerificationState] = {}
        self.unstable = OpenTransactions(snapshot.open_transactions())

    def __len__(self) -> int:
        return len(self.store)

    def __contains__(self, producer_id: int) -> bool:
        return self.store.get(producer_id) is not None

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ProducerTable) and self.describe() == other.describe()

    __hash__ = None  # type: ignore[assignment]

    def describe(self) -> dict[int, tuple[int, tuple[ProducedBatch, ...], int]]:
        """Map each producer id to that producer's epoch, batches and open transaction.

        A transaction is given by its first offset, which is -1 if none is open.
        """
        return {
            producer_id: (p.epoch, tuple(p.batches), p.transaction_first_offset)
            for producer_id, p in self.store.freeze().items()
        }

    def last_offsets(self, end_offset: int, producer_ids: Iterable[int]) -> dict[int, int]:
        """Map each producer id to the last offset of its latest batch below ``end_offset``.

        Only the batches that this table remembers are considered.
        """
        found = {}
        for producer_id in producer_ids:
            if (producer := self.store.get(producer_id)) is None:
                continue
            for batch in reversed(producer.batches):
                if batch.last_offset < end_offset:
                    found[producer_id] = batch.last_offset
                    break
        return found

    def marked_epochs(self, producer_ids: Iterable[int]) -> dict[int, int]:
        """Return the epoch of each producer that has written no batch since its last marker."""
        return {
            producer_id: producer.epoch
            for producer_id in producer_ids
            if (producer := self.store.get(producer_id)) is not None and not producer.batches
        }

    def in_transaction(self) -> list[tuple[int, Producer]]:
        """Return the producers that have an open transaction, with their ids, oldest first."""
        found = ((one, self.store.get(one)) for _, one in self.unstable.without_marker())
        return [(one, producer) for one, producer in found if producer is not None]

    def oldest_open_ms(self) -> int | None:
        """Return when the transaction that blocks the last stable offset was last written to.

        Safe to call from another thread.
        """
        producer_id = self.unstable.blocking_producer
        producer = None if producer_id is None else self.store.get(producer_id)
        written_ms = -1 if producer is None else producer.transaction_written_ms
        return None if written_ms < 0 else written_ms  # The transaction may have just ended.

    # --- may it be appended? ---

    def check(self, header: BatchHeader) -> ProducedBatch | None:
        """Check that this client batch may be appended.

        If the batch is a retry, returns the batch that was appended earlier.

        The order of the checks is Kafka's. It decides which error is returned if several apply.

        Raises:
            LogError: INVALID_PRODUCER_EPOCH for an old epoch, OUT_OF_ORDER_SEQUENCE_NUMBER for a
                gap or a sequence number from long ago, INVALID_TXN_STATE for a batch that does not
                match the state of the transaction.
        """
        producer_id, epoch, first = header.producer_id, header.producer_epoch, header.base_sequence
        producer = self.store.get(producer_id)
        if producer is not None and epoch == producer.epoch:
            for batch in reversed(producer.batches):
                if batch.first_sequence == first and batch.last_sequence == header.last_sequence:
                    return batch
        self._check_transaction(header, producer)
        verification = self._verification.get(producer_id)
        if verification is not None and verification.epoch == epoch:
            _check_order(header, verification, is_first=producer is None or not producer.batches)
        if producer is None:  # An unknown or expired producer may start with any sequence number.
            return None
        known = NO_SEQUENCE
        if epoch == producer.epoch and producer.batches:
            known = producer.batches[-1].last_sequence
        expected = 0 if known == LAST_SEQUENCE else known + 1
        if first != expected:
            raise LogError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"producer {producer_id} epoch {epoch}: sequence {first} where {expected} was "
                f"expected (last seen {known})",
            )
        if not header.attributes & TRANSACTIONAL and producer.transaction_first_offset >= 0:
            # A non-transactional batch is rejected even if it has a newer epoch. Otherwise the open
            # transaction could never end, because its marker has the old epoch and would be
            # rejected once this batch had raised the epoch.
            raise LogError(
                ErrorCode.INVALID_TXN_STATE,
                f"producer {producer_id} is in a transaction, and this batch is not",
            )
        return None

    def leaves_gap(self, header: BatchHeader) -> bool:
        """Whether this batch skips sequence numbers, as far as this log knows.

        This is stricter than ``check``, which accepts any sequence number from an unknown producer
        because its earlier batches may have been deleted. Here, a producer without known batches
        has to start at 0.
        """
        producer = self.store.get(header.producer_id)
        if producer is None or producer.epoch != header.producer_epoch or not producer.batches:
            return header.base_sequence > 0
        ahead = (header.base_sequence - producer.batches[-1].last_sequence - 1) & LAST_SEQUENCE
        # Sequence numbers wrap around. So a distance of more than half their range means that the
        # batch is an earlier one.
        return 0 < ahead <= LAST_SEQUENCE // 2

    def check_coordinators(self, header: BatchHeader) -> None:
        """Check a batch that a coordinator writes on behalf of a producer.

        This is like ``check``, except that such a batch has no sequence numbers.
        """
        self._check_transaction(header, self.store.get(header.producer_id))

    def _check_transaction(self, header: BatchHeader, producer: Producer | None) -> None:
        """Check the producer's epoch, and check that its transaction is open or verified."""
        producer_id, epoch = header.producer_id, header.producer_epoch
        if producer is not None and epoch < producer.epoch:
            raise _old_epoch(producer_id, epoch, producer.epoch)
        if not header.attributes & TRANSACTIONAL or _is_in_transaction(producer, epoch):
            return
        verification = self._verification.get(producer_id)
        if verification is None or not verification.is_for(epoch):
            raise LogError(
                ErrorCode.INVALID_TXN_STATE,
                f"no coordinator has verified that producer {producer_id} is in a transaction here",
            )

    def begin_verification(
        self, producer_id: int, epoch: int, sequence: int, now_ms: int, *, has_own_epoch: bool
    ) -> VerificationState | None:
        """Start verifying a transaction, as required before its first batch is appended here.

        Returns None if the transaction is already open in this log, and so needs no verification.

        Raises:
            LogError: INVALID_PRODUCER_EPOCH.
        """
        producer = self.store.get(producer_id)
        if producer is not None and epoch < producer.epoch:
            raise _old_epoch(producer_id, epoch, producer.epoch)
        if _is_in_transaction(producer, epoch):
            return None
        verification = self._verification.get(producer_id)
        if verification is None:
            verification = VerificationState(epoch, sequence, now_ms, has_own_epoch=has_own_epoch)
            self._verification[producer_id] = verification
        else:
            verification.take_batch(epoch, sequence)
        return verification

    def check_marker(self, marker: EndMarker, transaction_version: int) -> None:
        """Check that a coordinator may end this producer's transaction.

        The transaction does not have to be open in this log.

        From transaction version 2 on, a marker's epoch is one higher than that of the records, and
        so equals the epoch of the producer's next transaction. A marker that is repeated while the
        next transaction is open must not end that transaction.

        Raises:
            LogError: INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED.
        """
        producer_id, epoch, _, coordinator_epoch = marker
        producer = self.store.get(producer_id)
        if producer is None:
            return
        if epoch < producer.epoch:
            raise _old_epoch(producer_id, epoch, producer.epoch)
        if (
            transaction_version >= EPOCH_FOR_EACH
            and epoch == producer.epoch != _LAST_EPOCH
            and producer.transaction_first_offset >= 0
        ):
            raise LogError(
                ErrorCode.INVALID_PRODUCER_EPOCH,
                f"producer {producer_id} has an open transaction of epoch {epoch}, but the marker "
                "belongs to an earlier one",
            )
        if coordinator_epoch < producer.coordinator_epoch:
            raise LogError(
                ErrorCode.TRANSACTION_COORDINATOR_FENCED,
                f"the marker for producer {producer_id} has coordinator epoch "
                f"{coordinator_epoch}, but the log has reached {producer.coordinator_epoch}",
            )

    def revoke_verification(self, producer_id: int) -> None:
        """Require a new verification for the next batch, unless a transaction is open here."""
        verification = self._verification.get(producer_id)
        if verification is not None:
            verification.revoke()

    # --- what was appended ---

    def update(self, header: BatchHeader, first_offset: int, now_ms: int = -1) -> None:
        """Record a validated or replicated batch that was appended at ``first_offset``.

        A replay does not know the time of the append, and calls ``date_transactions`` at its end.
        """
        producer = self._take_epoch(header)
        if header.attributes & TRANSACTIONAL:
            self._verification.pop(header.producer_id, None)
            producer.transaction_written_ms = now_ms
            if producer.transaction_first_offset < 0:
                producer.transaction_first_offset = first_offset
                self.unstable.begin(first_offset, header.producer_id)
        batches = producer.batches
        if len(batches) >= KEPT_BATCHES:
            del batches[0]
        batches.append(_produced(header, first_offset))

    def end_transaction(
        self, header: BatchHeader, marker: EndMarker | None, offset: int
    ) -> AbortedTransaction | None:
        """Apply a marker that was appended at ``offset``.

        Returns the transaction if it was aborted.

        ``marker`` is None if compaction has emptied the marker's batch. Compaction on another
        broker does that once none of the transaction's records are left in that broker's log. If
        this replica still has some of those records, they are treated as aborted.
        """
        producer_id = header.producer_id
        producer = self._take_epoch(header)
        if marker is not None:
            producer.coordinator_epoch = max(producer.coordinator_epoch, marker.coordinator_epoch)
        verification = self._verification.get(producer_id)
        if verification is not None and not verification.outlives(header.producer_epoch):
            del self._verification[producer_id]
        first_offset, producer.transaction_first_offset = producer.transaction_first_offset, -1
        producer.transaction_written_ms = -1
        if first_offset < 0:
            return None
        self.unstable.end(first_offset, offset)
        if marker is not None and marker.committed:
            return None
        oldest = self.unstable.first_open_offset
        stable = offset + 1 if oldest is None else oldest
        return AbortedTransaction(producer_id, first_offset, offset, stable)

    def _take_epoch(self, header: BatchHeader) -> Producer:
        producer = self.store.to_change(header.producer_id, header.producer_epoch)
        if header.producer_epoch != producer.epoch:
            producer.epoch = header.producer_epoch
            producer.batches.clear()
        newest_ms = header.max_timestamp
        if newest_ms < header.base_timestamp:  # The producer may have left it out.
            newest_ms = header.newest_ms
        producer.last_timestamp = max(producer.last_timestamp, newest_ms)
        return producer

    def refill(self, producer_id: int, headers: Sequence[BatchHeader]) -> None:
        """Restore the producer's earlier batches, which the snapshot did not contain.

        ``headers`` are the headers of the producer's batches, in offset order.
        """
        producer = self.store.get(producer_id)
        if producer is None or not 0 < len(producer.batches) < KEPT_BATCHES:
            return
        earlier = [
            _produced(header, header.base_offset)
            for header in headers
            if header.producer_epoch == producer.epoch
            and not header.is_control
            and header.base_offset < producer.batches[0].first_offset
        ]
        if earlier:
            batches = [*earlier, *producer.batches][-KEPT_BATCHES:]
            self.store.to_change(producer_id, producer.epoch).batches = batches

    def date_transactions(self, written_by: Callable[[int], int]) -> None:
        """Give a time to each open transaction whose latest write has none.

        ``written_by`` returns a time by which the batch at an offset had been written.
        """
        for producer_id, producer in self.in_transaction():
            if producer.transaction_written_ms < 0:
                offsets = [batch.last_offset for batch in producer.batches]
                written_ms = written_by(max([producer.transaction_first_offset, *offsets]))
                dated = self.store.to_change(producer_id, producer.epoch)
                dated.transaction_written_ms = written_ms

    def expire_verifications(self, until_ms: int) -> None:
        """Forget the unused verifications that were requested at or before this time."""
        for producer_id, verification in list(self._verification.items()):
            if verification.asked_ms <= until_ms:
                del self._verification[producer_id]


def batches_to_apply(run: Run) -> list[int]:
    """Return the positions of the batches that the producer state needs from a run, in order.

    The first batch of a series may change the epoch or begin a transaction, and the last ones are
    remembered for retries. The batches in between would leave no trace.
    """
    positions: list[int] = []
    for of_producer in run.producers.values():
        for series in of_producer:
            is_long = len(series) > KEPT_BATCHES
            positions += [series[0], *series[-KEPT_BATCHES:]] if is_long else series
    if len(positions) > 1:
        positions.sort()
    return positions


def _produced(header: BatchHeader, first_offset: int) -> ProducedBatch:
    fields = (
        header.base_sequence,
        header.last_sequence,
        first_offset,
        first_offset + header.last_offset_delta,
        header.max_timestamp,
    )
    return tuple.__new__(ProducedBatch, fields)  # The constructor would be an interpreted call.


def _is_in_transaction(producer: Producer | None, epoch: int) -> bool:
    return (
        producer is not None and producer.transaction_first_offset >= 0 and producer.epoch == epoch
    )


def _check_order(header: BatchHeader, verification: VerificationState, *, is_first: bool) -> None:
    """Check that no batch of a producer overtakes the first batch of its transaction.

    This applies only within an epoch. A batch with a later epoch may still be waiting for
    verification, and must not block the current producer.
    """
    first = header.base_sequence
    if first > verification.lowest_sequence or (
        verification.has_own_epoch and is_first and first > 0
    ):
        raise LogError(
            ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
            f"producer {header.producer_id} epoch {header.producer_epoch}: sequence {first} is not "
            "the first of the transaction",
        )


def _old_epoch(producer_id: int, epoch: int, known: int) -> LogError:
    return LogError(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        f"producer {producer_id} sent epoch {epoch}, but the log has reached its epoch {known}",
    )
