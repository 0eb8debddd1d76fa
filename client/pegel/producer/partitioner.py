"""Chooses partitions: by key hash like every Kafka client, or sticky for records without a key.

The hash is Kafka's own variant of murmur2 (``Utils.murmur2``), so that clients in any language
write a key to the same partition. This module is pure.
"""

from __future__ import annotations

import random
from collections import deque
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final
from zlib import crc32

from pegel.arguments.integers import as_int
from pegel.protocol.record_batch.kernel import group_indexes, murmur2_partitions

if TYPE_CHECKING:  # an ``int`` for Python; compiled, it is a machine word
    from mypy_extensions import i64

_SEED: Final = 0x9747B28C
_M: Final = 0x5BD1E995
_MASK: Final = 0xFFFFFFFF
# Keys whose hash is cached: hashing in Python takes microseconds, and keys repeat.
_REMEMBERED_KEYS: Final = 16384
STAY = 0.01


def murmur2(data: bytes) -> int:
    """Kafka's 32-bit murmur2, as an unsigned number."""
    length = len(data)
    h: i64 = (_SEED ^ length) & _MASK
    whole = length & ~3
    for i in range(0, whole, 4):
        k: i64 = data[i] + 256 * (data[i + 1] + 256 * (data[i + 2] + 256 * data[i + 3]))
        k = k * _M & _MASK
        k = (k ^ (k >> 24)) * _M & _MASK
        h = (h * _M & _MASK) ^ k
    if whole != length:
        k = 0
        for i in range(length - 1, whole - 1, -1):
            k = 256 * k + data[i]
        h = (h ^ k) * _M & _MASK
    h = (h ^ (h >> 13)) * _M & _MASK
    return h ^ (h >> 15)


class KeyPartitioner:
    """Chooses the partition of a key; ``None`` if any will do."""

    def __init__(self, choose: Callable[[bytes, int], object]) -> None:
        self._choose = choose

    def partition(self, key: bytes, partitions: int) -> int | None:
        """The partition for ``key``, out of ``partitions``.

        Raises:
            ValueError: the user's function returned something else.
        """
        chosen = self._choose(key, partitions)
        if chosen is None or (type(chosen) is int and 0 <= chosen < partitions):
            return chosen
        number = as_int(chosen)
        if type(number) is int and 0 <= number < partitions:
            return number
        raise ValueError(
            f"the partitioner chose {chosen!r} for the key {key!r:.100}, which is not one of "
            f"{partitions} partitions, counted from 0"
        )

    def partitions(self, keys: Sequence[bytes | None], partitions: int) -> list[int | None]:
        """The partition for each key; ``None`` where there is no key."""
        return [None if key is None else self.partition(key, partitions) for key in keys]


class Murmur2Partitioner(KeyPartitioner):
    """Hashes keys as Kafka's Java producer does. Caches hashes, which are slow in Python."""

    def __init__(self) -> None:
        self._hashes: dict[bytes, int] = {}

    def partition(self, key: bytes, partitions: int) -> int:
        hashed = self._hashes.get(key)
        if hashed is None:
            if len(self._hashes) >= _REMEMBERED_KEYS:
                self._hashes.clear()
            hashed = murmur2(key) & 0x7FFFFFFF
            self._hashes[key] = hashed
        return hashed % partitions

    def partitions(self, keys: Sequence[bytes | None], partitions: int) -> list[int | None]:
        return murmur2_partitions(list(keys), partitions)


def grouped(targets: Sequence[int | None], first: int = 0) -> dict[int | None, list[int]]:
    """The indexes of the records, from ``first`` on, for each partition, or for any (``None``)."""
    return group_indexes(list(targets), first)


def _crc32(key: bytes, partitions: int) -> int | None:
    """Hash like librdkafka's default, ``consistent_random``, which ignores empty keys."""
    return crc32(key) % partitions if key else None


def key_partitioner(name: str | Callable[[bytes, int], int]) -> KeyPartitioner:
    """Return the partitioner for the producer's option, which is a name or a function."""
    if callable(name):
        return KeyPartitioner(name)
    return KeyPartitioner(_crc32) if name == "crc32" else Murmur2Partitioner()


class StickyPartitioner:
    """Fills one partition's batch with records without a key, then moves on to another (KIP-480).

    Each producer visits the partitions of a topic in its own repeating order. So each partition
    gets its share, and the batches of one large call go to as many partitions as there are batches.
    Partitions without a leader are skipped, as in Kafka's producer, because the others can take the
    records at once.

    A caller that waits for each record before sending the next would wake up a different broker
    every time, which takes 50% longer. Such records stay with one partition for ``STAY`` seconds,
    as in librdkafka.

    Args:
        leader: returns the leader of a topic's partition, or ``None``.
    """

    def __init__(self, rng: random.Random, leader: Callable[[str, int], object | None]) -> None:
        self._random, self._leader = rng, leader
        self._orders: dict[str, deque[int]] = {}  # the partition being filled comes first
        self._stay_until: dict[str, float] = {}

    def partition(self, topic: str, partitions: int, now: float) -> int:
        """The partition being filled now; ``now`` is in seconds, on any clock."""
        order = self._orders.get(topic)
        if order is None or len(order) != partitions:
            return self.switch(topic, partitions, now)
        return order[0]

    def may_stay(self, topic: str, now: float) -> bool:
        """Whether the current partition may get the next record too, if it has nothing else."""
        return now < self._stay_until[topic]

    def switch(self, topic: str, partitions: int, now: float) -> int:
        """Move on to another partition: the current one's batch was closed."""
        order = self._orders.get(topic)
        if order is None or len(order) != partitions:
            order = self._orders[topic] = deque(self._random.sample(range(partitions), partitions))
        for _ in range(partitions):
            order.rotate(-1)
            if self._leader(topic, order[0]) is not None:
                break
        else:  # none has a leader: still give each its share
            order.rotate(-1)
        self._stay_until[topic] = now + STAY
        return order[0]
