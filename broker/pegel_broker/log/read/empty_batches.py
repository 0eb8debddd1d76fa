"""Keeps the batches that compaction has emptied away from consumers.

Compaction keeps the last batch of each segment and of each producer, and the first one of each
leader epoch. kafka-go crashes at two empty batches in a row. librdkafka takes a response without
records for a record that is too large: it doubles its fetch size each time, and finally reports an
error. Followers must not skip these batches, which carry the producers' state.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pegel_broker.log.read.file_reader import Reading
from pegel_broker.log.results import Buffer, ReadResult
from pegel_broker.log.segments.batch_cursor import BatchCursor


def skip_empty_batches(found: Reading, read_from: Callable[[int], Reading]) -> Reading:
    """Return the batches with records of ``found``, or of the first later result that has any.

    If only empty batches are left, the last one is returned, so that the consumer reaches the end.
    ``read_from`` repeats the read at another offset, and may raise LogError.
    """
    empty = None
    while isinstance(found, ReadResult):
        if not _drop_empty_batches(found):
            return found if found.size else empty or found
        empty, found = found, read_from(found.next_offset)
    return asyncio.ensure_future(_skip_later(empty, found, read_from))


async def _skip_later(
    empty: ReadResult | None, reading: Reading, read_from: Callable[[int], Reading]
) -> ReadResult:
    while True:
        found = reading if isinstance(reading, ReadResult) else await reading
        if not _drop_empty_batches(found):
            return found if found.size else empty or found
        empty, reading = found, read_from(found.next_offset)


def _drop_empty_batches(found: ReadResult) -> bool:
    """Remove the empty batches from ``found``. If it has no other, keep the last, and say so."""
    kept: list[Buffer] = []
    last_empty: Buffer | None = None
    for records in found.records:
        batch, start = BatchCursor(records), 0
        while batch.advance():
            if not batch.record_count:
                kept.append(batch.between(start, batch.position))
                last_empty, start = batch.view(), batch.end
        kept.append(batch.between(start, len(records)))
    if last_empty is None:
        return False
    kept = [part for part in kept if part]
    found.records = kept or [last_empty]
    found.size = sum(map(len, found.records))
    return not kept
