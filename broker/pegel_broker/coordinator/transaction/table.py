"""The transactional ids of one partition of ``__transaction_state``, with their metadata."""

from __future__ import annotations

import struct
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, MutableMapping, Set
from itertools import compress

from pegel_broker.coordinator.transaction.metadata import TransactionMetadata
from pegel_broker.coordinator.transaction.states import IDLE, State

# A packed row has the fields of ``TransactionMetadata``, in the same order. The partitions are left
# out.
_ROW = struct.Struct("=qhbiqqqqhh")
_PRODUCER_ID = struct.Struct("=q")
# A binary search takes as long as looking at this many producer ids in order.
_SEARCH_COST = 16
_STATES = tuple(State)
_NO_PARTITIONS = TransactionMetadata(0).partitions


class TransactionTable(MutableMapping[str, TransactionMetadata]):
    """Transaction metadata, keyed by transactional id.

    Ids without a transaction are stored as packed bytes. Most ids are of that kind, because an id
    is kept for a week. Every replica has all ids in memory. If their metadata were stored as
    objects, it would take three times the space, and the garbage collector would visit every
    object.
    """

    __slots__ = ("_all", "_names", "_producer_ids", "_unfinished")

    def __init__(self) -> None:
        self._all: dict[str, TransactionMetadata | bytes] = {}
        self._unfinished: set[str] = set()
        # An index by producer id: the ids in ascending order, and the transactional id of each. A
        # dictionary would take five times the memory. New producer ids belong near the end.
        self._producer_ids = array("q")
        self._names: list[str] = []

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
        before = self._producer_id(transactional_id)
        if before != known.producer_id:
            if before is not None:
                self._remove_from_index(before, transactional_id)
            at = bisect_right(self._producer_ids, known.producer_id)
            self._producer_ids.insert(at, known.producer_id)
            self._names.insert(at, transactional_id)
        if known.state in IDLE and not known.partitions:
            self._all[transactional_id] = _ROW.pack(*known[:4], *known[5:])
            self._unfinished.discard(transactional_id)
        else:
            self._all[transactional_id] = known
            self._unfinished.add(transactional_id)

    def __delitem__(self, transactional_id: str) -> None:
        producer_id = self._producer_id(transactional_id)
        if producer_id is None:
            raise KeyError(transactional_id)
        self._remove_from_index(producer_id, transactional_id)
        del self._all[transactional_id]
        self._unfinished.discard(transactional_id)

    def _producer_id(self, transactional_id: str) -> int | None:
        found = self._all.get(transactional_id)
        if isinstance(found, bytes):
            return int(_PRODUCER_ID.unpack_from(found)[0])
        return None if found is None else found.producer_id

    def _remove_from_index(self, producer_id: int, transactional_id: str) -> None:
        at = self._names.index(transactional_id, bisect_left(self._producer_ids, producer_id))
        del self._producer_ids[at], self._names[at]

    def of_producers(self, producer_ids: Set[int]) -> list[str]:
        """Return the transactional ids of these producers, in the order of their producer ids."""
        ids, names = self._producer_ids, self._names
        if len(producer_ids) * _SEARCH_COST > len(ids):
            return list(compress(names, map(producer_ids.__contains__, ids)))
        return [
            name
            for one in sorted(producer_ids)
            for name in names[bisect_left(ids, one) : bisect_right(ids, one)]
        ]

    def unfinished(self) -> list[str]:
        """Return the sorted ids whose transaction is open or is waiting for its markers."""
        return sorted(self._unfinished)
