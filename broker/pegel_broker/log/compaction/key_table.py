"""A hash table from keys to offsets that is packed into a fixed number of bytes. Pure.

A ``dict`` takes about 180 bytes for a short key; this table takes the key's length plus about 11
bytes. Keys are stored and compared whole. Apache Kafka stores their MD5 digests, so it removes a
record if another key has the same digest; here, equal hashes only cost time.

Compaction uses the table for every record, so this is one of the modules that mypyc compiles.
"""

from __future__ import annotations

import mmap
from contextlib import suppress
from struct import Struct
from typing import TYPE_CHECKING, Final

from pegel.protocol.mypyc_support import let_other_threads_run
from pegel.protocol.record_batch.retain import Keep
from pegel.protocol.record_batch.varint import VARINTS

if TYPE_CHECKING:
    # In plain Python an ``i64`` is an ``int``. In compiled code it is a machine word.
    from mypy_extensions import i64

# The table stores byte positions and relative offsets in 32 bits.
BYTES_MAX: Final = 0xFFFFFFFF
OFFSET_DELTA_MAX: Final = 0xFFFFFFFF
_OFFSET: Final = Struct("I")
_pack_offset: Final = _OFFSET.pack
_unpack_offset: Final = _OFFSET.unpack_from
_SLOT_BYTES: Final = 4
_OFFSET_BYTES: Final = 4
# When the table checks whether keys fit, it allows this many bytes for the length of each key.
_LENGTH_BYTES_MAX: Final = 5
_KEYS_BETWEEN_PAUSES: Final = 512
# With this many slots or more, a TLB miss takes longer than the rest of a look-up. The table then
# asks Linux for huge pages, which avoid most TLB misses.
_MANY_SLOTS: Final = 1 << 18
_HUGE_PAGES: Final[int] = getattr(mmap, "MADV_HUGEPAGE", 0)


class KeyTable:
    """A hash table with open addressing. A slot holds an entry's position, or 0 if it is free.

    The position does not need all bits of a slot, and the spare bits hold a part of the key's hash.
    So a search rarely has to read the entries of other keys, each of which would be a cache miss.

    An entry consists of an offset (relative to ``base_offset``), the length of the key, and the
    key. The table's memory comes from ``mmap``, so only the pages in use take up RAM. Those pages
    are returned to the system when the table is freed.

    Args:
        size: the maximum number of bytes to use. It must be at least ``size_for(0, 0)``.
        keys_max: the maximum number of keys that will be added. A low value makes the table
            smaller.

    Raises:
        OSError: there is not enough memory.
    """

    __slots__ = ("_base_offset", "_count", "_end", "_mask", "_memory", "_position_mask", "_slots")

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
        self._mask = slots - 1
        self._position_mask = (1 << size.bit_length()) - 1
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

    def put_all(self, offsets: dict[bytes, int]) -> None:
        """Add the keys, or change their offsets. The caller has checked ``has_room``."""
        slots, memory, until_pause = self._slots, self._memory, _KEYS_BETWEEN_PAUSES
        for key, offset in offsets.items():
            name = VARINTS[len(key)] + key
            packed: bytes = _pack_offset(offset - self._base_offset)
            slot, tag, at = self._slot_of(name)
            if at:
                memory[at - _OFFSET_BYTES : at] = packed
            else:
                start = self._end
                slots[slot] = tag + start + _OFFSET_BYTES
                self._end = start + _OFFSET_BYTES + len(name)
                memory[start : self._end] = packed + name
                self._count += 1
            until_pause -= 1
            if not until_pause:
                until_pause = _KEYS_BETWEEN_PAUSES
                let_other_threads_run()

    def get(self, key: bytes) -> int:
        """The offset of the key; -1 if it is not there."""
        _, _, at = self._slot_of(VARINTS[len(key)] + key)
        if not at:
            return -1
        delta: int = _unpack_offset(self._memory, at - _OFFSET_BYTES)[0]
        return self._base_offset + delta

    def are_latest(self, keys: list[bytes], offsets: list[int]) -> list[bool]:
        """Say for each key whether the table has no later offset than the one given."""
        return [offset >= self.get(key) for key, offset in zip(keys, offsets, strict=True)]

    def _slot_of(self, name: bytes) -> tuple[int, int, int]:
        """Find the slot for ``name``, which consists of a key's length followed by the key.

        Returns the number of the slot that has the key, or of the free slot where the key belongs.
        Also returns the bits of the key's hash that a slot stores, and the position of the key's
        entry (0 if there is none).

        Python seeds its hash at random, so clients cannot choose keys that collide. Only the choice
        of slot depends on the seed. In every run, the same keys fit, and lookups give the same
        results.
        """
        slots, mask, position_mask = self._slots, self._mask, self._position_mask
        hashed: i64 = hash(name)
        slot: i64 = hashed & mask
        tag: i64 = (hashed >> 32) & (BYTES_MAX - position_mask)
        stride: i64 = 0
        while True:
            content: i64 = slots[slot]
            at = content & position_mask
            if not at or (content - at == tag and self._memory[at : at + len(name)] == name):
                return slot, tag, at
            stride += 1
            slot = (slot + stride) & mask


def survivors(table: KeyTable | None, *, keep_tombstones: bool) -> Keep:
    """Return a filter for ``retain_records`` that keeps only the newest record of each key.

    A record is dropped if it has no key, or if ``table`` has its key at a later offset.
    """

    def keep(offset: int, key: bytes | None, is_tombstone: bool) -> bool:
        if key is None or (is_tombstone and not keep_tombstones):
            return False
        return table is None or offset >= table.get(key)

    return keep


def _slots_for(count: int) -> int:
    """Return the fewest slots (a power of two) that keep the load factor below 3/4."""
    return 1 << (4 * count // 3).bit_length()


def _entry_bytes(count: int, key_bytes: int) -> int:
    return count * (_OFFSET_BYTES + _LENGTH_BYTES_MAX) + key_bytes
