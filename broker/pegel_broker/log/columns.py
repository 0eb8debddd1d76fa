"""Looks at one field of many fixed-size entries at once, without a Python object for each.

Indexes and producer snapshots have up to millions of entries. A loop over them in Python takes
seconds, and these functions take milliseconds. They work in slices, because a single call holds the
GIL throughout, and a long one would block the event loop's thread.
"""

from __future__ import annotations

import sys
from array import array
from collections.abc import Callable, Iterator, Sequence
from itertools import compress, count
from typing import Literal

_SLICE = 1 << 16


def column(
    data: bytes | bytearray, first: int, entry_size: int, entries: int, kind: Literal["i", "q"]
) -> array[int]:
    """Extract one big-endian integer from each entry in ``data``.

    ``entries`` is the number of entries, and ``entry_size`` is the size of each in bytes. The first
    integer is at byte ``first``. ``kind`` is ``"i"`` for int32 and ``"q"`` for int64.
    """
    values = array(kind)
    width = values.itemsize
    for start in range(0, entries, _SLICE):
        number = min(_SLICE, entries - start)
        at = first + start * entry_size
        gathered = bytearray(number * width)
        for byte in range(width):
            gathered[byte::width] = data[at + byte : at + number * entry_size : entry_size]
        values.frombytes(gathered)
    if sys.byteorder == "little":
        values.byteswap()
    return values


def positions_where(values: Sequence[int], holds: Callable[[int], bool]) -> Iterator[int]:
    """The positions of the values for which ``holds`` is true, in order."""
    for start in range(0, len(values), _SLICE):
        yield from compress(count(start), map(holds, values[start : start + _SLICE]))


def positions_after(values: Sequence[int], holds: Callable[[int, int], bool]) -> Iterator[int]:
    """Yield, in order, each position ``i`` at which ``holds(values[i - 1], values[i])`` is true."""
    for start in range(1, len(values), _SLICE):
        before, these = values[start - 1 : start + _SLICE], values[start : start + _SLICE]
        yield from compress(count(start), map(holds, before, these))


def ordered_prefix(values: Sequence[int], is_wrong: Callable[[int, int], bool]) -> int:
    """Return how many values at the start of ``values`` are in order.

    The first value for which ``is_wrong(previous, value)`` is true ends the count.
    """
    return next(positions_after(values, is_wrong), len(values))
