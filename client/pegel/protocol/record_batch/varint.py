"""Variable-length integers with zigzag encoding, the number format within records (KIP-98)."""

from __future__ import annotations

import functools

# Most lengths and deltas in a batch are smaller, so they can be looked up.
TABLE_SIZE = 16_384


def encode(value: int) -> bytes:
    """``value`` with zigzag encoding, lowest seven bits first."""
    folded = (value << 1) ^ (value >> 63)
    out = bytearray()
    while folded > 0x7F:
        out.append((folded & 0x7F) | 0x80)
        folded >>= 7
    out.append(folded)
    return bytes(out)


def size(value: int) -> int:
    """The number of bytes in ``encode(value)``."""
    folded = (value << 1) ^ (value >> 63)
    return max(1, (folded.bit_length() + 6) // 7)


class VarintTable(dict[int, bytes]):
    """Encodings by value; caches only those below ``TABLE_SIZE``, so that it stays small."""

    def __missing__(self, value: int) -> bytes:
        encoded = encode(value)
        if 0 <= value < TABLE_SIZE:
            self[value] = encoded
        return encoded


VARINTS = VarintTable({-1: encode(-1)})


@functools.cache
def small_varints() -> list[bytes]:
    """The encodings of the numbers from 0 on; computed for the first batch, not on import."""
    return [VARINTS[i] for i in range(TABLE_SIZE)]


def offset_deltas(start: int, end: int) -> list[bytes]:
    """The encodings of the numbers from ``start`` up to, but not including, ``end``."""
    return small_varints()[start:end] + [VARINTS[i] for i in range(max(start, TABLE_SIZE), end)]


def decode(buffer: bytes | bytearray | memoryview, position: int) -> tuple[int, int]:
    """The number at ``position``, and the position after it.

    Raises:
        IndexError: the buffer ends within the number.
        ValueError: longer than the ten bytes that 64 bits can take.
    """
    byte = buffer[position]
    if byte < 0x80:
        return (byte >> 1) ^ -(byte & 1), position + 1
    folded = byte & 0x7F
    byte = buffer[position + 1]
    if byte < 0x80:  # lengths of most keys and values
        folded |= byte << 7
        return (folded >> 1) ^ -(folded & 1), position + 2
    for shift in range(7, 70, 7):
        position += 1
        byte = buffer[position]
        folded |= (byte & 0x7F) << shift
        if byte < 0x80:
            return (folded >> 1) ^ -(folded & 1), position + 1
    raise ValueError("a variable-length integer is longer than ten bytes")
