"""The transactional ids of one partition of ``__transaction_state``, with their metadata."""

from __future__ import annotations

import struct
from collections.abc import Iterator, MutableMapping

from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.states import IDLE, State

# A packed row has the fields of ``TransactionMetadata``, in the same order. The partitions are left
# out.
_ROW = struct.Struct("=qhbiqqqqhh")
_STATES = tuple(State)
_NO_PARTITIONS = TransactionMetadata(0).partitions


class TransactionTable(MutableMapping[str, TransactionMetadata]):
    """Transaction metadata, keyed by transactional id.

    Ids without a transaction are stored as packed bytes. Most ids are of that kind, because an id
    is kept for a week. Every replica has all ids in memory. If their metadata were stored as
    objects, it would take three times the space, and the garbage collector would visit every
    object.
    """

    __slots__ = ("_all", "_unfinished")

    def __init__(self) -> None:
        self._all: dict[str, TransactionMetadata | bytes] = {}
        self._unfinished: set[str] = set()

    def __len__(self) -> int:
        return len(self._all)

    def __iter__(self) -> Iterator[str]:
        return iter(self._all)

    def __getitem__(self, transactional_id: str) -> TransactionMetadata:
        found = self._all[transactional_id]
        if not isinstance(found, bytes):
            return found
        producer_id, epoch, state, timeout_ms, *rest = _ROW.unpack(found)
        return TransactionMetadata(
            producer_id, epoch, _STATES[state], timeout_ms, _NO_PARTITIONS, *rest
        )

    def __setitem__(self, transactional_id: str, known: TransactionMetadata) -> None:
        if known.state in IDLE and not known.partitions:
            self._all[transactional_id] = _ROW.pack(*known[:4], *known[5:])
            self._unfinished.discard(transactional_id)
        else:
            self._all[transactional_id] = known
            self._unfinished.add(transactional_id)

    def __delitem__(self, transactional_id: str) -> None:
        del self._all[transactional_id]
        self._unfinished.discard(transactional_id)

    def unfinished(self) -> list[str]:
        """Return the sorted ids whose transaction is open or is waiting for its markers."""
        return sorted(self._unfinished)
