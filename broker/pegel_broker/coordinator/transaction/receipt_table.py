"""The receipts for commit markers in one partition of ``__transaction_state``.

Only the leaders that issue receipts can read them; see ``lost_ends/receipts.py``. Each receipt is a
record with a key of its own, so compaction keeps it. Releases without receipts skip these records.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import islice
from struct import Struct

from pegel_broker.coordinator.runtime import steps
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.record_codec import RecordError

# A key begins with its record's type. This number is far above those that Kafka uses.
KEY_PREFIX = (20_000).to_bytes(2)
# A value begins with its version, which is 0, and the time of the commit in ms.
_HEAD = Struct(">hq")
# One write has at most this many receipts, so that it fits into a batch.
RECEIPTS_PER_WRITE = 1_000
# A program with a new transactional id for each transaction, as Flink has, would leave millions of
# receipts in a week. So above this number, the oldest expire after an hour: disks have their
# markers by then, unless a partition has been offline since a power cut.
LASTING_MAX, SURPLUS_MS = 2_000, 3_600_000


class ReceiptTable:
    """The stored receipts, and those that wait for their transaction to be completed."""

    def __init__(self) -> None:
        self._stored: dict[bytes, bytes] = {}  # oldest first
        self._unstored: dict[str, dict[bytes, bytes]] = {}
        # The keys that the current check for expired receipts has not looked at yet.
        self._unchecked: list[bytes] = []

    def __len__(self) -> int:
        return len(self._stored)

    def replay(self, record: Record) -> None:
        """Apply a committed record whose key has ``KEY_PREFIX``. Raises RecordError."""
        key = record.key.removeprefix(KEY_PREFIX)
        if record.value is None:
            self._stored.pop(key, None)
        elif len(record.value) < _HEAD.size:
            raise RecordError("a receipt without a time")
        else:
            self._stored.pop(key, None)
            self._stored[key] = record.value

    def find(self, keys: Iterable[bytes]) -> dict[bytes, bytes]:
        """Return the latest receipts. An unstored one counts, because its commit is decided."""
        unstored = self._all_unstored()
        return {
            key: unstored[key] if key in unstored else self._stored[key][_HEAD.size :]
            for key in keys
            if key in unstored or key in self._stored
        }

    def _all_unstored(self) -> dict[bytes, bytes]:
        return {key: one for receipts in self._unstored.values() for key, one in receipts.items()}

    def add(self, transactional_id: str, receipts: Mapping[bytes, bytes]) -> None:
        self._unstored.setdefault(transactional_id, {}).update(receipts)

    def fits_one_write(self, transactional_id: str) -> bool:
        return len(self._unstored.get(transactional_id, ())) <= RECEIPTS_PER_WRITE

    def next_write(self, transactional_id: str, now_ms: int) -> list[Record]:
        head = _HEAD.pack(0, now_ms)
        some = islice(self._unstored.get(transactional_id, {}).items(), RECEIPTS_PER_WRITE)
        return [Record(KEY_PREFIX + key, head + receipt) for key, receipt in some]

    def end_write(self, transactional_id: str) -> None:
        """Note that the records of ``next_write`` need no further attempt."""
        receipts = self._unstored.pop(transactional_id, {})
        if len(receipts) > RECEIPTS_PER_WRITE:
            self.add(transactional_id, dict(islice(receipts.items(), RECEIPTS_PER_WRITE, None)))

    @property
    def is_expiring(self) -> bool:
        return bool(self._unchecked)

    def begin_expiry(self) -> None:
        self._unchecked = self._unchecked or list(reversed(self._stored))

    def next_tombstones(self, now_ms: int, lifetime_ms: int) -> list[Record]:
        """Look at the next few receipts, and return tombstones for those that have expired."""
        tombstones: list[Record] = []
        unstored = self._all_unstored()
        for _ in range(min(len(self._unchecked), steps.CHECKS_PER_STEP)):
            key = self._unchecked.pop()
            value = self._stored.get(key)
            # A tombstone would also delete a newer receipt that is being written.
            if value is None or key in unstored:
                continue
            age_ms = now_ms - _HEAD.unpack_from(value)[1]
            is_surplus = len(self._stored) - len(tombstones) > LASTING_MAX
            if age_ms >= lifetime_ms or (is_surplus and age_ms >= SURPLUS_MS):
                tombstones.append(Record(KEY_PREFIX + key, None))
            if len(tombstones) == steps.TOMBSTONES_PER_STEP:
                break
        return tombstones
