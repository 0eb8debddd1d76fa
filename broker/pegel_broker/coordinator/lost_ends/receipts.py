"""Receipts for commit markers, which prove a commit after its marker is lost. Pure.

A leader answers each commit marker with a receipt, and the coordinator stores the latest one for
each producer and partition (``transaction/receipt_table.py``). A receipt describes a stretch of the
log that ends at the marker and has no abort marker. If the log later ends within that stretch, with
an open transaction of that producer, then that transaction's lost marker was a commit.

Logs sync their abort markers, so no power cut reaches back beyond the stretch. One receipt
therefore covers any number of transactions, whatever their producer epochs and timestamps.
"""

from __future__ import annotations

from struct import Struct
from typing import NamedTuple
from uuid import UUID

from pegel_broker.log.producers.aborted_transactions import last_marker_offset
from pegel_broker.log.state import LogState

# A receipt lists at most this many leader epochs.
EPOCHS_MAX = 16
_KEY, _STRETCH, _EPOCH = Struct(">q16si"), Struct(">qq"), Struct(">iq")


def receipt_key(producer_id: int, topic_id: UUID, partition: int) -> bytes:
    return _KEY.pack(producer_id, topic_id.bytes, partition)


class Receipt(NamedTuple):
    """No transaction was aborted from ``start_offset`` up to the commit at ``marker_offset``.

    Offsets are used again after a loss, so ``epochs`` identifies the log: it has the latest leader
    epochs and their start offsets, oldest first.
    """

    start_offset: int
    marker_offset: int
    epochs: list[tuple[int, int]]

    @classmethod
    def of(cls, log: LogState, marker_offset: int) -> Receipt:
        """Return the receipt for the commit marker that has just been appended to ``log``."""
        epochs = log.epochs.newest(EPOCHS_MAX)
        # A power cut leaves what is synced. One epoch more is for a follower that has synced less.
        unsynced = sum(start >= log.durability.recovery_point for _, start in epochs)
        start_offset = max(last_marker_offset(log.aborted) + 1, log.log_start_offset)
        return cls(start_offset, marker_offset, epochs[-unsynced - 2 :])

    @classmethod
    def decode(cls, data: bytes) -> Receipt:
        start_offset, marker_offset = _STRETCH.unpack_from(data)
        return cls(start_offset, marker_offset, list(_EPOCH.iter_unpack(data[_STRETCH.size :])))

    def encode(self) -> bytes:
        epochs = b"".join(_EPOCH.pack(*entry) for entry in self.epochs)
        return _STRETCH.pack(self.start_offset, self.marker_offset) + epochs

    def covers(self, log: LogState, last_offset: int) -> bool:
        """Whether the producer's open transaction, which reaches ``last_offset``, was committed."""
        shared_end = self._shared_end(log)
        return last_offset < shared_end and self.start_offset <= shared_end

    def _shared_end(self, log: LogState) -> int:
        """Return the offset below which ``log`` equals the log that had the marker, or -1."""
        end = self.marker_offset
        for epoch, start in reversed(self.epochs):
            own_epoch, own_end = log.epochs.end_offset_for(epoch, log.log_end_offset)
            if own_epoch == epoch:
                return min(end, own_end)
            end = start
        return -1
