"""Bounds the memory that a directory's segments take, whatever the topics' settings are. Pure.

A small ``segment.bytes`` or ``segment.ms`` can end a segment with each batch. Beyond these bounds,
segments grow larger than those settings say, and no writer has to wait.
"""

from __future__ import annotations

from typing import Final

# A segment keeps its index and a copy of the producers' state in memory until its save is done.
SAVES_MAX: Final = 500
# What a closed segment keeps in memory, and the share of a node's memory for all of them.
_SEGMENT_BYTES: Final = 700
_SHARE_OF_MEMORY: Final = 1 / 8
# A segment of this size may always end, because the disk then limits the number of segments.
LARGE_SEGMENT_BYTES: Final = 64 << 20


class SegmentBudget:
    """``memory_bytes`` is the node's memory, if that is known.

    Attributes:
        saves: the saves that have begun, but are not done.
        closed: the closed segments. Deleted ones count until the next pass of retention.
    """

    __slots__ = ("_closed_max", "closed", "saves")

    def __init__(self, memory_bytes: int | None) -> None:
        self.saves = self.closed = 0
        memory = float("inf") if memory_bytes is None else float(memory_bytes)
        self._closed_max = memory * _SHARE_OF_MEMORY / _SEGMENT_BYTES

    @property
    def has_too_many_segments(self) -> bool:
        return self.closed >= self._closed_max

    def allows_end(self, segment_bytes: int) -> bool:
        """Whether a segment of this size may end because of its topic's settings."""
        is_tight = self.saves >= SAVES_MAX or self.has_too_many_segments
        return not is_tight or segment_bytes >= LARGE_SEGMENT_BYTES
