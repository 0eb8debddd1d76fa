"""Tells which batches of a fetch response belong to aborted transactions (KIP-98)."""

from __future__ import annotations

from collections.abc import Sequence

from pegel.protocol.messages.fetch import AbortedTransaction
from pegel.protocol.record_batch import BatchHeader, decode_batch
from pegel.protocol.schema import Buffer

_ABORT_MARKER = 0


class AbortedTransactions:
    """The aborted transactions of one fetch response; pass it every batch, in order."""

    __slots__ = ("_aborted", "_aborting")

    def __init__(self, aborted: Sequence[AbortedTransaction] | None) -> None:
        # Earliest last, and those whose records are being skipped now.
        self._aborted = sorted(aborted or (), key=lambda a: a.first_offset, reverse=True)
        self._aborting: set[int] = set()

    def __bool__(self) -> bool:
        """Whether any of the batches to come may have been aborted."""
        return bool(self._aborting or self._aborted)

    def cover(self, header: BatchHeader) -> bool:
        """Whether this batch of records was aborted."""
        while self._aborted and self._aborted[-1].first_offset <= header.last_offset:
            self._aborting.add(self._aborted.pop().producer_id)
        return header.is_transactional and header.producer_id in self._aborting

    def on_control(self, buffer: Buffer, at: int, header: BatchHeader) -> None:
        """The batch at ``at`` is a control batch: it may end a transaction."""
        if not self:
            return
        self.cover(header)
        key = next(iter(decode_batch(buffer, at).keys), None)
        if key is not None and int.from_bytes(key[2:4], "big") == _ABORT_MARKER:
            self._aborting.discard(header.producer_id)
