"""Finds the compacted topics that a backup has read so slowly that it may lack tombstones. Pure.

Compaction removes a key's value first, and its tombstone ``delete.retention.ms`` later. A backup
that has copied the value, and comes to the tombstone's offset only then, would revive the key.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from pegel.types import TopicPartition
from pegel_addons.backups.storage.batches import Seen, split


@dataclass(slots=True)
class _Read:
    """``is_late``: a gap came so late that a copied value's tombstone may have been there."""

    start: int
    end: int
    records: int = 0
    is_late: bool = False


@dataclass(slots=True)
class TombstoneWatch:
    """What this run has read of one copy of a compacted topic.

    ``safe_until_ms``: until then, the log keeps every tombstone that the copy needs.
    ``is_continued``: whether the copy also has records from an earlier run.
    """

    safe_until_ms: int
    is_continued: bool
    _reads: dict[TopicPartition, _Read] = field(default_factory=dict)

    def on_read(self, tp: TopicPartition, start: int, seen: Seen, now_ms: int) -> None:
        read = self._reads.setdefault(tp, _Read(start, start))
        if seen.gaps_end and now_ms >= self.safe_until_ms:
            read.is_late |= self.is_continued or read.records > 0
        read.end, read.records = seen.next_offset, read.records + record_count(seen)

    def to_count(self) -> dict[TopicPartition, tuple[int, int]]:
        """Return the offsets whose records have to be counted again for ``may_revive``."""
        reads = {} if self.is_continued else self._reads
        return {tp: (read.start, read.end) for tp, read in reads.items() if read.is_late}

    def may_revive(self, counts: Mapping[TopicPartition, int]) -> bool:
        """Whether a tombstone may be lacking. None is while the log has all the copied records."""
        return any(r.is_late and counts.get(tp) != r.records for tp, r in self._reads.items())


def record_count(seen: Seen) -> int:
    return sum(batch.header.record_count for part in seen.buffers for batch in split(part))
