"""The records of one call as columns, from which those for a partition or a batch are taken."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from operator import itemgetter
from typing import Any, NamedTuple

from pegel.types import Headers


class Columns(NamedTuple):
    """Records that have been checked; ``sizes`` are upper bounds of their encoded sizes."""

    values: Sequence[bytes | None]
    keys: Sequence[bytes | None] | None
    headers: Sequence[Headers] | None
    timestamps: Sequence[int] | int
    sizes: Sequence[int]

    def part(self, start: int, stop: int) -> Columns:
        """Consecutive records."""
        if start == 0 and stop >= len(self.values):
            return self
        return self._taken(itemgetter(slice(start, stop)))

    def pick(self, indexes: Sequence[int]) -> Columns:
        """The records with these indexes, which are ascending; there is at least one."""
        if indexes[-1] - indexes[0] < len(indexes):
            return self.part(indexes[0], indexes[-1] + 1)
        return self._taken(itemgetter(*indexes))

    def _taken(self, take: Callable[[Sequence[Any]], Any]) -> Columns:
        values, keys, headers, timestamps, sizes = self
        return Columns(
            take(values),
            None if keys is None else take(keys),
            None if headers is None else take(headers),
            timestamps if isinstance(timestamps, int) else take(timestamps),
            take(sizes),
        )
