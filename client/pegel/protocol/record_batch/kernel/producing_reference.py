"""The producer's loops over records, in Python. Pure.

Tests require the same results from ``producing.c``, so change both files together.
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from itertools import repeat
from typing import Final

from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel.protocol.record_batch.varint import TABLE_SIZE, VARINTS, offset_deltas, small_varints

_NULL: Final = b"\x01"  # a length of -1, in zigzag encoding
# A join takes 80 bytes for each piece; so many fit into the processor's cache.
_JOINED_AT_ONCE: Final = 400
_SEED: Final = 0x9747B28C
_M: Final = 0x5BD1E995
_MASK: Final = 0xFFFFFFFF


def cut_lines(
    lines: list[bytes], separator: bytes, /
) -> tuple[list[bytes | None], list[bytes | None], int]:
    """Cut each line at its first separator.

    Returns the keys, the values, and how many lines have no separator; these have None for both.
    """
    keys: list[bytes | None] = []
    values: list[bytes | None] = []
    for line in lines:
        key, found, value = line.partition(separator)
        keys.append(key if found else None)
        values.append(value if found else None)
    return keys, values, keys.count(None)


def pair_sizes(
    values: list[bytes | None], keys: list[bytes | None] | None, overhead: int, /
) -> list[int]:
    """Return the bytes of each value and its key, plus ``overhead``."""
    pairs = zip(values, repeat(None) if keys is None else keys, strict=False)
    return [overhead + len(value or b"") + len(key or b"") for value, key in pairs]


def join_records(
    values: list[bytes | None], keys: list[bytes | None], headers: list[bytes], times: list[int], /
) -> bytearray:
    """Encode one or more records, behind room for a batch's header; ``headers`` are encoded."""
    small, known = small_varints(), TABLE_SIZE
    batch = bytearray(HEADER_SIZE)  # inserting the header later would copy everything
    pieces: list[bytes] = []
    base_time = last_time = times[0]
    stamp = b"\x00\x00"  # attributes and timestamp delta
    offsets = offset_deltas(0, len(values))
    for offset, time, key, value, tail in zip(offsets, times, keys, values, headers):  # noqa: B905
        if time != last_time:
            last_time, stamp = time, b"\x00" + VARINTS[time - base_time]
        if key is None:
            key_length, key_size = _NULL, 0
        else:
            key_size = len(key)
            key_length = small[key_size] if key_size < known else VARINTS[key_size]
        if value is None:
            value_length, value_size = _NULL, 0
        else:
            value_size = len(value)
            value_length = small[value_size] if value_size < known else VARINTS[value_size]
        size = len(stamp) + len(offset) + len(key_length) + len(value_length) + len(tail)
        size += key_size + value_size
        pieces.append(small[size] if size < known else VARINTS[size])
        pieces.append(stamp)
        pieces.append(offset)
        pieces.append(key_length)
        if key is not None:
            pieces.append(key)
        pieces.append(value_length)
        if value is not None:
            pieces.append(value)
        pieces.append(tail)
        if len(pieces) > _JOINED_AT_ONCE:
            batch += b"".join(pieces)
            pieces = []
    batch += b"".join(pieces)
    return batch


def group_indexes(targets: list[int | None], first: int, /) -> dict[int | None, list[int]]:
    """Return the indexes at which each target occurs, counted from ``first``."""
    groups: dict[int | None, list[int]] = {}
    for index, target in enumerate(targets, first):
        try:
            groups[target].append(index)
        except KeyError:
            groups[target] = [index]
    return groups


def murmur2_partitions(keys: list[bytes | None], partitions: int, /) -> list[int | None]:
    """Return the partition that Kafka's Java producer chooses for each key; None for null."""
    by_length: dict[int, list[bytes]] = {}
    for key in set(keys):
        if key is not None:
            by_length.setdefault(len(key), []).append(key)
    chosen: dict[bytes | None, int] = {}
    for alike in by_length.values():
        found = [(hashed & 0x7FFFFFFF) % partitions for hashed in _murmur2_of_many(alike)]
        chosen.update(zip(alike, found, strict=True))
    return list(map(chosen.get, keys))


def _murmur2_of_many(keys: Sequence[bytes]) -> tuple[int, ...]:
    """Hash keys that all have the same length, at a tenth of the cost of hashing each.

    Computes all hashes at once, in one large integer with 64 bits for each: the product of two
    32-bit numbers never reaches its neighbour.
    """
    count, length, joined = len(keys), len(keys[0]), b"".join(keys)
    ones = int.from_bytes((b"\x01" + bytes(7)) * count, "little")
    mask = ones * _MASK

    def column(start: int, end: int) -> int:
        """Return the bytes from ``start`` to ``end`` of each key, as little-endian numbers."""
        lanes = bytearray(8 * count)
        for i in range(start, end):
            lanes[i - start :: 8] = joined[i::length]
        return int.from_bytes(lanes, "little")

    h = ones * ((_SEED ^ length) & _MASK)
    whole = length & ~3
    for i in range(0, whole, 4):
        k = column(i, i + 4) * _M & mask
        k = (k ^ (k >> 24 & mask)) * _M & mask
        h = (h * _M & mask) ^ k
    if whole != length:
        h = (h ^ column(whole, length)) * _M & mask
    h = (h ^ (h >> 13 & mask)) * _M & mask
    h ^= h >> 15 & mask
    return struct.unpack(f"<{count}Q", h.to_bytes(8 * count, "little"))
