"""Measures how many bytes of a log follow an offset."""

from __future__ import annotations

from pegel_broker.log.read.read_queue import ReadQueue
from pegel_broker.log.segments.index_lookup import indexed_position
from pegel_broker.log.segments.reading import find_batch_end
from pegel_broker.log.segments.recent_batches import RecentBatches
from pegel_broker.log.segments.segment import open_batches
from pegel_broker.log.state import LogState


async def bytes_from(state: LogState, tail: RecentBatches, reads: ReadQueue, offset: int) -> int:
    """Return the size of the batch that contains or follows ``offset``, and of all later ones.

    Raises:
        LogError: in the same cases as ``ReadQueue.run``.
    """
    if state.offline is not None or state.deleted or state.truncation is not None:
        raise state.refusal()
    offset = max(offset, state.log_start_offset)
    if offset >= state.log_end_offset:
        return 0
    if 0 <= tail.first_offset <= offset or offset >= state.durability.written_offset:
        run, *later = (memoryview(each) for each in tail.batches_from(offset))
        skipped = find_batch_end(lambda at, size: run[at : at + size], 0, len(run), offset)
        return len(run) - skipped + sum(map(len, later))
    segments = state.segments.all[state.segments.number_of(offset) :]
    disk, first, written = reads.directory.disk, segments[0], segments[0].written
    size = sum(segment.size for segment in segments)

    def find_position() -> int:
        with open_batches(disk, first) as file:
            return find_batch_end(file.read, indexed_position(disk, first, offset), written, offset)

    return await reads.run(find_position, lambda position: size - position)
