"""How fast offsets advance, measured between the moments at which they were collected.

Prometheus cannot compute this well. It samples at other moments than the offsets are collected,
which makes a steady rate alternate, and it takes a rewind for the restart of a counter.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Hashable, Mapping
from typing import Generic, TypeVar

# Intervals between collections over which a speed is averaged. Consumers commit at their own
# beat, so one interval may see two commits and the next none.
INTERVALS = 4

Key = TypeVar("Key", bound=Hashable)


class Speeds(Generic[Key]):
    """The speeds of topics or groups. A rewind, or a partition's first offset, is no progress."""

    def __init__(self) -> None:
        self._offsets: dict[Key, Mapping[int, int]] = {}
        # The times of the last collections, and the progress until each.
        self._progress: dict[Key, deque[tuple[float, int]]] = {}

    def note(self, key: Key, offsets: Mapping[int, int], now: float) -> float | None:
        """Take the offsets by partition, and return records per second; None the first time."""
        before = self._offsets.get(key, {})
        self._offsets[key] = {**before, **offsets}
        progress = self._progress.setdefault(key, deque(maxlen=INTERVALS + 1))
        total = progress[-1][1] if progress else 0
        total += sum([max(0, at - before.get(number, at)) for number, at in offsets.items()])
        progress.append((now, total))
        since, total_then = progress[0]
        return (total - total_then) / (now - since) if now > since else None

    def keep(self, keys: Mapping[Key, object]) -> None:
        """Forget all other keys."""
        for key in self._offsets.keys() - keys.keys():
            del self._offsets[key], self._progress[key]
