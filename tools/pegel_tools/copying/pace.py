"""Keeps the average speed of copying below a limit, and tells how far it is."""

from __future__ import annotations

from dataclasses import dataclass


class Pace:
    """Bytes per second; ``None`` is no limit. Times are monotonic, in seconds."""

    def __init__(self, limit: float | None) -> None:
        self._limit = limit
        self._free_at = 0.0

    def pause(self, now: float, size: int) -> float:
        """Seconds to wait after ``size`` bytes."""
        if self._limit is None:
            return 0.0
        self._free_at = max(self._free_at, now) + size / self._limit
        return self._free_at - now


@dataclass(slots=True)
class Progress:
    """Offsets to copy, and how much was copied."""

    offsets_total: int = 0
    offsets_done: int = 0
    bytes_done: int = 0
