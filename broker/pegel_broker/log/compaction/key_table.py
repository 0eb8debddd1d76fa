"""A hash table from keys to offsets that is packed into a fixed number of bytes. Pure.

A ``dict`` takes about 180 bytes for a short key; this table takes the key's length plus about 11
bytes. Keys are stored and compared whole. Apache Kafka stores their MD5 digests, so it removes a
record if another key has the same digest; here, equal hashes only cost time.

This module owns the table's memory, and decides what fits. The kernel reads and writes the table,
and its ``key_table_reference.py`` describes the layout.
"""

from __future__ import annotations

import mmap
from contextlib import suppress
from typing import Final

from pegel.protocol.record_batch.kernel import are_latest, find_key, put_keys
from pegel.protocol.record_batch.retain import Keep

# The table stores byte positions and relative offsets in 32 bits.
BYTES_MAX: Final = 0xFFFFFFFF
OFFSET_DELTA_MAX: Final = 0xFFFFFFFF
_SLOT_BYTES: Final = 4
_OFFSET_BYTES: Final = 4
# When the table checks whether keys fit, it allows this many bytes for the length of each key.
_LENGTH_BYTES_MAX: Final = 5
# No other thread runs during a call of the kernel, so each call gets at most this many keys.
_KEYS_AT_ONCE: Final = 1024
# With this many slots or more, a TLB miss takes longer than the rest of a look-up. The table then
# asks Linux for huge pages, which avoid most TLB misses.
_MANY_SLOTS: Final = 1 << 18
_HUGE_PAGES: Final[int] = getattr(mmap, "MADV_HUGEPAGE", 0)


class KeyTable:
    """Maps each key to its latest offset, which is at least ``base_offset``.

    The table's memory comes from ``mmap``, so only the pages in use take up RAM. Those pages are
    returned to the system when the table is freed.

    Args:
        size: the maximum number of bytes to use. It must be at least ``size_for(0, 0)``.
        keys_max: the maximum number of keys that will be added. A low value makes the table
            smaller.

    Raises:
        OSError: there is not enough memory.
    """

    __slots__ = ("_base_offset", "_count", "_end", "_memory", "_slots")

    def __init__(self, size: int, keys_max: int, base_offset: int) -> None:
        size = min(size, BYTES_MAX)
        # The number of slots is a power of two, so that probing reaches every slot. The slots take
        # up to a third of the table's memory.
        slots = min(1 << (size // (3 * _SLOT_BYTES)).bit_length() - 1, _slots_for(keys_max))
        self._base_offset = base_offset
        self._memory = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE)
        if slots >= _MANY_SLOTS and _HUGE_PAGES:
            with suppress(OSError):  # the kernel may have been built without huge pages
                self._memory.madvise(_HUGE_PAGES)
        self._slots = memoryview(self._memory)[: slots * _SLOT_BYTES].cast("I")
        self._count = 0
        # The position at which the entries end. The entries are stored after the slots.
        self._end = slots * _SLOT_BYTES

    @staticmethod
    def size_for(count: int, key_bytes: int) -> int:
        """Return a table size that is sure to fit ``count`` keys totalling ``key_bytes`` bytes."""
        slot_bytes = _slots_for(count) * _SLOT_BYTES
        return max(3 * slot_bytes, 2 * _entry_bytes(count, key_bytes))

    def __len__(self) -> int:
        return self._count

    def has_room(self, count: int, key_bytes: int, last_offset: int) -> bool:
        """Whether ``count`` new keys fit into the table, given their total size and last offset."""
        return (
            4 * (self._count + count) <= 3 * len(self._slots)
            and self._end + _entry_bytes(count, key_bytes) <= len(self._memory)
            and last_offset - self._base_offset <= OFFSET_DELTA_MAX
        )

    def put_all(self, keys: list[bytes], offsets: list[int]) -> None:
        """Add the keys in order, or change their offsets. The caller has checked ``has_room``."""
        for first in range(0, len(keys), _KEYS_AT_ONCE):
            some = slice(first, first + _KEYS_AT_ONCE)
            self._end, added = put_keys(
                self._memory, self._slots, keys[some], offsets[some], self._base_offset, self._end
            )
            self._count += added

    def are_latest(self, keys: list[bytes], offsets: list[int]) -> bytes:
        """Return a byte for each key: 0 if the table has a later offset, and else 1."""
        return are_latest(self._memory, self._slots, keys, offsets, self._base_offset)

    def survivors(self, *, keep_tombstones: bool) -> Keep:
        """Return a filter for ``retain_records`` that keeps only the newest record of each key.

        A record is dropped if it has no key, or if the table has its key at a later offset.
        """
        memory, slots, base_offset = self._memory, self._slots, self._base_offset

        def keep(offset: int, key: bytes | None, is_tombstone: bool) -> bool:
            if key is None or (is_tombstone and not keep_tombstones):
                return False
            delta = find_key(memory, slots, key)
            return delta < 0 or offset >= base_offset + delta

        return keep


def _slots_for(count: int) -> int:
    """Return the fewest slots (a power of two) that keep the load factor below 3/4."""
    return 1 << (4 * count // 3).bit_length()


def _entry_bytes(count: int, key_bytes: int) -> int:
    return count * (_OFFSET_BYTES + _LENGTH_BYTES_MAX) + key_bytes
