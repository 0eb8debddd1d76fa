"""Producer state of a log, for idempotent producers and transactions.

The rules are Apache Kafka's (KIP-98, KIP-360, KIP-890). The last five batches of each producer are
remembered: a batch equal to one of them is a duplicate, and any other must continue the sequence of
its epoch. The first batch of a transaction must have been verified by its coordinator; see
``verification.py``.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable
from typing import NamedTuple

import crc32c

from pegel.protocol.errors import ErrorCode
from pegel.protocol.record_batch.batch import BatchHeader
from pegel.protocol.record_batch.control import EndMarker
from pegel_broker.log.errors import LogError
from pegel_broker.log.producers.aborted_transactions import AbortedTransaction
from pegel_broker.log.producers.last_stable_offset import OpenTransactions
from pegel_broker.log.producers.verification import VerificationState

KEPT_BATCHES = 5
NO_SEQUENCE = -1
_LAST_SEQUENCE = 2**31 - 1
_LAST_EPOCH = 2**15 - 1
# From this transaction version on, a producer gets a new epoch for each transaction (KIP-890).
EPOCH_FOR_EACH = 2

_SNAPSHOT_VERSION = 1
_SNAPSHOT_HEAD = struct.Struct(">hIi")  # version, CRC of everything after it, number of entries
_SNAPSHOT_ENTRY = struct.Struct(">qhiqiqiq")
_CRC_END = 6


class ProducedBatch(NamedTuple):
    """What is needed of a batch to recognize duplicates."""

    first_sequence: int
    last_sequence: int
    first_offset: int
    last_offset: int
    timestamp: int


class Producer:
    """One producer id: its epoch and last batches, oldest first (at most ``KEPT_BATCHES``).

    ``transaction_first_offset`` is -1 if it has no open transaction in this log.
    """

    __slots__ = ("batches", "coordinator_epoch", "epoch", "last_timestamp",
                 "transaction_first_offset")  # fmt: skip

    def __init__(self, epoch: int) -> None:
        self.epoch = epoch
        self.batches: list[ProducedBatch] = []
        self.last_timestamp = -1
        self.coordinator_epoch = -1
        self.transaction_first_offset = -1


class SnapshotError(ValueError):
    """The data is not a valid producer snapshot."""


class ProducerTable:
    """All producers of one log that have not expired.

    Attributes:
        unstable: their transactions that are open, or whose markers are not committed.
    """

    __slots__ = ("_producers", "_verification", "unstable")

    def __init__(self) -> None:
        self._producers: dict[int, Producer] = {}
        self._verification: dict[int, VerificationState] = {}
        self.unstable = OpenTransactions()

    def __len__(self) -> int:
        return len(self._producers)

    def __contains__(self, producer_id: int) -> bool:
        return producer_id in self._producers

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ProducerTable) and self.describe() == other.describe()

    __hash__ = None  # type: ignore[assignment]

    def describe(self) -> dict[int, tuple[int, tuple[ProducedBatch, ...], int]]:
        """Producer id to (epoch, batches, first offset of the open transaction or -1)."""
        return {
            producer_id: (p.epoch, tuple(p.batches), p.transaction_first_offset)
            for producer_id, p in sorted(self._producers.items())
        }

    def items(self) -> list[tuple[int, Producer]]:
        """A snapshot, sorted by producer id."""
        return sorted(self._producers.items())

    def last_offsets(self, end_offset: int, producer_ids: Iterable[int]) -> dict[int, int]:
        """For these producers: the last offset of the last known batch below ``end_offset``."""
        found = {}
        for producer_id in producer_ids:
            if (producer := self._producers.get(producer_id)) is None:
                continue
            for batch in reversed(producer.batches):
                if batch.last_offset < end_offset:
                    found[producer_id] = batch.last_offset
                    break
        return found

    def oldest_open_ms(self) -> int | None:
        """Last write of the producer whose transaction holds back the last stable offset, or None.

        Safe to call from another thread.
        """
        first_offset = self.unstable.first_offset
        if first_offset is None:
            return None
        producers = self._producers.copy().values()
        return next(
            (p.last_timestamp for p in producers if p.transaction_first_offset == first_offset),
            None,
        )

    def marked_epochs(self, producer_ids: Iterable[int]) -> dict[int, int]:
        """For those of these producers with no batch since their last marker: the epoch."""
        return {
            producer_id: producer.epoch
            for producer_id in producer_ids
            if (producer := self._producers.get(producer_id)) is not None and not producer.batches
        }

    # --- may it be appended? ---

    def check(self, header: BatchHeader) -> ProducedBatch | None:
        """Whether this client batch may be appended. Returns the earlier batch if it is a retry.

        The order of the checks is Kafka's. It decides which error is returned if several apply.

        Raises:
            LogError: INVALID_PRODUCER_EPOCH for an old epoch, OUT_OF_ORDER_SEQUENCE_NUMBER for a
                gap or a sequence number from long ago, INVALID_TXN_STATE for a batch that does not
                match the state of the transaction.
        """
        producer_id, epoch, first = header.producer_id, header.producer_epoch, header.base_sequence
        producer = self._producers.get(producer_id)
        if producer is not None and epoch == producer.epoch:
            last = header.last_sequence
            for batch in reversed(producer.batches):
                if batch.first_sequence == first and batch.last_sequence == last:
                    return batch
        self._check_transaction(header, producer)
        verification = self._verification.get(producer_id)
        if verification is not None and verification.epoch == epoch:
            _check_order(header, verification, is_first=producer is None or not producer.batches)
        if producer is None:  # unknown or expired: it may start anywhere
            return None
        known = NO_SEQUENCE
        if epoch == producer.epoch and producer.batches:
            known = producer.batches[-1].last_sequence
        expected = 0 if known == _LAST_SEQUENCE else known + 1
        if first != expected:
            raise LogError(
                ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
                f"producer {producer_id} epoch {epoch}: sequence {first} where {expected} was "
                f"expected (last seen {known})",
            )
        if not header.is_transactional and producer.transaction_first_offset >= 0:
            # In any epoch: the marker to come has the transaction's epoch, and would be rejected.
            raise LogError(
                ErrorCode.INVALID_TXN_STATE,
                f"producer {producer_id} is in a transaction, and this batch is not",
            )
        return None

    def leaves_gap(self, header: BatchHeader) -> bool:
        """Whether batches before this one are missing, as far as this log knows.

        If the log has no batches of a producer, ``check`` accepts any as the first, because earlier
        ones may have been deleted. This method does not.
        """
        producer = self._producers.get(header.producer_id)
        if producer is None or producer.epoch != header.producer_epoch or not producer.batches:
            return header.base_sequence > 0
        ahead = (header.base_sequence - producer.batches[-1].last_sequence - 1) & _LAST_SEQUENCE
        return 0 < ahead <= _LAST_SEQUENCE // 2  # otherwise it is from before

    def check_coordinators(self, header: BatchHeader) -> None:
        """Like ``check``, for a coordinator's batch for a producer; it has no sequence numbers."""
        self._check_transaction(header, self._producers.get(header.producer_id))

    def _check_transaction(self, header: BatchHeader, producer: Producer | None) -> None:
        """Check the epoch and, for a transactional batch, that its transaction may go on or
        begin."""
        producer_id, epoch = header.producer_id, header.producer_epoch
        if producer is not None and epoch < producer.epoch:
            raise _old_epoch(producer_id, epoch, producer.epoch)
        if not header.is_transactional or _is_in_transaction(producer, epoch):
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
        """Start verifying a transaction before its first batch: the coordinator has to confirm it.

        None if the transaction is already open here, and no verification is needed.

        Raises:
            LogError: INVALID_PRODUCER_EPOCH.
        """
        producer = self._producers.get(producer_id)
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
        """Whether a coordinator may end this producer's transaction, be it open here or not.

        From version 2 on, the marker's epoch is one higher than that of the records. If the marker
        is repeated when a later transaction is open, it has that transaction's epoch and must not
        end it.

        Raises:
            LogError: INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED.
        """
        producer_id, epoch, _, coordinator_epoch = marker
        producer = self._producers.get(producer_id)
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
                f"coordinator epoch {coordinator_epoch} of producer {producer_id} is smaller than "
                f"the last seen one, {producer.coordinator_epoch}",
            )

    def revoke_verification(self, producer_id: int) -> None:
        """The next batch has to be verified again, unless the transaction is open here."""
        verification = self._verification.get(producer_id)
        if verification is not None:
            verification.revoke()

    # --- what was appended ---

    def update(self, header: BatchHeader, first_offset: int) -> None:
        """Add a batch that was appended at ``first_offset`` (validated or replicated)."""
        producer = self._take_epoch(header)
        if header.is_transactional:
            self._verification.pop(header.producer_id, None)
            if producer.transaction_first_offset < 0:
                producer.transaction_first_offset = first_offset
                self.unstable.begin(first_offset)
        batches = producer.batches
        if len(batches) >= KEPT_BATCHES:
            del batches[0]
        batches.append(
            ProducedBatch(
                header.base_sequence,
                header.last_sequence,
                first_offset,
                first_offset + header.last_offset_delta,
                header.max_timestamp,
            )
        )

    def end_transaction(
        self, header: BatchHeader, marker: EndMarker | None, offset: int
    ) -> AbortedTransaction | None:
        """Apply a marker that was appended at ``offset``.

        Returns the transaction if it was aborted.

        ``marker`` is None if compaction has removed its record, because none of the transaction's
        records were left. If this log still has some, they no longer count, as if the transaction
        had been aborted.
        """
        producer_id = header.producer_id
        producer = self._take_epoch(header)
        if marker is not None:
            producer.coordinator_epoch = max(producer.coordinator_epoch, marker.coordinator_epoch)
        verification = self._verification.get(producer_id)
        if verification is not None and not verification.outlives(header.producer_epoch):
            del self._verification[producer_id]
        first_offset, producer.transaction_first_offset = producer.transaction_first_offset, -1
        if first_offset < 0:
            return None
        self.unstable.end(first_offset, offset)
        if marker is not None and marker.committed:
            return None
        oldest = self.unstable.first_open_offset
        stable = offset + 1 if oldest is None else oldest
        return AbortedTransaction(producer_id, first_offset, offset, stable)

    def _take_epoch(self, header: BatchHeader) -> Producer:
        producer = self._producers.get(header.producer_id)
        if producer is None:
            producer = self._producers[header.producer_id] = Producer(header.producer_epoch)
        elif header.producer_epoch != producer.epoch:
            producer.epoch = header.producer_epoch
            producer.batches.clear()
        producer.last_timestamp = max(producer.last_timestamp, header.newest_ms)
        return producer

    def refill(self, header: BatchHeader) -> None:
        """Restore a batch from before a snapshot, which has only the last batch of each producer.

        Called for batches in offset order. Batches that are not older than the known ones are
        ignored.
        """
        producer = self._producers.get(header.producer_id)
        if producer is None or producer.epoch != header.producer_epoch or header.is_control:
            return
        batches = producer.batches
        if not batches or header.base_offset >= batches[-1].first_offset:
            return
        if len(batches) >= KEPT_BATCHES:
            del batches[0]
        batches.insert(
            len(batches) - 1,
            ProducedBatch(
                header.base_sequence,
                header.last_sequence,
                header.base_offset,
                header.last_offset,
                header.max_timestamp,
            ),
        )

    def expire(self, now_ms: int, expiration_ms: int) -> int:
        """Remove producers that have been silent for ``expiration_ms``. Returns how many."""
        gone = [
            producer_id
            for producer_id, p in self._producers.items()
            if p.transaction_first_offset < 0 and now_ms - p.last_timestamp >= expiration_ms
        ]
        for producer_id in gone:
            del self._producers[producer_id]
        for producer_id, verification in list(self._verification.items()):
            if now_ms - verification.asked_ms >= expiration_ms:
                del self._verification[producer_id]
        return len(gone)

    def encode_snapshot(self) -> bytes:
        """Kafka's ``.snapshot`` file: version 1, CRC-32C, and the last batch of each producer."""
        body = bytearray(_SNAPSHOT_HEAD.size)
        for producer_id, p in sorted(self._producers.items()):
            last = p.batches[-1] if p.batches else None
            body += _SNAPSHOT_ENTRY.pack(
                producer_id,
                p.epoch,
                last.last_sequence if last else NO_SEQUENCE,
                last.last_offset if last else -1,
                last.last_offset - last.first_offset if last else 0,
                p.last_timestamp,
                p.coordinator_epoch,
                p.transaction_first_offset,
            )
        _SNAPSHOT_HEAD.pack_into(body, 0, _SNAPSHOT_VERSION, 0, len(self._producers))
        struct.pack_into(">I", body, 2, crc32c.crc32c(memoryview(body)[_CRC_END:]))
        return bytes(body)

    @classmethod
    def decode_snapshot(cls, data: bytes) -> ProducerTable:
        """Decode a snapshot of Pegel or Kafka.

        Raises:
            SnapshotError: incomplete, of an unknown version, or with a wrong checksum.
        """
        if len(data) < _SNAPSHOT_HEAD.size:
            raise SnapshotError("shorter than its header")
        version, crc, count = _SNAPSHOT_HEAD.unpack_from(data)
        if version != _SNAPSHOT_VERSION:
            raise SnapshotError(f"version {version} is not known")
        if len(data) != _SNAPSHOT_HEAD.size + count * _SNAPSHOT_ENTRY.size:
            raise SnapshotError(f"{count} entries do not fit {len(data)} bytes")
        if crc32c.crc32c(memoryview(data)[_CRC_END:]) != crc:
            raise SnapshotError("wrong checksum")
        table = cls()
        entries = memoryview(data)[_SNAPSHOT_HEAD.size :]
        for row in _SNAPSHOT_ENTRY.iter_unpack(entries):
            producer_id, epoch, sequence, offset, delta, timestamp, coordinator, first = row
            producer = table._producers[producer_id] = Producer(epoch)
            producer.last_timestamp = timestamp
            producer.coordinator_epoch = coordinator
            producer.transaction_first_offset = first
            if sequence != NO_SEQUENCE:
                first_sequence = sequence - delta
                if first_sequence < 0:  # the sequence number wrapped around inside the batch
                    first_sequence += _LAST_SEQUENCE + 1
                producer.batches.append(
                    ProducedBatch(first_sequence, sequence, offset - delta, offset, timestamp)
                )
        open_ones = [p.transaction_first_offset for p in table._producers.values()]
        table.unstable = OpenTransactions(offset for offset in open_ones if offset >= 0)
        return table


def _is_in_transaction(producer: Producer | None, epoch: int) -> bool:
    return (
        producer is not None and producer.transaction_first_offset >= 0 and producer.epoch == epoch
    )


def _check_order(header: BatchHeader, verification: VerificationState, *, is_first: bool) -> None:
    """No batch of a producer may overtake the first one of its transaction.

    This applies only within an epoch: somebody else may have claimed a later one, and must not stop
    the current producer.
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
        f"epoch {epoch} of producer {producer_id} is smaller than the last seen epoch {known}",
    )
