"""Kafka's mapping from a group or transactional id to a partition, so that its tools agree.

This module is pure.
"""

from __future__ import annotations


def java_string_hash(text: str) -> int:
    """Java's ``String.hashCode``: over UTF-16 code units, 32 bits, signed."""
    value = 0
    encoded = text.encode("utf-16-be", "surrogatepass")
    for high, low in zip(encoded[::2], encoded[1::2], strict=True):
        value = (31 * value + (high << 8 | low)) & 0xFFFFFFFF
    return value - (1 << 32) if value >= 1 << 31 else value


def partition_for(key: str, partitions: int) -> int:
    """The partition of the internal topic for a group or transactional id."""
    value = java_string_hash(key)
    # Like Kafka's Utils.abs: the one number without a positive counterpart becomes 0.
    return (0 if value == -(1 << 31) else abs(value)) % partitions
