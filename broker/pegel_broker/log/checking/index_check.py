"""Compares a segment's indexes with its batches. Pure."""

from __future__ import annotations

from pegel.protocol.record_batch.batch import BatchHeader
from pegel_broker.log.checkpoint_files import OFFSET_INDEX_SUFFIX, TIME_INDEX_SUFFIX
from pegel_broker.log.errors import CorruptLogError
from pegel_broker.log.segments.index import OFFSET_ENTRY, TIME_ENTRY
from pegel_broker.log.segments.segment import Segment


class IndexCheck:
    """Finds index entries that could mislead a lookup. Each method raises CorruptLogError.

    Indexes have no checksum, and which batches they list depends on settings and restarts. So the
    check only demands that what an entry says is true.
    """

    def __init__(self, segment: Segment, offsets: bytes, times: bytes) -> None:
        self._segment = segment
        self._offsets = offsets
        self._times = times
        self._offsets_at = self._times_at = 0  # the positions of the next entries
        # Bounds for the largest timestamp so far. They differ if a header lacks that timestamp.
        self._newest_min = self._newest_max = -1

    def on_batch(self, position: int, header: BatchHeader) -> None:
        """Check the entries up to this intact batch."""
        relative = header.last_offset - self._segment.base_offset
        self._newest_min = max(self._newest_min, header.max_timestamp)
        self._newest_max = max(self._newest_max, header.newest_ms)
        while self._offsets_at + OFFSET_ENTRY.size <= len(self._offsets):
            offset, indexed = OFFSET_ENTRY.unpack_from(self._offsets, self._offsets_at)
            if indexed >= position + header.size:
                break
            # An offset that is too high only makes a search start earlier.
            if indexed != position or offset < relative:
                raise self._damage(OFFSET_INDEX_SUFFIX, self._offsets_at)
            self._offsets_at += OFFSET_ENTRY.size
        while self._times_at + TIME_ENTRY.size <= len(self._times):
            timestamp, offset = TIME_ENTRY.unpack_from(self._times, self._times_at)
            if offset > relative:
                break
            if not self._newest_min <= timestamp <= self._newest_max:
                raise self._damage(TIME_INDEX_SUFFIX, self._times_at)
            self._times_at += TIME_ENTRY.size

    def on_end(self) -> None:
        """Check that no entry points beyond the segment's last batch."""
        if self._offsets_at < len(self._offsets):
            raise self._damage(OFFSET_INDEX_SUFFIX, self._offsets_at)
        if self._times_at < len(self._times):
            raise self._damage(TIME_INDEX_SUFFIX, self._times_at)

    def _damage(self, suffix: str, position: int) -> CorruptLogError:
        problem = "the index entry does not match the batches"
        return CorruptLogError(self._segment.path(suffix), position, problem)
