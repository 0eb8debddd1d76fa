"""Replays batches from a coordinator's log into its state machine, a slice at a time."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence

from pegel.protocol.record_batch.columns import RecordColumns
from pegel.protocol.record_batch.control import marker_of
from pegel.protocol.record_batch.decode import decode_batch
from pegel.protocol.record_batch.series import read_series
from pegel_broker.coordinator.runtime.effects import (
    Cumulative,
    InTransactions,
    Record,
    StateMachine,
)
from pegel_broker.coordinator.runtime.loading import NO_TRANSACTION, Stretch

LOAD_CHUNK_BYTES = 256 * 1024
# How many records are replayed (``LOAD_SLICE``) or decoded (``DECODE_SLICE``) before the code
# yields to the event loop. Each such slice of work takes two or three milliseconds. Processing
# thousands of records without a break would keep the broker from serving its clients.
LOAD_SLICE = 128
DECODE_SLICE = 768
# How many iterations of the event loop pass between two slices of a replay. A higher number would
# speed up replicated writes, which need about eight iterations on each broker. But a busy broker
# would then take minutes to load its coordinators.
TURNS_BETWEEN_SLICES = 2


async def replay_batches(machine: StateMachine, pieces: Sequence[memoryview]) -> int:
    """Replay these batches, skipping superseded records.

    Returns the number of records in the batches.

    Raises:
        CorruptBatchError, ValueError: a batch or a record is invalid.
    """
    # Always yield to the event loop once. The code below yields only after a full slice of records,
    # and if the records are large, there may be too few to fill a slice. Reading the batches might
    # not have yielded either.
    await _give_way()
    if isinstance(machine, Cumulative):
        return await _replay_all(machine, pieces)
    stretch = Stretch()
    open_to = machine if isinstance(machine, InTransactions) else None
    async for columns in _decoded(pieces):
        header = columns.header
        if not header.is_control:
            is_open = header.is_transactional and open_to is not None
            producer_id = header.producer_id if is_open else NO_TRANSACTION
            stretch.add(columns.keys, columns.values, producer_id)
        elif (marker := marker_of(columns)) is not None:
            stretch.end(marker.producer_id, committed=marker.committed)
        elif header.is_transactional and not header.record_count:
            # This batch held a transaction marker. Compaction has emptied the batch, because none
            # of the transaction's records were left. Treat it as an abort.
            stretch.end(header.producer_id, committed=False)
    if open_to is not None:
        for producer_id, committed in stretch.ended.items():
            open_to.replay_end(producer_id, committed=committed)
    for number, (producer_id, record) in enumerate(stretch.left(), 1):
        if number % LOAD_SLICE == 0:
            await _give_way()
        if producer_id == NO_TRANSACTION or open_to is None:
            machine.replay(record)
        else:
            open_to.replay_open(producer_id, record)
    return stretch.count


async def _give_way() -> None:
    for _ in range(TURNS_BETWEEN_SLICES):
        await asyncio.sleep(0)


async def _replay_all(machine: Cumulative, pieces: Sequence[memoryview]) -> int:
    count = 0
    async for columns in _decoded(pieces):
        if columns.header.is_control:
            continue
        for offset, key, value in zip(columns.offsets, columns.keys, columns.values, strict=True):
            count += 1
            if count % LOAD_SLICE == 0:
                await _give_way()
            if key is not None:
                machine.replay_at(offset, Record(key, value))
    return count


async def _decoded(pieces: Sequence[memoryview]) -> AsyncIterator[RecordColumns]:
    """Decode the batches and yield their records, joining small non-transactional batches."""
    data = b"".join(pieces)
    position = in_slice = 0
    while position < len(data):
        if in_slice >= DECODE_SLICE:
            in_slice = 0
            await _give_way()
        columns = decode_batch(data, position)
        header = columns.header
        position += header.size
        if not header.is_transactional and not header.is_control:
            most = DECODE_SLICE - in_slice - len(columns)
            position, _ = read_series(
                data, position, header.next_offset, most, columns, aborts=True
            )
        in_slice += max(1, len(columns))
        yield columns
