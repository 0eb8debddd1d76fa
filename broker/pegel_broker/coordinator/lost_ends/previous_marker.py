"""Dates a transaction by its producer's previous marker, whose timestamp is a broker's."""

from __future__ import annotations

import asyncio

from pegel.protocol.record_batch.batch import iter_batches
from pegel_broker.log.partition_log import PartitionLog

# The time before a producer's first transaction of an epoch in a partition.
BEGINNING_MS = -1
# The log is searched backwards in steps of so many offsets, until the maximum is read.
STEP_OFFSETS, SEARCHED_BYTES_MAX = 500, 256 << 20
READ_BYTES = 128 << 10


async def previous_marker_ms(
    log: PartitionLog, producer_id: int, epoch: int, before: int
) -> int | None:
    """Return the time of the epoch's last marker below the offset ``before``.

    Returns ``BEGINNING_MS`` if there was none, and None if that is unknown. Raises LogError.
    """
    searched_bytes = 0
    while before > log.log_start_offset:
        offset = start = max(before - STEP_OFFSETS, log.log_start_offset)
        marker = None
        while offset < before and (data := await read_batches(log, offset)):
            searched_bytes += len(data)
            if searched_bytes > SEARCHED_BYTES_MAX:
                return None
            for _, header in iter_batches(data):
                offset = header.next_offset
                if header.is_control and header.producer_id == producer_id and offset <= before:
                    marker = header
            await asyncio.sleep(0)
        if marker is not None:
            return marker.max_timestamp if marker.producer_epoch == epoch else BEGINNING_MS
        before = start
    return None if log.log_start_offset or log.config.compact_policy else BEGINNING_MS


async def read_batches(log: PartitionLog, offset: int) -> bytes:
    found = log.read(offset, READ_BYTES, limit_offset=log.log_end_offset)
    return b"".join((await found if isinstance(found, asyncio.Future) else found).records)
