"""Replays a coordinator's log as a standby may: in any stretches, while the log is compacted."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from random import Random

from pegel.protocol.record_batch.batch import set_base_offset
from pegel.protocol.record_batch.control import EndMarker, encode_marker
from pegel.protocol.record_batch.encode import encode_batch
from pegel_broker.coordinator.runtime.effects import Record
from pegel_broker.coordinator.runtime.loading import NO_TRANSACTION
from pegel_broker.coordinator.runtime.replaying import replay_batches

# A record or a marker (whether it commits), and the producer of its transaction.
Entry = tuple[Record | bool, int]


def replay_at_once(machine, log: Sequence[Entry], *, start: int = 0) -> None:
    """Replay ``log`` from ``start`` as one stretch."""
    asyncio.run(replay_batches(machine, [_batch(at, *log[at]) for at in range(start, len(log))]))


def replay_somehow(
    machine, log: Sequence[Entry], random: Random, *, start: int = 0, compacts: bool = True
) -> None:
    """Replay ``log`` from ``start`` in random stretches. The cleaner may run before each one."""

    async def main() -> None:
        offset, removed = start, set()
        longest, cleans = random.choice((3, 20, 100, len(log))), random.choice((0.0, 0.3))
        while offset < len(log):
            if compacts and random.random() < cleans:
                # A standby starts over if tombstones that it has not read may have expired.
                end = random.randint(offset, len(log))
                removed |= _compacted_away(log[:end], tombstones_too=offset == 0)
            end = min(offset + random.randint(1, longest), len(log))
            batches = [_batch(at, *log[at]) for at in range(offset, end) if at not in removed]
            await replay_batches(machine, batches)
            offset = end

    asyncio.run(main())


def _compacted_away(log: Sequence[Entry], *, tombstones_too: bool) -> set[int]:
    """The offsets that compaction removes. It stops at the first open transaction."""
    is_committed: dict[int, bool] = {}  # by offset
    outcomes, end = {NO_TRANSACTION: True}, len(log)
    for offset, (what, producer_id) in reversed(list(enumerate(log))):
        if isinstance(what, bool):
            outcomes[producer_id] = what
        elif producer_id in outcomes:
            is_committed[offset] = outcomes[producer_id]
        else:
            end = offset
    cleaned = sorted(offset for offset in is_committed if offset < end)
    newest = {log[offset][0].key: offset for offset in cleaned if is_committed[offset]}
    kept = {at for at in newest.values() if log[at][0].value is not None or not tombstones_too}
    return set(cleaned) - kept


def _batch(offset: int, what: Record | bool, producer_id: int) -> memoryview:
    if isinstance(what, bool):
        batch = encode_marker(EndMarker(producer_id, 0, what, 0), 0)
    else:
        batch = encode_batch(
            [what.value],
            keys=[what.key],
            timestamps=0,
            producer_id=producer_id,
            transactional=producer_id != NO_TRANSACTION,
        )
    set_base_offset(batch, 0, offset)
    return memoryview(batch)
