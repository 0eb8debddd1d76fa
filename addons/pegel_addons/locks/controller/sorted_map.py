"""An immutable map in the order of its keys; a change copies a small part of it. Pure.

The items are in blocks of limited size, so that a change of a map with 10,000 items copies some
hundred references instead of all of them. Everything else is shared with the map before.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from typing import Any, Generic, Protocol, TypeVar

# Items in a block; a full one is split. Neighbours that fit into half a block are joined.
BLOCK_MAX = 128


class _Ordered(Protocol):
    def __lt__(self, other: Any, /) -> bool: ...


K = TypeVar("K", bound=_Ordered)
V = TypeVar("V")

_Block = tuple[tuple[Any, ...], tuple[Any, ...]]  # keys in ascending order, and their values


class SortedMap(Generic[K, V]):
    """An immutable sorted map. Two maps are equal if their items are."""

    __slots__ = ("_blocks", "_firsts", "_size")

    def __init__(self, items: Iterable[tuple[K, V]] = ()) -> None:
        """``items`` need not be in order; the last value of a key counts."""
        found = sorted(dict(items).items(), key=lambda item: item[0])
        self._blocks: tuple[_Block, ...] = tuple(
            (tuple([k for k, _ in part]), tuple([v for _, v in part]))
            for part in (found[i : i + BLOCK_MAX] for i in range(0, len(found), BLOCK_MAX))
        )
        self._firsts: tuple[Any, ...] = tuple(keys[0] for keys, _ in self._blocks)
        self._size = len(found)

    def __len__(self) -> int:
        return self._size

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, SortedMap):
            return NotImplemented
        if self._blocks is other._blocks:
            return True
        return self._size == other._size and all(
            a == b for a, b in zip(self.items(), other.items(), strict=True)
        )

    def __hash__(self) -> int:
        return self._size  # immutable, so dataclasses accept it as a default

    def __repr__(self) -> str:
        return f"SortedMap({self._size} items)"

    def get(self, key: K) -> V | None:
        keys, values = self._blocks[self._place(key)] if self._blocks else ((), ())
        at = bisect_left(keys, key)
        return values[at] if at < len(keys) and keys[at] == key else None

    def items(self, low: K | None = None, high: K | None = None) -> Iterator[tuple[K, V]]:
        """Items from ``low`` up to ``high`` (exclusive), in order; None: no limit."""
        if not self._blocks:
            return
        start = 0 if low is None else self._place(low)
        for keys, values in self._blocks[start:]:
            first = 0 if low is None or keys[0] >= low else bisect_left(keys, low)
            if high is None or keys[-1] < high:
                yield from zip(keys[first:], values[first:], strict=True)
                continue
            last = bisect_left(keys, high)
            yield from zip(keys[first:last], values[first:last], strict=True)
            return

    def keys(self) -> Iterator[K]:
        """In order."""
        for keys, _ in self._blocks:
            yield from keys

    def values(self) -> Iterator[V]:
        """In the order of the keys."""
        for _, values in self._blocks:
            yield from values

    def first(self) -> tuple[K, V]:
        """Raises `IndexError` if it is empty."""
        keys, values = self._blocks[0]
        return keys[0], values[0]

    def with_item(self, key: K, value: V) -> SortedMap[K, V]:
        """The map with this value for ``key``."""
        if not self._blocks:
            return SortedMap([(key, value)])
        place = self._place(key)
        keys, values = self._blocks[place]
        at = bisect_left(keys, key)
        if at < len(keys) and keys[at] == key:
            block = keys, (*values[:at], value, *values[at + 1 :])
            return self._replaced(place, place + 1, (block,), self._size)
        keys = (*keys[:at], key, *keys[at:])
        values = (*values[:at], value, *values[at:])
        if len(keys) <= BLOCK_MAX:
            return self._replaced(place, place + 1, ((keys, values),), self._size + 1)
        half = len(keys) // 2
        parts = (keys[:half], values[:half]), (keys[half:], values[half:])
        return self._replaced(place, place + 1, parts, self._size + 1)

    def without(self, key: K) -> SortedMap[K, V]:
        """The map without ``key``; the same one if it does not have it."""
        if not self._blocks:
            return self
        place = self._place(key)
        keys, values = self._blocks[place]
        at = bisect_left(keys, key)
        if at == len(keys) or keys[at] != key:
            return self
        keys, values = keys[:at] + keys[at + 1 :], values[:at] + values[at + 1 :]
        end = place + 1
        if end < len(self._blocks) and len(keys) + len(self._blocks[end][0]) <= BLOCK_MAX // 2:
            keys, values = keys + self._blocks[end][0], values + self._blocks[end][1]
            end += 1
        blocks = ((keys, values),) if keys else ()
        return self._replaced(place, end, blocks, self._size - 1)

    def _place(self, key: K) -> int:
        """The block that has ``key``, or would have it."""
        return max(0, bisect_right(self._firsts, key) - 1)

    def _replaced(
        self, start: int, end: int, blocks: tuple[_Block, ...], size: int
    ) -> SortedMap[K, V]:
        new: SortedMap[K, V] = SortedMap.__new__(SortedMap)
        new._blocks = self._blocks[:start] + blocks + self._blocks[end:]
        firsts = tuple([keys[0] for keys, _ in blocks])
        if firsts == self._firsts[start:end]:
            new._firsts = self._firsts
        else:
            new._firsts = self._firsts[:start] + firsts + self._firsts[end:]
        new._size = size
        return new
