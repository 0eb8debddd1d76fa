"""A hash table from keys to offsets that is packed into a fixed number of bytes.

A ``dict`` takes about 180 bytes for a short key; this takes the key's length and about 11 bytes.
Keys are stored and compared whole. Apache Kafka stores their MD5 digests, so it removes a record if
another key has the same digest; here, equal hashes only cost time.

Compaction calls it for every record, so it is one of the modules that mypyc compiles.
"""

from __future__ import annotations

import mmap
from struct import Struct
from typing import Final

from pegel.protocol.mypyc_support import let_other_threads_run
from pegel.protocol.record_batch.retain import Keep
from pegel.protocol.record_batch.varint import VARINTS

# Positions and offsets have 32 bits.
BYTES_MAX: Final = 0xFFFFFFFF
OFFSET_DELTA_MAX: Final = 0xFFFFFFFF
_OFFSET: Final = Struct("I")
_pack_offset: Final = _OFFSET.pack
_unpack_offset: Final = _OFFSET.unpack_from
_SLOT_BYTES: Final = 4
_OFFSET_BYTES: Final = 4
# Allowed for the length of a key, when it is checked whether keys fit.
_LENGTH_BYTES_MAX: Final = 5
_KEYS_BETWEEN_PAUSES: Final = 512


class KeyTable:
    """Open addressing: each slot holds the position of an entry, or 0 if it is free.

    An entry is an offset (relative to ``base_offset``), the length of the key, and the key. The
    memory is mapped, so only the pages in use count, and they return to the system with the table.

    Args:
        size: at most this many bytes are used; at least ``size_for(0, 0)``.
        keys_max: no more keys will be added. It makes the table smaller if there are few.

    Raises:
        OSError: there is not enough memory.
    """

    __slots__ = ("_base_offset", "_count", "_end", "_mask", "_memory", "_slots")

    def __init__(self, size: int, keys_max: int, base_offset: int) -> None:
        size = min(size, BYTES_MAX)
        # A power of two, so that probing reaches every slot. They take up to a third of the size.
        slots = min(1 << (size // (3 * _SLOT_BYTES)).bit_length() - 1, _slots_for(keys_max))
        self._base_offset = base_offset
        self._memory = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE)
        self._slots = memoryview(self._memory)[: slots * _SLOT_BYTES].cast("I")
        self._mask = slots - 1
        self._count = 0
        self._end = slots * _SLOT_BYTES  # of the entries, which follow the slots

    @staticmethod
    def size_for(count: int, key_bytes: int) -> int:
        """A size with which ``count`` keys of ``key_bytes`` bytes in all are certain to fit."""
        slot_bytes = _slots_for(count) * _SLOT_BYTES
        return max(3 * slot_bytes, 2 * _entry_bytes(count, key_bytes))

    def __len__(self) -> int:
        return self._count

    def has_room(self, count: int, key_bytes: int, last_offset: int) -> bool:
        """Whether ``count`` new keys of ``key_bytes`` bytes in all, up to this offset, fit."""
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
            slot, at = self._slot_of(name)
            if at:
                memory[at - _OFFSET_BYTES : at] = packed
            else:
                start = self._end
                slots[slot] = start + _OFFSET_BYTES
                self._end = start + _OFFSET_BYTES + len(name)
                memory[start : self._end] = packed + name
                self._count += 1
            until_pause -= 1
            if not until_pause:
                until_pause = _KEYS_BETWEEN_PAUSES
                let_other_threads_run()

    def get(self, key: bytes) -> int:
        """The offset of the key; -1 if it is not there."""
        _, at = self._slot_of(VARINTS[len(key)] + key)
        if not at:
            return -1
        delta: int = _unpack_offset(self._memory, at - _OFFSET_BYTES)[0]
        return self._base_offset + delta

    def _slot_of(self, name: bytes) -> tuple[int, int]:
        """The slot with this length and key, or the free one in which it belongs, and its content.

        Python seeds its hash at random, so clients cannot choose keys that collide. Only the slot
        depends on it: what fits and what is found is the same in every run.
        """
        slots, memory, mask, size = self._slots, self._memory, self._mask, len(name)
        slot, stride = hash(name) & mask, 0
        while (at := slots[slot]) and memory[at : at + size] != name:
            stride += 1
            slot = (slot + stride) & mask
        return slot, at


def survivors(table: KeyTable | None, *, keep_tombstones: bool) -> Keep:
    """A filter for ``retain_records``: records with a key that ``table`` has at no later offset."""

    def keep(offset: int, key: bytes | None, is_tombstone: bool) -> bool:
        if key is None or (is_tombstone and not keep_tombstones):
            return False
        return table is None or offset >= table.get(key)

    return keep


def _slots_for(count: int) -> int:
    """The power of two that ``count`` keys fill to less than three quarters."""
    return 1 << (4 * count // 3).bit_length()


def _entry_bytes(count: int, key_bytes: int) -> int:
    return count * (_OFFSET_BYTES + _LENGTH_BYTES_MAX) + key_bytes
