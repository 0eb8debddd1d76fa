"""Finds records by timestamp, for ListOffsets (KIP-734 for the largest timestamp)."""

from __future__ import annotations

import asyncio
from functools import partial
from operator import attrgetter

from pegel.protocol.record_batch.batch import HEADER_SIZE
from pegel.runtime.disks.disk import Disk
from pegel_broker.log.read.read_queue import ReadQueue
from pegel_broker.log.results import TimestampOffset
from pegel_broker.log.segments.index_lookup import (
    indexed_position,
    indexed_time,
)
from pegel_broker.log.segments.reading import (
    find_timestamp,
    find_timestamp_in,
    newest_in,
    newest_in_file,
)
from pegel_broker.log.segments.recent_batches import RecentBatches
from pegel_broker.log.segments.segment import (
    Segment,
    open_batches,
)
from pegel_broker.log.state import LogState

_UNKNOWN = -1
# One call in the read queue searches at most this many bytes and batches. If timestamps are out of
# order, the time index does not help, and a search may have to read a whole segment. Other reads
# must not wait that long.
STEP_BYTES, STEP_BATCHES = 1 << 20, 5_000


async def find_time(
    state: LogState, tail: RecentBatches, reads: ReadQueue, timestamp: int
) -> TimestampOffset | None:
    """Find the first record in the log whose timestamp is at least ``timestamp`` (ms).

    Records below the log start are ignored. This does a binary search in the time index, another in
    the offset index, and a short scan, and then decodes the batch that it finds. Batches that are
    not in the files yet are searched in memory.

    Raises:
        LogError: in the same cases as ``ReadQueue.run``.
    """
    found: TimestampOffset | int | None = 0
    while isinstance(found, int):
        found = await _search_from(state, tail, reads, timestamp, found)
    return found


def _search_from(
    state: LogState, tail: RecentBatches, reads: ReadQueue, timestamp: int, offset: int
) -> asyncio.Future[TimestampOffset | int | None]:
    """Run one step of ``find_time``. If the result is an offset, the next step begins there."""
    if state.offline is not None:
        raise state.refusal()
    disk, segments = reads.directory.disk, state.segments
    offset = max(offset, state.log_start_offset)
    plans = [
        (segment, segment.written)
        for segment in segments.all[segments.number_of(offset) :]
        if segment.max_timestamp >= timestamp and segment.written
    ]
    unwritten = tail.batches_from(state.durability.written_offset)

    def search() -> TimestampOffset | int | None:
        for segment, end in plans:
            found = _search_segment(disk, segment, end, timestamp, offset)
            if found is not None:
                return found
        return find_timestamp_in(unwritten, timestamp, offset)

    return reads.run(search, lambda found: found)


def _search_segment(
    disk: Disk, segment: Segment, end: int, timestamp: int, offset: int
) -> TimestampOffset | int | None:
    position = indexed_position(disk, segment, max(indexed_time(disk, segment, timestamp), offset))
    with open_batches(disk, segment) as file:
        return find_timestamp(file.read, position, end, timestamp, offset, STEP_BYTES)


async def find_newest(
    state: LogState, tail: RecentBatches, reads: ReadQueue
) -> TimestampOffset | None:
    """The first record with the largest timestamp, or None if no record has a timestamp.

    Each segment knows its largest timestamp, but the record with that timestamp may be gone: the
    log start may have moved past the record, or compaction may have emptied its batch. If the
    record is gone, the segment is scanned.

    Raises:
        LogError: KAFKA_STORAGE_ERROR.
    """
    start, segments = state.log_start_offset, state.segments
    largest = newest_in(tail.batches_from(state.durability.written_offset), start)
    candidates = segments.all[segments.number_of(start) :]
    for segment in sorted(candidates, key=attrgetter("max_timestamp"), reverse=True):
        if segment.max_timestamp <= largest:
            break
        found = await find_time(state, tail, reads, segment.max_timestamp)
        if found is not None:
            return found
        newest = await _largest_in_file(state, reads, segment)
        if newest is None:
            return await find_newest(state, tail, reads)
        largest = max(largest, newest)
    return await find_time(state, tail, reads, largest) if largest >= 0 else None


async def _largest_in_file(state: LogState, reads: ReadQueue, segment: Segment) -> int | None:
    """Return the largest timestamp of the segment's undeleted records, or -1 if it has none.

    Returns None if the segment is removed, replaced or truncated during the search.
    """
    disk, start = reads.directory.disk, state.log_start_offset
    largest, end = -1, segment.written
    position = _UNKNOWN

    def look(at: int) -> tuple[int, int]:
        at = indexed_position(disk, segment, start) if at == _UNKNOWN else at
        with open_batches(disk, segment) as file:
            return newest_in_file(file.read, at, end, start, STEP_BATCHES)

    while position == _UNKNOWN or end - position >= HEADER_SIZE:
        if not state.segments.has(segment):
            # The segment was removed or replaced, so ``position`` is no longer valid.
            return None
        newest, position = await reads.run(partial(look, position), lambda found: found)
        largest = max(largest, newest)
    return largest
