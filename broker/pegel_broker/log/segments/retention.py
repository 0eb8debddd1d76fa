"""Decides which old segments retention removes. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple


class SegmentFacts(NamedTuple):
    """The facts about a segment that retention needs.

    ``next_base`` is the base offset of the next segment, or the log end for the last segment.
    """

    next_base: int
    size: int
    largest_timestamp: int


def expired_segments(
    segments: Sequence[SegmentFacts],
    *,
    now_ms: int,
    log_start_offset: int,
    high_watermark: int,
    retention_ms: int,
    retention_bytes: int,
) -> int:
    """Return how many of the oldest ``segments`` to remove. Removal stops at the high watermark.

    A segment is removed if its newest record is older than ``retention_ms``, if the log would still
    have at least ``retention_bytes`` without the segment, or if the segment is below the log start
    offset. If either retention limit is -1, that limit does not apply.
    """
    excess = sum(s.size for s in segments) - retention_bytes if retention_bytes >= 0 else -1
    count = 0
    for segment in segments:
        if segment.next_base > high_watermark or segment.size == 0:
            break
        too_old = retention_ms >= 0 and now_ms - segment.largest_timestamp > retention_ms
        too_big = excess >= segment.size
        if not (too_old or too_big or segment.next_base <= log_start_offset):
            break
        excess -= segment.size
        count += 1
    return count


def removal_reason(segment: SegmentFacts, log_start_offset: int, oldest_ms: int | None) -> str:
    """Say why an expired segment is removed. ``oldest_ms`` is the oldest time that is retained."""
    if segment.next_base <= log_start_offset:
        return "log_start"
    if oldest_ms is not None and segment.largest_timestamp < oldest_ms:
        return "retention_time"
    return "retention_size"
