"""An immutable queue of numbered items: added at the end, dropped at the start, read from any.

Copying a reference touches its object, which is rarely in a cache. So most changes copy only the
newest or the oldest few items. This module is pure.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from typing import Any, Generic, TypeVar

BLOCK = 32

V = TypeVar("V")

_Block = tuple[tuple[int, Any], ...]


class Window(Generic[V]):
    """An immutable queue of items with ascending numbers. Two are equal if their items are."""

    __slots__ = ("_blocks", "_head", "_tail")

    def __init__(self, items: Iterable[tuple[int, V]] = ()) -> None:
        found = tuple(items)
        full = len(found) - len(found) % BLOCK
        # Full blocks, between two shorter ones.
        self._head: _Block = ()
        self._blocks = tuple(found[i : i + BLOCK] for i in range(0, full, BLOCK))
        self._tail: _Block = found[full:]

    def __len__(self) -> int:
        return len(self._head) + BLOCK * len(self._blocks) + len(self._tail)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Window):
            return NotImplemented
        return self is other or (len(self) == len(other) and [*self.items()] == [*other.items()])

    def __hash__(self) -> int:
        return len(self)  # immutable, so dataclasses accept it as a default

    def __repr__(self) -> str:
        return f"Window({len(self)} items)"

    def first(self) -> tuple[int, V]:
        """Raises `IndexError` if it is empty."""
        return (self._head or (self._blocks[0] if self._blocks else self._tail))[0]

    def items(self, low: int = 0) -> Iterator[tuple[int, V]]:
        """Those from number ``low`` on."""
        found: Iterable[_Block] = (self._tail,)  # usually, only the newest are wanted
        if not self._tail or low < self._tail[0][0]:
            start = bisect_left(self._blocks, low, key=lambda block: block[-1][0])
            found = (self._head, *self._blocks[start:], self._tail)
        for block in found:
            yield from block[bisect_left(block, (low,)) :]  # ``(low,)`` is before its item

    def with_last(self, number: int, value: V) -> Window[V]:
        """``number`` must be above all others."""
        tail = (*self._tail, (number, value))
        if len(tail) < BLOCK:
            return _window(self._head, self._blocks, tail)
        return _window(self._head, (*self._blocks, tail), ())

    def without_first(self) -> Window[V]:
        if self._head:
            return _window(self._head[1:], self._blocks, self._tail)
        if self._blocks:
            return _window(self._blocks[0][1:], self._blocks[1:], self._tail)
        return _window((), (), self._tail[1:])


def _window(head: _Block, blocks: tuple[_Block, ...], tail: _Block) -> Window[Any]:
    new: Window[Any] = Window.__new__(Window)
    new._head, new._blocks, new._tail = head, blocks, tail
    return new
