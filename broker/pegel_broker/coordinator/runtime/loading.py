"""Reduces a part of a coordinator's log to the newest record of each key, in log order.

The topic is compacted, so only the last record of each key counts, whether or not the log cleaner
has run. A group that commits offsets every second writes thousands of records with the same key. If
it uses transactions, each of these records is also followed by a marker. A record in a transaction
takes effect once a marker commits it, but as of its own position in the log. Until then it replaces
only records of its own producer.

The last tombstone of each key is kept as well, because a tombstone also deletes what open
transactions have written for its key.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pegel_broker.coordinator.runtime.effects import Record

# This value is used in place of a producer id for records that belong to no transaction.
NO_TRANSACTION = -1

# This maps each key to its newest record. Each record is stored as a pair: the record's position in
# this part of the log, and the record's value.
_Newest = dict[bytes, tuple[int, bytes | None]]


class Stretch:
    """A part of the log, reduced to the records that no later record in it supersedes.

    First add the batches and transaction markers in log order. Then replay the result in two steps:
    apply the markers that end earlier transactions (``ended``), and then apply the records that
    have not been superseded (``left``).

    Attributes:
        count: number of records added.
        ended: for each producer, whether its first marker in this part is a commit. That marker
            ends any transaction that was open before this part began. Any records that the
            transaction wrote earlier are older than all records in this part.
    """

    __slots__ = ("_open", "_plain", "_tombstones", "count", "ended")

    def __init__(self) -> None:
        self.count = 0
        self.ended: dict[int, bool] = {}
        self._plain: _Newest = {}
        self._open: dict[int, _Newest] = {}
        self._tombstones: dict[bytes, int] = {}  # the position of each key's latest tombstone

    def add(
        self,
        keys: Iterable[bytes | None],
        values: Iterable[bytes | None],
        producer_id: int = NO_TRANSACTION,
    ) -> None:
        """Add the records of one batch, with the producer id of their transaction."""
        newest = self._plain
        if producer_id != NO_TRANSACTION:
            newest = self._open.setdefault(producer_id, {})
        place = self.count
        for key, value in zip(keys, values, strict=True):
            place += 1
            if key is not None:
                newest[key] = place, value
                if value is None and producer_id == NO_TRANSACTION:
                    self._tombstones[key] = place
        self.count = place

    def end(self, producer_id: int, *, committed: bool) -> None:
        """Add a transaction marker."""
        self.ended.setdefault(producer_id, committed)
        written: Mapping[bytes, tuple[int, bytes | None]] = self._open.pop(producer_id, {})
        if committed:
            plain = self._plain
            for key, placed in written.items():
                if key not in plain or plain[key][0] < placed[0]:
                    plain[key] = placed

    def left(self) -> list[tuple[int, Record]]:
        """Return the records that are not superseded, in log order, each with a producer id.

        The id is ``NO_TRANSACTION`` unless the record belongs to a transaction that is still open.
        """
        found = [
            (place, producer_id, Record(key, value))
            for producer_id, newest in ((NO_TRANSACTION, self._plain), *self._open.items())
            for key, (place, value) in newest.items()
        ]
        found += [
            (place, NO_TRANSACTION, Record(key, None))
            for key, place in self._tombstones.items()
            if place < self._plain[key][0]
        ]
        found.sort(key=lambda entry: entry[0])
        return [(producer_id, record) for _, producer_id, record in found]
