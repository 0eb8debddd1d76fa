"""Tracks which numbered records each group has read, and tells lost records from late ones."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass


class GroupReading:
    """What the members of one group have read, of records with numbers below ``count``.

    ``starts`` has the offset at which the group begins in each partition; by default 0.

    Attributes:
        seen: 1 for each number that was read.
        doubled: records that were found at a second offset.
        skipped: offsets that the log no longer had when the group got there.
    """

    def __init__(self, count: int, starts: Mapping[int, int] | None = None) -> None:
        self.seen = bytearray(count)
        self.doubled = self.skipped = 0
        self._positions: Counter[int] = Counter(starts)

    def take(self, partition: int, offset: int, number: int) -> bool:
        """Note a record, and return whether the group reads it for the first time."""
        position = self._positions[partition]
        if offset >= position:  # otherwise a new owner repeats what was not committed
            self._positions[partition] = offset + 1
            self.skipped += offset - position
            self.doubled += self.seen[number]
        is_new = not self.seen[number]
        self.seen[number] = 1
        return is_new

    def skip_to(self, starts: Mapping[int, int]) -> None:
        """Count the unread offsets below the start of each log as skipped."""
        for partition, start in starts.items():
            gone = max(0, start - self._positions[partition])
            self.skipped += gone
            self._positions[partition] += gone

    def has_reached(self, ends: Mapping[int, int]) -> bool:
        return all(self._positions[partition] >= end for partition, end in ends.items())

    def lacks(self, written: bytearray) -> int:
        """Count the records that are marked in ``written``, but were not read."""
        return (int.from_bytes(written) & ~int.from_bytes(self.seen)).bit_count()


@dataclass(slots=True)
class Missing:
    """Records that were written but not read, for the group that lacks the most.

    Attributes:
        lost: the group has read the whole log, and they were not there.
        unread: the group has not reached the end of the log.
        deleted: retention or compaction was faster than the group.
    """

    lost: int = 0
    unread: int = 0
    deleted: int = 0


def missing(
    written: bytearray, groups: Sequence[GroupReading], ends: Mapping[int, int], *, deletes: bool
) -> Missing:
    """``deletes``: the topic is compacted, or retention has removed a part of it."""
    found = Missing()
    for group in groups:
        lacking = group.lacks(written)
        deleted = min(lacking, group.skipped) if deletes else 0
        found.deleted = max(found.deleted, deleted)
        if group.has_reached(ends):
            found.lost = max(found.lost, lacking - deleted)
        else:
            found.unread = max(found.unread, lacking - deleted)
    return found
