"""The loops over compaction's hash table of keys, in Python. Pure.

Tests require the same results and the same table from ``key_table.c``, so change both files
together. The caller owns the table's memory, and decides what fits into it.

A table consists of ``slots`` and ``entries``, which has less than 4 GiB. An entry is an offset
delta of 32 bits, followed by the key's length as a varint, and the key. The slots have 32 bits
each, and their number is a power of two, so that probing reaches every slot. A free slot is 0. Any
other slot has the position of a key's length, and its spare bits hold a part of the key's hash.
So a search rarely has to read the entries of other keys, each of which would be a cache miss.

Keys are compared whole, so equal hashes only cost time. Python seeds its hash at random, so clients
cannot choose keys that collide. Only the choice of slot depends on the seed: in every run, the same
keys fit, and lookups give the same results.
"""

from __future__ import annotations

from mmap import mmap
from struct import Struct
from typing import Final

from pegel.protocol.record_batch.varint import VARINTS

_UINT32_MAX: Final = 0xFFFFFFFF
_pack_delta: Final = Struct("I").pack
_unpack_delta: Final = Struct("I").unpack_from
_DELTA_BYTES: Final = 4


def put_keys(
    entries: mmap,
    slots: memoryview,
    keys: list[bytes],
    offsets: list[int],
    base_offset: int,
    end: int,
    /,
) -> tuple[int, int]:
    """Add the keys, or change their offsets. If a key is repeated, its last offset counts.

    New entries are written from position ``end`` on. Returns the position after them, and their
    number.

    Raises:
        ValueError: the keys or offsets do not fit. Some of the keys may have been added.
    """
    if offsets and not base_offset <= min(offsets) <= max(offsets) <= base_offset + _UINT32_MAX:
        raise ValueError("an offset does not fit into the table")
    size, added = len(entries), 0
    position_mask = (1 << len(entries).bit_length()) - 1
    for key, offset in dict(zip(keys, offsets, strict=True)).items():
        delta = _pack_delta(offset - base_offset)
        slot, tag, at = _search(entries, slots, position_mask, key)
        if at:
            entries[at - _DELTA_BYTES : at] = delta
            continue
        entry = delta + VARINTS[len(key)] + key
        start, end = end, end + len(entry)
        if start < 0 or end > size:
            raise ValueError("a key does not fit into the table")
        entries[start:end] = entry
        slots[slot] = tag + start + _DELTA_BYTES
        added += 1
    return end, added


def find_key(entries: mmap, slots: memoryview, key: bytes, /) -> int:
    """Return the key's offset delta, or -1 if the table lacks the key.

    Raises:
        ValueError: the table has no free slot.
    """
    # This repeats ``_search``, because one more call for each record would be noticeable.
    hashed, mask, position_mask = hash(key), len(slots) - 1, (1 << len(entries).bit_length()) - 1
    slot, stride = hashed & mask, 0
    while stride <= mask:
        content = slots[slot]
        at = content & position_mask
        if at < _DELTA_BYTES:
            return -1
        if content - at == (hashed >> 32) & (_UINT32_MAX - position_mask):
            name = VARINTS[len(key)] + key
            if entries[at : at + len(name)] == name:
                delta: int = _unpack_delta(entries, at - _DELTA_BYTES)[0]
                return delta
        stride += 1
        slot = (slot + stride) & mask
    raise ValueError("the table has no free slot")


def are_latest(
    entries: mmap, slots: memoryview, keys: list[bytes], offsets: list[int], base_offset: int, /
) -> bytes:
    """Return a byte for each key: 0 if the table has a later offset than the one given, else 1.

    Raises:
        ValueError: the table has no free slot.
    """
    position_mask = (1 << len(entries).bit_length()) - 1
    latest = bytearray()
    for key, offset in zip(keys, offsets, strict=True):
        _, _, at = _search(entries, slots, position_mask, key)
        latest.append(
            not at or offset >= base_offset + _unpack_delta(entries, at - _DELTA_BYTES)[0]
        )
    return bytes(latest)


def _search(
    entries: mmap, slots: memoryview, position_mask: int, key: bytes
) -> tuple[int, int, int]:
    """Find the slot that has the key, or the free slot where the key belongs.

    Returns the number of that slot, the bits of the key's hash that a slot stores, and the position
    in the slot (0 if the slot is free). ``position_mask`` has the bits that positions need.
    """
    hashed, mask = hash(key), len(slots) - 1
    slot, tag = hashed & mask, (hashed >> 32) & (_UINT32_MAX - position_mask)
    stride = 0
    while stride <= mask:
        content = slots[slot]
        at = content & position_mask
        if at < _DELTA_BYTES:
            return slot, tag, 0
        if content - at == tag:
            name = VARINTS[len(key)] + key
            if entries[at : at + len(name)] == name:
                return slot, tag, at
        stride += 1
        slot = (slot + stride) & mask
    raise ValueError("the table has no free slot")
